import { assert } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';

interface Mark {
  readonly lsn: Lsn;
  /** The writes in the log up to `lsn`. */
  readonly vector: VersionVector;
  readonly atMs: number;
}

interface Waiter {
  readonly lsn: Lsn;
  readonly resolve: () => void;
}

/** A wait for a commit, which the caller can cancel. */
export interface CommitWait {
  readonly promise: Promise<void>;
  readonly cancel: () => void;
}

const MARKS_MAX = 1_024;

/**
 * The commit point of one partition in one region: the writes that the whole quorum set holds durably. The
 * commit point is a version vector, but readers wait for an LSN of their own region's log. So each group
 * commit leaves a *commit mark* that pairs its LSN with its vector.
 */
export class CommitPositions {
  readonly vector = new VersionVector();
  #marks: Mark[] = [];
  #lsn: Lsn = 0;
  #waiters: Waiter[] = [];

  /** Everything up to this LSN is committed. */
  get lsn(): Lsn {
    return this.#lsn;
  }

  /** When the oldest uncommitted group became durable, on the monotonic clock; undefined if there is none. */
  get waitingSinceMs(): number | undefined {
    return this.#marks[0]?.atMs;
  }

  /** The vector of the oldest uncommitted group. */
  get waitingFor(): VersionVector | undefined {
    return this.#marks[0]?.vector;
  }

  /** Records that the local log is durable up to `lsn`, and holds the writes of `vector`. */
  note(lsn: Lsn, vector: VersionVector, nowMs: number): void {
    if (lsn <= (this.#marks.at(-1)?.lsn ?? this.#lsn)) return;
    if (this.vector.coversAll(vector)) {
      this.#marks = [];
      this.#advance(lsn);
      return;
    }
    // Dropping a mark is safe: its waiters just wait for the next one.
    if (this.#marks.length >= MARKS_MAX)
      this.#marks = this.#marks.filter((_, at) => at === 0 || at % 2 === 1);
    this.#marks.push({ lsn, vector: vector.clone(), atMs: nowMs });
  }

  /**
   * Returns a copy for a split child, whose log begins with this partition's. The waiters move to the copy.
   */
  moveOn(): CommitPositions {
    const next = new CommitPositions();
    next.vector.join(this.vector);
    next.#marks = [...this.#marks];
    next.#lsn = this.#lsn;
    next.#waiters = this.#waiters;
    this.#waiters = [];
    return next;
  }

  /** Records that at least `committed` is committed. False if that was already known. */
  learn(committed: VersionVector): boolean {
    if (this.vector.coversAll(committed)) return false;
    this.vector.join(committed);
    let done = 0;
    while (done < this.#marks.length) {
      const mark = this.#marks[done];
      if (mark === undefined || !this.vector.coversAll(mark.vector)) break;
      done++;
    }
    const last = this.#marks[done - 1];
    if (last === undefined) return true;
    this.#marks.splice(0, done);
    this.#advance(last.lsn);
    return true;
  }

  #advance(lsn: Lsn): void {
    assert(lsn > this.#lsn, 'the commit point only advances');
    this.#lsn = lsn;
    if (this.#waiters.length === 0) return;
    const waiting: Waiter[] = [];
    for (const waiter of this.#waiters) {
      if (waiter.lsn <= lsn) waiter.resolve();
      else waiting.push(waiter);
    }
    this.#waiters = waiting;
  }

  /** Resolves when everything up to `lsn` is committed; undefined when it is. */
  wait(lsn: Lsn): CommitWait | undefined {
    if (lsn <= this.#lsn) return undefined;
    let cancel: () => void = () => undefined;
    const promise = new Promise<void>((resolve) => {
      const waiter = { lsn, resolve };
      this.#waiters.push(waiter);
      cancel = () => {
        this.#waiters = this.#waiters.filter((one) => one !== waiter);
      };
    });
    return { promise, cancel };
  }

  /** Resolves all waiters. Called when the account leaves Strong, or the partition is dropped. */
  release(): void {
    this.#marks = [];
    for (const { resolve } of this.#waiters) resolve();
    this.#waiters = [];
  }
}
