/**
 * Loads the leading upserts of an `update` as inserts, a block in each commit. A unique index stands in for
 * the search: if a statement has a match, its insert fails, and the block writes nothing. The caller then
 * runs that block and the rest one by one. Only updates that set constants qualify, because a region can
 * undo a repeated increment (decision 132) only in a commit of one statement.
 *
 * A *retry record* is stored with a commit, so that a driver's retry of the command finds what the first
 * attempt did. A block has one record for all of its statements.
 */
import { clusterVersionOf } from '../../../account/index.ts';
import { type Doc, doc, isDoc, isNullish, keyOf, type Value } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { compileUpdate } from '../update/index.ts';
import { unlessUndecided, wasAttempted } from './blocks.ts';
import { type Insertion, insertInto, putOf, withId } from './documents.ts';
import { isEquality } from './independence.ts';
import { upsertOperators } from './merge-edits.ts';
import { throughOverload } from './overload.ts';
import { AlreadyExecuted, encodeResult, RetryableStatement, recordAttempt } from './retry.ts';
import { WRITES_AT_ONCE } from './write-batch.ts';

/** For fewer statements, the attempt is not worth its cost if they have matches. */
const STATEMENTS_MIN = 16;
const BLOCK_BYTES = 1 << 20;
/** In a block's retry record: the `_id` of each statement's document. */
const LOADED = 'loaded';

/** Returns the `_id`s that the leading statements have inserted, now or in an earlier attempt. */
export async function loadUpserts(operation: Operation, statements: readonly Doc[]): Promise<Value[]> {
  const { catalog, engine } = operation.services;
  const ids: Value[] = [];
  // A node of cluster version 1 would take a block's retry record for that of its first statement.
  if (statements.length < STATEMENTS_MIN || operation.transaction || clusterVersionOf(engine.account) < 2)
    return ids;
  const other = statements.findIndex((statement) => !setsConstants(statement));
  const end = other < 0 ? statements.length : other;
  while (end >= STATEMENTS_MIN && ids.length < end) {
    const collection = catalog.findAny(operation.namespace);
    if (collection === undefined || collection.view || collection.shardKey !== undefined) break;
    const block = statements.slice(ids.length, Math.min(end, ids.length + WRITES_AT_ONCE));
    const loaded = await loadBlock(operation, collection, block, ids.length);
    if (loaded.length === 0) break;
    ids.push(...loaded);
    await operation.pause();
  }
  return ids;
}

/** Depends on the statement alone, so that a retry looks for the same blocks. */
function setsConstants(statement: Doc): boolean {
  const update = statement.get('u');
  if (statement.get('upsert') !== true || statement.size !== (statement.get('multi') === false ? 4 : 3))
    return false;
  if (!isDoc(update) || update.size === 0 || !isEquality(statement.get('q') as Doc)) return false;
  return [...update.keys()].every((operator) => operator === '$set' || operator === '$setOnInsert');
}

/** `start` is the block's position in the command. Returns no id if the statements have to run one by one. */
async function loadBlock(
  operation: Operation,
  collection: Collection,
  block: readonly Doc[],
  start: number,
): Promise<readonly Value[]> {
  const retry = RetryableStatement.of(operation, start);
  try {
    const ids = await insertAll(operation, collection, block, retry).catch(unlessUndecided);
    if (ids.length === 0) await retry?.requireFirstAttempt(collection);
    return ids;
  } catch (error) {
    if (!(error instanceof AlreadyExecuted)) throw error;
    return (error.result.get(LOADED) as Value[] | undefined) ?? [];
  }
}

/** @throws AlreadyExecuted */
async function insertAll(
  operation: Operation,
  collection: Collection,
  block: readonly Doc[],
  retry: RetryableStatement | undefined,
): Promise<Value[]> {
  const { catalog, engine } = operation.services;
  const insertions = catalog.isParked(collection.path) ? [] : insertionsOf(operation, collection, block);
  const [first] = insertions;
  if (first === undefined) return [];
  const scope = collection.target(first.key, retry?.key);
  // An earlier attempt may have run some of the statements one by one.
  if (retry !== undefined && (await wasAttempted(operation, collection, retry, block.length))) return [];
  const ids = insertions.map(({ document }) => document.get('_id') as Value);
  const result = retry && encodeResult(doc({ [LOADED]: ids }), first.key.partitionKey);
  if (result !== undefined) insertions[0] = { ...first, change: { result, ...first.change } };
  const head = await throughOverload(operation, () =>
    engine.items.transact(operation.stamped(collection, scope), (items) => {
      for (const insertion of insertions) insertInto(items, collection, insertion);
    }),
  );
  recordAttempt(operation, scope, head);
  return ids;
}

/** The documents of the block's leading statements, as far as a unique index guards them. */
function insertionsOf(operation: Operation, collection: Collection, block: readonly Doc[]): Insertion[] {
  if (collection.collation !== undefined || collection.cap !== undefined || collection.timeSeries) return [];
  const context = operation.contextFor(collection);
  const guards = collection.indexes.filter(({ isUnique, partialFilter }) => isUnique && !partialFilter);
  const insertions: Insertion[] = [];
  let bytes = 0;
  for (const statement of block) {
    const filter = statement.get('q') as Doc;
    const updater = compileUpdate(statement.get('u') as Doc, context, { filter });
    const document = withId(operation, updater.upsert(filter, operation.services.newObjectId));
    // A sparse index may lack a match of null. A document has no field with the name of a dotted path.
    const isFixed = (field: string): boolean => {
      const [wanted, given] = [filter.get(field), document.get(field)];
      return (
        !isNullish(wanted) && given !== undefined && (given === wanted || keyOf(given) === keyOf(wanted))
      );
    };
    if (bytes > BLOCK_BYTES || !(isFixed('_id') || guards.some(({ fields }) => fields.every(isFixed)))) break;
    const operators = upsertOperators(operation, filter, collection, updater, document);
    const change = putOf(operation, collection, { document, ...operators });
    bytes += change.body.length;
    insertions.push({ key: collection.keyOf(document), document, change });
  }
  return insertions;
}
