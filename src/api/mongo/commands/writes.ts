/** `insert`, `update`, `delete` and `findAndModify`. */

import { isHeavy } from '../../../base/index.ts';
import { type Doc, doc, encodeSteps, isDoc, MongoError, RawDocument } from '../bson/index.ts';
import { deferrable } from '../expression/index.ts';
import { Fields } from '../fields.ts';
import type { Command, Commands, Operation } from '../operation.ts';
import { compileProjection } from '../projection/index.ts';
import { projectedFields } from '../query/covered-fields.ts';
import { type Query, queryOf } from '../query/query.ts';
import { compileUpdate, PartialDocument, type Updater } from '../update/index.ts';
import { type BlockRules, WRITES_AT_ONCE } from '../write/batch.ts';
import { reasonOfDelete, reasonOfFindAndModify, reasonOfUpdate } from '../write/deciding.ts';
import { InsertQueue, independenceOf } from '../write/independence.ts';
import { insert } from '../write/insert.ts';
import { SearchAhead } from '../write/joint-search.ts';
import { lookAhead } from '../write/look-ahead.ts';
import { type Selection, upsert, writeMatches } from '../write/matches.ts';
import { BLOCK_STATEMENTS, type Counts, describeUpsert, type WriteStatement } from '../write/point-writes.ts';
import { earlierAttempt, RetryableStatement } from '../write/retry.ts';
import { WriteBatch } from '../write/write-batch.ts';

const UPDATE_FIELDS = ['q', 'u', 'upsert', 'multi', 'collation', 'arrayFilters', 'hint'];
const DELETE_FIELDS = ['q', 'limit', 'collation', 'hint'];

/** The query of a write. Other regions count its races if `reasonOf` finds that it has a condition. */
function guardedQuery(operation: Operation, statement: Fields, reasonOf: typeof reasonOfUpdate): Query {
  const query = queryOf(operation, statement === operation ? 'query' : 'q', statement);
  if (operation.services.engine.account.regions.length > 1 && reasonOf(statement.body, query.collection))
    query.guard = 'condition';
  return query;
}

function updaterOf(statement: Fields, field: string, { operation, options, matcher }: Query): Updater {
  const update = statement.value(field) ?? statement.missing(field);
  if (!isDoc(update) && !Array.isArray(update))
    throw new MongoError('FailedToParse', 'Update argument must be either an object or an array');
  return compileUpdate(update, options.context, {
    arrayFilters: statement.documents('arrayFilters'),
    filter: options.filter,
    matcher,
    keepsEmptyTimestamps: operation.flag('bypassEmptyTsReplacement'),
  });
}

/** A malformed statement fails the whole command before its first write. */
function checkStatement(name: string, body: Doc, fields: string[], required: string): void {
  const statement = new Fields(name, body).allow(fields);
  if (statement.document('q') === undefined) statement.missing('q');
  if (statement.value(required) === undefined) statement.missing(required);
  if ((statement.count('limit') ?? 0) > 1)
    throw new MongoError('FailedToParse', 'The limit field in delete objects must be 0 or 1.');
  statement.flag('multi');
  statement.flag('upsert');
  statement.document('collation');
  statement.documents('arrayFilters');
}

async function checkStatements(
  operation: Operation,
  { statements }: WriteBatch<Counts>,
  check: (body: Doc) => void,
): Promise<void> {
  for (const [at, body] of statements.entries()) {
    if (at > 0 && at % WRITES_AT_ONCE === 0) await operation.pause();
    check(body);
  }
}

function updateOf(
  operation: Operation,
  body: Doc,
): Omit<WriteStatement, 'collection'> & { updater: Updater } {
  const statement = new Fields('update.updates', body);
  const query = guardedQuery(operation, statement, reasonOfUpdate);
  const updater = updaterOf(statement, 'u', query);
  const isMulti = statement.flag('multi');
  if (isMulti && updater.kind === 'replacement')
    throw new MongoError('FailedToParse', 'multi update is not supported for replacement-style update');
  return { query, updater, isMulti, isUpsert: statement.flag('upsert') };
}

function deleteOf(operation: Operation, body: Doc): Omit<WriteStatement, 'collection'> {
  const statement = new Fields('delete.deletes', body);
  const query = guardedQuery(operation, statement, reasonOfDelete);
  return { query, updater: 'delete', isMulti: statement.count('limit') === 0, isUpsert: false };
}

function blockRulesOf(operation: Operation, compile: typeof deleteOf): BlockRules<Counts, WriteStatement> {
  return {
    statementsMax: BLOCK_STATEMENTS,
    isCandidate: (body) => (body.get('q') as Doc).size > 0,
    prepare(body, collection) {
      const { query, updater, isMulti, isUpsert } = compile(operation, body);
      // A statement on many documents has no retry record, and a block would give it one.
      if (isMulti && operation.retry !== undefined) return undefined;
      const isCurrent = query.collection?.record.rid === collection.record.rid;
      return isCurrent ? { collection: query.collection, query, updater, isMulti, isUpsert } : undefined;
    },
    locate: lookAhead,
  };
}

async function update(operation: Operation): Promise<Doc> {
  const batch = new WriteBatch<Counts>(operation, 'updates');
  await checkStatements(operation, batch, (body) =>
    checkStatement('update.updates', body, UPDATE_FIELDS, 'u'),
  );
  const inserts = batch.isOrdered ? undefined : new InsertQueue();
  const ahead = operation.transaction && new SearchAhead(batch.statements);
  const independence = (body: Doc) => independenceOf(operation, body);
  const execute = async (body: Doc, position: number): Promise<Counts> => {
    const { query, updater, isMulti, isUpsert } = updateOf(operation, body);
    const write = isUpsert ? upsert : writeMatches;
    const retry = isMulti ? undefined : RetryableStatement.of(operation, position, describeUpsert);
    const search = ahead?.at(position);
    const turn = write === upsert ? inserts?.join() : undefined;
    try {
      const { matched, modified, after } = await write(query, updater, { isMulti, retry, turn, search });
      return { matched, modified, upsertedId: matched === 0 ? after?.get('_id') : undefined };
    } catch (error) {
      const { result, isIdle } = earlierAttempt(error);
      const upsertedId = result.get('upserted');
      const matched = upsertedId === undefined ? 1 : 0;
      return { matched, modified: isIdle ? 0 : matched, upsertedId };
    } finally {
      turn?.leave();
    }
  };
  await batch.run(execute, independence, blockRulesOf(operation, updateOf));
  let n = 0;
  let nModified = 0;
  const upserted: Doc[] = [];
  for (const [index, { matched, modified, upsertedId }] of [...batch.results].sort(([a], [b]) => a - b)) {
    n += matched;
    nModified += modified;
    if (upsertedId !== undefined) upserted.push(doc({ index, _id: upsertedId }));
  }
  return batch.reply(
    doc({ n: n + upserted.length, nModified, upserted: upserted.length > 0 ? upserted : undefined }),
  );
}

async function remove(operation: Operation): Promise<Doc> {
  const batch = new WriteBatch<Counts>(operation, 'deletes');
  await checkStatements(operation, batch, (body) =>
    checkStatement('delete.deletes', body, DELETE_FIELDS, 'limit'),
  );
  const independence = (body: Doc) => independenceOf(operation, body);
  const execute = async (body: Doc, position: number): Promise<Counts> => {
    const { query, isMulti } = deleteOf(operation, body);
    const retry = isMulti ? undefined : RetryableStatement.of(operation, position);
    const deleted = await writeMatches(query, 'delete', { isMulti, retry }).then(
      ({ matched }) => matched,
      (error: unknown) => earlierAttempt(error).writeCount,
    );
    return { matched: deleted, modified: deleted };
  };
  await batch.run(execute, independence, blockRulesOf(operation, deleteOf));
  return batch.reply(doc({ n: [...batch.results.values()].reduce((sum, { matched }) => sum + matched, 0) }));
}

async function findAndModify(operation: Operation): Promise<Doc> {
  const earlier = operation.completed?.get(0);
  if (earlier instanceof Map) return earlier;
  const [isRemove, isUpsert, returnsNew] = ['remove', 'upsert', 'new'].map((field) => operation.flag(field));
  if (isRemove === operation.body.has('update'))
    throw new MongoError('FailedToParse', 'Either an update or remove=true must be specified');
  if (isRemove && (isUpsert || returnsNew))
    throw new MongoError('FailedToParse', 'Cannot specify remove=true with upsert=true or new=true');
  const query = guardedQuery(operation, operation, reasonOfFindAndModify);
  const fields = operation.document('fields');
  const project = fields?.size ? compileProjection(fields, query.options.context, query.matcher) : undefined;
  const replyOf = (before: Doc | undefined, after: Doc | undefined): Doc => {
    const found = returnsNew ? after : before;
    const value =
      found && (project?.(found) ?? (before instanceof PartialDocument ? before.sent(found) : found));
    return doc({
      lastErrorObject: {
        n: (before ?? after) === undefined ? 0 : 1,
        updatedExisting: isRemove ? undefined : before !== undefined,
        upserted: before === undefined ? after?.get('_id') : undefined,
      },
      value:
        isDoc(value) && isHeavy(value)
          ? new RawDocument(deferrable('reply', encodeSteps(value)))
          : (value ?? null),
    });
  };
  const retry = RetryableStatement.of(operation, 0, replyOf);
  // Without a projection, the reply of an update is made from the item.
  const returned = (isRemove ? undefined : project ? projectedFields(fields) : []) ?? 'all';
  const selection: Selection = { isMulti: false, sort: operation.document('sort'), retry, returned };
  const writing = isRemove
    ? writeMatches(query, 'delete', selection)
    : (isUpsert ? upsert : writeMatches)(query, updaterOf(operation, 'update', query), selection);
  const reply = await writing.then(
    ({ before, after }) => operation.evaluator.runAtOnce((old) => replyOf(old, after), before),
    (error: unknown) => earlierAttempt(error).result,
  );
  operation.completed?.set(0, reply);
  return reply;
}

function writeCommand(run: Command['run'], fields: string[]): Command {
  return {
    access: 'write',
    isTransactional: true,
    fields: [...fields, 'bypassDocumentValidation', 'bypassEmptyTsReplacement'],
    run,
  };
}

const FIND_AND_MODIFY = writeCommand(findAndModify, [
  ...['query', 'sort', 'remove', 'update', 'new', 'fields', 'upsert'],
  ...['collation', 'arrayFilters', 'hint', 'let'],
]);

export const WRITE_COMMANDS: Commands = {
  // Empty timestamps are stored as they are, which is what mongorestore asks for.
  insert: writeCommand(insert, ['documents', 'ordered', 'bypassEmptyTsReplacement']),
  update: writeCommand(update, ['updates', 'ordered', 'let', 'bypassEmptyTsReplacement']),
  delete: writeCommand(remove, ['deletes', 'ordered', 'let']),
  findAndModify: FIND_AND_MODIFY,
  findandmodify: FIND_AND_MODIFY,
};
