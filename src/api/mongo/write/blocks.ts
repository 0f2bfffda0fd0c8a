/**
 * Commits neighbouring statements of a batch together, as a *write block*, if the document of each
 * is known (decision 132). They share one request to the engine and one log entry.
 *
 * A block runs in one turn of the event loop, here and in every other region, so it is small. The next block
 * starts once the shard has applied this one, and many share a disk sync. A block whose transaction cannot
 * tell that moment has a sync of its own, so it may be larger. At BoundedStaleness a block has one statement.
 *
 * Each statement gets the result, the error and the retry record that it would get alone. Wherever a block
 * cannot promise that, as when it meets the record of an earlier attempt, its statements run alone.
 */
import { mayShareEntries, shardOf } from '../../../account/index.ts';
import {
  type Change,
  type ItemTransaction,
  type JointResult,
  partitionOfKey,
  type Retried,
} from '../../../engine/index.ts';
import { DatabaseError, isHiddenIdViolation } from '../../../errors/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import type { RacedKey } from '../session/key-turns.ts';
import { asDuplicateKey } from './duplicate-key.ts';
import { throughOverload } from './overload.ts';
import { encodeResult, isLogged } from './retry.ts';

/** Whether a block shares its disk sync with the next, or has its own. */
type Sync = 'shared' | 'own';

/** A block ends with the document that takes it past this size. */
const BYTES_MAX = { shared: 96 << 10, own: 1 << 20 };
/** Each log entry of a commit names all of its other ranges. */
const RANGES_MAX = 64;

/** The id in the key of a statement that has no document. Its block still looks for its retry record. */
export const NO_DOCUMENT = '';

/** What a statement does to its document. */
export interface Effect<Result> {
  readonly change: Change;
  readonly result: Result;
  /** The document that `change` puts. */
  readonly document?: Doc | undefined;
  /** What a retry of the statement needs to know. */
  readonly recorded?: Doc | undefined;
}

/** One statement, ready to run in a block. */
export interface PointWrite<Result> {
  readonly key: DocumentKey;
  /**
   * `body` is the stored document, if there is one. Returns undefined if the statement has to run alone, and
   * throws the statement's error.
   */
  decide(body: Buffer | undefined): Effect<Result> | undefined;
  /** If it has this, a failure says nothing about the statement, which runs alone. */
  readonly onMiss?: (() => void) | undefined;
  /** The attempt claim under which the statement has found no earlier attempt; see retry.ts. */
  readonly claim?: number | undefined;
  /** Set if it inserts a key whose turn it needs. */
  readonly racedKey?: RacedKey | undefined;
}

/** Other requests wait for a block, so it must be small. */
export type StatementsMax = Readonly<Record<Sync, number>>;

export type Outcome<Result> = { readonly result: Result } | { readonly error: unknown };

/** Consecutive statements of a batch. */
export interface Window<Result> {
  readonly operation: Operation;
  readonly collection: Collection;
  readonly statementsMax: StatementsMax;
  /** Set if each write needs a retry record. */
  readonly retry: Operation['retry'];
  readonly isOrdered: boolean;
  /** Gets the outcomes by position. A statement that is left without one has had no effect. */
  readonly outcomes: Map<number, Outcome<Result>>;
}

export interface Placed<Result> {
  readonly position: number;
  readonly write: PointWrite<Result>;
  /** The number of the document's partition. */
  readonly range: number;
  readonly shard: number;
}

/** What one run of a block's callback has done with its leading statements. */
interface Progress<Result> {
  readonly outcomes: readonly Outcome<Result>[];
  /** Whether the lane ends here. */
  readonly isLast: boolean;
}

const NO_PROGRESS: Progress<never> = { outcomes: [], isLast: true };

/** @throws DatabaseError for an invalid shard key value. */
export function placed<Result>(
  { operation, collection }: Window<Result>,
  position: number,
  write: PointWrite<Result>,
): Placed<Result> {
  const record = operation.services.engine.account.containers[collection.record.rid] ?? collection.record;
  const partition = partitionOfKey(record, write.key.partitionKey);
  return { position, write, range: partition.number, shard: shardOf(record, partition) };
}

/** Runs the statements in one lane for each shard. In an ordered batch, the lanes follow each other. */
export async function runBlocks<Result>(
  window: Window<Result>,
  statements: readonly Placed<Result>[],
): Promise<void> {
  const { isOrdered } = window;
  const lanes: Lane<Result>[] = [];
  // A block within one range needs only one entry. The sort keeps the order of the writes to each document.
  for (const one of isOrdered ? statements : statements.toSorted((a, b) => a.range - b.range)) {
    let lane = isOrdered ? lanes.at(-1) : lanes.find(({ shard }) => shard === one.shard);
    if (lane?.shard !== one.shard) {
      lane = new Lane(window, one.shard);
      lanes.push(lane);
    }
    lane.statements.push(one);
  }
  if (isOrdered) {
    for (const lane of lanes) if (!(await lane.run())) return;
    return;
  }
  const runs = lanes.map((lane) => lane.run());
  // A retry must know what every lane has written, so an error waits for all of them.
  await Promise.allSettled(runs);
  await Promise.all(runs);
}

/** The blocks that go to one shard, whose log keeps their order. */
class Lane<Result> {
  readonly shard: number;
  readonly statements: Placed<Result>[] = [];
  readonly #window: Window<Result>;
  /** They never reject. */
  readonly #requests: Promise<void>[] = [];
  /** Of the last block. */
  #sync: Sync = 'own';
  #runningRequests = 0;
  #hasFailed = false;

  constructor(window: Window<Result>, shard: number) {
    this.#window = window;
    this.shard = shard;
  }

  /** Resolves when its writes are durable, with whether an ordered batch may go on. */
  async run(): Promise<boolean> {
    const { operation, collection } = this.#window;
    try {
      for (let at = 0; at < this.statements.length;) {
        await operation.pause();
        if (operation.services.catalog.isParked(collection.path)) return false;
        const { outcomes, isLast } = await this.#commit(at);
        if (isLast) return false;
        at += outcomes.length;
      }
    } finally {
      await Promise.all(this.#requests);
    }
    return !this.#hasFailed;
  }

  /** A block writes each document once, so that change streams report every statement. */
  #blockAt(start: number): Placed<Result>[] {
    const { operation, statementsMax, isOrdered } = this.#window;
    if (!mayShareEntries(operation.services.engine.account)) return this.statements.slice(start, start + 1);
    const block = this.statements.slice(start, start + statementsMax[this.#sync]);
    const [ids, ranges] = [new Set<string>(), new Set<number>()];
    const isRepeated = (id: string) => id !== NO_DOCUMENT && ids.size === ids.add(id).size;
    const end = block.findIndex(
      ({ write, range }) => isRepeated(write.key.id) || ranges.add(range).size > (isOrdered ? RANGES_MAX : 1),
    );
    return end < 0 ? block : block.slice(0, end);
  }

  /** Resolves when the request ends, or, if another block follows, once the shard has applied this one. */
  #commit(start: number): Promise<Progress<Result>> {
    const block = this.#blockAt(start);
    return new Promise((resolve) => {
      let progress: Progress<Result> = NO_PROGRESS;
      let isApplied = false;
      const body = (parts: readonly ItemTransaction[]): void => {
        progress = this.#writeAll(block, parts);
        if (progress.isLast || start + progress.outcomes.length === this.statements.length) return;
        parts[0]?.whenApplied?.(() => {
          isApplied = true;
          resolve(progress);
        });
      };
      const end = (ending: Progress<Result>): void => {
        for (const [at, outcome] of ending.outcomes.entries())
          this.#window.outcomes.set((block[at] as Placed<Result>).position, outcome);
        this.#runningRequests--;
        resolve(ending);
      };
      this.#runningRequests++;
      const request = this.#send(block, body).then(
        ({ earlier }) => end(earlier === undefined ? progress : NO_PROGRESS),
        (error: unknown) => {
          this.#hasFailed = true;
          const unknown = isApplied ? progress.outcomes : isRefusal(error) ? [] : block;
          end({ outcomes: unknown.map(() => ({ error })), isLast: true });
        },
      );
      this.#requests.push(request);
    });
  }

  /** `body` gets the transaction of each statement. */
  async #send(
    block: readonly Placed<Result>[],
    body: (parts: readonly ItemTransaction[]) => void,
  ): Promise<Retried> {
    const { operation, collection } = this.#window;
    const { items } = operation.services.engine;
    const { position: statement, write } = block[0] as Placed<Result>;
    const retry = this.#window.retry && { statement, ...this.#window.retry };
    const first = operation.stamped(collection, collection.target(write.key, retry));
    let head: Retried | JointResult;
    if (collection.shardKey === undefined) {
      const scope = { statements: retry && [block.map(({ position }) => position)], ...first };
      head = await throughOverload(operation, () =>
        items.transact(scope, (all) => body(block.map(() => all))),
      );
    } else {
      const { keys, statements, indexes } = logicalPartitionsOf(block);
      const others = keys.slice(1).map((key) => collection.target(key));
      const claims = block.flatMap((one) => one.write.claim ?? []);
      const claim = claims.length > 0 ? Math.min(...claims) : undefined;
      const scope = { others, statements: retry && statements, claim, shard: this.shard, ...first };
      head = await throughOverload(operation, () =>
        items.transactMany(scope, (parts) => body(indexes.map((index) => parts[index] as ItemTransaction))),
      );
    }
    if ('parts' in head) for (const part of head.parts) operation.recordWrite(part.scope, part.head);
    operation.recordWrite(first, head);
    return head;
  }

  #writeAll(block: readonly Placed<Result>[], parts: readonly ItemTransaction[]): Progress<Result> {
    const { statementsMax, isOrdered } = this.#window;
    const sync = parts[0]?.whenApplied === undefined ? 'own' : 'shared';
    this.#sync = sync;
    // After a change of leader, this block could outlive an earlier one.
    if (this.#hasFailed || (sync === 'own' && this.#runningRequests > 1)) return NO_PROGRESS;
    const bodyAt = (at: number): Buffer | undefined => {
      const { id } = (block[at] as Placed<Result>).write.key;
      return id === NO_DOCUMENT ? undefined : (parts[at] as ItemTransaction).get(id)?.body;
    };
    const outcomes: Outcome<Result>[] = [];
    const declineFrom = (start: number): Progress<Result> => {
      // A draft first assumes that no item exists. It reads on, so that one correction brings all of them.
      if (sync === 'own' && bodyAt(start) === undefined)
        for (let at = start + 1; at < block.length; at++) bodyAt(at);
      return { outcomes, isLast: true };
    };
    let bytes = 0;
    for (const [at, statement] of block.entries()) {
      if (at === statementsMax[sync] || bytes > BYTES_MAX[sync]) break;
      const { write } = statement;
      const body = bodyAt(at);
      let effect: Effect<Result> | undefined;
      try {
        effect = write.decide(body);
        if (effect === undefined) return declineFrom(at);
        if (write.key.id !== NO_DOCUMENT)
          (parts[at] as ItemTransaction).write(write.key.id, this.#recorded(statement, effect));
        outcomes.push(effect);
      } catch (error) {
        write.onMiss?.();
        if (write.onMiss !== undefined || isHiddenIdViolation(error)) return { outcomes, isLast: true };
        outcomes.push({ error: this.#errorOf(error, effect?.document) });
        if (isOrdered) return { outcomes, isLast: true };
      }
      bytes += Math.max(body?.length ?? 0, effect?.change.kind === 'put' ? effect.change.body.length : 0);
    }
    return { outcomes, isLast: false };
  }

  #recorded({ position, write }: Placed<Result>, { change, recorded }: Effect<Result>): Change {
    if (this.#window.retry === undefined || !isLogged(change)) return change;
    const result = encodeResult(recorded, write.key.partitionKey, change.kind === 'keep');
    return { statement: position, result, ...change };
  }

  #errorOf(error: unknown, document: Doc | undefined): unknown {
    const { operation, collection } = this.#window;
    return asDuplicateKey(error, operation.services.catalog.findAny(collection.path) ?? collection, document);
  }
}

/** A key and the statements of each logical partition, and for each statement the index of its own. */
function logicalPartitionsOf(block: readonly Placed<unknown>[]) {
  const byValue = new Map<unknown, number>();
  const keys: DocumentKey[] = [];
  const statements: number[][] = [];
  const indexes = block.map(({ position, write: { key } }) => {
    const index = byValue.get(key.partitionKey[0]) ?? keys.push(key) - 1;
    byValue.set(key.partitionKey[0], index);
    statements[index] ??= [];
    statements[index].push(position);
    return index;
  });
  return { keys, statements, indexes };
}

/** Whether a request that has failed with this error has written nothing. */
function isRefusal(error: unknown): boolean {
  return (
    (error instanceof MongoError || error instanceof DatabaseError) && !isEngineError(error, 'RequestTimeout')
  );
}
