import { assert } from '../../base/index.ts';
import type { Dot, Origin, VersionVector } from '../../causality/index.ts';
import type { CommitRecord, EntryHead, JointPart } from '../../partition/index.ts';

/** See `CausalBuffer.stateOf`. */
export type PartState = 'received' | 'held' | 'behind' | 'absent';

export interface ArrivingHead extends EntryHead {
  /** Set for a part of a transaction over several partitions. It waits until `releasePart`. */
  readonly parts?: readonly JointPart[] | undefined;
  /** Set, with no `parts`, for a part of a commit across shards. It waits too. */
  readonly commit?: CommitRecord | undefined;
}

interface Waiting<Owner> {
  readonly bytes: Uint8Array;
  readonly head: ArrivingHead;
  /** Sessions that sent this entry and count it against their window. Seldom more than one. */
  readonly owners: Owner[];
  readonly sinceMs: number;
}

/** Entries in an order in which a partition may receive them. */
export interface Batch<Owner> {
  readonly entries: readonly Uint8Array[];
  /** How many of the batch's bytes each owner has in its window. */
  readonly shares: ReadonlyMap<Owner, number>;
}

/**
 * Puts the entries that several sources send for one partition into causal order: an origin's write n follows
 * its write n - 1 and every write in its causal context.
 *
 * An entry waits here until it is deliverable. It is charged to the window of every session that sent it, and
 * is kept until the last of them ends, because a live session never sends an entry twice. So the windows of
 * the live sessions bound the size of the buffer.
 *
 * For example, if B's write 1 was made after A's write 7, it waits until A's 7 is delivered. A *flow window*
 * is the bytes that one session, the entry's `Owner`, may have outstanding. A *transaction part* is one
 * partition's entry of a transaction over several: it waits for the other parts too, until `releasePart`.
 */
export class CausalBuffer<Owner> {
  /** The partition's writes, plus those that this buffer has released for delivery. */
  readonly #frontier: VersionVector;
  readonly #waiting = new Map<Origin, Map<number, Waiting<Owner>>>();
  #waitingCount = 0;
  #waitingBytes = 0;
  /** The part of `#waitingBytes` in each owner's window. */
  readonly #blocked = new Map<Owner, number>();
  #ready: Uint8Array[] = [];
  #shares = new Map<Owner, number>();

  /** `applied` is the partition's version vector. */
  constructor(applied: VersionVector) {
    this.#frontier = applied.clone();
  }

  get waitingCount(): number {
    return this.#waitingCount;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  waitingBytesOf(owner: Owner): number {
    return this.#blocked.get(owner) ?? 0;
  }

  /** The next writes of other origins on which waiting entries depend, and which have not arrived. */
  absent(): Dot[] {
    const absent: Dot[] = [];
    for (const origin of this.#waiting.keys()) {
      for (const [other, n] of this.#next(origin)?.head.context.entries() ?? []) {
        const next = this.#frontier.get(other) + 1;
        if (n >= next && this.#next(other) === undefined) absent.push({ origin: other, n: next });
      }
    }
    return absent;
  }

  /** Whether the next entry of some origin is missing, or depends on one that has not arrived. */
  get isStarved(): boolean {
    if (this.#waitingCount === 0) return false;
    const lacks = (origin: Origin, n: number) => n > this.#frontier.get(origin) && !this.#next(origin);
    return [...this.#waiting.keys()].some((origin) => {
      const context = this.#next(origin)?.head.context;
      return context === undefined || [...context.entries()].some(([other, n]) => lacks(other, n));
    });
  }

  /**
   * Takes an entry from a session. False if it is not needed, and so is not charged to the owner's window.
   */
  offer(bytes: Uint8Array, head: ArrivingHead, owner: Owner, nowMs: number): boolean {
    if (this.#frontier.covers(head.dot)) return false;
    if (!isPart(head) && this.#isDeliverable(head)) {
      this.#deliver(bytes, head);
      this.#charge(owner, bytes.length);
      if (this.#waitingCount > 0) this.#drain();
      return true;
    }
    return this.#wait(bytes, head, owner, nowMs);
  }

  /** Adopts the partition's vector, local writes included. Entries that waited for those become ready. */
  advance(applied: VersionVector): void {
    if (this.#frontier.coversAll(applied)) return;
    this.#frontier.join(applied);
    if (this.#waitingCount === 0) return;
    this.#drain();
    this.#dropCovered();
  }

  /** The parts that wait for nothing but the other parts of their transactions. */
  heldParts(): ArrivingHead[] {
    return [...this.#waiting.keys()].flatMap((origin) => {
      const head = this.#next(origin)?.head;
      return head !== undefined && isPart(head) && this.#isDeliverable(head) ? [head] : [];
    });
  }

  /**
   * `received`: the partition has the write or is receiving it. `held`: it waits only for the other parts of
   * its transaction. `absent`: the next entry of its origin has not arrived. `behind`: any other case.
   */
  stateOf(dot: Dot): PartState {
    if (this.#frontier.covers(dot)) return 'received';
    const head = this.#next(dot.origin)?.head;
    if (head === undefined) return 'absent';
    return head.dot.n === dot.n && this.#isDeliverable(head) ? 'held' : 'behind';
  }

  /** Makes the origin's held part ready, along with the entries that waited for it. */
  releasePart(origin: Origin): void {
    const next = this.#next(origin);
    assert(next !== undefined && this.#isDeliverable(next.head), 'only a held part is released');
    this.#handOut(next);
    this.#drain();
  }

  #next(origin: Origin): Waiting<Owner> | undefined {
    return this.#waiting.get(origin)?.get(this.#frontier.get(origin) + 1);
  }

  /** Takes all ready entries; undefined if there are none. They count as received from now on. */
  take(): Batch<Owner> | undefined {
    if (this.#ready.length === 0 && this.#shares.size === 0) return undefined;
    const batch = { entries: this.#ready, shares: this.#shares };
    this.#ready = [];
    this.#shares = new Map();
    return batch;
  }

  /** Drops everything, for a partition that has ended. Returns the bytes charged to each owner's window. */
  giveUp(): ReadonlyMap<Owner, number> {
    const shares = this.#shares;
    for (const queue of this.#waiting.values()) {
      for (const { bytes, owners } of queue.values()) {
        for (const owner of owners) shares.set(owner, (shares.get(owner) ?? 0) + bytes.length);
      }
    }
    this.#waiting.clear();
    this.#blocked.clear();
    this.#waitingCount = 0;
    this.#waitingBytes = 0;
    this.#ready = [];
    this.#shares = new Map();
    return shares;
  }

  /** Drops the entries that only this session sent. Call it when the session ends. */
  disown(owner: Owner): void {
    this.#blocked.delete(owner);
    for (const [origin, queue] of this.#waiting) {
      for (const [n, entry] of queue) {
        const at = entry.owners.indexOf(owner);
        if (at < 0) continue;
        entry.owners.splice(at, 1);
        if (entry.owners.length === 0) this.#remove(origin, n, entry);
      }
    }
  }

  /** The origins with a missing entry on which a buffered entry has waited since `sinceMs` or earlier. */
  missing(sinceMs: number): Set<Origin> {
    const missing = new Set<Origin>();
    for (const [origin, queue] of this.#waiting) {
      const first = lowest(queue);
      if (first === undefined || first.sinceMs > sinceMs) continue;
      if (first.head.dot.n > this.#frontier.get(origin) + 1) missing.add(origin);
      for (const [other, n] of first.head.context.entries()) {
        const next = this.#frontier.get(other) + 1;
        // If that origin's next entry is buffered, the root cause is whatever that entry waits for.
        if (other !== origin && n >= next && !this.#waiting.get(other)?.has(next)) missing.add(other);
      }
    }
    return missing;
  }

  #isDeliverable({ dot, context }: EntryHead): boolean {
    return dot.n === this.#frontier.get(dot.origin) + 1 && this.#frontier.coversAll(context);
  }

  #deliver(bytes: Uint8Array, { dot }: EntryHead): void {
    assert(dot.n === this.#frontier.get(dot.origin) + 1, "an origin's writes are delivered without a gap");
    this.#frontier.advance(dot.origin, dot.n);
    this.#ready.push(bytes);
  }

  #charge(owner: Owner, bytes: number): void {
    this.#shares.set(owner, (this.#shares.get(owner) ?? 0) + bytes);
  }

  #wait(bytes: Uint8Array, head: ArrivingHead, owner: Owner, nowMs: number): boolean {
    const { origin, n } = head.dot;
    let queue = this.#waiting.get(origin);
    if (queue === undefined) {
      queue = new Map();
      this.#waiting.set(origin, queue);
    }
    const known = queue.get(n);
    if (known !== undefined) {
      if (known.owners.includes(owner)) return false;
      known.owners.push(owner);
      this.#block(owner, bytes.length);
      return true;
    }
    // A view would keep all of its frame in memory for as long as this one entry waits.
    const kept = bytes.buffer.byteLength > 2 * bytes.length ? Uint8Array.from(bytes) : bytes;
    queue.set(n, { bytes: kept, head, owners: [owner], sinceMs: nowMs });
    this.#waitingCount++;
    this.#waitingBytes += bytes.length;
    this.#block(owner, bytes.length);
    return true;
  }

  #block(owner: Owner, bytes: number): void {
    this.#blocked.set(owner, this.waitingBytesOf(owner) + bytes);
  }

  /**
   * Releases every entry that has become deliverable. Each round checks only the next entry of each origin.
   */
  #drain(): void {
    let isMoving = true;
    while (isMoving) {
      isMoving = false;
      for (const [origin, queue] of this.#waiting) {
        if (this.#drainOrigin(origin, queue)) isMoving = true;
      }
    }
  }

  #drainOrigin(origin: Origin, queue: Map<number, Waiting<Owner>>): boolean {
    let moved = false;
    for (;;) {
      const next = queue.get(this.#frontier.get(origin) + 1);
      if (next === undefined || isPart(next.head) || !this.#isDeliverable(next.head)) return moved;
      this.#handOut(next);
      moved = true;
    }
  }

  #handOut(entry: Waiting<Owner>): void {
    const { bytes, head, owners } = entry;
    this.#deliver(bytes, head);
    for (const owner of owners) this.#charge(owner, bytes.length);
    this.#remove(head.dot.origin, head.dot.n, entry);
  }

  /** Drops the waiting entries that have reached the partition by another path. */
  #dropCovered(): void {
    for (const [origin, queue] of this.#waiting) {
      for (const [n, entry] of queue) {
        if (n > this.#frontier.get(origin)) continue;
        for (const owner of entry.owners) this.#charge(owner, entry.bytes.length);
        this.#remove(origin, n, entry);
      }
    }
  }

  #remove(origin: Origin, n: number, entry: Waiting<Owner>): void {
    const queue = this.#waiting.get(origin);
    assert(queue?.get(n) === entry, 'an entry leaves the buffer only once');
    queue.delete(n);
    if (queue.size === 0) this.#waiting.delete(origin);
    this.#waitingCount--;
    assert(this.#waitingCount >= this.#waiting.size, 'every queue has a waiting entry');
    this.#waitingBytes -= entry.bytes.length;
    for (const owner of entry.owners) this.#block(owner, -entry.bytes.length);
  }
}

export function isPart({ parts, commit }: ArrivingHead): boolean {
  return parts !== undefined || commit !== undefined;
}

function lowest<T>(queue: ReadonlyMap<number, T>): T | undefined {
  let lowestN = Number.POSITIVE_INFINITY;
  for (const n of queue.keys()) if (n < lowestN) lowestN = n;
  return queue.get(lowestN);
}
