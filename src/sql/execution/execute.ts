/**
 * The entry point of execution: plans one page of a query, and picks its strategy.
 *
 * Planning gives an `Access`, the index scans that find the *candidate* items by their item numbers.
 * Candidates are *exact* if all satisfy WHERE, and *confined* if all lie in the request's key range;
 * otherwise each loaded item is tested. `fillFrom` then passes queries that aggregate, rank or sort to their
 * own files.
 *
 * Unordered queries run here. They load candidates in chunks by ascending number, so the continuation is the
 * last number consumed. A DISTINCT query must also know the rows of earlier pages: from a cache (the
 * *carry-over*), or else by *replaying* their items. If it finds few new rows, it reads indexes in place of
 * items.
 */

import { finishInTurns } from '../../base/index.ts';
import {
  type Access,
  type Candidates,
  chooseCandidates,
  type ItemNumber,
  intersection,
  mayGather,
  NOTHING,
  UNKNOWN,
  withoutAbsence,
} from '../../scan/index.ts';
import { type CompiledQuery, frameFor, windowOf } from '../binder/compiled-query.ts';
import { FunctionCalls, NO_FUNCTIONS } from '../eval/user-functions.ts';
import { MeasuredExecution } from '../explain/measured-execution.ts';
import { withComposites } from '../planner/composite-access.ts';
import { withImpliedOrder } from '../planner/implied-order.ts';
import { hasOneRowEach } from '../planner/one-row-each.ts';
import { accessSteps, planOrder } from '../planner/plan.ts';
import { executeGathering, groupItems } from './aggregate/aggregate-execution.ts';
import { type ColumnScan, scanDistinctColumns } from './column-scan.ts';
import { type Continuation, decodeContinuation, encodeContinuation } from './continuation.ts';
import type { ExecuteOptions, PartialGroups, QueryPage } from './execute-options.ts';
import { Execution } from './execution.ts';
import { scanFirstValues } from './first-values.ts';
import { fromFirstMatch } from './ordered/order-start.ts';
import { executeOrdered } from './ordered/ordered-execution.ts';
import { checkResumeFilter, resumePosition } from './ordered/resume-filter.ts';
import { executeSorted } from './ordered/sorted-execution.ts';
import { executeFused } from './ranked/fused-execution.ts';
import { executeRanked } from './ranked/ranked-execution.ts';
import { loadCandidates } from './sifted-load.ts';

/** The item numbers skipped at once for OFFSET. */
const COUNT_CHUNK = 1_024;
/** Above this OFFSET, it pays to list item numbers without the items' texts. */
const SKIPPED_BARE_MIN = 256;
/**
 * After each `DISTINCT_SAMPLE` items, a DISTINCT query tries to switch to indexes if fewer than one in
 * `DISTINCT_SHARE` gave a new row.
 */
const DISTINCT_SAMPLE = 256;
const DISTINCT_SHARE = 16;
/**
 * The maximum number of distinct values for a skip scan: at the start of a page, and after such a sample.
 * Each value costs as much as ten items, and a few hundred items may fill a page.
 */
const FEW_VALUES = 16;
const MANY_VALUES = 256;

/** Candidates that cost at least this many postings to find are carried over to the next page. */
const SPENT_TO_KEEP = 1_024;

/**
 * Executes one page. Without an order, rows come in insertion order. With one, they come in index order, and
 * ties by item number in the direction of the sort. Rejects with DatabaseError `BadRequest` for a
 * continuation of another version, an invalid count, and an order that no index can serve.
 */
export async function executePage(given: CompiledQuery, options: ExecuteOptions): Promise<QueryPage> {
  if (options.resumeFilter !== undefined) checkResumeFilter(given, options.resumeFilter);
  const frame = frameFor(given, options.parameters, options.environment, functionsOf(given, options));
  const window = windowOf(given, frame);
  const start: Continuation =
    options.continuation === undefined ? { after: -1, ...window } : decodeContinuation(options.continuation);
  if (given.tree.isRanked) return executeFused(given, options, start, executePage);
  const compiled = options.impliesOrder ? withImpliedOrder(given, options.indexer, start) : given;
  const times = options.trace?.operators;
  const execution =
    times === undefined
      ? new Execution(compiled, frame, start, options)
      : new MeasuredExecution(times, { compiled, frame, start }, options);
  try {
    return await fillFrom(execution, start, options);
  } finally {
    execution.memory.end();
  }
}

/** The continuation at which a query starts from its beginning. */
export function firstContinuation(
  compiled: CompiledQuery,
  parameters: ExecuteOptions['parameters'],
  environment: ExecuteOptions['environment'],
): string {
  return encodeContinuation({
    after: -1,
    ...windowOf(compiled, frameFor(compiled, parameters, environment)),
  });
}

/** One partition's share of a grouping query; undefined if its groups take more than `bytesMax`. */
export async function executePartial(
  compiled: CompiledQuery,
  options: ExecuteOptions,
): Promise<PartialGroups | undefined> {
  const { parameters, environment, indexer, bytesMax } = options;
  const frame = frameFor(compiled, parameters, environment, NO_FUNCTIONS);
  const execution = new Execution(compiled, frame, { after: -1, ...windowOf(compiled, frame) }, options);
  const { meter, memory } = execution;
  try {
    const planned = trusted(await finishInTurns(accessSteps(compiled, indexer, frame), meter.turn), options);
    const groups = (await groupItems(execution, withComposites(planned, indexer)))?.partials(bytesMax);
    const { retrievedCount, retrievedBytes, indexHits } = execution.finish(undefined);
    const { computed } = execution.pacing;
    return (
      groups && { groups, retrievedCount, retrievedBytes, indexHits, postings: meter.postings, computed }
    );
  } finally {
    memory.end();
  }
}

async function fillFrom(
  execution: Execution,
  start: Continuation,
  { indexer, resumeFilter }: ExecuteOptions,
): Promise<QueryPage> {
  const { compiled, frame } = execution;
  if (!compiled.readsItems) {
    await execution.neededCalls?.makeForNothing();
    return executeWithoutItems(execution, start);
  }
  // Binding a long condition or a large geometry yields. A short one ends in its first step, with no await.
  const binding = accessSteps(compiled, indexer, frame);
  const first = binding.next();
  const bound = first.done === true ? first.value : await finishInTurns(binding, execution.meter.turn);
  const planned = trusted(bound, execution.options);
  execution.access = planned;
  const access = withComposites(planned, indexer);
  if (compiled.isGathering) return executeGathering(execution, access, start);
  if (compiled.order.length === 0) return executePlain(execution, access, start);
  if (compiled.ranking !== undefined) return executeRanked(execution, access, compiled.ranking, start);
  const order = planOrder(compiled, planned, indexer);
  if (access.kind === 'nothing') return execution.finish(undefined);
  const resume = resumeFilter && (await resumePosition(execution, resumeFilter));
  if ('kind' in order) return executeSorted(execution, { access, composite: order.composite }, start, resume);
  const { composites } = indexer;
  const maySkip =
    composites.length > 0 && start.after < 0 && start.order === undefined && resume === undefined;
  const plan = maySkip ? await fromFirstMatch(execution, order, composites) : order;
  return plan === undefined ? execution.finish(undefined) : executeOrdered(execution, plan, start, resume);
}

/** The access as far as the indexes can be trusted. */
function trusted(access: Access, { isIndexApproximate }: ExecuteOptions): Access {
  return isIndexApproximate === true ? intersection([withoutAbsence(access), UNKNOWN]) : access;
}

function functionsOf({ callsFunctions }: CompiledQuery, { callFunctions }: ExecuteOptions): FunctionCalls {
  return callsFunctions ? new FunctionCalls(callFunctions) : NO_FUNCTIONS;
}

/** The rows of a query without FROM, or whose FROM names nothing but queries without one. */
async function executeWithoutItems(execution: Execution, start: Continuation): Promise<QueryPage> {
  const { compiled, frame, page } = execution;
  const { predicate } = compiled;
  const isKept = predicate === undefined || (await execution.evaluate(() => predicate(frame)));
  if (compiled.isGathering) return executeGathering(execution, isKept ? undefined : NOTHING, start);
  if (!isKept || start.after >= 0) return execution.finish(undefined);
  let outcome = execution.offerNothing();
  while (outcome === 'busy') {
    await execution.pause();
    outcome = execution.goOn();
  }
  const after = outcome === 'refused' ? start.after : 0;
  return execution.finish(page.isFull ? execution.continuationAt({ after }) : undefined);
}

async function executePlain(execution: Execution, access: Access, start: Continuation): Promise<QueryPage> {
  const { source, epkRange, meter, page } = execution;
  const { hasToReplay } = execution.carried;
  // Without a carry-over, DISTINCT must read the earlier pages' items again to learn which rows they gave.
  const after = hasToReplay ? -1 : start.after;
  const position = { after, replayTo: start.after };
  execution.rows.isReplaying = hasToReplay && start.after >= 0;
  const firsts = execution.rows.isDistinct
    ? await scanFirstValues(execution, access, { after, valuesMax: FEW_VALUES })
    : undefined;
  if (firsts !== undefined) {
    const isMore = await fillFromColumns(execution, firsts, position);
    return execution.finish(isMore || page.isFull ? execution.continuationAt(position) : undefined);
  }
  const isBare = page.skip > SKIPPED_BARE_MIN;
  const scope = { source, access, epkRange, after, meter, isBare, isOptional: true };
  const kept = start.after >= 0 && mayGather(scope) ? execution.carried.takeCandidates() : undefined;
  const candidates = await chooseCandidates(scope, kept);
  try {
    const isMore =
      (await skipUnread(execution, candidates, position)) &&
      (await fillPage(execution, candidates, access, position));
    if (!isMore && !page.isFull) return execution.finish(undefined);
    // Inherited candidates were worth keeping before, and their list can only have shrunk.
    const { gathered } = candidates;
    const isWorthIt = gathered !== undefined && (kept !== undefined || meter.spent >= SPENT_TO_KEEP);
    const rest = isWorthIt ? { candidates: gathered } : {};
    return execution.finish(execution.continuationAt(position, undefined, rest));
  } finally {
    await candidates.numbers.close();
  }
}

interface Position {
  after: ItemNumber;
  /** Items up to this number belong to earlier pages. */
  readonly replayTo: ItemNumber;
}

/** Skips OFFSET rows without loading them, if each candidate is exactly one row. False if none is left. */
async function skipUnread(
  execution: Execution,
  { numbers, isExact, isConfined }: Candidates,
  position: Position,
): Promise<boolean> {
  const { page, compiled } = execution;
  if (!isExact || !isConfined || !hasOneRowEach(compiled)) return true;
  while (page.skip > 0) {
    const want = Math.min(page.skip, COUNT_CHUNK);
    const skipped = await numbers.next(want);
    page.skip -= skipped.length;
    position.after = skipped[skipped.length - 1] ?? position.after;
    if (skipped.length < want) return false;
    await execution.pacing.worked(skipped.length);
  }
  return true;
}

/** Fills the page, and returns whether unconsumed items may remain. */
async function fillPage(
  execution: Execution,
  candidates: Candidates,
  access: Access,
  position: Position,
): Promise<boolean> {
  const { page } = execution;
  let mayTurn = execution.rows.isDistinct;
  let distinctBefore = execution.rows.distinctCount;
  let read = 0;
  while (!page.isClosed) {
    if (mayTurn && read >= DISTINCT_SAMPLE) {
      // Few rows are new, so filling the page would load far more items than it has rows.
      if ((execution.rows.distinctCount - distinctBefore) * DISTINCT_SHARE < read) {
        mayTurn = false;
        const { after } = position;
        const columns =
          (await scanFirstValues(execution, access, { after, valuesMax: MANY_VALUES })) ??
          (await scanDistinctColumns(execution, access, after));
        if (columns !== undefined) return fillFromColumns(execution, columns, position);
      }
      distinctBefore = execution.rows.distinctCount;
      read = 0;
    }
    const want = execution.nextChunk(candidates.isExact && candidates.isConfined);
    const numbers = await candidates.numbers.next(want);
    if (!(await consumeChunk(execution, candidates, numbers, position))) return page.isFull;
    read += numbers.length;
    if (numbers.length < want) return false;
    if (execution.isOverdue) return true;
  }
  return page.isFull;
}

/** Like `fillPage`, but with properties from indexes in place of loaded items. */
async function fillFromColumns(
  execution: Execution,
  columns: ColumnScan,
  position: Position,
): Promise<boolean> {
  for (let chunk = await columns.next(); chunk !== undefined; chunk = await columns.next()) {
    for (const { number, item } of chunk) {
      if (execution.rows.isReplaying) execution.rows.isReplaying = number <= position.replayTo;
      let outcome = execution.offerColumns(item, columns);
      while (outcome === 'busy') {
        await execution.pause();
        outcome = execution.goOn();
      }
      if (outcome === 'refused') return execution.page.isFull;
      position.after = number;
      execution.pacing.noteRows();
      if (execution.pacing.isPauseDue) await execution.pause();
    }
    if (execution.isOverdue) return true;
  }
  return false;
}

/** False when the page closed before the last of `numbers` was consumed. */
async function consumeChunk(
  execution: Execution,
  candidates: Candidates,
  numbers: readonly ItemNumber[],
  position: Position,
): Promise<boolean> {
  if (numbers.length === 0) return true;
  const { isExact, isConfined } = candidates;
  execution.frame.functions.forget();
  const items = await loadCandidates(execution, numbers, isExact);
  let kept = 0;
  for (let i = 0; i < items.length; i++) {
    if (execution.rows.isReplaying)
      execution.rows.isReplaying = (numbers[i] as ItemNumber) <= position.replayTo;
    let outcome = execution.offer(items[i], { isExact, isConfined });
    while (outcome === 'busy') {
      await execution.pause();
      outcome = execution.goOn();
    }
    if (outcome === 'refused') {
      // Every strategy ends the page at the same position, on which the charge depends.
      position.after = (numbers[i] as ItemNumber) - 1;
      return false;
    }
    if (outcome === 'kept') kept++;
    position.after = numbers[i] as ItemNumber;
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  candidates.observe?.(items.length, kept);
  return true;
}
