/**
 * Commits neighbouring statements of a batch together, as a *block*, if each names one document by its `_id`.
 * They then share one request to the engine, one log entry, one retry record and one disk sync.
 *
 * A block is all or nothing. If a statement is refused, the block writes nothing, and the batch runs its
 * statements one by one, which reports the errors. The bounds of blocks depend only on the statements, so a
 * driver's retry of the command looks for the same blocks.
 */
import { clusterVersionOf } from '../../../account/index.ts';
import type { Change, ItemTransaction } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { Binary, type Doc, doc, MongoError } from '../bson/index.ts';
import { type Collection, type DocumentKey, UNSHARDED } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { throughOverload } from './overload.ts';
import { AlreadyExecuted, encodeResult, RetryableStatement, recordAttempt } from './retry.ts';

/** For fewer statements, a block saves less than its search for an earlier attempt costs. */
const STATEMENTS_MIN = 4;
const BLOCK_BYTES = 1 << 20;
/** In a block's retry record: one byte for each statement, its index in `EFFECTS`. */
const BLOCK = 'block';
const EFFECTS = ['unmatched', 'unchanged', 'written'] as const;

export type Effect = (typeof EFFECTS)[number];

/** One statement, ready to run in a block. */
export interface PointWrite {
  readonly key: DocumentKey;
  /** `body` is the stored document, if there is one. */
  decide(body: Buffer | undefined): { readonly effect: Effect; readonly change: Change };
}

/** How the statements of one command join blocks. */
export interface BlockRules<Result> {
  /** A block runs without yielding to other requests, so its size follows the cost of a statement. */
  readonly statementsMax: number;
  /** Whether the statement may be in a block. It must depend on the statement alone. */
  isCandidate(statement: Doc): boolean;
  /** Undefined if the statement has to run alone after all. */
  prepare(statement: Doc, collection: Collection): PointWrite | undefined;
  resultOf(effect: Effect): Result;
}

/** The positions of the blocks: by its first, the one after its last. */
export function blocksOf<Result>(
  operation: Operation,
  statements: readonly Doc[],
  { isCandidate, statementsMax }: BlockRules<Result>,
): ReadonlyMap<number, number> | undefined {
  if (statements.length < STATEMENTS_MIN || operation.transaction !== undefined) return undefined;
  // A node of cluster version 1 would take a block's retry record for that of its first statement.
  if (clusterVersionOf(operation.services.engine.account) < 2) return undefined;
  const ends = new Map<number, number>();
  for (let start = 0, end = 0; start < statements.length; start = end = Math.max(end, start + 1)) {
    const limit = Math.min(statements.length, start + statementsMax);
    while (end < limit && isCandidate(statements[end] as Doc)) end++;
    if (end - start >= STATEMENTS_MIN) ends.set(start, end);
  }
  return ends;
}

/**
 * Runs the block that begins at the position `start`, or finds that an earlier attempt has. Returns no result
 * if the statements have to run one by one. If it throws, the block may have taken effect.
 */
export async function runBlock<Result>(
  operation: Operation,
  block: readonly Doc[],
  start: number,
  rules: BlockRules<Result>,
): Promise<Result[]> {
  const collection = operation.services.catalog.findAny(operation.namespace);
  if (collection === undefined || collection.view || collection.shardKey !== undefined) return [];
  const retry = RetryableStatement.of(operation, start);
  try {
    if (retry !== undefined && (await wasAttempted(operation, collection, retry, block.length))) {
      await retry.requireFirstAttempt(collection);
      return [];
    }
    const effects = await commit(operation, collection, block, { rules, retry }).catch(unlessUndecided);
    return effects.map(rules.resultOf);
  } catch (error) {
    if (!(error instanceof AlreadyExecuted)) throw error;
    const recorded = error.result.get(BLOCK);
    const bytes = recorded instanceof Binary ? [...recorded.bytes] : [];
    return bytes.map((byte) => rules.resultOf(EFFECTS[byte] as Effect));
  }
}

/** Whether an earlier attempt has left the retry record of any of `count` statements, from `retry` on. */
export async function wasAttempted(
  operation: Operation,
  collection: Collection,
  retry: RetryableStatement,
  count: number,
): Promise<boolean> {
  const scope = collection.target({ partitionKey: UNSHARDED, id: '~' }, retry.key);
  const statements = [Array.from({ length: count }, (_, at) => retry.key.statement + at)];
  const { items } = operation.services.engine;
  const search = () => items.transactMany({ ...scope, others: [], statements }, () => undefined);
  return (await throughOverload(operation, search)).earlier !== undefined;
}

/** After an error that has written nothing, the statements meet it again by themselves, and report it. */
export function unlessUndecided(error: unknown): never[] {
  const isRefusal = error instanceof MongoError || error instanceof DatabaseError;
  if (!isRefusal || isEngineError(error, 'RequestTimeout')) throw error;
  return [];
}

/** @throws AlreadyExecuted */
async function commit<Result>(
  operation: Operation,
  collection: Collection,
  block: readonly Doc[],
  { rules, retry }: { readonly rules: BlockRules<Result>; readonly retry: RetryableStatement | undefined },
): Promise<Effect[]> {
  const { catalog, engine } = operation.services;
  if (catalog.isParked(collection.path)) return [];
  // Each document is written once, so that change streams report every statement.
  const writes = new Map<string, PointWrite>();
  for (const statement of block) {
    const write = rules.prepare(statement, collection);
    if (write === undefined || writes.has(write.key.id)) return [];
    writes.set(write.key.id, write);
  }
  const scope = collection.target({ partitionKey: UNSHARDED, id: '~' }, retry?.key);
  let effects: Effect[] = [];
  const head = await throughOverload(operation, () =>
    engine.items.transact(operation.stamped(collection, scope), (items) => {
      effects = writeAll(items, [...writes.values()], retry !== undefined);
    }),
  );
  recordAttempt(operation, scope, head);
  return effects;
}

/** Writes nothing, and returns no effect, if the documents are too large to gain from a block. */
function writeAll(items: ItemTransaction, writes: readonly PointWrite[], isRetryable: boolean): Effect[] {
  const decisions: ReturnType<PointWrite['decide']>[] = [];
  let bytes = 0;
  for (const write of writes) {
    const body = items.get(write.key.id)?.body;
    const decision = write.decide(body);
    bytes += decision.change.kind === 'put' ? decision.change.body.length : (body?.length ?? 0);
    if (bytes > BLOCK_BYTES) return [];
    decisions.push(decision);
  }
  const effects = decisions.map(({ effect }) => effect);
  const recorded = new Binary(Buffer.from(effects.map((effect) => EFFECTS.indexOf(effect))), 0);
  let result = isRetryable ? encodeResult(doc({ [BLOCK]: recorded }), UNSHARDED) : undefined;
  for (const [at, { change }] of decisions.entries()) {
    const { id } = (writes[at] as PointWrite).key;
    if (result === undefined || change.kind === 'keep') items.write(id, change);
    else {
      items.write(id, { result, ...change });
      result = undefined;
    }
  }
  return effects;
}
