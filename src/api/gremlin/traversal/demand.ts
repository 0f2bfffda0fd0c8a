/**
 * Lets a step that needs only part of its input, such as `limit()`, keep the earlier steps from doing
 * needless work. At compile time, `wantedResults` estimates how many results each step must give. At run
 * time, a `Demand` tells the earlier steps when to stop. A *traverser origin* is one parent traverser of a
 * child traversal; each has its own limit (see `flow.ts`).
 */

import { isNumeric } from '../../../base/index.ts';
import {
  asPredicate,
  type Call,
  isLocal,
  isRecording,
  type Step,
  Traversal,
  WRITING,
} from '../language/syntax.ts';
import { plainValue } from '../language/values.ts';
import type { Traverser } from './traverser.ts';

/** Before a limit, each page or batch is this many times larger than the last, so a long search needs few. */
export const GROWTH = 8;
/** Above this bound, counting all vertices of `V()` in the index is faster than loading that many. */
const COUNTED_VERTICES_MAX = 1_000;

/** The set of origins for which the later steps need no more results. Their demand is *met*. */
export class Demand {
  readonly #outer: Demand | undefined;
  #met: Set<number> | undefined;

  constructor(outer?: Demand) {
    this.#outer = outer;
  }

  meet(origin: number): void {
    this.#met ??= new Set();
    this.#met.add(origin);
  }

  isMet(origin: number): boolean {
    return this.#met?.has(origin) === true || this.#outer?.isMet(origin) === true;
  }
}

/**
 * How many results a step may produce before the later steps ask for them. The count grows while they keep
 * asking, so that wasted work stays in proportion to needed work.
 */
export class ReadAhead {
  count = 0;

  /** Call it after the later steps have taken `results`, which stand for `count` traversers. */
  note(results: readonly Traverser[], demand: Demand, count = results.length): void {
    if (results.length === 0) return;
    let unmet = 0;
    for (const { origin } of results) if (!demand.isMet(origin)) unmet++;
    const share = unmet / results.length;
    this.count = Math.floor((this.count * (1 + share)) / 2 + 2 * share * count);
  }
}

/** The bounds of `limit()`, `range()`, `skip()`, `next()` or `hasNext()`. The upper bound -1 means none. */
export function boundsOf({ name, args }: Call): readonly [low: number, high: number] | undefined {
  if (!/^(limit|range|skip|next|hasNext)$/.test(name)) return undefined;
  const [first = 1, second = -1] = args.filter(isNumeric).map((arg) => Math.trunc(Number(arg)));
  return name === 'range' || name === 'skip' ? [first, second] : [0, first];
}

/** Whether the step is a `limit()` or the like over all traversers. Such a step gets its own `Demand`. */
export function isLimit(step: Call): boolean {
  return boundsOf(step) !== undefined && !isLocal(step);
}

/** Whether `test` holds for the step, one of its modulators, or any call in their child traversals. */
export function someCall(step: Step, test: (call: Call) => boolean): boolean {
  const holds = (call: Call): boolean =>
    test(call) || call.args.some((arg) => arg instanceof Traversal && arg.calls.some(holds));
  return holds(step) || step.modulators.some(holds);
}

export function writes(step: Step): boolean {
  return someCall(step, ({ name }) => WRITING.test(name));
}

export function records(step: Step): boolean {
  return someCall(step, isRecording);
}

export function hasEffects(step: Step): boolean {
  return writes(step) || records(step);
}

const BARRIERS = new Set([
  ...['count', 'sum', 'min', 'max', 'mean', 'fold', 'group', 'groupCount', 'tree', 'aggregate', 'cap'],
  ...['order', 'tail', 'sample', 'barrier', 'discard', 'iterate'],
]);

/** Whether a step gives no result before it has all of its input. */
export function isBarrier(call: Call): boolean {
  if (call.name === 'none') return call.args.length === 0;
  return BARRIERS.has(call.name) && !isLocal(call);
}

/**
 * Steps that may give many results for one traverser, or whose order of results depends on their batches. The
 * size of their input batches must not depend on a later `range()`, or successive ranges would overlap.
 */
const FANNING = /^((out|in|both)E?|V|E|union|choose|branch|repeat|coalesce|flatMap|local|optional|match)$/;

function wantedInput(step: Step, wanted: number): number {
  const [low, high] = (isLimit(step) && boundsOf(step)) || [0, -1];
  const needed = step.name === 'timeLimit' ? 1 : Math.min(low + wanted, high < 0 ? Infinity : high);
  if (needed === Infinity || isBarrier(step) || writes(step)) return Infinity;
  return FANNING.test(step.name) ? 1 : Math.max(1, needed);
}

/**
 * For each step, an estimate of how many of its results per origin are needed; Infinity if all are. It only
 * sizes reads and batches: a step keeps producing for as long as later steps ask.
 */
export function wantedResults(steps: readonly Step[], wantedAtEnd: number): Map<Step, number> {
  const wanted = new Map<Step, number>();
  steps.reduceRight((count, step) => {
    wanted.set(step, count);
    return wantedInput(step, count);
  }, wantedAtEnd);
  return wanted;
}

/** Inserts a `limit()` before `count().is(…)`, at the count from which the answer can no longer change. */
export function withBoundedCounts(steps: readonly Step[], isTest: boolean): Step[] {
  return steps.flatMap((step, at) => {
    const next = steps[at + 1];
    if (step.name !== 'count' || isLocal(step) || next?.name !== 'is') return step;
    const predicate = asPredicate(next.args[0]);
    const operands = predicate.operands.flat().map(plainValue);
    if (!operands.every(isNumeric) || steps.slice(0, at).some(hasEffects)) return step;
    const bound = operands.reduce<number>((max, one) => Math.max(max, Math.floor(Number(one)) + 1), 1);
    const isCountUsed = predicate.test(bound) && !(isTest && at + 2 === steps.length);
    const boundMax = steps[0]?.name === 'V' ? COUNTED_VERTICES_MAX : Number.MAX_SAFE_INTEGER;
    if (isCountUsed || !(bound <= boundMax)) return step;
    return [{ name: 'limit', args: [bound], modulators: [], leading: 0 }, step];
  });
}
