import { clusterVersionOf } from '../../../account/index.ts';
import {
  type FeedResult,
  imitatesAzure,
  type QueryMetrics,
  type QueryRequest,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { searchPolicies } from '../../../resource/index.ts';
import { CooperativeScheduler, type HttpResponse } from '../../../runtime/index.ts';
import {
  parseFeatures,
  planTextInTurns,
  prepareQuery,
  type QuerySpec,
  queryAdvice,
} from '../../../sql/index.ts';
import { clientOf, policyAdditions } from '../../protocol/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { explanationText } from '../http/explanation-text.ts';
import { headerJson } from '../http/header-text.ts';
import { longQuerySpecOf, querySpecOf } from '../http/query-request.ts';
import { containerPath, feedScope, headerOf, isSet, type Mutable } from '../http/request-headers.ts';
import { commonHeaders, feedResponse } from '../http/response.ts';
import { listedAsRunning } from '../http/slow-report.ts';
import { queryPage } from './empty-pages.ts';
import { javaScriptPage, withLastRow } from './merged-order.ts';
import { pythonPage } from './python-pages.ts';
import { demandAllRows, namesMergedPart, queryControlTokenOf } from './query-control-tokens.ts';
import { checkQueryStrictly } from './strict-queries.ts';

/** Plans are free. */
const PLAN_CHARGE = 0;

/** The query plan, which tells a client how to fan the query out over ranges and merge their results. */
export async function handleQueryPlan(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, service } = exchange;
  const container = service.engine.resources.containerOf(containerPath(route));
  const token = queryControlTokenOf(request);
  if (token !== undefined) demandAllRows(token, container);
  const { runtime } = service;
  const spec = (await longQuerySpecOf(request, runtime)) ?? querySpecOf(request);
  checkQueryStrictly(exchange, spec);
  const turn = new CooperativeScheduler(runtime).begin();
  await prepareQuery(spec.query, turn, spec.parameters);
  const { definition } = container;
  const { keepsGroupOrder, fillsOnlyWithStatistics } = clientOf(request);
  const plan = await planTextInTurns(
    spec,
    {
      partitionKey: definition.partitionKey,
      search: searchPolicies(definition),
      keepsGroupOrder,
      fillsOnlyWithStatistics,
      isStrict: imitatesAzure(service),
    },
    featuresOf(exchange),
    turn,
  );
  const body = token && namesMergedPart(token, container) ? withLastRow(plan, token) : plan;
  return { status: 200, headers: commonHeaders(exchange, PLAN_CHARGE), body };
}

/** The kinds of query whose results the client can merge; undefined if it does not say. */
function featuresOf({ request }: Exchange): ReadonlySet<string> | undefined {
  const listed = headerOf(request, 'x-ms-cosmos-supported-query-features');
  if (listed === undefined) return undefined;
  return parseFeatures(clientOf(request).mergesListsUnannounced ? `${listed},ListAndSetAggregate` : listed);
}

/** Asks for a page's explanation, which the response has in the same header as percent-encoded JSON. */
const EXPLAIN = 'x-orrery-explain';

export function handleItemQuery(exchange: Exchange): Reply {
  const { request, service } = exchange;
  if (headerOf(request, 'a-im') !== undefined)
    throw new DatabaseError('BadRequest', "A query over the change feed (header 'A-IM') is not supported.");
  const long = longQuerySpecOf(request, service.runtime);
  return long === undefined
    ? runItemQuery(exchange, querySpecOf(request))
    : long.then((spec) => runItemQuery(exchange, spec));
}

function runItemQuery(exchange: Exchange, spec: QuerySpec): Reply {
  const { request, route } = exchange;
  checkQueryStrictly(exchange, spec);
  const query: Mutable<QueryRequest> = { spec, maySuspend: true, ...feedScope(request, route) };
  exchange.query = spec;
  const { retriesGoneRange, ignoresPlanRanges } = clientOf(request);
  if (retriesGoneRange) query.followsSplits = true;
  if (ignoresPlanRanges) query.asksEveryRange = true;
  if (isSet(request, 'x-orrery-merge-ranges')) query.mergesRanges = true;
  if (isOptimistic(exchange)) query.isOptimistic = true;
  const wantsMetrics = isSet(request, 'x-ms-documentdb-populatequerymetrics');
  const wantsIndexes = isSet(request, 'x-ms-cosmos-populateindexmetrics-v2');
  const wantsFirstForm = !wantsIndexes && isSet(request, 'x-ms-cosmos-populateindexmetrics');
  // Only the first page has query advice: clients show it once for all pages.
  const wantsAdvice =
    isSet(request, 'x-ms-cosmos-populatequeryadvice') && headerOf(request, 'x-ms-continuation') === undefined;
  const wantsPlan = isSet(request, EXPLAIN);
  if (wantsPlan) query.metrics = 'plan';
  else if (wantsIndexes || wantsFirstForm) query.metrics = 'indexes';
  else if (wantsMetrics) query.metrics = 'times';
  if (!isSet(request, 'x-ms-documentdb-query-enablecrosspartition')) query.staysInOneKey = true;
  const page = listedAsRunning(exchange, spec, pageFor(exchange, query));
  return (wantsPlan ? page.catch((error) => withIndexAdvice(exchange, query, error)) : page).then(
    (answer) => {
      const { metrics } = answer;
      const headers: string[] = [];
      // Without this header, .NET drops the page and begins again with a plan.
      if (answer.needsNoPlan) headers.push('x-ms-cosmos-query-requiresdistribution', 'False');
      if (wantsAdvice) headers.push('x-ms-cosmos-query-advice', adviceText(spec));
      if (metrics === undefined) return feedResponse(exchange, answer, headers);
      if (wantsMetrics) headers.push('x-ms-documentdb-query-metrics', metricsText(metrics));
      if (wantsIndexes || wantsFirstForm) {
        const confined = withImpliedIndexes(exchange, query, metrics);
        const text = wantsIndexes ? utilizationText(confined) : firstUtilizationText(confined);
        headers.push('x-ms-cosmos-index-utilization', text);
      }
      if (wantsPlan) headers.push(EXPLAIN, explanationText(answer, metrics));
      return feedResponse(exchange, answer, headers);
    },
  );
}

/** The client fails if only some pages say that it needs no plan, and a node of version 3 never says so. */
function isOptimistic({ request, service }: Exchange): boolean {
  return (
    isSet(request, 'x-ms-cosmos-query-optimisticdirectexecute') &&
    clusterVersionOf(service.engine.account) >= 4
  );
}

/** Adds to the refusal of an ORDER BY which index would serve it. */
function withIndexAdvice({ service }: Exchange, { path, spec }: QueryRequest, error: unknown): never {
  if (!(error instanceof DatabaseError) || !/order.by .*(composite index|is excluded)/.test(error.message))
    throw error;
  const missing = service.engine.resources.missingIndexes(path, spec);
  // The index for the order is the first of the composite ones.
  const [advice] = policyAdditions(error.message.includes('composite') ? { ...missing, paths: [] } : missing);
  if (advice === undefined) throw error;
  throw new DatabaseError('BadRequest', `${error.message} Change the indexing policy: ${advice}`);
}

function pageFor(exchange: Exchange, query: QueryRequest): Promise<FeedResult> {
  const { restartsGoneRange, retriesGoneRange } = clientOf(exchange.request);
  if (restartsGoneRange) return pythonPage(exchange, query);
  return retriesGoneRange ? javaScriptPage(exchange, query) : queryPage(exchange, query);
}

/** Azure also reports the indexes of the partition key and of aggregated properties as used. */
function withImpliedIndexes({ service }: Exchange, query: QueryRequest, metrics: QueryMetrics): QueryMetrics {
  const { explanation } = metrics;
  if (explanation === undefined) return metrics;
  const { partitionKey } = service.engine.resources.containerOf(query.path).definition;
  const paths = partitionKey.paths.slice(0, query.partitionKey?.length ?? 0).map((path) => `${path}/?`);
  const usedIndexes = [...new Set([...explanation.usedIndexes, ...explanation.aggregatedIndexes, ...paths])];
  return { ...metrics, explanation: { ...explanation, usedIndexes } };
}

/** The index metrics in version 2 of the published format. */
function utilizationText({ explanation }: QueryMetrics): string {
  return headerJson((shorten) => {
    const indexes = (
      paths: readonly string[] = [],
      composites: readonly (readonly string[])[] = [],
      more = {},
    ) => ({
      SingleIndexes: shorten(paths).map((path) => ({ IndexSpec: path, ...more })),
      CompositeIndexes: shorten(composites).map((specs) => ({ IndexSpecs: specs, ...more })),
    });
    return {
      UtilizedIndexes: indexes(explanation?.usedIndexes, explanation?.usedComposites),
      PotentialIndexes: indexes(explanation?.missingIndexes, explanation?.missingComposites, {
        IndexImpactScore,
      }),
    };
  });
}

/**
 * The fixed fields of each index in version 1. Orrery lists only indexes that answer, or would answer, a
 * condition by themselves; the service also lists indexes of lower impact.
 */
const EXACT = {
  FilterExpression: '',
  FilterPreciseSet: true,
  IndexPreciseSet: true,
  IndexImpactScore: 'High',
};
const { IndexPreciseSet, IndexImpactScore } = EXACT;

/** The index metrics in version 1, which the Java and Python clients ask for. */
function firstUtilizationText({ explanation }: QueryMetrics): string {
  return headerJson(
    (shorten) => {
      const singles = (paths: readonly string[] = []) =>
        shorten(paths).map((path) => ({ ...EXACT, IndexSpec: path }));
      const composites = (lists: readonly (readonly string[])[] = []) =>
        shorten(lists).map((specs) => ({ IndexSpecs: specs, IndexPreciseSet, IndexImpactScore }));
      return {
        UtilizedSingleIndexes: singles(explanation?.usedIndexes),
        PotentialSingleIndexes: singles(explanation?.missingIndexes),
        UtilizedCompositeIndexes: composites(explanation?.usedComposites),
        PotentialCompositeIndexes: composites(explanation?.missingComposites),
      };
    },
    (text) => Buffer.from(text).toString('base64'),
  );
}

/** Query advice as the ids of published rules, which clients turn into text. */
function adviceText({ query, parameters }: QuerySpec): string {
  return encodeURIComponent(
    JSON.stringify(queryAdvice(query, parameters).map((rule) => ({ Id: rule, Params: [] }))),
  );
}

/**
 * The query metrics header. Times that are not measured separately are omitted, which clients read as zero:
 * the logical plan counts as compilation; choosing indexes, built-in functions and writing rows count as
 * execution. There is no trailing `;`, because the JS SDK fails on a part without `=`.
 */
function metricsText(metrics: QueryMetrics): string {
  const parts: readonly (readonly [string, number])[] = [
    ['totalExecutionTimeInMs', metrics.totalMs],
    ['queryCompileTimeInMs', metrics.compileMs],
    ['VMExecutionTimeInMs', Math.max(0, metrics.totalMs - metrics.compileMs)],
    ['indexLookupTimeInMs', metrics.indexLookupMs],
    ['documentLoadTimeInMs', metrics.documentLoadMs],
    ['userFunctionExecuteTimeInMs', metrics.userFunctionMs],
    ['retrievedDocumentCount', metrics.retrievedCount],
    ['retrievedDocumentSize', metrics.retrievedBytes],
    ['outputDocumentCount', metrics.outputCount],
    ['outputDocumentSize', metrics.outputBytes],
    ['indexUtilizationRatio', metrics.indexHitRatio],
  ];
  return parts.map(([name, value]) => `${name}=${formatNumber(name, value)}`).join(';');
}

function formatNumber(name: string, value: number): string {
  return name.endsWith('Count') || name.endsWith('Size') ? String(value) : value.toFixed(2);
}
