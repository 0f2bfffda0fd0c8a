/**
 * Measures a query's operators (filter, join, sort and so on) for its explanation. The executor has no
 * operator objects, only compiled closures. So this file wraps each closure, and each method of `Execution`
 * that handles items, to charge its time and rows to the operator that it stands for.
 *
 * An operator spends so little time on a row that reading the clock around it slows the query noticeably, and
 * some clients ask for query metrics with every query. So only a page whose plan is requested runs here;
 * query metrics time only the reads. Each moment is charged to the innermost operator, so the times add up.
 * Counters that are always on would give no times, and sampling cannot describe a page of one millisecond.
 *
 * Once a page has been explained, V8 has seen two classes at the same call sites and optimizes them less
 * well, until the next start. So a benchmark must ask for plans last.
 */
import type { JsonObject, Steps } from '../../base/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import type { Evaluator, Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { OrderKey } from '../binder/order-key.ts';
import type { Block } from '../eval/compiled-block.ts';
import type { Predicate } from '../eval/evaluate.ts';
import type { Projection } from '../eval/projection.ts';
import type { Level } from '../eval/row-levels.ts';
import type { Continuation } from '../execution/continuation.ts';
import type { ExecuteOptions, QueryPage } from '../execution/execute-options.ts';
import { Execution } from '../execution/execution.ts';
import type { Outcome } from '../execution/item-rows.ts';
import { PageRows } from '../execution/page-rows.ts';
import type { OperatorName, OperatorTimes } from './operator-times.ts';

type Known = Parameters<Execution['admit']>[1];

/**
 * An execution that records the time and rows of each operator. It is a subclass that runs an instrumented
 * copy of the query, so that queries without a requested plan pay nothing for it.
 */
export class MeasuredExecution extends Execution {
  readonly #times: OperatorTimes;
  /** The operator that is charged for time outside expressions. */
  readonly #giving: OperatorName;
  readonly #distinctBefore: number;

  constructor(
    times: OperatorTimes,
    query: { readonly compiled: CompiledQuery; readonly frame: Frame; readonly start: Continuation },
    options: ExecuteOptions,
  ) {
    const page = new MeasuredPage(query, options, times);
    super(measuredQuery(query.compiled, times), query.frame, query.start, options, page);
    this.#times = times;
    this.#giving = this.rows.isDistinct ? 'distinct' : 'project';
    this.#distinctBefore = this.rows.distinctCount;
  }

  override load(numbers: readonly number[]): Promise<(SourceItem | undefined)[]> {
    const load = () => super.load(numbers);
    return this.compiled.callsFunctions ? this.#times.asking(load) : load();
  }

  override admit(item: SourceItem, known: Known): boolean {
    const isFiltered = !known.isExact && this.compiled.predicate !== undefined;
    if (!isFiltered && !known.isParsed) return super.admit(item, known);
    const isAdmitted = this.#times.during('parse', () => super.admit(item, known));
    this.#times.countItem('parse', item);
    if (isFiltered && isAdmitted) this.#times.countItem('filter', item);
    return isAdmitted;
  }

  override holds(item: JsonObject, known: { isExact: boolean }): boolean {
    const holds = super.holds(item, known);
    const isFiltered = !known.isExact && this.compiled.predicate !== undefined;
    if (isFiltered && holds) this.#times.countItem('filter', item);
    return holds;
  }

  override noteReused(count: number, known: { isExact: boolean }): void {
    super.noteReused(count, known);
    if (!known.isExact && this.compiled.predicate !== undefined) this.#times.count('filter', count);
  }

  override offer(...offered: Parameters<Execution['offer']>): Outcome {
    return this.#times.during(this.#giving, () => super.offer(...offered));
  }

  override offerColumns(...offered: Parameters<Execution['offerColumns']>): Outcome {
    return this.#times.during(this.#giving, () => super.offerColumns(...offered));
  }

  override goOn(): Outcome {
    return this.#times.during(this.#giving, () => super.goOn());
  }

  override inTurns<T>(steps: Steps<T>): Promise<T> {
    return super.inTurns(this.#times.settling(steps));
  }

  override finish(continuation: string | undefined): QueryPage {
    if (this.rows.isDistinct) this.#times.count('distinct', this.rows.distinctCount - this.#distinctBefore);
    return super.finish(continuation);
  }
}

class MeasuredPage extends PageRows {
  readonly #times: OperatorTimes;
  readonly #hasWindow: boolean;

  constructor(
    { compiled, start }: { readonly compiled: CompiledQuery; readonly start: Continuation },
    options: ExecuteOptions,
    times: OperatorTimes,
  ) {
    super(start, options);
    const { top, offset, limit } = compiled.tree;
    this.#times = times;
    this.#hasWindow = top !== undefined || offset !== undefined || limit !== undefined;
  }

  override offer(row: Buffer | string): boolean {
    const before = this.rows.length;
    const offer = () => super.offer(row);
    const isTaken = this.#hasWindow ? this.#times.during('offset and limit', offer) : offer();
    if (isTaken) this.#times.count('project');
    if (this.#hasWindow) this.#times.count('offset and limit', this.rows.length - before);
    return isTaken;
  }
}

function measuredQuery(compiled: CompiledQuery, times: OperatorTimes): CompiledQuery {
  const block = measuredBlock(compiled.block, times);
  let reader = block;
  while (reader.inner !== undefined) reader = reader.inner.block;
  const { order, ranking } = compiled;
  return {
    ...compiled,
    block,
    reader,
    predicate: reader.predicate,
    projection: block.projection,
    // Count the row at its last key, after which nothing can be deferred and replayed.
    order: order.map((key, place) => measuredKey(key, times, place === order.length - 1)),
    ranking: ranking && { ...ranking, score: measured('sort', ranking.score, times, true) },
  };
}

function measuredBlock(block: Block, times: OperatorTimes): Block {
  const { inner, predicate, levels, projection } = block;
  return {
    ...block,
    inner: inner && { ...inner, block: measuredBlock(inner.block, times) },
    predicate: predicate && ((frame) => times.during('filter', () => predicate(frame))),
    levels: levels.map((level, depth) => measuredLevel(level, times, depth === levels.length - 1)),
    projection: measuredProjection(projection, times),
  };
}

/** `makesRows`: whether this is the last level, where each value that passes the filter is a row. */
function measuredLevel(level: Level, times: OperatorTimes, makesRows: boolean): Level {
  const { values, filter } = level;
  const passes: Predicate = (frame) => {
    const isRow = filter === undefined || times.during('join', () => filter(frame));
    if (isRow && makesRows) times.count('join');
    return isRow;
  };
  return { ...level, values: (frame) => times.during('join', () => values(frame)), filter: passes };
}

function measuredProjection({ isWholeItem, project, value }: Projection, times: OperatorTimes): Projection {
  return {
    isWholeItem,
    project: (frame, itemText) => times.during('project', () => project(frame, itemText)),
    value: measured('project', value, times, false),
  };
}

function measuredKey(key: OrderKey, times: OperatorTimes, isLast: boolean): OrderKey {
  return { ...key, evaluate: measured('sort', key.evaluate, times, isLast) };
}

function measured(
  operator: OperatorName,
  evaluate: Evaluator,
  times: OperatorTimes,
  isCounted: boolean,
): Evaluator {
  return (frame) => {
    const value = times.during(operator, () => evaluate(frame));
    if (isCounted) times.count(operator);
    return value;
  };
}
