/**
 * The execution model. A *traverser* is one value on its way through the steps, and an *operator* turns a
 * stream of batches of traversers, a *flow*, into another.
 *
 * A child traversal, such as the argument of `where()`, runs once for a whole batch of parents, so that they
 * share reads. That run has its own *traversal frame*, and each parent is one of the frame's *traverser
 * origins*. Every traverser carries the number of its origin, and steps such as `count()` keep their state
 * for each origin.
 */

import { type Steps, WORK_PER_TURN } from '../../../base/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import type { Graph } from '../graph/graph.ts';
import type { GraphWriter } from '../graph/graph-writer.ts';
import type { Locks } from '../graph/locks.ts';
import { checkValueSize, isLongList, type Value, weigh, weighSteps } from '../language/values.ts';
import { type Budget, type Holding, TRAVERSER_BYTES } from './budget.ts';
import { Demand, GROWTH } from './demand.ts';
import type { SideEffects } from './side-effects.ts';
import type { Traverser } from './traverser.ts';

export const BATCH_SIZE = 1_000;

export type Batch = readonly Traverser[];
export type Flow = AsyncIterable<Batch> | Iterable<Batch>;
export type Operator = (input: Flow, frame: Frame) => Flow;
/** Computes one result for each traverser of a batch. */
export type PerTraverser<T> = (batch: Batch, frame: Frame) => T[] | Promise<T[]>;
/** Gives undefined where a `by()` or a child traversal produces nothing. */
export type Projection = PerTraverser<Value | undefined>;

/** The state of one traversal. */
export interface Run {
  readonly context: ApiContext;
  readonly graph: Graph;
  readonly writer: GraphWriter;
  readonly locks: Locks;
  readonly budget: Budget;
  readonly sideEffects: SideEffects;
  readonly isScript: boolean;
  /** The traverser from which the first step starts. */
  readonly seed: Traverser;
  /** Whether any statement of the request may have changed the graph. */
  hasWritten(): boolean;
  isReadOnly: boolean;
  keepsBulk: boolean;
  /** The elements among the results have only their ids and labels. */
  omitsProperties?: boolean;
  mergeSacks?: (a: Value, b: Value) => Value;
}

export interface Frame {
  readonly run: Run;
  /**
   * The traverser that each origin started from. A reducing step, such as `count()`, moves it to the result.
   */
  readonly origins: Batch;
  /** The counters of the enclosing `repeat()` steps, innermost last. */
  readonly loops: readonly { readonly name: string | undefined; readonly count: number }[];
  /** What each `dedup()` has seen; it lasts through the iterations of a `repeat()`. */
  readonly seen: Map<object, Set<string>>;
  readonly holding: Holding;
  /** Tells for which origins the later steps need no more results. */
  readonly demand: Demand;
}

export function createFrame(
  run: Run,
  origins: Batch,
  loops: Frame['loops'] = [],
  demand = new Demand(),
): Frame {
  return { run, origins, loops, seen: new Map(), holding: run.budget.holding(), demand };
}

/** How `paced` cuts batches before a limit. */
export interface Ration {
  readonly demand: Demand;
  /** The size of the first batch. Each later one may be `growth` times as large as the one before. */
  readonly size: number;
  readonly growth?: number;
}

/**
 * Runs between any two steps. It limits the size of batches and values, and enforces time slices and the
 * deadline.
 */
export async function* paced(input: Flow, budget: Budget, ration?: Ration): Flow {
  let size = Math.min(ration?.size ?? BATCH_SIZE, BATCH_SIZE);
  for await (const batch of input) {
    if (batch.length === 0) await budget.spend(TRAVERSER_BYTES);
    for (let start = 0, end = 0; start < batch.length; start = end) {
      let work = 0;
      while (end < batch.length && end - start < size && work < WORK_PER_TURN) {
        const { value, path, sack } = batch[end++] as Traverser;
        if (isLongList(value)) await budget.finish(weighSteps(value));
        const bytes = weigh(value) + weigh(sack) + (path?.bytes ?? 0);
        checkValueSize(bytes);
        work += TRAVERSER_BYTES + bytes;
      }
      const turn = budget.spend(work);
      if (turn !== undefined) await turn;
      const part = end - start === batch.length ? batch : batch.slice(start, end);
      const needed = ration ? part.filter(({ origin }) => !ration.demand.isMet(origin)) : part;
      if (needed.length > 0) yield needed;
      if (ration) size = Math.min(size * (ration.growth ?? GROWTH), BATCH_SIZE);
    }
  }
}

type BatchChange = (batch: Batch, frame: Frame) => Batch | Promise<Batch>;

// The generators of common steps are top-level functions: for each generator closure V8 allocates a
// prototype and a hidden class, which only a major collection frees.
async function* changeEach(input: Flow, frame: Frame, change: BatchChange): Flow {
  for await (const batch of input) yield change(batch, frame);
}

export function perBatch(change: BatchChange): Operator {
  return (input, frame) => changeEach(input, frame, change);
}

async function* expandEach(input: Flow, frame: Frame, flowOf: (batch: Batch, frame: Frame) => Flow): Flow {
  for await (const batch of input) for await (const part of flowOf(batch, frame)) yield part;
}

/** Like `perBatch`, for a change that gives any number of batches. */
export function flatMapBatches(flowOf: (batch: Batch, frame: Frame) => Flow): Operator {
  return (input, frame) => expandEach(input, frame, flowOf);
}

export function filtering(test: PerTraverser<boolean>): Operator {
  return perBatch(async (batch, frame) => {
    const passes = await test(batch, frame);
    return batch.filter((_, at) => passes[at]);
  });
}

export function filterValues(test: (value: Value) => boolean): Operator {
  return perBatch((batch) => batch.filter(({ value }) => test(value)));
}

export function mapping(project: Projection): Operator {
  return perBatch(async (batch, frame) => {
    const values = await project(batch, frame);
    const moved: Traverser[] = [];
    for (const [at, value] of values.entries())
      if (value !== undefined) moved.push((batch[at] as Traverser).moveTo(value));
    return moved;
  });
}

export function mapValues(change: (value: Value, traverser: Traverser) => Value | undefined): Operator {
  return mapping((batch) => batch.map((traverser) => change(traverser.value, traverser)));
}

/** Like `mapValues`, for a change whose work grows with the value. */
export function mapValuesInSteps(change: (value: Value) => Steps<Value | undefined>): Operator {
  return mapping((batch, { run }) => run.budget.finish(changedValues(batch, change)));
}

function* changedValues<T>(batch: Batch, change: (value: Value) => Steps<T>): Steps<T[]> {
  const results: T[] = [];
  for (const { value } of batch) results.push(yield* change(value));
  return results;
}

/** The successors of each traverser, regrouped into batches. */
export function* expand(
  batch: Batch,
  successors: (traverser: Traverser, index: number) => Batch,
): Iterable<Batch> {
  let output: Traverser[] = [];
  for (const [at, traverser] of batch.entries()) {
    for (const next of successors(traverser, at)) output.push(next);
    if (output.length < BATCH_SIZE) continue;
    yield output;
    output = [];
  }
  yield output;
}

function* expandValues(batch: Batch, change: (value: Value) => readonly Value[]): Iterable<Batch> {
  let output: Traverser[] = [];
  for (const traverser of batch)
    for (const value of change(traverser.value)) {
      if (output.push(traverser.moveTo(value)) < BATCH_SIZE) continue;
      yield output;
      output = [];
    }
  yield output;
}

export function flatMapValues(change: (value: Value) => readonly Value[]): Operator {
  return flatMapBatches((batch) => expandValues(batch, change));
}

export function hold({ value, path, sack }: Traverser, holding: Holding): void {
  holding.add(value);
  if (sack !== null) holding.add(sack);
  // Count only a fraction of a path, because paths share most of their nodes and elements.
  if (path !== undefined) holding.grow(TRAVERSER_BYTES + Math.ceil(path.bytes / 16));
}

export async function collect(input: Flow, holding: Holding): Promise<Traverser[]> {
  const all: Traverser[] = [];
  for await (const batch of input) {
    for (const traverser of batch) {
      hold(traverser, holding);
      all.push(traverser);
    }
  }
  return all;
}

/** Makes an operator wait until the steps before it have ended. */
export function afterBarrier(operator: Operator): Operator {
  return async function* (input, frame) {
    const holding = frame.run.budget.holding();
    try {
      yield* operator(paced([await collect(input, holding)], frame.run.budget), frame);
    } finally {
      holding.release();
    }
  };
}

/** Runs a child traversal once, with each group of traversers as one origin. Groups must not be empty. */
async function* runGroups(child: Operator, groups: readonly Batch[], outer: Frame, demand?: Demand): Flow {
  if (groups.length === 0) return;
  const origins = groups.map((group, origin) => (group[0] as Traverser).copy(1, origin));
  const members: Traverser[] = [];
  for (const [origin, group] of groups.entries())
    for (const member of group) members.push(member.copy(member.bulk, origin));
  const frame = createFrame(outer.run, origins, outer.loops, demand);
  try {
    yield* child(members.length === 1 ? [members] : paced([members], outer.run.budget), frame);
  } finally {
    frame.holding.release();
  }
}

/** Runs a child traversal for each traverser. The `origin` of a result is its parent's index. */
export function runEach(child: Operator, batch: Batch, frame: Frame, demand?: Demand): Flow {
  return runGroups(child, singles(batch), frame, demand);
}

/**
 * The results of a child traversal for each traverser, as traversers of the parent's frame. The child stops
 * for a traverser that has `countMax` of them.
 */
export async function resultsOf(
  child: Operator,
  batch: Batch,
  frame: Frame,
  countMax = Infinity,
): Promise<Traverser[][]> {
  const results = batch.map((): Traverser[] => []);
  const holding = frame.run.budget.holding();
  const demand = new Demand();
  let open = batch.length;
  for await (const part of runEach(child, batch, frame, demand)) {
    for (const result of part) {
      if (demand.isMet(result.origin)) continue;
      const parent = batch[result.origin] as Traverser;
      hold(result, holding);
      if (results[result.origin]?.push(result.copy(result.bulk * parent.bulk, parent.origin)) !== countMax)
        continue;
      demand.meet(result.origin);
      open--;
    }
    if (open === 0) break;
  }
  holding.release();
  return results;
}

/** The first value that a child traversal gives for each group, among those that `accepts` takes. */
export async function firstValues(
  child: Operator,
  groups: readonly Batch[],
  frame: Frame,
  accepts?: (result: Traverser) => boolean,
): Promise<(Value | undefined)[]> {
  const values = new Array<Value | undefined>(groups.length).fill(undefined);
  const holding = frame.run.budget.holding();
  const demand = new Demand();
  let missing = groups.length;
  for await (const batch of runGroups(child, groups, frame, demand)) {
    for (const result of batch) {
      const { origin, value } = result;
      if (values[origin] !== undefined || accepts?.(result) === false) continue;
      values[origin] = value;
      holding.add(value);
      demand.meet(origin);
      missing--;
    }
    if (missing === 0) break;
  }
  holding.release();
  return values;
}

/** Each traverser as a group of its own. */
export function singles(batch: Batch): Batch[] {
  return batch.map((parent) => [parent.bulk === 1 ? parent : parent.copy(1)]);
}

/** One row per traverser, with one column per projection. */
export async function projectRows<T>(
  columns: readonly PerTraverser<T>[],
  batch: Batch,
  frame: Frame,
): Promise<T[][]> {
  const rows = batch.map((): T[] => []);
  const holding = frame.run.budget.holding();
  for (const column of columns) {
    holding.grow(batch.length * TRAVERSER_BYTES);
    await frame.run.budget.spend(batch.length * TRAVERSER_BYTES);
    for (const [at, value] of (await column(batch, frame)).entries()) rows[at]?.push(value);
  }
  holding.release();
  return rows;
}

export function isComplete(row: readonly (Value | undefined)[]): row is Value[] {
  return !row.includes(undefined);
}

/** A buffer that merges equal traversers by adding their bulks. */
export class Frontier {
  readonly #run: Run;
  readonly #holding: Holding;
  readonly #traversers = new Map<string | number, Traverser>();

  constructor(run: Run) {
    this.#run = run;
    this.#holding = run.budget.holding();
  }

  get size(): number {
    return this.#traversers.size;
  }

  add(batch: Batch): void {
    const { mergeSacks, keepsBulk } = this.#run;
    for (const traverser of batch) {
      const key = (traverser.sack === null || mergeSacks ? traverser.mergeKey() : undefined) ?? this.size;
      const known = this.#traversers.get(key);
      if (known === undefined) {
        hold(traverser, this.#holding);
        this.#traversers.set(key, traverser.copy());
        continue;
      }
      if (keepsBulk) known.bulk += traverser.bulk;
      if (mergeSacks) known.sack = mergeSacks(known.sack, traverser.sack);
    }
  }

  get traversers(): Batch {
    return [...this.#traversers.values()];
  }

  clear(): void {
    this.#traversers.clear();
    this.#holding.release();
  }

  /** Empties the buffer. Its memory counts until the consumer has finished. */
  *drain(): Iterable<Batch> {
    try {
      yield this.traversers;
    } finally {
      this.clear();
    }
  }
}

/** Runs a flow for its effects. */
export async function drain(flow: Flow): Promise<void> {
  for await (const _ of flow);
}

/** Replaces each traverser of bulk n by n traversers of bulk one. */
export function unbulk(batch: Batch, holding: Holding): Batch {
  return batch.flatMap((traverser) => {
    holding.grow((traverser.bulk - 1) * TRAVERSER_BYTES);
    return Array.from({ length: traverser.bulk }, () => traverser.copy(1));
  });
}
