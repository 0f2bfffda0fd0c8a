/**
 * Finds the documents of a window's updates and deletes before its first write, so that statements which
 * select by other fields than `_id` can join blocks.
 *
 * One *joint search* lists the documents that have each sought key (sought-keys.ts). A statement whose key
 * has several documents, or that cannot join that search, makes the search that it would make alone.
 *
 * A result holds until the statement's turn, unless an earlier statement gives the key to another document,
 * or the document that was found has lost it. The block notices either, and ends before that statement.
 *
 * A unique index notices that another client has inserted a key meanwhile. Without one, the window takes the
 * key's turn (session/key-turns.ts).
 *
 * A search would add half to the cost of a bulk load. So once it has found nothing for upserts by a unique
 * index, the next ones *guess* that they have no match. If one has, its insert fails, and the guessing ends.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import { type Doc, isDoc, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { isOperatorDoc } from '../match/index.ts';
import { Query } from '../query/query.ts';
import { RowDecoder, topFieldsOf } from '../query/row-matcher.ts';
import { unlessInvalid } from './batch.ts';
import { NO_DOCUMENT, type PointWrite } from './blocks.ts';
import { firstKeys, namesOneId } from './matches.ts';
import { type Counts, pointWriteOf, unmatchedWriteOf, type WriteStatement } from './point-writes.ts';
import { AlreadyExecuted, RetryableStatement } from './retry.ts';
import { type KeyKind, racedKeyOf, type SoughtKey, soughtKeyOf } from './sought-keys.ts';

/** Fewer statements search on their own, and can stop at their first match. */
const JOINT_QUERIES_MIN = 8;
/** A joint search that finds more documents for each statement gives up. */
const JOINT_MATCHES_MAX = 4;
const SEARCHES_AT_ONCE = 32;

/** The collections whose upserts guess. */
const loading = new WeakSet<Collection>();

/** A statement of the window. */
interface Entry {
  readonly statement: WriteStatement;
  /** Undefined if the filter names its document. */
  readonly key: SoughtKey | undefined;
  /** The result of its own search, if it has made one. */
  matches?: DocumentKey[];
  claim?: number | undefined;
}

/** The writes of the leading statements. `start` is the position of the first in its command. */
export async function lookAhead(
  statements: readonly WriteStatement[],
  start: number,
): Promise<PointWrite<Counts>[]> {
  const kinds = new Map<string, KeyKind>();
  const entries: Entry[] = [];
  for (const statement of statements) {
    const isNamed = statement.query.plan?.key !== undefined;
    const key = isNamed ? undefined : unlessInvalid(() => soughtKeyOf(statement.query, kinds));
    if (!isNamed && key === undefined) break;
    entries.push({ statement, key });
  }
  const [first] = statements;
  if (first === undefined || kinds.size === 0) return entries.map(({ statement }) => namedWriteOf(statement));
  const { collection } = first;
  const isLoad = kinds.size === 1 && statements.every(({ isUpsert }) => isUpsert);
  for (const kind of kinds.values()) {
    const mayGuess = isLoad && collection.shardKey === undefined && kind.isGuardedIn(collection);
    kind.isGuessed = mayGuess && loading.has(collection);
    if (kind.isGuessed) for (const key of kind.keys.values()) key.holders = [];
    else await unlessFailed(searchJointly(collection, kind));
    if (mayGuess && kind.keys.values().every(({ holders }) => holders?.length === 0)) loading.add(collection);
  }
  const found = await searchEach(beforeRepeatedSearch(entries), start);
  const window = new KeyedWindow([...kinds.values()]);
  const writes: PointWrite<Counts>[] = [];
  for (const [at, entry] of found.entries()) {
    if (at % SEARCHES_AT_ONCE === 0) await first.query.operation.pause();
    const write = unlessInvalid(() => window.writeOf(entry, at));
    if (write === undefined) break;
    writes.push(write);
  }
  // The statement that cannot insert may have a match.
  if (writes.length < found.length) loading.delete(collection);
  return writes;
}

function namedWriteOf(statement: WriteStatement): PointWrite<Counts> {
  return pointWriteOf(statement, statement.query.plan?.key as DocumentKey);
}

/** False after an error that a statement meets again when it runs alone. */
function unlessFailed(search: Promise<boolean>): Promise<boolean> {
  return search.catch((error: unknown) => {
    if (error instanceof MongoError || error instanceof DatabaseError || error instanceof AlreadyExecuted)
      return false;
    throw error;
  });
}

/** Whether a joint search reads no shard and no document that the statements' own searches would spare. */
function mayJoin({ fields, queries }: KeyKind): boolean {
  const isIndexed = queries[0]?.plan?.usable.some(
    (index) => index.partialFilter === undefined && fields.includes(index.fields[0] as string),
  );
  const isEquality = (filter: Doc, field: string): boolean => {
    const condition = filter.get(field);
    return !isOperatorDoc(condition) || (isDoc(condition) && condition.size === 1);
  };
  const hasOnlyKey = (filter: Doc) =>
    [...filter.keys()].every((one) => fields.includes(one) && isEquality(filter, one));
  return (
    queries.length >= JOINT_QUERIES_MIN &&
    queries.every(
      ({ plan, options: { hint, filter } }) =>
        hint === undefined && plan?.partitionKey === undefined && (isIndexed || hasOnlyKey(filter)),
    )
  );
}

/** Sets the `holders` of the kind's keys, unless it returns false. */
async function searchJointly(collection: Collection, kind: KeyKind): Promise<boolean> {
  if (!mayJoin(kind)) return false;
  const { operation, options, stats } = kind.queries[0] as Query;
  const { filter } = kind;
  const fields = topFieldsOf([...filter.keys(), '_id', collection.shardKey ?? '_id']);
  const query = new Query(operation, collection, { filter, context: options.context, fields });
  const holders = new Map<SoughtKey, DocumentKey[]>(kind.keys.values().map((key) => [key, []]));
  for await (const batch of query.batches(2 * kind.keys.size)) {
    if (query.stats.matched > JOINT_MATCHES_MAX * kind.queries.length) return false;
    for (const document of batch)
      for (const key of kind.keysOf(document)) holders.get(key)?.push(collection.keyOf(document));
  }
  for (const [key, found] of holders) key.holders = found;
  // The profiler describes the command by the query of its first statement.
  Object.assign(stats, query.stats);
  return true;
}

const isSettled = ({ holders }: SoughtKey): boolean => holders !== undefined && holders.length <= 1;

/** A second search for one key would come too early: the first statement may change its result. */
function beforeRepeatedSearch(entries: readonly Entry[]): readonly Entry[] {
  const searched = new Set<SoughtKey>();
  const end = entries.findIndex(
    ({ key }) => key && !isSettled(key) && searched.size === searched.add(key).size,
  );
  return end < 0 ? entries : entries.slice(0, end);
}

/** The leading entries that can join a block after their own searches. */
async function searchEach(entries: readonly Entry[], start: number): Promise<readonly Entry[]> {
  for (let from = 0; from < entries.length; from += SEARCHES_AT_ONCE) {
    const some = entries.slice(from, from + SEARCHES_AT_ONCE);
    await some[0]?.statement.query.operation.pause();
    const verdicts = await Promise.all(some.map((one, at) => unlessFailed(search(one, start + from + at))));
    if (verdicts.includes(false)) return entries.slice(0, from + verdicts.indexOf(false));
  }
  return entries;
}

/** Completes the entry. False if the statement has to run alone. */
async function search(entry: Entry, position: number): Promise<boolean> {
  const { collection, query, isMulti } = entry.statement;
  if (entry.key === undefined) return true;
  const isScattered = collection.shardKey !== undefined && query.plan?.partitionKey === undefined;
  const retry = isScattered ? RetryableStatement.of(query.operation, position) : undefined;
  if (retry !== undefined) {
    // An earlier attempt may have written to another partition than this one will.
    retry.isById = namesOneId(query.options.filter);
    await retry.claimFirstAttempt(collection);
    if (retry.key.owesWitnesses) return false;
    entry.claim = retry.claim;
  }
  if (isSettled(entry.key)) return true;
  entry.matches = [];
  for await (const keys of firstKeys(query, undefined, isMulti ? 2 : 1)) entry.matches.push(...keys);
  return entry.matches.length <= 1;
}

/** Makes the writes of a window, and has each check that the result of its search still holds. */
class KeyedWindow {
  readonly #kinds: readonly KeyKind[];
  readonly #decoder: RowDecoder;

  constructor(kinds: readonly KeyKind[]) {
    this.#kinds = kinds;
    this.#decoder = new RowDecoder(
      new Set(kinds.flatMap(({ paths }) => paths.map(([top]) => top as string))),
    );
  }

  /** Call it in the order of the entries. `at` is the entry's index. */
  writeOf(entry: Entry, at: number): PointWrite<Counts> | undefined {
    const { statement, key, claim } = entry;
    const write = key === undefined ? namedWriteOf(statement) : this.#soughtWriteOf(entry, key, at);
    if (write === undefined) return undefined;
    const decide: PointWrite<Counts>['decide'] = (body) => {
      const effect = key !== undefined && key.changedAt < at ? undefined : write.decide(body);
      // A run that does not commit leaves its notes too. They only make a statement search again.
      if (effect?.change.kind === 'put') {
        // An update decodes the fields of its own filter, but perhaps not those of other statements.
        const hasKeys = effect.result.matched === 0 || (key !== undefined && this.#kinds.length === 1);
        const document = (hasKeys && effect.document) || this.#decoder.decode(effect.change.body);
        this.#noteWritten(document, write.key, at);
      }
      return effect;
    };
    const isInsert = key !== undefined && write.onMiss !== undefined;
    const racedKey = isInsert ? racedKeyOf(statement.collection, statement.query, key) : undefined;
    return { key: write.key, decide, onMiss: write.onMiss, claim, racedKey };
  }

  #soughtWriteOf({ statement, matches }: Entry, key: SoughtKey, at: number): PointWrite<Counts> | undefined {
    const [found] = matches ?? key.holders ?? [];
    if (found === undefined)
      return this.#unmatchedWriteOf(statement, key, matches === undefined ? at : undefined);
    const write = pointWriteOf({ ...statement, isUpsert: false }, found);
    const isOnlyHolder = (body: Buffer | undefined): boolean =>
      matches === undefined &&
      body !== undefined &&
      key.kind.keysOf(this.#decoder.decode(body)).includes(key);
    const decide: PointWrite<Counts>['decide'] = (body) => {
      const effect = write.decide(body);
      return effect?.result.matched !== 0 || (!statement.isUpsert && isOnlyHolder(body)) ? effect : undefined;
    };
    return { key: found, decide };
  }

  /** `at` is the statement's index, unless it has made its own search. */
  #unmatchedWriteOf(
    statement: WriteStatement,
    key: SoughtKey,
    at: number | undefined,
  ): PointWrite<Counts> | undefined {
    const onMiss = () => void loading.delete(statement.collection);
    const write = unmatchedWriteOf(statement, onMiss);
    if (write === undefined || write.key.id === NO_DOCUMENT || at === undefined) return write;
    key.holders = [write.key];
    key.insertedAt = at;
    if (!key.kind.isGuessed) return write;
    const decide: PointWrite<Counts>['decide'] = (body) => {
      const effect = write.decide(body);
      // The index would not reveal a match of an upsert that changes its key.
      if (effect?.document !== undefined && key.kind.keysOf(effect.document).includes(key)) return effect;
      onMiss();
      return undefined;
    };
    return { key: write.key, decide, onMiss };
  }

  #noteWritten(document: Doc, { id, partitionKey }: DocumentKey, at: number): void {
    for (const kind of this.#kinds)
      for (const key of kind.keysOf(document)) {
        const holder = isSettled(key) && at >= key.insertedAt ? key.holders?.[0] : undefined;
        if (holder?.id !== id || !samePartitionKey(holder.partitionKey, partitionKey))
          key.changedAt = Math.min(key.changedAt, at);
      }
  }
}
