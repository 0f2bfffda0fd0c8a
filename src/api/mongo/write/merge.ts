/** Writes the results of `$merge` as a batch, in which each is an update of the document that it matches. */
import { type Doc, doc, fail, keyOf, MongoError } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { gather, MemoryMeter, type MergeRules, readMatching } from '../pipeline/index.ts';
import { Query } from '../query/query.ts';
import type { Updater } from '../update/index.ts';
import { Batch } from './batch.ts';
import { insertDocument, modifyDocument, withId } from './documents.ts';
import { lookAhead } from './look-ahead.ts';
import { BLOCK_STATEMENTS, type Counts, type WriteStatement } from './point-writes.ts';

interface Merge {
  readonly operation: Operation;
  readonly namespace: Namespace;
  readonly rules: MergeRules;
  /** The first writes run concurrently, and share one creation of the target. */
  creation?: Promise<unknown>;
}

export function mergeResults(
  operation: Operation,
  namespace: Namespace,
  results: readonly Doc[],
  rules: MergeRules,
): Promise<void> {
  const merge = { operation, namespace, rules };
  const independenceOf = (result: Doc) =>
    result.has('_id')
      ? { kind: 'id', key: keyOf(result.get('_id'), rules.context.collation) }
      : { kind: 'id' };
  const batch = new Batch<Counts | undefined>(operation, results, { namespace, isOrdered: !rules.isById });
  const execute = async (result: Doc) => writeAlone(merge, result, await matchesOf(merge, result));
  return batch.run(execute, independenceOf, {
    statementsMax: BLOCK_STATEMENTS,
    // A capped collection drops documents after each write, and a later result may match one of those.
    isCandidate: (_, { cap }) => cap === undefined,
    prepare: (result, collection) => statementOf(merge, collection, result),
    locate: lookAhead,
  });
}

function unmatched(): never {
  fail(13113, '$merge could not find a matching document in the target collection');
}

function statementOf({ operation, rules }: Merge, collection: Collection, given: Doc): WriteStatement {
  const own = rules.filterOf(given);
  const result = own === undefined ? withId(operation, given) : given;
  const filter = own ?? doc({ _id: result.get('_id') });
  const updater: Updater = {
    kind: 'replacement',
    apply(stored) {
      const changed = rules.whenMatched(stored, result);
      const document = changed === undefined ? stored : withId(operation, changed);
      return { doc: document, isModified: changed !== undefined, edits: undefined };
    },
    upsert: () => (rules.whenNotMatched === 'fail' ? unmatched() : result),
  };
  const query = new Query(operation, collection, { filter, context: rules.context });
  return { collection, query, updater, isUpsert: rules.whenNotMatched !== 'discard', isMulti: true };
}

async function matchesOf({ namespace, rules }: Merge, result: Doc): Promise<Doc[]> {
  const filter = rules.filterOf(result);
  const target = { database: namespace.database, collection: namespace.container };
  return filter ? gather(readMatching(target, filter, rules.context), new MemoryMeter('$merge')) : [];
}

async function writeAlone(merge: Merge, result: Doc, [stored, second]: Doc[]): Promise<undefined> {
  const { operation, namespace, rules } = merge;
  const { services } = operation;
  if (second) fail(51183, "The 'on' fields of $merge match more than one document");
  if (!stored && rules.whenNotMatched !== 'insert')
    return rules.whenNotMatched === 'fail' ? unmatched() : undefined;
  merge.creation ??= services.catalog.ensure(namespace);
  await merge.creation;
  const collection = services.catalog.require(namespace);
  // Another client may have deleted or inserted the document since the search.
  if (stored) {
    let isThere = false;
    await modifyDocument(operation, collection, collection.keyOf(stored), (present) => {
      isThere = present !== undefined;
      const changed = present && rules.whenMatched(present, result);
      return changed === undefined ? 'keep' : { document: withId(operation, changed) };
    });
    if (!isThere) return writeAlone(merge, result, await matchesOf(merge, result));
  } else {
    try {
      await insertDocument(operation, collection, withId(operation, result));
    } catch (error) {
      const isDuplicate = error instanceof MongoError && error.codeName === 'DuplicateKey';
      const found = isDuplicate ? await matchesOf(merge, result) : [];
      if (found.length === 0) throw error;
      return writeAlone(merge, result, found);
    }
  }
  if (collection.cap !== undefined) await services.capped.trim(services, collection);
  return undefined;
}
