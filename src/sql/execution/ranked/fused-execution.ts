import {
  assert,
  doubleOf,
  finishInTurns,
  type Json,
  parseExact,
  StepCounter,
  type Steps,
  sortInTurns,
  stringifyJson,
} from '../../../base/index.ts';
import { type CompiledQuery, compileQuery, frameFor } from '../../binder/compiled-query.ts';
import { type HybridPlan, hybridPlan, withStatistics } from '../../client-plan/hybrid-plan.ts';
import { NO_FUNCTIONS } from '../../eval/user-functions.ts';
import { type Continuation, encodeContinuation } from '../continuation.ts';
import type { ExecuteOptions, QueryPage } from '../execute-options.ts';
import { PageRows } from '../page-rows.ts';
import { ENTRY_BYTES, QueryMemory } from '../query-memory.ts';

/**
 * Executes ORDER BY RANK on the server, within one partition key or range, by the plan that clients follow
 * across ranges. A client would apply that plan to all keys, so it could not produce these rows.
 */

/** The rows of one component query that are fetched at once. */
const CHUNK_ROWS = 1_000;
/** The rows ranked between two yields. */
const ROWS_PER_TURN = 1_024;
/** The constant k of reciprocal rank fusion, as in Cormack, Clarke and Büttcher, and in the clients. */
const RANK_OFFSET = 60;

/** Executes one page of a query. */
type Execute = (compiled: CompiledQuery, options: ExecuteOptions) => Promise<QueryPage>;

interface ScoredRow {
  readonly _rid: string;
  readonly payload: { readonly payload?: Json; readonly componentScores: readonly Json[] };
}

/** The page after the first `start.after` rows. Each page ranks all rows again; nothing is carried over. */
export async function executeFused(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  start: Continuation,
  execute: Execute,
): Promise<QueryPage> {
  const { parameters, environment } = options;
  const frame = frameFor(compiled, parameters, environment, NO_FUNCTIONS);
  const plan = hybridPlan({ compiled, parameters, frame });
  const costs = { retrievedCount: 0, retrievedBytes: 0, indexHits: 0, vectors: { count: 0, bytes: 0 } };
  const memory = new QueryMemory({ isShared: true });
  const run = async (text: string) => {
    const rows: Json[] = [];
    const { continuation: _, isOverdue: __, looksAhead: ___, ...common } = options;
    let continuation: string | undefined;
    do {
      const more = continuation === undefined ? {} : { continuation };
      const page = await execute(compileQuery(text, parameters), {
        ...common,
        ...more,
        itemCountMax: CHUNK_ROWS,
      });
      for (const row of page.rows) {
        memory.take(ENTRY_BYTES + 2 * row.length);
        rows.push(parseExact(row.toString()));
      }
      costs.retrievedCount += page.retrievedCount;
      costs.retrievedBytes += page.retrievedBytes;
      costs.indexHits += page.indexHits;
      costs.vectors.count += page.vectors?.count ?? 0;
      costs.vectors.bytes += page.vectors?.bytes ?? 0;
      continuation = page.continuation;
    } while (continuation !== undefined);
    return rows;
  };
  const turn = options.pause ?? (() => Promise.resolve());
  const ranked = await rank(plan, run, turn).finally(() => memory.end());
  const consumed = Math.max(0, start.after);
  const page = new PageRows({ skip: 0, take: Number.POSITIVE_INFINITY }, { ...options, looksAhead: true });
  const end = plan.take === null ? ranked.length : Math.min(ranked.length, plan.skip + plan.take);
  let next = plan.skip + consumed;
  while (next < end && page.offer(stringifyJson(ranked[next]?.payload.payload ?? null))) next++;
  const { skip, take } = start;
  const continuation = next < end ? encodeContinuation({ after: next - plan.skip, skip, take }) : undefined;
  return { rows: page.rows, bytes: page.bytes, continuation, ...costs };
}

/** All rows that any score contributes, best first. */
async function rank(
  plan: HybridPlan,
  run: (text: string) => Promise<Json[]>,
  turn: () => Promise<void>,
): Promise<ScoredRow[]> {
  const [statistics] = plan.requiresGlobalStatistics ? await run(plan.globalStatisticsQuery) : [];
  const found = new Map<string, ScoredRow>();
  const counter = new StepCounter(ROWS_PER_TURN);
  for (const component of plan.componentQueryInfos) {
    for (const row of await run(withStatistics(component.rewrittenQuery, statistics))) {
      const scored = row as unknown as ScoredRow;
      // With RAND(), a row's value may be defined when WHERE tests it, and undefined when it is projected.
      if (scored.payload.payload !== undefined && !found.has(scored._rid)) found.set(scored._rid, scored);
      counter.add();
      if (counter.isDue()) await turn();
    }
  }
  const rows = [...found.values()];
  // With a single score, the rows already came in order.
  if (plan.componentQueryInfos.length === 1) return rows;
  const fused = new Map<ScoredRow, number>(rows.map((row) => [row, 0]));
  for (const [place, { orderBy }] of plan.componentQueryInfos.entries()) {
    const sign = orderBy[0] === 'Ascending' ? 1 : -1;
    const scoreOf = (row: ScoredRow) =>
      doubleOf(row.payload.componentScores[place]) ?? Number.NEGATIVE_INFINITY;
    const sorted = await sortInTurns([...rows], (a, b) => sign * (scoreOf(a) - scoreOf(b)), turn);
    await finishInTurns(addRanks(fused, sorted, scoreOf, plan.componentWeights[place] ?? 1), turn);
  }
  return sortInTurns(rows, (a, b) => (fused.get(b) ?? 0) - (fused.get(a) ?? 0), turn);
}

/** Adds one score's weighted reciprocal ranks to `fused`. Equal scores share a rank. */
function* addRanks(
  fused: Map<ScoredRow, number>,
  sorted: readonly ScoredRow[],
  scoreOf: (row: ScoredRow) => number,
  weight: number,
): Steps<void> {
  const counter = new StepCounter(ROWS_PER_TURN);
  let place = 0;
  let last: number | undefined;
  for (const row of sorted) {
    const score = scoreOf(row);
    assert(Number.isFinite(score), 'every row has every score');
    if (score !== last) place++;
    last = score;
    fused.set(row, (fused.get(row) ?? 0) + weight / (RANK_OFFSET + place));
    counter.add();
    if (counter.isDue()) yield;
  }
}
