/**
 * The reads of the Table, MongoDB, Cassandra and Gremlin APIs: `readMany` gets items by key, `scan` gets a
 * page of them by a filter and an order, and `readRetry` gets the stored result of a write that is being
 * retried.
 *
 * Each read finds its partitions, and waits until they have the writes that the session token names. If they
 * do not arrive, another region serves it. `scan` then chooses a method by the request: key order, a model's
 * sorted indexes, a vector search, the order of a range or composite index, or no order. Its continuation is
 * that method's position, signed.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Directory, PartitionRecord } from '../../account/index.ts';
import { asBuffer, finishInTurns } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { itemKey, type PartitionHost, type PartitionReader } from '../../partition/index.ts';
import { type EpkRange, type FilterPath, TOKEN_PROPERTY } from '../../resource/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import { isDecidable, planFilterSteps, type QuerySource } from '../../scan/index.ts';
import type { AttemptFences } from '../attempts/attempt-fences.ts';
import { lacksWriter, logWitnesses, type WitnessOptions } from '../attempts/retry-witnesses.ts';
import {
  type ContainerHandle,
  EVERYTHING,
  effectiveKeyOf,
  ownRecords,
  partitionFor,
  partitionsOverlapping,
} from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { headOf, sessionDemand } from '../consistency/request-gate.ts';
import { convertedSource } from '../feeds/converted-source.ts';
import { scopeOf } from '../feeds/feed-scope.ts';
import { billOtherShards, openParts, type Part, type PartsScope } from '../feeds/feed-sources.ts';
import { intersectRanges } from '../feeds/feed-token.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { OtherShards } from '../items-interface.ts';
import type { ForwardedCall, Forwarder } from '../links/forwarder.ts';
import type { FeedResult, ResultHead } from '../messages.ts';
import type {
  IdRange,
  PathOrder,
  ReadManyRequest,
  ReadManyResult,
  RetryRequest,
  RetryResult,
  ScanRequest,
  ScanResult,
} from '../model-operations.ts';
import { scanCharge } from '../requests/charge.ts';
import { indexingLimit } from '../requests/indexing-backlog.ts';
import { beginPace, lateTurnOf } from '../requests/pace.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import type { OpenTransactions } from '../transactions/open-transactions.ts';
import type { PreparedTransactions } from '../transactions/prepared-transactions.ts';
import { versionsOf } from './container-versions.ts';
import { scanDistinct } from './distinct-scan.ts';
import { compileRegex } from './filter-regex.ts';
import { scanInKeyOrder } from './key-order-scan.ts';
import { type NearestTarget, scanNearest } from './nearest-scan.ts';
import { chooseOrderIndex } from './order-index.ts';
import { OrderedScan, type OrderPosition } from './ordered-scan.ts';
import { ScanPage } from './scan-page.ts';
import {
  keyOrderWindow,
  type ScanPosition,
  type ScanWindow,
  unorderedWindow,
  wholeWindow,
} from './scan-window.ts';
import { type SortedPosition, SortedScan } from './sorted-scan.ts';
import { scanUnordered } from './unordered-scan.ts';

export interface ModelReadsOptions extends WitnessOptions {
  readonly runtime: Runtime;
  readonly attempts: AttemptFences;
  readonly transactions: OpenTransactions;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly host: Pick<PartitionHost, 'openSource' | 'scanKeys'>;
  readonly region: string;
  /** Undefined when serving a forwarded request. */
  readonly forwarder: Forwarder | undefined;
  readonly otherShards?: OtherShards | undefined;
  readonly prepared: Pick<PreparedTransactions, 'awaitRetry'>;
  readonly seal: TokenSeal;
  readonly operationTimeoutMs: number;
}

interface ScanContext extends PartsScope {
  /** Collects the session tokens of other shards' partitions. */
  readonly remoteTokens: string[];
  readonly epkRange: EpkRange | undefined;
  readonly page: ScanPage;
  readonly start: ScanPosition | undefined;
}

interface ScanOutcome extends Pick<ScanResult, 'isOrdered' | 'indexPaths' | 'sorted'> {
  readonly next: ScanPosition | undefined;
}

const READ_MANY_BYTES_MAX = 256 * 1024 * 1024;
/** Up to this many keys are read in one step, and so from one state of each partition. */
const KEYS_PER_TURN = 256;
const NO_KEYS: EpkRange = { min: '', max: '' };

/** An operation that a split interrupts rejects with `PartitionKeyRangeGone`, and can be repeated. */
export class ModelReads {
  readonly #options: ModelReadsOptions;
  readonly #turns: CooperativeScheduler;

  constructor(options: ModelReadsOptions) {
    this.#options = options;
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  async readMany(request: ReadManyRequest): Promise<ReadManyResult> {
    if (request.version !== undefined) return this.#readVersion(request);
    const handle = this.#options.items.owner(request.path, request);
    const pace = beginPace(this.#options, this.#turns);
    let epk = '';
    const targets = request.keys.map(({ partitionKey, id }, index, keys) => {
      if (index === 0 || partitionKey !== keys[index - 1]?.partitionKey)
        epk = effectiveKeyOf(handle, partitionKey);
      return { record: partitionFor(handle, epk), key: itemKey(epk, id) };
    });
    const records = targets.length === 0 ? [partitionFor(handle, '')] : targets.map(({ record }) => record);
    const parts = await this.#reach(handle, new Set(records), { kind: 'readMany', request });
    if (!Array.isArray(parts)) return parts as ReadManyResult;
    const partitions = new Map(parts.map(({ record, partition }) => [record, partition]));
    const newestRead = new Map<PartitionReader, number>();
    const rows: Buffer[] = [];
    const keyIndexes: number[] = [];
    let bytes = 0;
    for (const [index, { record, key }] of targets.entries()) {
      if (index > 0 && index % KEYS_PER_TURN === 0) await pace.turn();
      const partition = partitions.get(record) as PartitionReader;
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      partition.demandOpen();
      const item = partition.lookup(key);
      newestRead.set(partition, Math.max(newestRead.get(partition) ?? 0, item?.lsn ?? 0));
      let visible = partition.shown(item);
      if (request.transaction !== undefined)
        visible = this.#options.transactions.get(request.transaction).read(partition, key, visible);
      if (visible === undefined) continue;
      bytes += visible.body.length;
      if (bytes > READ_MANY_BYTES_MAX)
        throw new DatabaseError('RequestEntityTooLarge', 'The items to read at once exceed 256 MiB.');
      rows.push(asBuffer(visible.body));
      keyIndexes.push(index);
    }
    for (const [partition, lsn] of newestRead) await partition.settled(lsn);
    const head = this.#headOf(handle, parts, scanCharge(targets.length, bytes, 0));
    return { rows, keyIndexes, continuation: undefined, metrics: undefined, ...head };
  }

  async #readVersion(request: ReadManyRequest): Promise<ReadManyResult> {
    const { items, directory, runtime } = this.#options;
    const { epkRanges = [EVERYTHING] } = request;
    const handle = items.owner(request.path, request);
    const records = new Set(epkRanges.flatMap((range) => partitionsOverlapping(handle, range)));
    const parts = await this.#reach(handle, records, { kind: 'readMany', request });
    if (!Array.isArray(parts)) return parts as ReadManyResult;
    // At this level a read between two versions may be served by another region, which can be behind.
    const isBounded = directory.state.consistency.level === 'BoundedStaleness';
    const partitions = parts.map(({ partition }) => partition);
    const versions = isBounded ? undefined : await versionsOf(partitions, request.knownCounts ?? {}, runtime);
    const head = this.#headOf(handle, parts, request.version === 'first' ? scanCharge(0, 0, 0) : 0);
    return Object.assign(head, {
      rows: [],
      keyIndexes: [],
      versions,
      continuation: undefined,
      metrics: undefined,
    });
  }

  async readRetry(request: RetryRequest): Promise<RetryResult> {
    const { epkRanges = [EVERYTHING] } = request;
    const running = this.#options.attempts.running(request.retry);
    if (running !== undefined) await running;
    const handle = this.#options.items.owner(request.path, request);
    const records = new Set(epkRanges.flatMap((range) => partitionsOverlapping(handle, range)));
    const parts = await this.#reach(handle, records, { kind: 'readRetry', request });
    if (!Array.isArray(parts)) return parts as RetryResult;
    const { retry, fence, claim, witnessOf } = request;
    if (witnessOf !== undefined) await logWitnesses(this.#options, handle, records, request);
    const highestClaim = claim === undefined ? undefined : this.#options.attempts.claims.make(retry, claim);
    if (fence !== undefined) this.#options.attempts[fence](retry);
    await this.#options.prepared.awaitRetry(retry);
    const rows: Buffer[] = [];
    let isDecided: boolean | undefined;
    for (const { partition } of parts) {
      partition.demandOpen();
      const earlier = fence === 'set' ? partition.retries.findAny(retry) : partition.retries.find(retry);
      if (typeof earlier !== 'object') continue;
      rows.push(asBuffer(earlier.result));
      isDecided ||= earlier.isDecided;
      if (fence === 'set') await partition.settled(partition.applied.lsn);
    }
    return {
      ...this.#headOf(handle, parts, 0),
      rows,
      isDecided,
      highestClaim,
      lacksWriter: parts[0] && lacksWriter(this.#options, handle, parts[0].partition),
      continuation: undefined,
      metrics: undefined,
    };
  }

  async scan(request: ScanRequest): Promise<ScanResult> {
    const { directory, items, seal } = this.#options;
    const { order = [] } = request;
    const handle = items.owner(request.path, request);
    const page = new ScanPage(request, beginPace(this.#options, this.#turns));
    const { records: all, confine } = scopeOf(handle, request);
    const whole = wholeWindow(all, this.#startOf(handle, request));
    const window = request.sorted === undefined ? windowOf(handle, order, whole) : whole;
    const { records, start } = window;
    const parts = await this.#reach(handle, ownRecords(directory.state, handle, records), {
      kind: 'scan',
      request,
    });
    if (!Array.isArray(parts)) return parts as ScanResult;
    page.pace.resume();
    // Without a partition key the container is one logical partition, and confining would only cost time.
    const keys = handle.record.definition.partitionKey.systemKey === true ? undefined : confine;
    const epkRange =
      request.epkRange === undefined
        ? keys
        : (intersectRanges(keys ?? EVERYTHING, request.epkRange) ?? NO_KEYS);
    const remoteTokens: string[] = [];
    const context = {
      handle,
      request,
      records,
      parts,
      withUnindexed: false,
      waitsForBudget: request.continuation !== undefined,
      remoteTokens,
      epkRange,
      page,
      start,
      transaction: request.transaction,
    };
    const {
      next: reached,
      isOrdered,
      indexPaths,
      sorted,
    } = await (isPathOrder(order)
      ? this.#byIndex(context, request, order)
      : this.#byKey(context, request, order));
    const { rows, count, examinedCount, meter } = page;
    const isOver = request.endsWhenFull === true && count === request.itemCountMax;
    const next = isOver ? undefined : window.positionAt(reached);
    const head = this.#headOf(handle, parts, page.charge);
    // Not a spread: V8 adds the properties that follow a spread one by one, which took 5 % of a small query.
    return Object.assign(head, {
      sessionToken: [head.sessionToken, ...remoteTokens].join(','),
      chargedElsewhere: page.chargedElsewhere,
      rows,
      head: page.head,
      unsweptCount: page.unsweptCount,
      table: page.table,
      count,
      examinedCount,
      examinedKeys: meter.postings,
      sorted,
      isOrdered,
      indexPaths,
      isExact: isDecidable(page.filter),
      continuation:
        next === undefined
          ? undefined
          : seal.seal(purposeOf(handle, request), Buffer.from(JSON.stringify(next))),
      metrics: undefined,
    });
  }

  #startOf(handle: ContainerHandle, request: ScanRequest): ScanPosition | undefined {
    if (request.continuation === undefined) return undefined;
    const body = this.#options.seal.open(purposeOf(handle, request), request.continuation);
    if (body === undefined) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
    return JSON.parse(body.toString()) as ScanPosition;
  }

  async #byKey(context: ScanContext, { partitionKey }: ScanRequest, ids: IdRange): Promise<ScanOutcome> {
    const { handle, parts, epkRange = EVERYTHING, page, start, transaction } = context;
    const { paths, systemKey } = handle.record.definition.partitionKey;
    const key = systemKey === true ? [undefined] : partitionKey;
    const soleKey = key?.length === paths.length ? effectiveKeyOf(handle, key) : undefined;
    const scope = {
      host: this.#options.host,
      parts,
      epkRange,
      soleKey,
      ids,
      after: start as string | undefined,
      transaction: transaction === undefined ? undefined : this.#options.transactions.get(transaction),
    };
    return { next: await scanInKeyOrder(scope, page), isOrdered: true, indexPaths: [] };
  }

  async #byIndex(
    context: ScanContext,
    { sorted, nearest, isDistinct = false }: ScanRequest,
    order: readonly PathOrder[],
  ): Promise<ScanOutcome> {
    const { handle, epkRange, page, start } = context;
    const { otherShards } = this.#options;
    const onIndexing = indexingLimit(this.#options, page.pace);
    const open = (one: PartitionReader) => this.#openSource(one, context, onIndexing);
    const opened = await openParts(context, open, otherShards);
    const { source, remoteTokens } = opened;
    context.remoteTokens.push(...remoteTokens);
    try {
      if (sorted !== undefined) {
        const scan = new SortedScan({ source, indexes: handle.indexer.sorted, epkRange, page }, sorted);
        return {
          next: undefined,
          isOrdered: true,
          indexPaths: [],
          ...(await scan.run(start as SortedPosition | undefined)),
        };
      }
      const indexes = source.indexer;
      const isEarth = handle.geospatialType === 'Geography';
      const target = { indexes, search: handle.search, isEarth, compileRegex };
      const { access, paths } = await finishInTurns(planFilterSteps(page.filter, target), page.pace.turn);
      const indexPaths = distinct([...order.map(({ path }) => path), ...paths]);
      const scope = {
        source,
        access,
        epkRange,
        meter: page.meter,
        after: typeof start === 'number' ? start : -1,
      };
      if (nearest !== undefined) {
        const next = await scanNearest(scope, page, nearest, nearestTarget(context, nearest.path));
        return { next, isOrdered: true, indexPaths };
      }
      if (order.length === 0)
        return { next: await scanUnordered(scope, page, target), isOrdered: true, indexPaths };
      const index = chooseOrderIndex(order, page.filter, indexes);
      if (index === undefined) {
        if (start === undefined) return { next: undefined, isOrdered: false, indexPaths: [] };
        throw new DatabaseError(
          'BadRequest',
          'The index that ordered the earlier pages is no longer available.',
        );
      }
      if (handle.addToken !== undefined && order[0]?.path[0] === TOKEN_PROPERTY)
        scope.source = withTokens(source, handle.addToken);
      const next = isDistinct
        ? await scanDistinct(scope, index, page)
        : await new OrderedScan(scope, index, page, start as OrderPosition | undefined).run();
      return { next, isOrdered: true, indexPaths };
    } finally {
      const { charge, examinedCount: retrievedCount, examinedBytes: retrievedBytes } = page;
      page.chargedElsewhere = billOtherShards(opened, {
        charge,
        retrievedCount,
        retrievedBytes,
      });
      await source.close();
    }
  }

  #openSource(
    partition: PartitionReader,
    { transaction, page }: ScanContext,
    onIndexing: () => void,
  ): Promise<QuerySource> {
    const { host, transactions } = this.#options;
    const lateTurn = lateTurnOf(page.pace);
    if (transaction === undefined) return host.openSource(partition, { onIndexing, lateTurn });
    const overlayNow = () => transactions.get(transaction).overlay(partition);
    return host.openSource(partition, { onIndexing, lateTurn, overlayNow });
  }

  /** The partitions, once they cover the session token; or the result from a region where they do. */
  async #reach(
    handle: ContainerHandle,
    records: Iterable<PartitionRecord>,
    call: ForwardedCall,
  ): Promise<Part[] | FeedResult> {
    const { containers, items, forwarder, region } = this.#options;
    const { request } = call;
    const { servedBy = region } = request;
    if (servedBy !== region && forwarder !== undefined)
      return (await forwarder.call(servedBy, call, request.forwardTimeoutMs)) as FeedResult;
    const parts: Part[] = [];
    for (const record of records) {
      const partition = await containers.partition(handle, record);
      parts.push({ record, partition });
      const demand = sessionDemand(record, request);
      if (demand === undefined || partition.vector.coversAll(demand)) continue;
      const outcome = await items.reach({ partition, demand, request, call });
      if (outcome === false) throw items.sessionNotAvailable({ handle, record, partition });
      if (outcome !== true) return outcome as FeedResult;
    }
    return parts;
  }

  #headOf(handle: ContainerHandle, parts: readonly Part[], charge: number): ResultHead {
    const { state } = this.#options.directory;
    const heads = parts.map(({ record, partition }) => headOf(state, handle, record, partition, charge));
    if (heads.length === 1) return heads[0] as ResultHead;
    return { ...(heads[0] as ResultHead), sessionToken: heads.map((head) => head.sessionToken).join(',') };
  }
}

/** The source with the `_token` under which its rows are indexed. */
function withTokens(source: QuerySource, addToken: (text: Buffer) => Buffer): QuerySource {
  return convertedSource(source, ({ number, epk, text }) => ({ number, epk, text: addToken(text) }));
}

/** A vector index holds no uncommitted writes and no earlier versions, so a transaction reads the items. */
function nearestTarget({ handle, transaction }: ScanContext, path: readonly string[]): NearestTarget {
  const embedding = handle.search.embeddings.find((one) => isDeepStrictEqual(one.path, path));
  const indexedBy = transaction === undefined ? embedding?.distanceFunction : undefined;
  return { keyPaths: handle.record.definition.partitionKey.paths, indexedBy };
}

function windowOf(
  { record }: ContainerHandle,
  order: readonly PathOrder[] | IdRange,
  whole: ScanWindow,
): ScanWindow {
  if (!isPathOrder(order)) return keyOrderWindow(record, whole, order.isDescending === true);
  return order.length === 0 ? unorderedWindow(record, whole) : whole;
}

function isPathOrder(order: readonly PathOrder[] | IdRange): order is readonly PathOrder[] {
  return Array.isArray(order);
}

/** Binds a continuation to its container and order, which decide what the position means. */
function purposeOf({ record }: ContainerHandle, { order = [], sorted }: ScanRequest): string {
  if (sorted !== undefined) return `sorted scan ${record.rid}`;
  const terms = isPathOrder(order)
    ? order.map(({ path, isDescending }) => [path, isDescending === true])
    : order.isDescending === true;
  return `scan ${record.rid} ${JSON.stringify(terms)}`;
}

function distinct(paths: readonly FilterPath[]): FilterPath[] {
  return [...new Map(paths.map((path) => [JSON.stringify(path), path])).values()];
}
