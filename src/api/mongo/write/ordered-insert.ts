/**
 * An ordered insert into a sharded collection (decision 139). No document may be inserted after one that
 * fails, yet the documents go to different shards, and inserting them one at a time is slow. So it commits a
 * window of documents atomically. If a window is refused, it tries smaller ones, until the failing document
 * stands alone.
 */
import { mayShareEntries, shardOf } from '../../../account/index.ts';
import {
  haveOneWriteRegion,
  type ItemTransaction,
  type JointScope,
  partitionOfKey,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { isRateLimit, retryDelayMs } from '../../protocol/index.ts';
import type { Doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isCommandError, isEngineError, toMongoError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { type Insertion, insertInto } from './documents.ts';
import { decodePositions, encodePositions } from './inserted-positions.ts';
import { throughOverload } from './overload.ts';
import { earlierAttempt, RetryableStatement, recordAttempt } from './retry.ts';
import type { WriteBatch } from './write-batch.ts';

const WINDOW_DOCUMENTS = 512;
const WINDOW_BYTES = 1 << 20;
/** Limits the ranges in one commit, because each of its log entries names all the others. */
const WINDOW_RANGES = 64;
const RETRY_MS = 5;

interface Entry extends Insertion {
  readonly position: number;
}

/** The documents of one commit, in their order. */
interface Window {
  readonly entries: readonly Entry[];
  readonly shards: ReadonlySet<number>;
}

/** Abandons a commit, because the document at this position cannot be inserted. */
class Refusal {
  readonly position: number;
  readonly error: unknown;

  constructor(position: number, error: unknown) {
    this.position = position;
    this.error = error;
  }
}

export class OrderedInsert {
  readonly #operation: Operation;
  readonly #collection: Collection;
  readonly #batch: WriteBatch<void>;
  readonly #prepare: (given: Doc) => Insertion;
  /** Validated documents by position, kept until they are inserted. */
  readonly #prepared = new Map<number, Entry>();
  #start = 0;
  /** The positions, without `to`, among which a document has caused the last refusal. */
  #suspects = { from: 0, to: 0 };

  /** `prepare` validates a document. */
  constructor(
    operation: Operation,
    collection: Collection,
    batch: WriteBatch<void>,
    prepare: (given: Doc) => Insertion,
  ) {
    this.#operation = operation;
    this.#collection = collection;
    this.#batch = batch;
    this.#prepare = prepare;
  }

  async run(): Promise<void> {
    try {
      while (this.#advance() < this.#batch.statements.length) {
        const first = this.#operation.evaluator.runAtOnce((at) => this.#entryAt(at), this.#start);
        if (first instanceof Promise) await first;
        const window = this.#window();
        await this.#commit(window).catch((error: unknown) => this.#recover(window, error));
        await this.#operation.pause();
      }
    } catch (error) {
      this.#batch.fail(this.#advance(), error);
    }
  }

  /** Returns the position of the first document that is not inserted. */
  #advance(): number {
    while (this.#batch.results.has(this.#start)) this.#prepared.delete(this.#start++);
    return this.#start;
  }

  /** Prepares the next attempt after a failed commit, or throws the error of the window's first document. */
  async #recover({ entries, shards }: Window, error: unknown): Promise<void> {
    const { services } = this.#operation;
    if (error instanceof Refusal) {
      // In several shards, the callback has run before the search for an earlier attempt's retry record.
      if (error.position === this.#start && shards.size === 1) throw error.error;
      this.#suspects = { from: error.position, to: error.position + 1 };
    } else if (isEngineError(error, 'PartitionKeyRangeGone')) await sleep(services.runtime, RETRY_MS);
    // A window of several shards shrinks instead: each attempt would use up some shard's budget.
    else if (isRateLimit(error) && shards.size === 1 && this.#batch.results.size > 0)
      await sleep(services.runtime, retryDelayMs(error, RETRY_MS));
    else if (
      shards.size > 1 &&
      error instanceof DatabaseError &&
      !isCommandError(toMongoError(error, services))
    )
      this.#suspects = { from: this.#start, to: (entries.at(-1) as Entry).position + 1 };
    else throw error;
  }

  /** The position before which the next window ends: before the suspects, or in their middle. */
  get #end(): number {
    const [start, { from, to }] = [this.#start, this.#suspects];
    if (!mayShareEntries(this.#operation.services.engine.account)) return start + 1;
    if (start < from) return from;
    if (start < to) return start + Math.ceil((to - start) / 2);
    return Math.min(this.#batch.statements.length, start + WINDOW_DOCUMENTS);
  }

  /** The window stops before an invalid document; it throws if that is the first. */
  #window(): Window {
    const { engine } = this.#operation.services;
    const record = engine.account.containers[this.#collection.record.rid] ?? this.#collection.record;
    const mayCommitTogether = (all: number[]): boolean => all.length === 1 || haveOneWriteRegion(engine, all);
    const [ranges, shards] = [new Set<string>(), new Set<number>()];
    const entries: Entry[] = [];
    try {
      for (let at = this.#start, end = this.#end, bytes = 0; at < end && bytes < WINDOW_BYTES; at++) {
        // The retry records of an earlier attempt may have gaps.
        if (this.#batch.results.has(at)) continue;
        const entry = this.#operation.evaluator.ifQuick((position) => this.#entryAt(position), at);
        // A document whose validation takes long begins the next window.
        if (entry === undefined) break;
        const partition = partitionOfKey(record, entry.key.partitionKey);
        const shard = shardOf(record, partition);
        if (ranges.add(partition.id).size > WINDOW_RANGES) break;
        if (!shards.has(shard) && !mayCommitTogether([...shards, shard])) break;
        shards.add(shard);
        bytes += entry.change.body.length;
        entries.push(entry);
      }
    } catch (error) {
      if (entries.length === 0) throw error;
    }
    return { entries, shards };
  }

  #entryAt(position: number): Entry {
    const given = this.#batch.statements[position] as Doc;
    const entry = this.#prepared.get(position) ?? { position, ...this.#prepare(given) };
    this.#prepared.set(position, entry);
    return entry;
  }

  /** Inserts all of the window's documents or none, unless it finds what an earlier attempt has inserted. */
  async #commit(window: Window): Promise<void> {
    const [operation, collection] = [this.#operation, this.#collection];
    const { engine, plainEngine = engine } = operation.services;
    // `#recover` deals with the rate limit, except at the start of the command in one shard.
    const { items } = window.shards.size === 1 && this.#batch.results.size === 0 ? engine : plainEngine;
    const { scope, parts } = this.#scopeOf(window);
    let positions = window.entries.map(({ position }) => position);
    const result = scope.retry && encodePositions(positions);
    const insertAll = (transactions: readonly ItemTransaction[]): void => {
      for (const [at, entry] of window.entries.entries()) {
        const insertion = result ? { ...entry, change: { result, ...entry.change } } : entry;
        try {
          insertInto(transactions[parts[at] as number] as ItemTransaction, collection, insertion);
        } catch (error) {
          throw new Refusal(entry.position, error);
        }
      }
    };
    const head = await throughOverload(operation, () =>
      items.transactMany(operation.stamped(collection, scope), insertAll),
    );
    for (const part of head.parts) operation.recordWrite(part.scope, part.head);
    try {
      recordAttempt(operation, scope, head);
    } catch (error) {
      positions = decodePositions(head.earlierStatement ?? 0, earlierAttempt(error));
      // Other shards may still have to apply their parts of that commit. This call waits for them.
      if (scope.retry !== undefined) await items.readRetry({ path: collection.path, retry: scope.retry });
    }
    for (const position of positions) this.#batch.results.set(position);
  }

  /** `parts` has the index of each document's logical partition. */
  #scopeOf({ entries, shards }: Window): { scope: JointScope; parts: number[] } {
    const collection = this.#collection;
    const places = new Map<string, { index: number; entry: Entry; statements: number[] }>();
    // The first document comes first in the commit, so its retry record stays with it through splits.
    const parts = entries.map((entry) => {
      const name = JSON.stringify(entry.key.partitionKey);
      const place = places.get(name) ?? { index: places.size, entry, statements: [] };
      places.set(name, place);
      place.statements.push(entry.position);
      return place.index;
    });
    const all = [...places.values()];
    const retry = RetryableStatement.of(this.#operation, this.#start)?.key;
    const [shard] = shards;
    const scope = {
      ...collection.target((entries[0] as Entry).key, retry),
      others: all.slice(1).map(({ entry }) => collection.target(entry.key)),
      statements: retry && all.map(({ statements }) => statements),
      ...(shard !== undefined && shards.size === 1 && { shard }),
    };
    return { scope, parts };
  }
}
