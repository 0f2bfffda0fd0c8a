/**
 * The item operations on which the Table, MongoDB, Cassandra and Gremlin APIs are built. These APIs, the
 * *models*, store their rows as JSON items, and need two things that the NoSQL API lacks: an atomic
 * read-modify-write with a *body* (`ModelWrites`), and reads by a filter in place of SQL (`scan`).
 *
 * A client may send a write again when it has lost the reply. A `RetryKey` names the client's session,
 * command and statement, and the partition stores the write's result under it. Two *attempts* of one command
 * can overlap. An *attempt fence* then stops the command in a region, and an *attempt claim* lets only one
 * attempt write.
 *
 * SQL's logic of undefined values and its limit of ten patch operations do not fit these languages. A
 * body commits only if what it has read is unchanged, so it needs no lock. A `Filter` is plain data, so a
 * scan can be forwarded to another region. Where no index proves a match, the engine tests the item, which
 * the API then reads again. Pages and counts are therefore exact, except with word, spatial and regular
 * expression conditions.
 *
 * A scan's continuation is the last item number, sort values or key. It stays valid in other regions and
 * after splits and merges, and each page reads a new snapshot. An API keeps its schema in the `model` of a
 * database or container.
 */
import type { Json, Steps } from '../base/index.ts';
import type { HybridTime } from '../causality/index.ts';
import type { EarlierOutcome, Guard, ItemChange, RetryKey } from '../partition/index.ts';
import type {
  Bound,
  EpkRange,
  Filter,
  FilterPath,
  Model,
  PartitionKey,
  PathEdit,
  UpdateProgram,
  VectorDistanceFunction,
} from '../resource/index.ts';
import type { ColumnTable } from '../scan/index.ts';
import type {
  ContainerPath,
  FeedResult,
  FeedScope,
  InTransaction,
  RequestContext,
  ResultHead,
} from './messages.ts';
import type { SortedOutcome, SortedRequest } from './sorted-request.ts';

/** One version of an item. */
export interface Item {
  /** JSON text, system properties included. */
  readonly body: Buffer;
  readonly etag: string;
  /** The hybrid time of the write. For a row or a result, use `timeOfEtag`. */
  readonly time: number;
  /** See `PutChange.ttl`. */
  readonly ttl?: number | undefined;
}

interface Write {
  readonly guard?: Guard | undefined;
  /** Stored for `PartitionScope.retry`. The last result of a transaction counts. */
  readonly result?: Buffer | undefined;
  /**
   * Gives this write a retry record of its own, with its `result`, as this statement of the command. A
   * transaction sets it in all of its writes or in none, and writes each item once.
   */
  readonly statement?: number | undefined;
}

export interface PutChange extends Write {
  readonly kind: 'put';
  /** The whole new item as JSON text, with its id and partition key. System properties are ignored. */
  readonly body: Buffer;
  /**
   * The API has generated `body`, and vouches for it: valid and within the limits, with the right id and
   * partition key, and without `ttl` or system properties. The engine then does not read it.
   */
  readonly isWellFormed?: boolean | undefined;
  /** The edits that turn the current item into `body`; concurrent edits merge by field. */
  readonly edits?: readonly PathEdit[] | undefined;
  /**
   * The operators that made `body`, which other regions can run again. If the item is new, they are those of
   * an upsert. Under the default conflict resolution policy, they replace `edits` in the merge.
   */
  readonly program?: UpdateProgram | undefined;
  /** Seconds, or -1 for never; overrides the `ttl` property. The container needs a `defaultTtl`. */
  readonly ttl?: number | undefined;
  /** Hides the item from SQL queries and from all scans except those in key order. */
  readonly isUnindexed?: boolean | undefined;
  /** The change feed's details call the write a patch, although it has no edits. */
  readonly isUpdate?: boolean | undefined;
  /** `body` comes from a backup or another account, and keeps the `_ts` with which it ends. */
  readonly isRestored?: boolean | undefined;
  /** For a restored item that a unique key hid: see `PutIntent.previousValues`. Its rival must be there. */
  readonly previousValues?: readonly string[] | undefined;
  /** The unique key by whose value the update found the item. */
  readonly searchedKey?: string | undefined;
}

interface DeleteChange extends Write {
  readonly kind: 'delete';
  /** The item has expired. Unlike a plain delete, an expiry loses to a concurrent write of another region. */
  readonly isExpiry?: boolean | undefined;
}

interface KeepChange extends Write, Pick<PutChange, 'searchedKey'> {
  readonly kind: 'keep';
  /**
   * An update that changed nothing here. Replayed after a concurrent update, it may still change the item.
   * With a `result`, it gets a retry record.
   */
  readonly program?: UpdateProgram | undefined;
}

/** What to do with an item. Deleting a missing item does nothing. */
export type Change = KeepChange | DeleteChange | PutChange;

/** A logical partition. In a container without a partition key, the key is `[undefined]`. */
export interface PartitionScope extends RequestContext {
  readonly path: ContainerPath;
  readonly partitionKey: PartitionKey;
  /** The body also finds the older items that a unique key hides. */
  readonly findsHidden?: boolean | undefined;
  /** Only its builder may write to a global secondary index, and give a `ttl` from `ttlUntil`. */
  readonly isIndexBuilder?: boolean;
  /** Makes a write idempotent: once an operation with this key has written, a second has no effect. */
  readonly retry?: RetryKey | undefined;
  /** For each logical partition, the statements whose retry records count in place of that of `retry`. */
  readonly statements?: readonly (readonly number[])[] | undefined;
  /**
   * For a commit: how long before `requestedAtMs` its transaction last used the partition. A shard that
   * has been opened since may have lost a fence, and refuses the commit with `PreconditionFailed`.
   */
  readonly preparedAgoMs?: number;
  /** The write fails with `RetryWith` unless this is the shard's highest claim; see `RetryRequest.claim`. */
  readonly claim?: number | undefined;
  /** The write gets a later time than this, unless it is too far ahead of the shard's clock. */
  readonly afterTime?: HybridTime | undefined;
}

export interface Retried extends ResultHead {
  /** Set if the operation was a retry. Its body then had no effect. */
  readonly earlier?: EarlierOutcome | undefined;
}

export interface RetryRequest extends RequestContext {
  readonly path: ContainerPath;
  readonly retry: RetryKey;
  /**
   * `set` stops all further writes of the command in the serving region. The answer then has a row if any
   * statement has written, and its session token covers that write. `lift` admits the command again.
   */
  readonly fence?: 'set' | 'lift';
  /** A number that is unique to this attempt. From now on, attempts with lower claims cannot write. */
  readonly claim?: number | undefined;
  /**
   * Logs a witness of this write in its own partition, or in all others; see partition/write/retry-
   * witness.ts.
   */
  readonly witnessOf?:
    | { readonly partitionKey: PartitionKey; readonly time: HybridTime; readonly isBesideWrite: boolean }
    | undefined;
  /** The keys that the router expects in this shard, which redirects if one has moved. By default, all. */
  readonly epkRanges?: readonly EpkRange[];
}

export interface RetryResult extends FeedResult {
  /** The result of the write, if one of the container's partitions has it. It may not be committed yet. */
  readonly rows: readonly Buffer[];
  /** Whether that write is one which a takeover cancels unless a majority has it. */
  readonly isDecided?: boolean | undefined;
  /** With a `claim`: the command's highest. Infinity once a later command of the session has made one. */
  readonly highestClaim?: number | undefined;
  /**
   * Whether a region that may hold an earlier attempt is out of reach. Undefined if no witness is ever
   * needed.
   */
  readonly lacksWriter?: boolean | undefined;
}

export interface ModifyTarget extends PartitionScope {
  readonly id: string;
}

/** Valid only during one run of a body. */
export interface ItemTransaction {
  /** Sees the transaction's own writes. */
  get(id: string): Item | undefined;
  /**
   * Returns the item as it will be stored. A write that throws, for example a `UniqueViolation`, has no
   * effect: the body may catch the error and commit its other writes.
   */
  write(id: string, change: Change): Item | undefined;
  /**
   * Calls `listener` once the shard has applied the writes in memory, before they are durable. It is for a
   * caller that then writes again: the log keeps the order, and waits briefly so that both share a sync.
   * Absent in a draft, whose commit is known only once it is durable.
   */
  whenApplied?(listener: () => void): void;
}

export interface ReadManyRequest extends RequestContext, InTransaction {
  readonly path: ContainerPath;
  readonly keys: readonly { readonly partitionKey: PartitionKey; readonly id: string }[];
  /** Asks for `ReadManyResult.versions` in place of keys. A request's repeated checks are not charged. */
  readonly version?: 'first' | 'repeated' | undefined;
  /** With `version`: the counts of the versions that the caller has, by their names. */
  readonly knownCounts?: Readonly<Record<string, number>> | undefined;
  /** With `version`: the keys that the router expects in this shard; see `RetryRequest.epkRanges`. */
  readonly epkRanges?: readonly EpkRange[];
}

export interface ReadManyResult extends FeedResult {
  /** The items that exist, in the order of the keys. */
  readonly rows: readonly Buffer[];
  /** For each row, the index of its key. */
  readonly keyIndexes: readonly number[];
  /** One for each partition. Undefined if they cannot tell of every change, as when items expire. */
  readonly versions?: readonly PartitionVersion[] | undefined;
}

export interface PathOrder {
  readonly path: readonly string[];
  readonly isDescending?: boolean | undefined;
}

/** Key order: by effective partition key, then by id in code point order. It needs no index. */
export interface IdRange {
  /** The lower bound of ids, in either direction. */
  readonly from?: Bound<string> | undefined;
  readonly to?: Bound<string> | undefined;
  readonly isDescending?: boolean | undefined;
  /**
   * Reads only these ids, each range from `from` (inclusive) to `to` (exclusive); disjoint and ascending.
   * Like `headId`, it needs a whole partition key.
   */
  readonly slices?: readonly { readonly from: string; readonly to: string }[] | undefined;
  /** Each page also has this item as `ScanResult.head`, from the same snapshot as its rows. */
  readonly headId?: string | undefined;
  /** Leaves out, free of charge, the rows that the head's range tombstones delete. */
  readonly skipsDeleted?: boolean | undefined;
}

export interface ScanRequest extends FeedScope {
  /** How long the scan is repeated while it indexes recent writes; see requests/indexing-backlog.ts. */
  readonly waitMsMax?: number;
  readonly filter?: Filter | undefined;
  /**
   * The caller drops the rows in which no member, at any depth, satisfies this by the last name of its path.
   * A page without an order may leave them out, but counts them as rows: it ends and costs the same.
   */
  readonly wanted?: Filter | undefined;
  /**
   * One path needs its range index and several need a composite index; see `ScanResult.isOrdered`. Values
   * order as in SQL. Without an order, each partition returns its items in insertion order.
   */
  readonly order?: readonly PathOrder[] | IdRange | undefined;
  /**
   * Returns one item for each of the first values, and no continuation: the caller repeats the scan with a
   * later range until it gets no row. It needs an order by one path whose values the index
   * does not truncate, and no filter but a range on that path.
   */
  readonly isDistinct?: boolean | undefined;
  /** A page with `itemCountMax` rows gets no continuation, which saves signing one. */
  readonly endsWhenFull?: boolean | undefined;
  /** A full page gets a continuation without a search for the next item, past all deleted ones. */
  readonly skipsLookAhead?: boolean | undefined;
  /** Returns no rows. Add up the `count` of all pages. */
  readonly countOnly?: boolean | undefined;
  /** For a caller that reads a few properties of all matches, without an order: see `ScanResult.table`. */
  readonly columns?: ColumnRequest | undefined;
  /** Reads sorted indexes, in place of `filter` and `order`. */
  readonly sorted?: SortedRequest | undefined;
  /** Searches vectors, in place of `order`; `filter` only narrows the search. */
  readonly nearest?: NearestScan | undefined;
}

/** Each page has the nearest of the items that it covers, as `NearestRow`s. `nearestRows` merges them. */
export interface NearestScan {
  readonly path: readonly string[];
  readonly vector: readonly number[];
  readonly distanceFunction: VectorDistanceFunction;
  readonly count: number;
  /** The beam width of a graph search. */
  readonly beam: number;
  readonly isExact: boolean;
  /** The condition on the items, in the language of an API, and the paths that it reads. */
  readonly where:
    | { readonly api: Model['api']; readonly filter: string; readonly paths: readonly string[][] }
    | undefined;
}

export interface NearestRow {
  /** As `VectorDistance` gives it. */
  readonly score: number;
  readonly id: string;
  /** `{}` stands for a missing component. */
  readonly partitionKey: readonly Json[];
}

export interface ColumnRequest {
  readonly paths: readonly (readonly string[])[];
  /** The items that the caller needs whole, besides those with an array, object or long string at a path. */
  readonly wholeIf?: Filter | undefined;
  /** If the indexes cannot give a table, the scan ends at once instead of returning items. */
  readonly isRequired?: boolean | undefined;
}

/** A page may be short or empty; the scan ends when `continuation` is undefined. */
export interface ScanResult extends FeedResult {
  readonly rows: readonly Buffer[];
  /** The item of `IdRange.headId`, if it exists. */
  readonly head?: Buffer | undefined;
  /** With `IdRange.skipsDeleted`: the deleted rows that were read, and still have their cells. */
  readonly unsweptCount?: number | undefined;
  /**
   * Set if the indexes gave the `columns`; `rows` then has only the items of its opaque rows. It may
   * include items that do not match the filter. Read such a page with `mapScanPage`.
   */
  readonly table?: ColumnTable | undefined;
  /** The number of items in this page. */
  readonly count: number;
  /** False if the filter has a word, spatial or regex condition: the page may then have other items too. */
  readonly isExact: boolean;
  /** False, on a first page without rows or continuation, if no complete index has the requested order. */
  readonly isOrdered: boolean;
  /** The paths whose indexes the plan uses; empty for a full scan or a scan in key order. */
  readonly indexPaths: readonly FilterPath[];
  /** The number of items loaded for this page. */
  readonly examinedCount: number;
  /** The number of index entries read for this page. */
  readonly examinedKeys: number;
  readonly sorted?: SortedOutcome | undefined;
}

/**
 * Decides a write: at once, or in steps if that may take long. It must be repeatable: only the last run
 * counts, and earlier runs may see items as missing or outdated. An error of the last run aborts the write
 * and reaches the caller. Read the etag and time of a written item only after the write has resolved. Of each
 * item, only the result of the last write has them.
 */
export type Body<Input, T> = (input: Input) => T | Steps<T>;

export interface Valued<T> {
  /** What the body has returned. Meaningless for a retry: see `Retried.earlier`. */
  readonly value: T;
}

export interface ModelOperations {
  readRetry(request: RetryRequest): Promise<RetryResult>;
  readMany(request: ReadManyRequest): Promise<ReadManyResult>;
  scan(request: ScanRequest): Promise<ScanResult>;
}

export interface PartitionVersion {
  /** Counts are comparable only under one name. A restart, a move, a split and a rollback change it. */
  readonly name: string;
  readonly count: number;
  /** The last changes up to `count`: those that the caller lacks, or none if the partition lacks some too. */
  readonly changes: readonly ItemChange[];
}
