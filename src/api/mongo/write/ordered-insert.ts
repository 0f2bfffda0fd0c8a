/**
 * An ordered insert into a sharded collection (decision 139). No document may be inserted after one that
 * fails, yet the documents go to different shards, and inserting them one at a time is slow. So it takes a
 * window of documents, in two steps. First, all shards check and reserve their documents in parallel. Then
 * each shard atomically commits those that precede the first failure.
 */
import { shardOf } from '../../../account/index.ts';
import {
  type ItemTransaction,
  isOverload,
  type JointResult,
  type JointScope,
  RESERVATION_MS,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isCommandError, isEngineError, toMongoError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { partitionOfKey, shardOfKey } from '../session/placement.ts';
import { type Insertion, insertInto } from './documents.ts';
import { decodePositions, encodePositions } from './inserted-positions.ts';
import { throughOverload } from './overload.ts';
import { earlierAttempt, RetryableStatement, recordAttempt } from './retry.ts';
import type { WriteBatch } from './write-batch.ts';

const WINDOW_DOCUMENTS = 512;
const WINDOW_BYTES = 1 << 20;
/** Limits the ranges in one commit, because each of its log entries names all the others. */
const COMMIT_RANGES_MAX = 64;
const RETRY_MS_MIN = 5;

interface Entry extends Insertion {
  readonly position: number;
}

/** Documents of one shard, in their order. */
interface Share {
  readonly shard: number;
  readonly entries: readonly Entry[];
}

/** No document from this position on may be inserted now. Without an error, the next window starts there. */
class Stop {
  readonly position: number;
  readonly error: unknown;

  constructor(position: number, error?: unknown) {
    this.position = position;
    this.error = error;
  }
}

const isThrottled = (error: unknown): error is DatabaseError =>
  error instanceof DatabaseError && error.kind.status === 429;
const hasMoved = (error: unknown): boolean => isEngineError(error, 'PartitionKeyRangeGone');

export class OrderedInsert {
  readonly #operation: Operation;
  readonly #collection: Collection;
  readonly #batch: WriteBatch<void>;
  readonly #prepare: (given: Doc) => Insertion;
  /**
   * Identifies the reservations. It is the same for a retry, which so takes over those of its earlier
   * attempt.
   */
  readonly #owner: string;
  /** Validated documents by position, kept until they are inserted. */
  readonly #prepared = new Map<number, Entry>();
  #start = 0;

  /** `prepare` validates a document. */
  constructor(
    operation: Operation,
    collection: Collection,
    batch: WriteBatch<void>,
    prepare: (given: Doc) => Insertion,
  ) {
    const { retry, services } = operation;
    this.#operation = operation;
    this.#collection = collection;
    this.#batch = batch;
    this.#prepare = prepare;
    this.#owner = retry === undefined ? services.runtime.uuid() : `${retry.session} ${retry.sequence}`;
  }

  async run(): Promise<void> {
    try {
      while (this.#advance() < this.#batch.statements.length) {
        await this.#insertWindow().catch((error: unknown) => {
          // Wait out throttling while there is a gap: a retry must fill the gaps that its earlier attempt
          // left.
          if (isThrottled(error) && this.#hasGap) return this.#backOff(error);
          if (!hasMoved(error)) throw error;
          return this.#backOff();
        });
        await this.#operation.pause();
      }
    } catch (error) {
      this.#batch.fail(this.#advance(), this.#hasGap ? this.#afterGap(error) : error);
    }
  }

  /** Returns the position of the first document that is not inserted. */
  #advance(): number {
    while (this.#batch.results.has(this.#start)) this.#prepared.delete(this.#start++);
    return this.#start;
  }

  /** Whether a document is inserted although an earlier one is not: a shard failed between the two steps. */
  get #hasGap(): boolean {
    return this.#batch.results.size > this.#advance();
  }

  /**
   * The error to report when there is a gap. The original code would tell the client that no later document
   * was inserted.
   */
  #afterGap(reason: unknown): MongoError {
    const error = toMongoError(reason, this.#operation.services);
    if (this.#operation.retry !== undefined && isCommandError(error)) throw reason;
    const later = this.#batch.results.size - this.#start;
    return new MongoError(
      'OperationFailed',
      `A shard failed to commit this document after checking it, and ${later} later documents ` +
        `were inserted. The cause was error ${error.code}: ${error.message}`,
    );
  }

  async #insertWindow(): Promise<void> {
    const { results } = this.#batch;
    const [window, before] = [this.#window(), results.size];
    const shares = this.#sharesOf(window);
    let stop = shares.length > 1 ? await this.#insertInAll(shares) : undefined;
    // With one shard, or after a refused reservation, insert the leading documents of one shard directly.
    // They need no reservation, so the batch always advances.
    if (stop?.error === undefined && results.size === before) {
      const { shard, entries } = shares[0] as Share;
      const run = { shard, entries: entries.filter((entry, at) => entry === window[at]) };
      stop = await throughOverload(this.#operation, () => this.#write(run, Infinity));
    }
    if (stop?.error !== undefined) throw stop.error;
  }

  /**
   * The next documents to insert. The window stops before an invalid document; it throws if that is the
   * first.
   */
  #window(): Entry[] {
    const { statements, results } = this.#batch;
    const record = this.#record;
    const ranges = new Map<number, Set<string>>();
    const window: Entry[] = [];
    const end = Math.min(statements.length, this.#start + WINDOW_DOCUMENTS);
    try {
      for (let position = this.#start, bytes = 0; position < end && bytes < WINDOW_BYTES; position++) {
        if (results.has(position)) continue;
        const entry = this.#prepared.get(position) ?? {
          position,
          ...this.#prepare(statements[position] as Doc),
        };
        this.#prepared.set(position, entry);
        const partition = partitionOfKey(record, entry.key.partitionKey);
        const shard = shardOf(record, partition);
        const ids = (ranges.get(shard) ?? new Set<string>()).add(partition.id);
        if (ids.size > COMMIT_RANGES_MAX) break;
        ranges.set(shard, ids);
        bytes += entry.change.body.length;
        window.push(entry);
      }
    } catch (error) {
      if (window.length === 0) throw error;
    }
    return window;
  }

  /** The collection's ranges and their shards as they are now. */
  get #record(): Collection['record'] {
    const { record } = this.#collection;
    return this.#operation.services.engine.account.containers[record.rid] ?? record;
  }

  /** Groups the entries by shard. The groups are in the order of their first documents. */
  #sharesOf(entries: readonly Entry[]): Share[] {
    const record = this.#record;
    const byShard = new Map<number, Entry[]>();
    for (const entry of entries) {
      const shard = shardOfKey(record, entry.key.partitionKey);
      const own = byShard.get(shard) ?? [];
      byShard.set(shard, own);
      own.push(entry);
    }
    return [...byShard].map(([shard, own]) => ({ shard, entries: own }));
  }

  async #insertInAll(shares: readonly Share[]): Promise<Stop | undefined> {
    const { runtime } = this.#operation.services;
    const startMs = runtime.monotonicMs();
    const reserved: Entry[] = [];
    const reserve = async (share: Share): Promise<Stop | undefined> => {
      try {
        const stop = await this.#write(share, Infinity, 'make');
        reserved.push(...share.entries);
        return stop;
      } catch (error) {
        const isPassing = isOverload(error) || hasMoved(error);
        return new Stop((share.entries[0] as Entry).position, isPassing ? undefined : error);
      }
    };
    const stops = await Promise.all(shares.map(reserve));
    if (runtime.monotonicMs() - startMs > RESERVATION_MS / 2) stops.push(new Stop(this.#start));
    const stop = firstOf(stops);
    reserved.sort((a, b) => a.position - b.position);
    const failures = await this.#commit(reserved, stop?.position ?? Infinity, startMs + RESERVATION_MS);
    // A commit of unknown outcome decides the reply, since the client has to retry or to check.
    const isUnknown = ({ error }: Stop) => isEngineError(error, 'RequestTimeout');
    return failures.find(isUnknown) ?? firstOf(failures) ?? stop;
  }

  /**
   * Commits the reserved documents before position `end`, and releases the other reservations. It retries
   * until `untilMs`, because other shards may already have committed.
   */
  async #commit(reserved: readonly Entry[], end: number, untilMs: number): Promise<Stop[]> {
    const { runtime } = this.#operation.services;
    const commit = async (share: Share): Promise<Stop[]> => {
      try {
        const stop = await this.#write(share, end, 'use');
        if (stop === undefined || stop.error !== undefined) return stop === undefined ? [] : [stop];
      } catch (error) {
        const [first] = this.#dueOf(share, end);
        if (first === undefined && !hasMoved(error)) return [];
        if (!(isThrottled(error) || hasMoved(error)) || runtime.monotonicMs() > untilMs)
          return first === undefined ? [] : [new Stop(first.position, error)];
        await this.#backOff(error);
      }
      return this.#commit(share.entries, end, untilMs);
    };
    return (await Promise.all(this.#sharesOf(reserved).map(commit))).flat();
  }

  #backOff(error?: unknown): Promise<void> {
    const waitMs = isThrottled(error) ? (error.retryAfterMs ?? 0) : 0;
    return sleep(this.#operation.services.runtime, Math.max(RETRY_MS_MIN, waitMs));
  }

  #dueOf({ entries }: Share, end: number): Entry[] {
    return entries.filter(({ position }) => position < end && !this.#batch.results.has(position));
  }

  /** Inserts or reserves the share's documents before `end`, up to the first that fails. */
  async #write(share: Share, end: number, reservation?: 'make' | 'use'): Promise<Stop | undefined> {
    const [operation, collection] = [this.#operation, this.#collection];
    const due = this.#dueOf(share, end);
    if (due.length === 0 && reservation === undefined) return undefined;
    const { scope, parts } = this.#scopeOf(share, due);
    const positions = due.map(({ position }) => position);
    const result = scope.retry && encodePositions(positions);
    const insertAll = (items: readonly ItemTransaction[]): void => {
      for (const [at, entry] of due.entries()) {
        const insertion = result ? { ...entry, change: { result, ...entry.change } } : entry;
        try {
          insertInto(items[parts[at] as number] as ItemTransaction, collection, insertion);
        } catch (error) {
          // The retry record lists the commit's documents, so abandon this commit and start one that ends
          // before this document.
          throw new Stop(entry.position, error);
        }
      }
    };
    let head: JointResult;
    try {
      head = await operation.services.engine.items.transactMany(
        operation.stamped(collection, { ...scope, reservation }),
        insertAll,
      );
    } catch (error) {
      if (!(error instanceof Stop)) throw error;
      return (await this.#write(share, error.position, reservation)) ?? error;
    }
    if (reservation === 'make' && head.earlier === undefined) return undefined;
    return this.#noteInserted(scope, head, positions);
  }

  /** `parts` has the index of each due document's logical partition. */
  #scopeOf({ shard, entries }: Share, due: readonly Entry[]): { scope: JointScope; parts: number[] } {
    const collection = this.#collection;
    const places = new Map<string, { index: number; entry: Entry; statements: number[] }>();
    const placeOf = (entry: Entry) => {
      const name = JSON.stringify(entry.key.partitionKey);
      const place = places.get(name) ?? { index: places.size, entry, statements: [] };
      places.set(name, place);
      return place;
    };
    // The first document comes first in the commit, so its retry record stays with it through splits.
    const parts = due.map((entry) => {
      const place = placeOf(entry);
      place.statements.push(entry.position);
      return place.index;
    });
    if (due.length < entries.length) for (const entry of entries) placeOf(entry);
    const all = [...places.values()];
    const retry = due[0] && RetryableStatement.of(this.#operation, due[0].position)?.key;
    const scope = {
      ...collection.target((due[0] ?? (entries[0] as Entry)).key, retry),
      others: all.slice(1).map(({ entry }) => collection.target(entry.key)),
      statements: retry && all.map(({ statements }) => statements),
      shard,
      reserver: this.#owner,
    };
    return { scope, parts };
  }

  /**
   * Records the inserted positions. If an earlier attempt had already committed here, it returns a `Stop` to
   * restart the window, because another shard may have mistaken that attempt's documents for duplicates.
   */
  #noteInserted(scope: JointScope, head: JointResult, positions: readonly number[]): Stop | undefined {
    const { results } = this.#batch;
    for (const part of head.parts) this.#operation.recordWrite(part.scope, part.head);
    try {
      recordAttempt(this.#operation, scope, head);
      for (const position of positions) results.set(position);
      return undefined;
    } catch (error) {
      for (const position of decodePositions(head.earlierStatement ?? 0, earlierAttempt(error)))
        results.set(position);
      return new Stop(-1);
    }
  }
}

function firstOf(stops: readonly (Stop | undefined)[]): Stop | undefined {
  return stops.reduce((a, b) => (b && (a === undefined || b.position < a.position) ? b : a), undefined);
}
