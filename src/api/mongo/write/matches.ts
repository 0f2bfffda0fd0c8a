/** Updates and deletes: find candidates, then test the filter again inside each atomic write. */

import { RequestSteps } from '../../protocol/index.ts';
import { CODES, type Doc, MongoError, Regex } from '../bson/index.ts';
import type { DocumentKey } from '../catalog/collection.ts';
import { sliced } from '../query/light-batches.ts';
import { ordered } from '../query/ordering.ts';
import { Query } from '../query/query.ts';
import { decoderOf } from '../query/row-matcher.ts';
import type { Updater } from '../update/index.ts';
import { type Decision, insertDocument, modifyDocument, withId } from './documents.ts';
import type { InsertTurn } from './independence.ts';
import type { JointSearch } from './joint-search.ts';
import { searchedIndexOf, upsertOperators } from './merge-edits.ts';
import type { RetryableStatement } from './retry.ts';
import { settleAll, WRITES_AT_ONCE } from './write-batch.ts';

export interface Selection {
  readonly isMulti: boolean;
  readonly sort?: Doc | undefined;
  /** Only for a statement on one document. Its retry throws `AlreadyExecuted`. */
  readonly retry?: RetryableStatement | undefined;
  /** The caller or its retry reads the deleted document. Otherwise it may have only the filter's fields. */
  readonly readsDeleted?: boolean;
  /** For an upsert that runs beside others of its batch. */
  readonly turn?: InsertTurn | undefined;
  readonly search?: Pick<JointSearch, 'findsNothing'> | undefined;
  /** The document that an upsert could not insert. It is tried last, even if a unique index hides it. */
  readonly duplicate?: DocumentKey | undefined;
}

export interface WriteOutcome {
  matched: number;
  modified: number;
  /** The last matched document, before and after the write. After an upsert, only `after` is set. */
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
  { isMulti, sort, retry, readsDeleted, duplicate }: Selection,
): Promise<WriteOutcome> {
  const { operation, collection, matcher, plan, guard } = query;
  const outcome: WriteOutcome = { matched: 0, modified: 0 };
  if (collection === undefined) return outcome;
  const decoder = typeof updater === 'string' && !readsDeleted ? decoderOf(query.testedFields) : undefined;
  const write = async (key: DocumentKey) => {
    let before: Doc | undefined;
    let update: ReturnType<Updater['apply']> | undefined;
    const decide = (current: Doc | undefined): Decision => {
      before = current !== undefined && matcher.test(current) ? current : undefined;
      if (before === undefined) return 'keep';
      if (typeof updater === 'string') return updater;
      update = updater.apply(before);
      return decisionOf(query, update);
    };
    await modifyDocument(operation, collection, key, decide, {
      retry,
      decoder,
      guard,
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
    await writeFirst(query, sort, async (document) => write(collection.keyOf(document)));
    if (outcome.matched === 0) await retry?.requireFirstAttempt(collection);
  } else {
    await writeAll(query, write);
  }
  if (outcome.matched === 0 && duplicate !== undefined) await write(duplicate);
  return outcome;
}

function namesOneId(filter: Doc): boolean {
  const id = filter.get('_id');
  return id !== undefined && !(id instanceof Map) && !(id instanceof Regex);
}

export function decisionOf(
  { operation, collection, options }: Query,
  update: ReturnType<Updater['apply']>,
): Decision {
  const { edits, isUpdate } = update;
  const { account } = operation.services.engine;
  // A region may join before a transaction commits.
  const mayMerge =
    account.multipleWriteRegions && (account.regions.length > 1 || operation.transaction !== undefined);
  const program = mayMerge ? update.program?.() : undefined;
  const searchedKey = program && collection && searchedIndexOf(options.filter, collection);
  if (update.isModified) return { document: update.doc, edits, program, isUpdate, searchedKey };
  const idle = program ?? (mayMerge ? update.idleProgram?.(collection?.shardKey) : undefined);
  if (idle === 'rewrite') return { document: update.doc };
  return idle === undefined ? 'keep' : { idle, searchedKey };
}

/** `write` resolves with whether the document still matched. */
async function writeAll(query: Query, write: (key: DocumentKey) => Promise<boolean>): Promise<void> {
  const { transaction, services } = query.operation;
  // A transaction's writes take effect only with its commit.
  const steps = transaction === undefined ? new RequestSteps(services.runtime) : undefined;
  const step = (key: DocumentKey) =>
    steps?.write(
      () => write(key),
      (hasMatched) => hasMatched,
    ) ?? write(key);
  try {
    for await (const keys of query.keys()) {
      for (let at = 0; at < keys.length; at += WRITES_AT_ONCE)
        await settleAll(keys.slice(at, at + WRITES_AT_ONCE).map(step));
    }
  } catch (error) {
    throw steps?.errorFor(error) ?? error;
  }
}

/**
 * Writes the first candidate that still matches. If concurrent writers changed all candidates, it searches
 * for more.
 */
async function writeFirst(
  query: Query,
  sort: Doc | undefined,
  write: (candidate: Doc) => Promise<boolean>,
): Promise<void> {
  for (let limit = 1; ; limit *= 8) {
    let tried = 0;
    for await (const batch of sliced(ordered(query, sort, limit), 0, limit)) {
      for (const candidate of batch) if (await write(candidate)) return;
      tried += batch.length;
    }
    if (tried < limit) return;
  }
}

/** Inserts if nothing matches. An upsert that loses the race for a unique key updates the winner. */
export async function upsert(query: Query, updater: Updater, selection: Selection): Promise<WriteOutcome> {
  const isAbsent = selection.search !== undefined && (await selection.search.findsNothing(query));
  const outcome = isAbsent ? { matched: 0, modified: 0 } : await writeMatches(query, updater, selection);
  if (outcome.matched > 0) return outcome;
  await selection.turn?.take();
  const { operation, options } = query;
  const { catalog, newObjectId } = operation.services;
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
  const collection = await catalog.ensure(operation.namespace);
  try {
    const described = operation.evaluator.runAtOnce(
      (filter) => upsertOperators(operation, filter, collection, updater, after),
      options.filter,
    );
    const operators = described instanceof Promise ? await described : described;
    const { guard } = query;
    await insertDocument(
      operation,
      collection,
      after,
      { retry: selection.retry, guard, isNew: isAbsent && hasNewId },
      operators,
    );
    return { ...outcome, after };
  } catch (error) {
    if (!(error instanceof MongoError) || error.code !== CODES.DuplicateKey) throw error;
    const again = Object.assign(new Query(operation, collection, options), { guard: query.guard });
    const retried = await writeMatches(again, updater, {
      ...selection,
      duplicate: collection.keyOf(after),
    });
    if (retried.matched === 0) throw error;
    return retried;
  }
}
