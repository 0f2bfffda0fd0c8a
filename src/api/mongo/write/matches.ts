/** Updates and deletes: find candidates, then test the filter again inside each atomic write. */

import { RequestSteps } from '../../protocol/index.ts';
import { CODES, type Doc, MongoError, Regex } from '../bson/index.ts';
import type { Collection, DocumentKey, Namespace } from '../catalog/collection.ts';
import { filterFields } from '../query/covered-fields.ts';
import { sliced } from '../query/light-batches.ts';
import { ordered } from '../query/ordering.ts';
import { Query } from '../query/query.ts';
import { topFieldsOf } from '../query/row-matcher.ts';
import type { Updater } from '../update/index.ts';
import { Batch, type BlockRules, settleAll, unlessInvalid } from './batch.ts';
import type { PointWrite, StatementsMax } from './blocks.ts';
import { type Decision, insertDocument, modifyDocument, withId } from './documents.ts';
import type { InsertTurn } from './independence.ts';
import type { JointSearch } from './joint-search.ts';
import { upsertOperators } from './merge-edits.ts';
import { type Counts, decisionOf, pointWriteOf } from './point-writes.ts';
import type { RetryableStatement } from './retry.ts';
import { racedKeyOf, soughtKeyOf } from './sought-keys.ts';
import { writeDecoderOf } from './update-decoder.ts';

const BLOCK_DOCUMENTS: StatementsMax = { shared: 64, own: 64 };
/** A statement on many documents collects this many matches before it writes them. */
const MATCHES_AT_ONCE = 1_024;

export interface Selection {
  readonly isMulti: boolean;
  readonly sort?: Doc | undefined;
  /** Only for a statement on one document. Its retry throws `AlreadyExecuted`. */
  readonly retry?: RetryableStatement | undefined;
  /** The dotted paths that the caller or its retry reads of `WriteOutcome`'s documents. By default, none. */
  readonly returned?: readonly string[] | 'all';
  /** Where an upsert inserts. By default, in the collection of the command. */
  readonly namespace?: Namespace;
  /** For an upsert that runs beside others of its batch. */
  readonly turn?: InsertTurn | undefined;
  readonly search?: JointSearch | undefined;
  /** The document that an upsert could not insert. It is tried last, even if a unique index hides it. */
  readonly duplicate?: DocumentKey | undefined;
}

export interface WriteOutcome {
  matched: number;
  modified: number;
  /**
   * The last matched document, before and after the write. After an upsert, only `after` is set.
   * If `before` is a `PartialDocument`, `after` is a version of it.
   */
  before?: Doc;
  after?: Doc | undefined;
}

/**
 * Updates, deletes or expires the selected documents. Unlike a delete, an expiry loses to a concurrent
 * renewal.
 */
export async function writeMatches(
  query: Query,
  updater: Updater | 'delete' | 'expire',
  { isMulti, sort, retry, returned, duplicate }: Selection,
): Promise<WriteOutcome> {
  const { operation, collection, matcher, plan, guard } = query;
  const outcome: WriteOutcome = { matched: 0, modified: 0 };
  if (collection === undefined) return outcome;
  const decoder = returned === 'all' ? undefined : writeDecoderOf(query, updater, returned);
  const write = async (key: DocumentKey, row?: Buffer) => {
    let before: Doc | undefined;
    let update: ReturnType<Updater['apply']> | undefined;
    const decide = (current: Doc | undefined): Decision => {
      before = current !== undefined && matcher.test(current) ? current : undefined;
      if (before === undefined) return 'keep';
      if (typeof updater === 'string') return updater;
      update = updater.apply(before);
      return decisionOf(query, before, update);
    };
    await modifyDocument(operation, collection, key, decide, {
      retry,
      decoder,
      guard,
      row,
      findsHidden: key === duplicate,
    });
    if (before === undefined) return false;
    outcome.matched++;
    if (update?.isModified) outcome.modified++;
    outcome.before = before;
    outcome.after = update?.doc;
    return true;
  };
  if (plan?.key !== undefined) await write(plan.key);
  else if (!isMulti) {
    // A retry may now match a document in another partition, or none at all.
    if (collection.shardKey !== undefined && retry !== undefined) {
      retry.isById = namesOneId(query.options.filter);
      await retry.claimFirstAttempt(collection);
    }
    await writeFirst(query, sort, write);
    if (outcome.matched === 0) await retry?.requireFirstAttempt(collection);
  } else if (operation.transaction !== undefined) {
    for await (const found of query.found()) await settleAll(found.map(({ key, row }) => write(key, row)));
  } else {
    const statement = { collection, query, updater, isMulti, isUpsert: false };
    await writeAll(query, (key) => pointWriteOf(statement, key, decoder), write, outcome);
  }
  if (outcome.matched === 0 && duplicate !== undefined) await write(duplicate);
  return outcome;
}

export function namesOneId(filter: Doc): boolean {
  const id = filter.get('_id');
  return id !== undefined && !(id instanceof Map) && !(id instanceof Regex);
}

/**
 * Writes the matches in blocks, and adds those to `counts`. `writeAlone` counts the others, and resolves with
 * whether the document still matched.
 */
async function writeAll(
  query: Query,
  inBlock: (key: DocumentKey) => PointWrite<Counts>,
  writeAlone: (key: DocumentKey) => Promise<boolean>,
  counts: WriteOutcome,
): Promise<void> {
  const { operation } = query;
  const { path: namespace, record } = query.collection as Collection;
  const steps = new RequestSteps(operation.services.runtime);
  const rules: BlockRules<Counts | undefined, PointWrite<Counts>, DocumentKey> = {
    statementsMax: BLOCK_DOCUMENTS,
    isCandidate: (_, present) => present.record.rid === record.rid,
    prepare: inBlock,
    locate: (writes) => writes,
    noteOutcome(outcome) {
      const { matched = 0, modified = 0 } = ('result' in outcome && outcome.result) || {};
      counts.matched += matched;
      counts.modified += modified;
      // After an error of the engine, the block may have taken effect.
      if (matched > 0 || ('error' in outcome && !(outcome.error instanceof MongoError))) steps.noteEffect();
    },
  };
  const execute = async (key: DocumentKey) =>
    void (await steps.write(
      () => writeAlone(key),
      (hasMatched) => hasMatched,
    ));
  const keys: DocumentKey[] = [];
  const flush = () =>
    new Batch<Counts | undefined, DocumentKey>(operation, keys.splice(0), {
      namespace,
      isOrdered: false,
    }).run(execute, () => ({ kind: 'point' }), rules);
  try {
    for await (const found of query.found()) {
      for (const { key } of found) keys.push(key);
      if (keys.length >= MATCHES_AT_ONCE) await flush();
    }
    await flush();
  } catch (error) {
    throw steps.errorFor(error);
  }
}

/** The keys of the first matches in an existing collection. */
export async function* firstKeys(
  query: Query,
  sort: Doc | undefined,
  limit: number,
): AsyncIterable<DocumentKey[]> {
  const { filter, hint } = query.options;
  const collection = query.collection as Collection;
  // While a hinted index is being built, its fields order the documents.
  const paths =
    hint === undefined
      ? filterFields(filter, ['_id', collection.shardKey ?? '_id', ...(sort?.keys() ?? [])])
      : undefined;
  query.neededFields = paths && topFieldsOf(paths);
  for await (const batch of sliced(ordered(query, sort, limit), 0, limit))
    yield batch.map((document) => collection.keyOf(document));
}

/**
 * Writes the first candidate that still matches. If concurrent writers changed all candidates, it searches
 * for more.
 */
async function writeFirst(
  query: Query,
  sort: Doc | undefined,
  write: (candidate: DocumentKey) => Promise<boolean>,
): Promise<void> {
  for (let limit = 1; ; limit *= 8) {
    let tried = 0;
    for await (const batch of firstKeys(query, sort, limit)) {
      for (const candidate of batch) if (await write(candidate)) return;
      tried += batch.length;
    }
    if (tried < limit) return;
  }
}

/** Inserts if nothing matches. An upsert that loses the race for a key updates the winner. */
export async function upsert(query: Query, updater: Updater, selection: Selection): Promise<WriteOutcome> {
  const { operation, options } = query;
  const { catalog, newObjectId, runtime, keyTurns } = operation.services;
  const searchedMs = runtime.monotonicMs();
  const isAbsent = selection.search !== undefined && (await selection.search.findsNothing(query));
  const outcome = isAbsent ? { matched: 0, modified: 0 } : await writeMatches(query, updater, selection);
  if (outcome.matched > 0) return outcome;
  await selection.turn?.take();
  let after: Doc;
  let hasNewId = false;
  const newId = () => {
    hasNewId = true;
    return newObjectId();
  };
  try {
    const made = operation.evaluator.runAtOnce((filter) => updater.upsert(filter, newId), options.filter);
    after = withId(operation, made instanceof Promise ? await made : made);
  } catch (error) {
    // After a joint search, only the insert would have found the record of an earlier attempt.
    if (isAbsent && query.collection) await selection.retry?.requireFirstAttempt(query.collection);
    throw error;
  }
  const collection = await catalog.ensure(selection.namespace ?? operation.namespace);
  const isNew = isAbsent && hasNewId;
  const insert = async (isOutdated: boolean): Promise<WriteOutcome> => {
    const found = isOutdated ? await writeMatches(queryIn(collection, query), updater, selection) : outcome;
    return found.matched > 0
      ? found
      : insertUpserted(query, updater, selection, { collection, after, isNew });
  };
  // A transaction searches its snapshot, so a second search would find nothing either.
  const mayRace = operation.transaction === undefined && query.plan?.key === undefined;
  const sought = mayRace ? unlessInvalid(() => soughtKeyOf(query, new Map())) : undefined;
  const raced = sought && racedKeyOf(collection, query, sought);
  return raced === undefined ? insert(false) : keyTurns.during(collection, [raced], searchedMs, insert);
}

/** The same query anew. Its collection may not have existed. */
function queryIn(collection: Collection, { operation, options, guard }: Query): Query {
  return Object.assign(new Query(operation, collection, options), { guard });
}

async function insertUpserted(
  query: Query,
  updater: Updater,
  selection: Selection,
  { collection, after, isNew }: { collection: Collection; after: Doc; isNew: boolean },
): Promise<WriteOutcome> {
  const { operation, options, guard } = query;
  try {
    const described = operation.evaluator.runAtOnce(
      (filter) => upsertOperators(operation, filter, collection, updater, after),
      options.filter,
    );
    const operators = described instanceof Promise ? await described : described;
    await insertDocument(operation, collection, after, { retry: selection.retry, guard, isNew }, operators);
    return { matched: 0, modified: 0, after };
  } catch (error) {
    if (!(error instanceof MongoError) || error.code !== CODES.DuplicateKey) throw error;
    const retried = await writeMatches(queryIn(collection, query), updater, {
      ...selection,
      duplicate: collection.keyOf(after),
    });
    if (retried.matched === 0) throw error;
    return retried;
  }
}
