/**
 * Writes the results of `$merge` as a batch of update statements, as MongoDB does. So regions merge them, and
 * change streams report them, like the updates that a client sends.
 */
import { type Doc, doc, fail, keyOf, MongoError, show, valueAtPath } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import type { MergeRules } from '../pipeline/index.ts';
import { Query } from '../query/query.ts';
import { compileReplacement, compileUpdate, type Updater } from '../update/index.ts';
import { Batch } from './batch.ts';
import { asInserted, withId } from './documents.ts';
import { lookAhead } from './look-ahead.ts';
import { upsert, writeMatches } from './matches.ts';
import { BLOCK_STATEMENTS, type Counts, type WriteStatement } from './point-writes.ts';

interface Merge {
  readonly operation: Operation;
  readonly namespace: Namespace;
  readonly rules: MergeRules;
}

export async function mergeResults(
  operation: Operation,
  namespace: Namespace,
  results: readonly Doc[],
  rules: MergeRules,
): Promise<void> {
  const merge = { operation, namespace, rules };
  if (rules.whenNotMatched === 'insert') await operation.services.catalog.ensure(namespace);
  const independenceOf = (result: Doc) =>
    result.has('_id')
      ? { kind: 'id', key: keyOf(result.get('_id'), rules.context.collation) }
      : { kind: 'id' };
  const batch = new Batch<Counts | undefined>(operation, results, { namespace, isOrdered: !rules.isById });
  return batch.run((result) => writeAlone(merge, result), independenceOf, {
    statementsMax: BLOCK_STATEMENTS,
    // A capped collection drops documents after each write, and a later result may match one of those.
    isCandidate: (_, { cap }) => cap === undefined,
    prepare: (result, collection) => ({ collection, ...statementOf(merge, collection, result) }),
    locate: lookAhead,
  });
}

function unmatched(): never {
  fail(13113, '$merge could not find a matching document in the target collection');
}

function matched(stored: Doc, { on }: MergeRules): never {
  const keyPattern = new Map(on.map((parts) => [parts.join('.'), 1]));
  const keyValue = new Map(on.map((parts) => [parts.join('.'), valueAtPath(stored, parts) ?? null]));
  const message = `E11000 duplicate key error: $merge matched { _id: ${show(stored.get('_id'))} }`;
  throw new MongoError('DuplicateKey', message, doc({ keyPattern, keyValue }));
}

function updaterOf({ operation, rules }: Merge, result: Doc): Updater {
  const { whenMatched, context } = rules;
  const inserted = () => asInserted(operation, result);
  switch (whenMatched) {
    case 'merge':
      return compileUpdate(doc({ $set: result }), context);
    case 'keepExisting':
      return compileUpdate(doc({ $setOnInsert: result }), context);
    case 'replace':
      return compileReplacement(result, context);
    case 'fail':
      return { kind: 'replacement', apply: (stored) => matched(stored, rules), upsert: inserted };
    default:
      return {
        kind: 'pipeline',
        // A variable may call a script, which only a step of the evaluator can wait for.
        apply: (stored) =>
          compileUpdate(whenMatched, { ...context, variables: rules.variablesOf(result) }).apply(stored),
        upsert: inserted,
      };
  }
}

function statementOf(
  merge: Merge,
  collection: Collection | undefined,
  given: Doc,
): Omit<WriteStatement, 'collection'> & { updater: Updater } {
  const { operation, rules } = merge;
  const { whenNotMatched, context } = rules;
  const result = rules.isById && !given.has('_id') ? withId(operation, given) : given;
  const query = new Query(operation, collection, { filter: rules.filterOf(result), context });
  const own = updaterOf(merge, result);
  const updater = whenNotMatched === 'fail' ? { ...own, upsert: unmatched } : own;
  return { query, updater, isUpsert: whenNotMatched !== 'discard', isMulti: true };
}

async function writeAlone(merge: Merge, result: Doc): Promise<undefined> {
  const { operation, namespace } = merge;
  const { services } = operation;
  const collection = services.catalog.find(namespace);
  const { query, updater, isUpsert } = statementOf(merge, collection, result);
  // A value is unique only among the documents with one value of the shard key.
  if (
    collection?.shardKey !== undefined &&
    (await new Query(operation, collection, query.options).count(2)) > 1
  )
    fail(51183, "The 'on' fields of $merge match more than one document");
  await (isUpsert ? upsert : writeMatches)(query, updater, { isMulti: false, namespace });
  if (collection?.cap !== undefined) await services.capped.trim(services, collection);
  return undefined;
}
