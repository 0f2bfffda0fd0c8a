/**
 * The retry records of each session's last command in one partition (decision 132). Like the items, the table
 * is a view of the log: it is flushed with them, and checkpoints carry it to rebuilds, splits and seeds.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { type Dot, type HybridTime, unixMs } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Fence, isFenced } from '../../merge/index.ts';
import { type Store, type StoreBatch, scanBatches } from '../../store/index.ts';
import type { Change } from '../codec/entry.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import type { RetryKey, RetryRecord } from '../codec/retry-record.ts';
import { boundKey, kindEnd, textKey } from '../codec/store-key.ts';

/** How long a session's records outlast its last write, at least. */
const RETENTION_MS = 30 * 60_000;
const SWEEP_INTERVAL_MS = 5 * 60_000;

/** A statement's first outcome, or `superseded` if its session has gone on to a later command. */
export type EarlierOutcome = Pick<RetryRecord, 'writeCount' | 'result'> | 'superseded';

interface Executed extends Pick<RetryRecord, 'writeCount' | 'result'> {
  /** By these, a later fence can cancel the write. */
  readonly dot: Dot;
  readonly itemKey: ItemKey;
}

interface Session {
  readonly sequence: number;
  time: HybridTime;
  /** Sparse, by statement: a map for each command costs more. Undefined while only the store has them. */
  executed: Executed[] | undefined;
}

/** The encoded sessions that one flush writes. */
export type RetryChanges = ReadonlyMap<string, Buffer>;

export class RetryTable {
  readonly #store: Pick<Store, 'get' | 'snapshot'>;
  readonly #partition: PartitionNumber;
  readonly #fences: () => readonly Fence[];
  readonly #sessions = new Map<string, Session>();
  readonly #dirty = new Map<string, Session>();
  #sweptMs = -Infinity;

  constructor(store: Store, partition: PartitionNumber, fences: () => readonly Fence[]) {
    this.#store = store;
    this.#partition = partition;
    this.#fences = fences;
  }

  /** Undefined if the statement has not been executed here. Its write may still be in flight. */
  find({ session: id, sequence, statement }: RetryKey): EarlierOutcome | undefined {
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

  /** Takes the record of an applied entry; `change` is any of that entry's changes. */
  add(record: RetryRecord, { itemKey, operation: { dot, time } }: Change): void {
    const { session: id, sequence, statement, writeCount, result } = record;
    const known = this.#sessions.get(id) ?? this.#load(id);
    if ((known !== undefined && known.sequence > sequence) || isFenced(this.#fences(), itemKey, dot)) return;
    const session = known?.sequence === sequence ? known : { sequence, time, executed: [] };
    this.#executedIn(id, session)[statement] = { writeCount, result, dot, itemKey };
    session.time = Math.max(session.time, time);
    this.#sessions.set(id, session);
    this.#dirty.set(id, session);
  }

  /** What the store lacks now; undefined for nothing. */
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

  /** The store has the changes. Results can be large, so memory keeps only the sequence numbers. */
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
        for (const [key, bytes] of records)
          if (nowMs - unixMs(new ByteReader(bytes).f64()) > RETENTION_MS) batch.set(key, undefined);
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

/** Time, sequence, then to the end: statement, write count, result, origin, n, effective partition key. */
function encodeSession({ time, sequence, executed }: Session): Buffer {
  const writer = new ByteWriter(64).f64(time).uint(sequence);
  executed?.forEach(({ writeCount, result, dot, itemKey }, statement) => {
    writer.uint(statement).uint(writeCount).bytes(result);
    writer.uint(dot.origin).uint(dot.n).string(epkOf(itemKey));
  });
  return writer.finish();
}

function decodeSession(reader: ByteReader): Session {
  const session = { time: reader.f64(), sequence: reader.uint(), executed: [] as Executed[] };
  while (reader.remaining > 0) {
    session.executed[reader.uint()] = {
      writeCount: reader.uint(),
      result: reader.bytes(),
      dot: { origin: reader.uint(), n: reader.uint() },
      itemKey: `${reader.string()}/`,
    };
  }
  return session;
}
