/**
 * The retry records of each session's last command in one partition (decision 132). Like the items, the table
 * is a view of the log: it is flushed with them, and checkpoints carry it to rebuilds, splits and seeds.
 *
 * A session's first command in this region may be the retry of a write that a lost region holds. The table
 * keeps that command too, until it is stable, so that the write is recognized when it arrives.
 *
 * A flush writes a session's whole entry again. So a long command keeps its later statements in *pages*,
 * which are entries under names of their own. The session's entry has the first statement that arrives.
 *
 * A *retry record* lets a client safely send a write again, as MongoDB's drivers do. It names the client's
 * session, the command's sequence number and the statement within it, and holds the result. A retry that
 * finds its record gets that result, and writes nothing.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { type Dot, type HybridTime, type Origin, unixMs } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Fence, isFenced } from '../../merge/index.ts';
import { type Store, type StoreBatch, scanBatches } from '../../store/index.ts';
import type { Change } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { RetryKey, RetryRecord } from '../codec/retry-record.ts';
import { boundKey, kindEnd, textKey } from '../codec/store-key.ts';

/** The minimum time for which a session's records are kept after its last write. */
const RETENTION_MS = 30 * 60_000;
/** The same for writes that another region lacks. */
const UNSTABLE_RETENTION_MS = 7 * 86_400_000;
const SWEEP_INTERVAL_MS = 5 * 60_000;
const PAGE_STATEMENTS = 512;

/** A statement's first outcome, or `superseded` if its session has gone on to a later command. */
export type EarlierOutcome = Pick<RetryRecord, 'writeCount' | 'result'> | 'superseded';

interface Executed extends Pick<RetryRecord, 'writeCount' | 'result'> {
  /** The dot and the item key tell whether a later fence has cancelled the write. */
  readonly dot: Dot;
  readonly itemKey: ItemKey;
  /** 0 if the stored record has none; `itemKey` then has no id. */
  readonly time: HybridTime;
}

interface Session {
  readonly sequence: number;
  time: HybridTime;
  /** A sparse array by statement, which is cheaper than a map. Undefined while only the store has it. */
  executed: Executed[] | undefined;
  /** `first`: this region executed the command. `next`: it executed the previous command too. Not stored. */
  run?: 'first' | 'next' | undefined;
}

export interface RetryTableOptions {
  readonly store: Pick<Store, 'get' | 'snapshot'>;
  readonly number: PartitionNumber;
  readonly origin: Origin;
  readonly fences: () => readonly Fence[];
  /** Whether every region is known to have the write. */
  readonly isStable: (dot: Dot) => boolean;
}

/** The encoded sessions that one flush writes. */
export type RetryChanges = ReadonlyMap<string, Buffer>;

export class RetryTable {
  readonly #store: Pick<Store, 'get' | 'snapshot'>;
  readonly #partition: PartitionNumber;
  readonly #fences: () => readonly Fence[];
  readonly #origin: Origin;
  readonly #isStable: (dot: Dot) => boolean;
  readonly #sessions = new Map<string, Session>();
  readonly #dirty = new Map<string, Session>();
  #sweptMs = -Infinity;

  constructor({ store, number, origin, fences, isStable }: RetryTableOptions) {
    this.#store = store;
    this.#partition = number;
    this.#origin = origin;
    this.#isStable = isStable;
    this.#fences = fences;
  }

  /** Undefined if the statement has not been executed here. Its write may still be in flight. */
  find(key: RetryKey): EarlierOutcome | undefined {
    const own = this.#findIn(key);
    return own !== undefined || key.statement < PAGE_STATEMENTS ? own : this.#findIn(inPage(key));
  }

  #findIn({ session: id, sequence, statement }: RetryKey): EarlierOutcome | undefined {
    const session = this.#sessions.get(id) ?? this.#load(id);
    if (session === undefined || session.sequence < sequence) return undefined;
    if (session.sequence > sequence) return 'superseded';
    const executed = this.#executedIn(id, session)[statement];
    if (executed === undefined || isFenced(this.#fences(), executed.itemKey, executed.dot)) return undefined;
    return { writeCount: executed.writeCount, result: executed.result };
  }

  /** Like `find`, for whichever statement of the command has been executed. */
  findAny(key: RetryKey): EarlierOutcome | undefined {
    const session = this.#sessions.get(key.session) ?? this.#load(key.session);
    if (session?.sequence !== key.sequence) return undefined;
    for (const statement of Object.keys(this.#executedIn(key.session, session))) {
      const outcome = this.find({ ...key, statement: Number(statement) });
      if (outcome !== undefined) return outcome;
    }
    return undefined;
  }

  /**
   * This region's write that repeated another region's statement: it is on the same item, later, and
   * concurrent with that region's write. So at most one of the two regions finds a repeat.
   */
  repeatOf(key: RetryKey, change: Change): Dot | undefined {
    const own = this.#repeatIn(key, change);
    return own !== undefined || key.statement < PAGE_STATEMENTS ? own : this.#repeatIn(inPage(key), change);
  }

  #repeatIn(key: RetryKey, { itemKey, operation: { dot, time, context } }: Change): Dot | undefined {
    const id = this.#idOf(key);
    const session = this.#sessions.get(id) ?? this.#load(id);
    const own = session?.sequence === key.sequence ? this.#executedIn(id, session)[key.statement] : undefined;
    if (own?.dot.origin !== this.#origin || own.itemKey !== itemKey || context.covers(own.dot))
      return undefined;
    const isLater = (own.time - time || own.dot.origin - dot.origin) > 0;
    return isLater && !isFenced(this.#fences(), itemKey, own.dot) ? own.dot : undefined;
  }

  /** Takes the record of an applied entry; `change` is any of that entry's changes. */
  add(record: RetryRecord, change: Change): void {
    const isLater = record.statement >= PAGE_STATEMENTS;
    const head = isLater ? (this.#sessions.get(record.session) ?? this.#load(record.session)) : undefined;
    if (head?.sequence === record.sequence) this.#addTo(inPage(record), change, head);
    else this.#addTo(record, change);
  }

  /** For a page, `head` is the session's own entry. */
  #addTo(record: RetryRecord, { itemKey, operation: { dot, time } }: Change, head?: Session): void {
    const { sequence, statement, writeCount, result } = record;
    const id = this.#idOf(record);
    const known = this.#sessions.get(id) ?? this.#load(id);
    if ((known === undefined && id !== record.session) || isFenced(this.#fences(), itemKey, dot)) return;
    let session = known;
    if (session?.sequence !== sequence) {
      if (known !== undefined && known.run !== 'next') this.#keepIfUnstable(id, known);
      const run = dot.origin !== this.#origin ? undefined : known?.run === undefined ? 'first' : 'next';
      session = { sequence, time, executed: [], run: head === undefined ? run : head.run };
    }
    this.#executedIn(id, session)[statement] = { writeCount, result, dot, itemKey, time };
    session.time = Math.max(session.time, time);
    this.#put(id, session);
  }

  /** The table key of a command: its session id, or a separate key if the session has a later command. */
  #idOf({ session: id, sequence }: RetryKey): string {
    const latest = this.#sessions.get(id) ?? this.#load(id);
    return latest !== undefined && latest.sequence > sequence ? keptId(id, sequence) : id;
  }

  #keepIfUnstable(id: string, session: Session): void {
    const executed = this.#executedIn(id, session);
    if (!this.#isUnstable(executed)) return;
    const withoutResults = executed.map((one) => ({ ...one, result: new Uint8Array() }));
    this.#put(keptId(id, session.sequence), { ...session, executed: withoutResults });
  }

  #isUnstable(executed: readonly Executed[] | undefined): boolean {
    return executed?.some(({ dot }) => dot.origin === this.#origin && !this.#isStable(dot)) === true;
  }

  #put(id: string, session: Session): void {
    this.#sessions.set(id, session);
    this.#dirty.set(id, session);
  }

  /** Takes the sessions that changed since the last flush; undefined if there are none. */
  takeChanges(): RetryChanges | undefined {
    if (this.#dirty.size === 0) return undefined;
    const changes = new Map([...this.#dirty].map(([id, session]) => [id, encodeSession(session)]));
    this.#dirty.clear();
    return changes;
  }

  /** Adds the changes to a batch. Now and then, it first deletes the sessions that are old at `time`. */
  async write(changes: RetryChanges, time: HybridTime, batch: Pick<StoreBatch, 'set'>): Promise<void> {
    if (unixMs(time) - this.#sweptMs >= SWEEP_INTERVAL_MS) await this.#sweep(unixMs(time), changes, batch);
    for (const [id, bytes] of changes) batch.set(textKey(this.#partition, 's', id), bytes);
  }

  /**
   * Reports that the store has the changes. Results can be large, so memory keeps only the sequence numbers.
   */
  flushed(changes: RetryChanges): void {
    for (const id of changes.keys()) {
      const session = this.#sessions.get(id);
      if (session !== undefined && !this.#dirty.has(id)) session.executed = undefined;
    }
  }

  async #sweep(nowMs: number, changes: RetryChanges, batch: Pick<StoreBatch, 'set'>): Promise<void> {
    this.#sweptMs = nowMs;
    for (const id of this.#sessions.keys())
      if (!this.#dirty.has(id) && !changes.has(id)) this.#sessions.delete(id);
    const range = { from: boundKey(this.#partition, 's'), to: kindEnd(this.#partition, 's') };
    const snapshot = this.#store.snapshot();
    try {
      for await (const records of scanBatches(snapshot, range)) {
        for (const [key, bytes] of records) {
          const ageMs = nowMs - unixMs(new ByteReader(bytes).f64());
          if (ageMs <= RETENTION_MS) continue;
          const { executed } = decodeSession(new ByteReader(bytes));
          if (ageMs > UNSTABLE_RETENTION_MS || !this.#isUnstable(executed)) batch.set(key, undefined);
        }
      }
    } finally {
      await snapshot.close();
    }
  }

  #load(id: string): Session | undefined {
    const session = this.#stored(id);
    if (session !== undefined) this.#sessions.set(id, session);
    return session;
  }

  #executedIn(id: string, session: Session): Executed[] {
    session.executed ??= this.#stored(id)?.executed ?? [];
    return session.executed;
  }

  #stored(id: string): Session | undefined {
    const bytes = this.#store.get(textKey(this.#partition, 's', id));
    return bytes && decodeSession(new ByteReader(bytes));
  }
}

/** The key under which a statement is filed in its page. */
function inPage<Key extends RetryKey>(key: Key): Key {
  const [page, statement] = [Math.floor(key.statement / PAGE_STATEMENTS), key.statement % PAGE_STATEMENTS];
  return { ...key, session: `${key.session}#${page}`, statement };
}

function keptId(session: string, sequence: number): string {
  return `${session}/${sequence}`;
}

/**
 * Time, sequence, then to the end: statement, write count, result, origin, n, item key and time. A record may
 * have an effective partition key, which holds no slash, in place of the last two.
 */
function encodeSession({ time, sequence, executed }: Session): Buffer {
  const writer = new ByteWriter(64).f64(time).uint(sequence);
  executed?.forEach(({ writeCount, result, dot, itemKey, time }, statement) => {
    writer.uint(statement).uint(writeCount).bytes(result);
    writer.uint(dot.origin).uint(dot.n).string(itemKey).f64(time);
  });
  return writer.finish();
}

function decodeSession(reader: ByteReader): Session {
  const session = { time: reader.f64(), sequence: reader.uint(), executed: [] as Executed[] };
  while (reader.remaining > 0) {
    const [statement, writeCount, result] = [reader.uint(), reader.uint(), reader.bytes()];
    const dot = { origin: reader.uint(), n: reader.uint() };
    const key = reader.string();
    const [itemKey, time] = key.includes('/') ? [key, reader.f64()] : [`${key}/`, 0];
    session.executed[statement] = { writeCount, result, dot, itemKey, time };
  }
  return session;
}
