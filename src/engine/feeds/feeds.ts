/**
 * Serves lists and queries page by page. A list is the query `SELECT * FROM c`.
 *
 * For each page, `Feeds` compiles the query and turns the request's scope and continuation token into
 * *range steps*: the key ranges that are left, each with its partitions. It runs the steps in key order, each
 * on one snapshot, until the page is full or its time is used. What remains goes into the next token.
 *
 * Joining the rows of several steps is wrong for a query that sorts or aggregates. Such a query either reads
 * all its partitions in one step (`isWhole`), or is refused with a *query plan*, by which the client runs it
 * range by range and merges the results itself.
 */

import { isInShard, type PartitionRecord, rangesOf } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import {
  beginEnvironment,
  type CompiledQuery,
  type Explanation,
  isPlannedAsOne,
  isServableAcrossPartitions,
  isServableAsOne,
  partOfPlan,
  planTextInTurns,
  type QuerySpec,
  queryShape,
  soleKeyRange,
  sumExplanations,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { ownRecords } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import {
  checkConsistency,
  checkIntendedContainer,
  headOf,
  sessionDemand,
} from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { ForwardedCall } from '../links/forwarder.ts';
import type { FeedResult, FeedScope, QueryMetrics, QueryRequest, ResultHead } from '../messages.ts';
import { roundCharge } from '../requests/charge.ts';
import { beginPace, type Pace } from '../requests/pace.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import { imitatesAzure, refusesStrictly, runsStrictChecks, type StrictContext } from '../strict-refusals.ts';
import { compiledFor } from './compile-query.ts';
import {
  checkResumption,
  checkSolePart,
  namesPlannedRange,
  type RequestScope,
  scopeOf,
  servesFormerRanges,
  shareOf,
} from './feed-scope.ts';
import type { Part } from './feed-sources.ts';
import {
  decodeFeedToken,
  encodeFeedToken,
  type FeedToken,
  segmentsOf,
  stepOver,
  stepsAfter,
} from './feed-token.ts';
import { type RangePage, RangeReader, type RangeReaderOptions } from './range-reader.ts';

export interface FeedsOptions extends RangeReaderOptions {
  readonly strictness: StrictContext;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly seal: TokenSeal;
}

const ITEM_COUNT_DEFAULT = 100;
/** The largest body of a response, unless a single row is larger. */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;
/** The limit for the rows and their commas. The margin is for the rest of the body. */
const PAGE_BYTES_MAX = ANSWER_BYTES_MAX - 256;
/** The most ranges that one page reads: each adds its session token to the response's header. */
const RANGES_MAX = 64;
const NO_ROWS: QuerySpec = { query: 'SELECT * FROM c WHERE false', parameters: [] };
const LIST: QuerySpec = { query: 'SELECT * FROM c', parameters: [] };

/** The page that is being filled. */
interface Page {
  rows: (Buffer | string)[];
  /** Session tokens of the ranges that were read. */
  readonly tokens: string[];
  bytes: number;
  charge: number;
  scan: FeedResult['scan'];
  isUnselective: boolean;
  chargedElsewhere: number;
  retrievedCount: number;
  retrievedBytes: number;
  hits: number;
  /** The time spent in user-defined functions, in index lookups and in loading items. */
  functionMs: number;
  indexLookupMs: number;
  documentLoadMs: number;
  /** One for each range, if the request asked for an explanation. */
  readonly explanations: Explanation[];
}

export class Feeds {
  readonly #options: FeedsOptions;
  readonly #reader: RangeReader;
  readonly #turns: CooperativeScheduler;

  constructor(options: FeedsOptions) {
    this.#options = options;
    this.#reader = new RangeReader(options);
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  list(scope: FeedScope): Promise<FeedResult> {
    return this.#begin({ ...scope, spec: LIST }, { kind: 'list', request: scope });
  }

  query(request: QueryRequest): Promise<FeedResult> {
    let asked = request;
    if (request.rangeId !== undefined && isPlannedAsOne(request.spec)) {
      const handle = this.#options.containers.owner(request.path);
      if (namesPlannedRange(handle, request)) asked = withoutScope(request);
      else if (request.asksEveryRange) asked = { ...request, spec: NO_ROWS };
    }
    return this.#begin(asked, { kind: 'query', request: asked });
  }

  /** Retries across splits, unless the client names a range and must learn that the range is gone. */
  #begin(request: QueryRequest, call: ForwardedCall): Promise<FeedResult> {
    const begin = () => this.#run(request, call);
    return request.rangeId === undefined || servesFormerRanges(request) ? throughSplits(begin) : begin();
  }

  async #run(request: QueryRequest, call: ForwardedCall): Promise<FeedResult> {
    const { directory, containers, runtime, seal } = this.#options;
    const handle = containers.owner(request.path);
    checkConsistency(directory.state, request.consistency);
    checkIntendedContainer(handle, request);
    const pace = beginPace(this.#options, this.#turns);
    const compiled = await compiledFor(request.spec, handle, pace.turn);
    const compiledMs = runtime.monotonicMs();
    // Yield after compiling: cold code is slow, so even a small first query would block the event loop.
    await pace.turn();
    const { identity, token, steps, confine } = await this.#stepsOf(handle, request, compiled, pace);
    const page = emptyPage();
    const { geospatialType, search } = handle;
    const environment = beginEnvironment(runtime, { geospatialType, search, ...startOf(token) });
    const wanted = wantedCount(request.itemCountMax);
    const run = { name: token?.runName };
    let answer: FeedResult | undefined;
    for (const [place, step] of steps.slice(0, RANGES_MAX).entries()) {
      // A page ends at the edge of its shard.
      if (answer !== undefined && !isInShard(directory.state, handle.record, step.records[0])) break;
      const parts: Part[] = [];
      for (const record of ownRecords(directory.state, handle, step.records)) {
        const partition = await containers.partition(handle, record);
        if (!isReached(record, partition, request)) {
          // Return the rows so far. The next page waits for this range, or is forwarded to a region that has
          // it.
          if (answer !== undefined && page.rows.length > 0) return answer;
          const elsewhere = await this.#reach(handle, record, partition, request, call);
          if (elsewhere !== undefined) return elsewhere;
          pace.resume();
        }
        parts.push({ record, partition });
      }
      for (const { record, partition } of parts) containers.requireOpen(handle, record, partition);
      const isBegun = page.rows.length > 0;
      const room = { itemCountMax: wanted - page.rows.length, bytesMax: bytesLeft(page), isBegun };
      const withUnindexed = call.kind === 'list';
      const range = {
        handle,
        step,
        parts,
        withUnindexed,
        compiled,
        request,
        environment,
        confine,
        room,
        run,
      };
      const part = await this.#reader.read(range, pace);
      addPart(page, part);
      const next = part.page.continuation;
      const left = steps.slice(place + 1);
      if (next !== undefined) left.unshift({ ...step, inner: next });
      const charge = roundCharge(Math.max(Math.floor(pace.compute(0)), page.charge));
      const heads = parts.map(({ record, partition }) =>
        headOf(directory.state, handle, record, partition, charge),
      );
      page.tokens.push(...heads.map(({ sessionToken }) => sessionToken));
      const times = { startMs: pace.startMs(), compiledMs, endMs: runtime.monotonicMs() };
      const rest = { startedMs: environment.startedMs, segments: segmentsOf(left), runName: run.name };
      answer = {
        rows: page.rows,
        ...(heads[0] as ResultHead),
        // The token covers every range that was read, so that later reads show nothing older in any of them.
        sessionToken: page.tokens.join(','),
        chargedElsewhere: page.chargedElsewhere,
        scan: page.scan,
        isUnselective: page.isUnselective,
        examinedCount: page.retrievedCount,
        continuation: left.length === 0 ? undefined : encodeFeedToken(seal, identity, rest),
        metrics: request.metrics === undefined ? undefined : measure(page, times),
      };
      // A page with all its rows goes on until it finds one more, so that the last page has no continuation.
      if (next !== undefined || bytesLeft(page) <= 0 || pace.isOverdue()) break;
    }
    assert(answer !== undefined, 'a request touches at least one range');
    return withPlanFacts(answer, request, compiled);
  }

  /**
   * The steps that the request has left to read.
   * @throws DatabaseError if the client must follow a query plan.
   */
  async #stepsOf(handle: ContainerHandle, request: QueryRequest, compiled: CompiledQuery, pace: Pace) {
    const { seal } = this.#options;
    const scope = scopeOf(handle, request);
    const { strictness } = this.#options;
    const isAcross = isAcrossInAzure(handle, request);
    const isStrict = isAcross && imitatesAzure(strictness);
    const isChecked = isAcross && request.staysInOneKey === true && runsStrictChecks(strictness);
    if (request.rangeId !== undefined && isPlannedAsOne(request.spec)) checkSolePart(scope);
    const found =
      (scope.records.length === 1 && !isStrict && !isChecked) || scope.isWhole
        ? scope
        : await this.#narrowed(handle, request, compiled, scope, pace);
    const { confine, asked, records, all } = found;
    const { partitionKey } = request;
    const identity = {
      container: handle.record.rid,
      queryText: compiled.placeText,
      partitionKey,
      keys: partitionKey === undefined ? request.epkRange : confine,
    };
    // A token that starts with `{` is the client's own. Such a client needs the plan, not "invalid token".
    const isClients = request.continuation?.startsWith('{') === true && (records.length > 1 || isStrict);
    if (isClients && !isServableAcrossPartitions(compiled))
      throw await this.#notServable(handle, request.spec, pace);
    const token = request.continuation ? decodeFeedToken(seal, identity, request.continuation) : undefined;
    // More partitions are read one by one, and their tokens name only those that are left.
    if (records.length <= RANGES_MAX) checkResumption(handle, request, token, compiled.isPartOfOrder);
    const isMerged = request.mergesRanges === true && !isServableAcrossPartitions(compiled);
    // Azure leaves sorted groups to the client, so under `--strict` the client must ask for their plan.
    const needsPlan = isStrict && compiled.block.inner === undefined && !isPlannedAsOne(request.spec);
    const isAsOne = isServableAsOne(compiled) && request.rangeId === undefined && !needsPlan;
    const isWhole = found.isWhole || isMerged || isAsOne;
    const steps =
      isWhole && token === undefined && records.length <= RANGES_MAX
        ? stepOver(records, asked)
        : stepsAfter(records, token && resumedPart(token, request, compiled, { records, all }), all, asked);
    // Azure leaves aggregates to the client even when the filter names one key.
    const isOneKey = confine !== undefined && (request.staysInOneKey === true || !compiled.isGathering);
    const isUnconfined = isStrict && !isOneKey && request.epkRange === undefined;
    const isPlanned = compiled.tree.isRanked
      ? !isRankedHere(handle, request)
      : isUnconfined && compiled.readsItems;
    if ((steps.length > 1 || (isPlanned && !isWhole)) && !isServableAcrossPartitions(compiled))
      throw await this.#notServable(handle, request.spec, pace);
    // The client sent the token of another key range.
    if (steps.length === 0) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
    return { identity, token, steps, confine };
  }

  /**
   * Narrows the scope of a query over several ranges, if its filter admits only one partition key. The query
   * is then served as if the request had named that key.
   * @throws DatabaseError `BadRequest` if the request has `staysInOneKey`, and the filter fixes no single
   * key.
   */
  async #narrowed(
    handle: ContainerHandle,
    request: QueryRequest,
    compiled: CompiledQuery,
    scope: RequestScope,
    { turn }: Pace,
  ): Promise<RequestScope> {
    const { record, search } = handle;
    const target = { ...record.definition, search };
    const key = await soleKeyRange(compiled, request.spec.parameters, target, turn);
    const { strictness } = this.#options;
    const isOneRange = scope.records.length === 1;
    if (key === undefined) {
      if (request.staysInOneKey !== true) return scope;
      const place = { database: handle.database.id, container: record.definition.id };
      const reason = `Cross partition query is required but disabled: ${queryShape(request.spec.query)}`;
      if (isOneRange && !refusesStrictly(strictness, 'nosql', reason, place)) return scope;
      throw new DatabaseError(
        'BadRequest',
        'Cross partition query is required but disabled. Please set ' +
          'x-ms-documentdb-query-enablecrosspartition to true, specify x-ms-documentdb-partitionkey, ' +
          'or revise your query to avoid this exception.',
      );
    }
    if (isOneRange && !imitatesAzure(strictness)) return scope;
    // Do not narrow if ranks depend on all rows, or if the client's own token shows that it is merging
    // ranges.
    const isApart = compiled.tree.isRanked || request.continuation?.startsWith('{') === true;
    const isNarrower = request.partitionKey !== undefined || request.epkRange !== undefined;
    return isApart || isNarrower ? scope : scopeOf(handle, request, key);
  }

  async #notServable(
    { record, search }: ContainerHandle,
    spec: QuerySpec,
    { turn }: Pace,
  ): Promise<DatabaseError> {
    if (isPlannedAsOne(spec)) {
      const message =
        'A query in FROM that groups or is DISTINCT, and groups in an order, cannot be read over';
      return new DatabaseError('BadRequest', `${message} more than ${RANGES_MAX} partition key ranges.`);
    }
    const additionalInfo = await planTextInTurns(spec, { ...record.definition, search }, undefined, turn);
    return new DatabaseError(
      'CrossPartitionQueryNotServable',
      'The provided cross partition query can not be directly served by the gateway: ' +
        'the client has to run it range by range, following the plan in additionalErrorInfo.',
      { additionalInfo },
    );
  }

  /** Waits for the session token; the other region's answer when only that one can serve it. */
  async #reach(
    handle: ContainerHandle,
    record: PartitionRecord,
    partition: PartitionReader,
    request: QueryRequest,
    call: ForwardedCall,
  ): Promise<FeedResult | undefined> {
    const { items } = this.#options;
    const demand = sessionDemand(record, request);
    if (demand === undefined) return undefined;
    const outcome = await items.reach({ partition, demand, request, call });
    if (outcome === false) throw items.sessionNotAvailable({ handle, record, partition });
    return outcome === true ? undefined : (outcome as FeedResult);
  }
}

/**
 * The server ranks within the keys that a request names, because the Python client would run a plan over the
 * whole container. The .NET and Java clients keep their scope, but an optimistic query takes no plan.
 */
function isRankedHere({ record }: ContainerHandle, request: QueryRequest): boolean {
  const { partitionKey, rangeId, resumesEachChild, isOptimistic } = request;
  if (partitionKey !== undefined) return true;
  if (rangeId === undefined) return false;
  return resumesEachChild !== true || (isOptimistic === true && rangesOf(record).length === 1);
}

/** Adds what the API must know about the query's plan, for the clients that follow one. */
function withPlanFacts(page: FeedResult, request: QueryRequest, compiled: CompiledQuery): FeedResult {
  if (request.isOptimistic && isServableAcrossPartitions(compiled)) return { ...page, needsNoPlan: true };
  const emptyPartOf = page.rows.length === 0 && request.maySuspend ? partOfPlan(compiled) : undefined;
  return emptyPartOf === undefined ? page : { ...page, emptyPartOf };
}

function withoutScope(request: QueryRequest): QueryRequest {
  const { rangeId: _, epkRange: __, staysInOneKey: ___, ...everywhere } = request;
  return everywhere;
}

function addPart(page: Page, part: RangePage): void {
  const { rows, bytes, retrievedCount, retrievedBytes, indexHits } = part.page;
  if (page.rows.length === 0) page.rows = rows;
  else for (const row of rows) page.rows.push(row);
  page.tokens.push(...part.remoteTokens);
  page.bytes += bytes;
  page.retrievedCount += retrievedCount;
  page.retrievedBytes += retrievedBytes;
  page.charge += part.price.charge;
  page.scan ??= part.price.scan;
  page.isUnselective &&= part.price.isUnselective !== false;
  page.chargedElsewhere += part.chargedElsewhere;
  page.hits += indexHits;
  page.functionMs += part.functionMs;
  page.indexLookupMs += part.indexLookupMs;
  page.documentLoadMs += part.documentLoadMs;
  if (part.explanation !== undefined) page.explanations.push(part.explanation);
}

/** Groups and ranks are positions in the result of the whole parent, so one child returns all the rest. */
function resumedPart(
  token: FeedToken,
  request: QueryRequest,
  { isGathering, ranking, tree }: CompiledQuery,
  scope: Pick<RequestScope, 'records' | 'all'>,
): FeedToken {
  const isDivisible = !isGathering && ranking === undefined && !tree.isRanked;
  return request.resumesEachChild === true && isDivisible ? shareOf(token, scope) : token;
}

function emptyPage(): Page {
  const counts = { bytes: 0, charge: 0, chargedElsewhere: 0, retrievedCount: 0, retrievedBytes: 0, hits: 0 };
  const times = { functionMs: 0, indexLookupMs: 0, documentLoadMs: 0 };
  return {
    rows: [],
    tokens: [],
    explanations: [],
    scan: undefined,
    isUnselective: true,
    ...counts,
    ...times,
  };
}

/** The bytes left for further rows and the commas between them. */
function bytesLeft({ rows, bytes }: Page): number {
  return PAGE_BYTES_MAX - bytes - rows.length;
}

/** Whether the partition has all writes of the request's session token. */
function isReached(record: PartitionRecord, partition: PartitionReader, request: QueryRequest): boolean {
  const demand = sessionDemand(record, request);
  return demand === undefined || partition.vector.coversAll(demand);
}

function wantedCount(itemCountMax: number | undefined): number {
  return itemCountMax === undefined || itemCountMax < 1 ? ITEM_COUNT_DEFAULT : itemCountMax;
}

function startOf(token: FeedToken | undefined): { startedMs?: number } {
  return token === undefined ? {} : { startedMs: token.startedMs };
}

function measure(page: Page, times: { startMs: number; compiledMs: number; endMs: number }): QueryMetrics {
  return {
    totalMs: times.endMs - times.startMs,
    compileMs: times.compiledMs - times.startMs,
    indexLookupMs: page.indexLookupMs,
    documentLoadMs: page.documentLoadMs,
    userFunctionMs: page.functionMs,
    retrievedCount: page.retrievedCount,
    retrievedBytes: page.retrievedBytes,
    outputCount: page.rows.length,
    outputBytes: page.bytes,
    indexHitRatio: page.retrievedCount === 0 ? 1 : Math.min(1, page.hits / page.retrievedCount),
    explanation: sumExplanations(page.explanations),
  };
}

/** In Azure, a query without a key or range crosses partitions even over one range. */
function isAcrossInAzure({ record }: ContainerHandle, { partitionKey, rangeId }: QueryRequest): boolean {
  return !record.definition.partitionKey.systemKey && partitionKey === undefined && rangeId === undefined;
}
