/**
 * The retry records of each session's last command in one partition (decision 132). Like the items, the table
 * is a view of the log: it is flushed with them, and checkpoints carry it to rebuilds, splits and seeds.
 *
 * Any command may be the retry of a write that another region holds. So a session's earlier commands stay in
 * its *retry trail*, without their results, until they are stable. The table then recognizes the other
 * attempt when that arrives. Of untracked commands it keeps only those on both sides of a change of regions.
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
import {
  type Attempt,
  type Fence,
  isElsewhere,
  isFenced,
  type Repeat,
  type TermMark,
} from '../../merge/index.ts';
import { type Store, type StoreBatch, scanBatches } from '../../store/index.ts';
import type { Change } from '../codec/entry.ts';
import {
  isRequestSession,
  isWitness,
  type RetryKey,
  type RetryRecord,
  readWitness,
  requestKey,
} from '../codec/retry-record.ts';
import { boundKey, keyText, kindEnd, textKey } from '../codec/store-key.ts';
import { OpenRepeats, presumedRepeat, REPEATS } from './open-repeats.ts';

/** The minimum time for which a session's records are kept after its last write. */
const RETENTION_MS = 30 * 60_000;
/** The same for a NoSQL request. Each has an entry of its own, and its client gives up sooner. */
const REQUEST_RETENTION_MS = 5 * 60_000;
/** The same for writes that another region lacks. */
const UNSTABLE_RETENTION_MS = 7 * 86_400_000;
const SWEEP_INTERVAL_MS = 5 * 60_000;
const PAGE_STATEMENTS = 512;
/** Begins the names of a trail's entries. The first statements of `TRAIL_COMMANDS` commands share one. */
const TRAIL = '\u0001';
const TRAIL_COMMANDS = 64;
const NO_RESULT = new Uint8Array();

/** A statement's first outcome, or `superseded` if its session has gone on to a later command. */
export type EarlierOutcome = Pick<Executed, 'writeCount' | 'result' | 'isDecided'> | 'superseded';

/** `time` is 0 if the stored record has none; `itemKey` then has no id. */
interface Executed extends Pick<RetryRecord, 'writeCount' | 'result'>, Attempt, TermMark {
  /** Whether all regions track a repeat by this attempt; see `RetryRecord.created`. */
  readonly isTracked: boolean;
  /** Whether the other partitions have a witness of this attempt; see retry-witness.ts. */
  readonly hasWitnesses: boolean;
}

interface Session {
  readonly sequence: number;
  time: HybridTime;
  /** A sparse array by statement, which is cheaper than a map. Undefined while only the store has it. */
  executed: Executed[] | undefined;
  /** Where the command ran, and whether it followed the previous one there. Not stored. */
  readonly origin?: Origin;
  readonly isContinuation?: boolean | undefined;
  /** The last write, if all are of one origin. Once it is stable, nobody needs to load them. Not stored. */
  last?: Dot | undefined;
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
  readonly repeats: OpenRepeats;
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
    this.repeats = new OpenRepeats(store.get(textKey(number, 's', REPEATS)));
  }

  /** Undefined if the statement has not been executed here. Its write may still be in flight. */
  find(key: RetryKey): EarlierOutcome | undefined {
    const own = this.#findIn(key);
    return own !== undefined || key.statement < PAGE_STATEMENTS ? own : this.#findIn(inPage(key));
  }

  /** Like `find`, for a NoSQL request. */
  findRequest(id: string): Pick<Executed, 'result' | 'dot' | 'time'> | undefined {
    const executed = this.#at(requestKey(id));
    return executed && !isFenced(this.#fences(), executed.itemKey, executed) ? executed : undefined;
  }

  #findIn({ session: id, sequence, statement }: RetryKey): EarlierOutcome | undefined {
    const session = this.#sessions.get(id) ?? this.#load(id);
    if (session === undefined || session.sequence < sequence) return undefined;
    if (session.sequence > sequence) return 'superseded';
    const executed = this.#executedIn(id, session)[statement];
    if (executed === undefined || isWitness(executed)) return undefined;
    if (isFenced(this.#fences(), executed.itemKey, executed)) return undefined;
    const { writeCount, result, isDecided } = executed;
    return isDecided ? { writeCount, result, isDecided } : { writeCount, result };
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

  /** The repeat that another region's change makes with a concurrent attempt. Call it before `add`. */
  repeatOf(record: RetryRecord, change: Change): (Repeat & { readonly retry: Executed }) | undefined {
    const { operation } = change;
    const known = this.#attemptOf(record);
    if (known === undefined || known.time === 0 || known.dot.origin === operation.dot.origin)
      return undefined;
    const arrived = executedOf(record, change);
    // A witness is logged after its write, so it may have seen an attempt that the write had not.
    if (isWitness(arrived) ? isWitness(known) : operation.context.covers(known.dot)) return undefined;
    const isKnownLater = (known.time - arrived.time || known.dot.origin - arrived.dot.origin) > 0;
    const [first, retry] = isKnownLater ? [arrived, known] : [known, arrived];
    if (isWitness(first) && retry.hasWitnesses) return undefined;
    const put = operation.kind === 'put' ? operation : undefined;
    const increments = put?.patch?.edits.filter(({ kind }) => kind === 'increment') ?? [];
    const repeat = { first, retry, program: put?.update?.program, increments };
    return this.isFenced(repeat) ? undefined : repeat;
  }

  /** Whether a failover has cancelled one of the attempts, so that nothing is left to undo. */
  isFenced({ first, retry }: Repeat): boolean {
    return [first, retry].some((attempt) => isFenced(this.#fences(), attempt.itemKey, attempt));
  }

  #attemptOf(key: RetryKey): Executed | undefined {
    return (
      this.#attemptIn(key) ?? (key.statement < PAGE_STATEMENTS ? undefined : this.#attemptIn(inPage(key)))
    );
  }

  #attemptIn(key: RetryKey): Executed | undefined {
    return this.#isEarlier(key)
      ? (this.#at(inTrail(key, true)) ?? this.#at(inTrail(key, false)))
      : this.#at(key);
  }

  #at({ session: id, sequence, statement }: RetryKey): Executed | undefined {
    const session = this.#sessions.get(id) ?? this.#load(id);
    return session?.sequence === sequence ? this.#executedIn(id, session)[statement] : undefined;
  }

  /** Whether the session has a later command. */
  #isEarlier({ session: id, sequence }: RetryKey): boolean {
    return ((this.#sessions.get(id) ?? this.#load(id))?.sequence ?? sequence) > sequence;
  }

  /** Takes the record of an applied entry; see `retryRecordsOf`. */
  add(record: RetryRecord, change: Change): void {
    if (record.session === REPEATS) {
      this.repeats.close(record);
      return;
    }
    if (isWitness(record) && readWitness(record).isBesideWrite) {
      this.#noteWitnesses(record, change.operation.dot.origin);
      return;
    }
    const repeat = this.repeatOf(record, change);
    if (repeat?.retry.isTracked) this.repeats.add(repeat);
    if (record.owesWitnesses && record.created) this.repeats.add(presumedRepeat(executedOf(record, change)));
    if (!isWitness(record) || this.#attemptOf(record) === undefined)
      this.#file(record, executedOf(record, change));
  }

  /** The partition of an earlier attempt will take that one back, so this partition has nothing to count. */
  #noteWitnesses(witness: RetryRecord, origin: Origin): void {
    const own = this.#attemptOf(witness);
    const time = own?.dot.origin === origin ? own.time : readWitness(witness).time;
    for (const repeat of this.repeats.all()) {
      const { first, retry } = repeat;
      if (isElsewhere(first) && retry.dot.origin === origin && retry.time === time)
        this.repeats.delete(repeat);
    }
    if (own?.dot.origin === origin) this.#file(witness, { ...own, hasWitnesses: true });
  }

  #file(key: RetryKey, executed: Executed): void {
    if (isFenced(this.#fences(), executed.itemKey, executed)) return;
    const isLater = key.statement >= PAGE_STATEMENTS;
    const head = isLater ? (this.#sessions.get(key.session) ?? this.#load(key.session)) : undefined;
    if (head?.sequence === key.sequence) this.#addTo(inPage(key), executed, head);
    else if (!this.#isEarlier(key)) this.#addTo(key, executed);
    else if (executed.isTracked || this.#attemptIn(key)) this.#addToTrail(key, executed);
  }

  /** For a page, `head` is the session's own entry. */
  #addTo({ session: id, sequence, statement }: RetryKey, executed: Executed, head?: Session): void {
    const { dot, time, isTracked } = executed;
    const known = this.#sessions.get(id) ?? this.#load(id);
    let session = known;
    if (session?.sequence !== sequence) {
      const follows = known?.origin === dot.origin && !isTracked;
      if (known !== undefined && !(follows && known.isContinuation)) this.#keepUnstable(id, known);
      const isContinuation = head === undefined ? follows : head.isContinuation;
      session = { sequence, time, executed: [], origin: dot.origin, isContinuation, last: dot };
    }
    this.#executedIn(id, session)[statement] = executed;
    session.time = Math.max(session.time, time);
    session.last = session.last?.origin === dot.origin && session.last.n <= dot.n ? dot : undefined;
    this.#put(id, session);
  }

  #keepUnstable(id: string, session: Session): void {
    const { sequence, last } = session;
    if (last !== undefined && this.#isStable(last)) return;
    this.#executedIn(id, session).forEach((one, statement) => {
      if (this.#mayRepeat(one)) this.#addToTrail({ session: id, sequence, statement }, one);
    });
  }

  #addToTrail(key: RetryKey, executed: Executed): void {
    const withoutResult = executed.result.length === 0 ? executed : { ...executed, result: NO_RESULT };
    this.#addTo(inTrail(key, executed.isTracked), withoutResult);
  }

  /** Whether a concurrent attempt may still arrive, and this region would act on it. */
  readonly #mayRepeat = ({ dot, isTracked }: Executed): boolean =>
    (isTracked || dot.origin === this.#origin) && !this.#isStable(dot);

  #put(id: string, session: Session): void {
    this.#sessions.set(id, session);
    this.#dirty.set(id, session);
  }

  /** Takes the sessions that changed since the last flush; undefined if there are none. */
  takeChanges(): RetryChanges | undefined {
    const repeats = this.repeats.takeChange();
    if (this.#dirty.size === 0 && repeats === undefined) return undefined;
    const changes = new Map<string, Buffer>();
    for (const [id, session] of this.#dirty)
      changes.set(id, encodeSession(session, id.startsWith(TRAIL) ? this.#mayRepeat : undefined));
    if (repeats !== undefined) changes.set(REPEATS, repeats);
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
      if (session === undefined || this.#dirty.has(id)) continue;
      if (isRequestSession(id)) this.#sessions.delete(id);
      else session.executed = undefined;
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
          const id = keyText(key);
          if (ageMs <= (isRequestSession(id) ? REQUEST_RETENTION_MS : RETENTION_MS) && !id.startsWith(TRAIL))
            continue;
          if (ageMs > UNSTABLE_RETENTION_MS || !this.#mayRepeatAny(bytes)) batch.set(key, undefined);
        }
      }
    } finally {
      await snapshot.close();
    }
  }

  #mayRepeatAny(bytes: Buffer): boolean {
    const reader = new ByteReader(bytes);
    for (decodeHead(reader); reader.remaining > 0;)
      if (this.#mayRepeat(decodeStatement(reader)[1])) return true;
    return false;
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

function executedOf(record: RetryRecord, { itemKey, operation }: Change): Executed {
  const { writeCount, result } = record;
  const { dot } = operation;
  const { time } = isWitness(record) ? readWitness(record) : operation;
  const isInsert = operation.kind === 'put' && record.created?.includes(operation.incarnation);
  const created = isInsert ? operation.incarnation : undefined;
  return {
    writeCount,
    result,
    dot,
    itemKey,
    time,
    created,
    isTracked: record.created !== undefined,
    hasWitnesses: false,
    isDecided: operation.isDecided,
    generation: operation.generation,
  };
}

/** The key under which a statement is filed in its page. */
function inPage<Key extends RetryKey>(key: Key): Key {
  const [page, statement] = [Math.floor(key.statement / PAGE_STATEMENTS), key.statement % PAGE_STATEMENTS];
  return { ...key, session: `${key.session}#${page}`, statement };
}

/** The key under which a statement is filed once its session has a later command. */
function inTrail({ session, sequence, statement }: RetryKey, isTracked: boolean): RetryKey {
  if (!isTracked || statement > 0)
    return { session: `${isTracked ? TRAIL : ''}${session}/${sequence}`, sequence, statement };
  const first = sequence - (sequence % TRAIL_COMMANDS);
  return { session: `${TRAIL}${session}@${first}`, sequence: first, statement: sequence - first };
}

/** These bits, which are above every origin, are set in the origin field. */
const ORIGIN_TRACKED = 1024;
const ORIGIN_CREATED = 2048;
const ORIGIN_WITNESSED = 4096;
const ORIGIN_DECIDED = 8192;

/**
 * Time, sequence, then to the end: statement, write count, result, origin, n, item key and time. A record may
 * have an effective partition key, which holds no slash, in place of the last two. That of an insert ends
 * with the incarnation, and that of a decided write then with its generation of fences.
 */
function encodeSession({ time, sequence, executed }: Session, isWanted?: (one: Executed) => boolean): Buffer {
  const writer = new ByteWriter(64).f64(time).uint(sequence);
  executed?.forEach((one, statement) => {
    if (isWanted?.(one) === false) return;
    const { writeCount, result, dot, itemKey, time, created, isTracked, hasWitnesses } = one;
    const flags =
      (isTracked ? ORIGIN_TRACKED : 0) |
      (created === undefined ? 0 : ORIGIN_CREATED) |
      (one.isDecided ? ORIGIN_DECIDED : 0);
    writer.uint(statement).uint(writeCount).bytes(result);
    writer.uint(dot.origin | flags | (hasWitnesses ? ORIGIN_WITNESSED : 0)).uint(dot.n);
    writer.string(itemKey).f64(time);
    if (created !== undefined) writer.uint(created);
    if (one.isDecided) writer.uint(one.generation ?? 0);
  });
  return writer.finish();
}

function decodeSession(reader: ByteReader): Session {
  const session = decodeHead(reader);
  while (reader.remaining > 0) {
    const [statement, executed] = decodeStatement(reader);
    session.executed[statement] = executed;
  }
  return session;
}

function decodeHead(reader: ByteReader): Session & { readonly executed: Executed[] } {
  return { time: reader.f64(), sequence: reader.uint(), executed: [] };
}

function decodeStatement(reader: ByteReader): [statement: number, executed: Executed] {
  const [statement, writeCount, result] = [reader.uint(), reader.uint(), reader.bytes()];
  const origin = reader.uint();
  const dot = { origin: origin % ORIGIN_TRACKED, n: reader.uint() };
  const key = reader.string();
  const [itemKey, time] = key.includes('/') ? [key, reader.f64()] : [`${key}/`, 0];
  const created = origin & ORIGIN_CREATED ? reader.uint() : undefined;
  const isTracked = (origin & ORIGIN_TRACKED) !== 0;
  const hasWitnesses = (origin & ORIGIN_WITNESSED) !== 0;
  const executed = { writeCount, result, dot, itemKey, time, created, isTracked, hasWitnesses };
  if (origin & ORIGIN_DECIDED) Object.assign(executed, { isDecided: true, generation: reader.uint() });
  return [statement, executed];
}
