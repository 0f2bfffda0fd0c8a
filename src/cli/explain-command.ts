import { DATA_OPTIONS, EXPLAIN_OPTIONS, environment, readFlags } from '../config/index.ts';
import { describeRefusal, QUERY_HEADERS, SqlClient } from './data/sql-client.ts';
import { type Explanation, explanationLines } from './explain-tree.ts';
import { type RankedPlan, scoreQueries, type TextStatistics } from './ranked-queries.ts';
import { findEndpoint } from './sql-endpoint.ts';
import { CommandError, messageOf, refuse, type Terminal } from './terminal.ts';

const EXPLAIN_HEADER = 'x-orrery-explain';
const USAGE = 'usage: orrery explain DATABASE/CONTAINER QUERY [flags]';

/** Runs `orrery explain`: runs one page of a query and shows how it was answered. */
export async function explain(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, sources, positionals, problems } = readFlags(
    { ...EXPLAIN_OPTIONS, ...DATA_OPTIONS },
    argv,
    environment(),
  );
  const [place = '', query = '', ...others] = positionals;
  const [database, container, ...further] = place.split('/');
  const found = [...problems];
  if (!database || !container || further.length > 0 || query === '' || others.length > 0) found.push(USAGE);
  if (found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  try {
    const scope = { partitionKey: values.partitionKey, range: values.range };
    const server = {
      client: new SqlClient(await findEndpoint(values, sources), values.key),
      link: `dbs/${database}/colls/${container}`,
    };
    const all = await explainAll(server, query, scope);
    for (const { explanation, ...part } of all) {
      if (values.json) terminal.out(JSON.stringify({ ...part, ...explanation }));
      else {
        const { range, query: name } = part;
        if (range !== undefined) terminal.out(`range ${range}${name === undefined ? '' : `, ${name}`}:`);
        for (const line of explanationLines(explanation)) terminal.out(line);
      }
    }
    if (!values.json && all.length > 1) terminal.out(sumLine(all));
    return 0;
  } catch (error) {
    refuse(terminal, values.json, [messageOf(error)]);
    return 1;
  }
}

function sumLine(all: readonly Explained[]): string {
  const sum = (of: 'rows' | 'requestUnits' | 'totalMs') =>
    all.reduce((total, { explanation }) => total + explanation[of], 0);
  const rangeCount = new Set(all.map(({ range }) => range)).size;
  const queries = all.length === rangeCount ? '' : ` in ${all.length} queries`;
  const times = `${sum('requestUnits').toFixed(2)} RU  ${sum('totalMs').toFixed(2)} ms`;
  return `all ${rangeCount} ranges${queries}: ${sum('rows')} rows  ${times}`;
}

/** A container, and how to reach it. */
interface Server {
  readonly client: SqlClient;
  /** `dbs/d/colls/c`. */
  readonly link: string;
}

interface Scope {
  readonly partitionKey: string | undefined;
  readonly range: string | undefined;
}

interface Explained {
  /** Absent when the server answered for all ranges together. */
  readonly range?: string;
  /** Which query this was, when the client plan runs several on each range. */
  readonly query?: string;
  readonly explanation: Explanation;
}

/** The parts of a query plan that `explain` needs. Clients follow such a plan to merge several ranges. */
interface ClientPlan {
  /** Absent for ORDER BY RANK, which has `hybridSearchQueryInfo` instead. */
  readonly queryInfo?: { readonly rewrittenQuery: string };
  readonly hybridSearchQueryInfo?: RankedPlan;
  readonly queryRanges: readonly {
    readonly min: string;
    readonly max: string;
    readonly isMaxInclusive: boolean;
  }[];
}

interface KeyRange {
  readonly id: string;
  readonly minInclusive: string;
  readonly maxExclusive: string;
}

/** The placeholder that clients replace with a filter to resume an ORDER BY query. */
const FILTER_PLACEHOLDER = '{documentdb-formattableorderbyquery-filter}';

/** Queries all ranges at once. If the server returns a plan instead, queries each range as clients do. */
async function explainAll(server: Server, query: string, scope: Scope): Promise<readonly Explained[]> {
  const asked = await ask(server, query, scope);
  if ('explanation' in asked) return [{ explanation: asked.explanation }];
  const { queryInfo, hybridSearchQueryInfo, queryRanges } = asked.plan;
  const response = await server.client.demand({ method: 'GET', path: `${server.link}/pkranges` });
  const { PartitionKeyRanges: ranges } = JSON.parse(response.text) as { PartitionKeyRanges: KeyRange[] };
  const concerned = ranges.filter(
    ({ id, minInclusive, maxExclusive }) =>
      (scope.range ?? id) === id &&
      queryRanges.some(
        ({ min, max, isMaxInclusive }) =>
          min < maxExclusive && (max > minInclusive || (isMaxInclusive && max === minInclusive)),
      ),
  );
  const askOne = (text: string, range: KeyRange) => askRange(server, text, { ...scope, range: range.id });
  if (hybridSearchQueryInfo !== undefined)
    return explainRanked(hybridSearchQueryInfo, ranges, concerned, askOne);
  const explained: Explained[] = [];
  for (const range of concerned) {
    const { explanation } = await askOne(queryInfo?.rewrittenQuery || query, range);
    explained.push({ range: range.id, explanation });
  }
  return explained;
}

/** Collects the full-text statistics of all ranges if needed, then runs each score's query on each range. */
async function explainRanked(
  plan: RankedPlan,
  ranges: readonly KeyRange[],
  concerned: readonly KeyRange[],
  askOne: (query: string, range: KeyRange) => Promise<Reply>,
): Promise<readonly Explained[]> {
  const explained: Explained[] = [];
  const statistics: TextStatistics[] = [];
  for (const range of plan.requiresGlobalStatistics ? ranges : []) {
    const { explanation, rows } = await askOne(plan.globalStatisticsQuery, range);
    statistics.push(...(rows as TextStatistics[]));
    explained.push({ range: range.id, query: 'statistics', explanation });
  }
  for (const [place, query] of scoreQueries(plan, statistics).entries()) {
    for (const range of concerned) {
      const { explanation } = await askOne(query, range);
      explained.push({ range: range.id, query: `score ${place + 1}`, explanation });
    }
  }
  return explained;
}

/** Runs the first page of a rewritten query on one range. */
async function askRange(server: Server, query: string, scope: Scope): Promise<Reply> {
  const own = await ask(server, query.replaceAll(FILTER_PLACEHOLDER, 'true'), scope);
  if ('explanation' in own) return own;
  throw new CommandError(`range ${scope.range} does not answer this query by itself`);
}

interface Reply {
  readonly explanation: Explanation;
  readonly rows: readonly unknown[];
}

/** Runs one page and returns its explanation, or the query plan if the client has to merge the ranges. */
async function ask(
  server: Server,
  query: string,
  { partitionKey, range }: Scope,
): Promise<Reply | { readonly plan: ClientPlan }> {
  const response = await server.client.send({
    path: `${server.link}/docs`,
    method: 'POST',
    body: JSON.stringify({ query, parameters: [] }),
    headers: {
      ...QUERY_HEADERS,
      [EXPLAIN_HEADER]: 'true',
      ...(partitionKey === undefined ? {} : { 'x-ms-documentdb-partitionkey': partitionKey }),
      ...(range === undefined ? {} : { 'x-ms-documentdb-partitionkeyrangeid': range }),
    },
  });
  const { text } = response;
  const told = response.headers[EXPLAIN_HEADER];
  if (response.status === 200 && typeof told === 'string') {
    const { Documents: rows } = JSON.parse(text) as { Documents: unknown[] };
    return { explanation: JSON.parse(decodeURIComponent(told)) as Explanation, rows };
  }
  const { additionalErrorInfo } = errorIn(text);
  if (additionalErrorInfo !== undefined) return { plan: JSON.parse(additionalErrorInfo) as ClientPlan };
  throw new CommandError(describeRefusal(response));
}

/** The plan in a JSON error body; empty for any other text. */
function errorIn(text: string): { readonly additionalErrorInfo?: string } {
  try {
    const { additionalErrorInfo } = JSON.parse(text) as Record<string, unknown>;
    return typeof additionalErrorInfo === 'string' ? { additionalErrorInfo } : {};
  } catch {
    return {};
  }
}
