/**
 * `repeat()`. Results come breadth-first: those of fewer iterations before those of more.
 *
 * `breadthFirst` is the general method, and holds all traversers of one iteration, the *frontier*. If a limit
 * follows, two others can do less work: `unrolled` chains the body for a fixed `times()`, and `deepening`
 * takes over when the frontier has too many paths.
 */
import { isNumeric } from '../../../base/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { type Argument, type Call, type Step, Traversal, token } from '../language/syntax.ts';
import { keyOf } from '../language/values.ts';
import { SERVICE_LIMITS } from '../limits.ts';
import { hasEffects, isBarrier, isLimit, someCall } from '../traversal/demand.ts';
import {
  type Batch,
  type Flow,
  type Frame,
  Frontier,
  type Operator,
  type PerTraverser,
  paced,
} from '../traversal/flow.ts';
import { type Compiler, modulated, stringsOf } from '../traversal/step.ts';
import { conditionsOf } from './filter.ts';
import { growingBarrier } from './order.ts';
import { GoalDistances, type RoutePlan, routePlanOf } from './route-plan.ts';

/** A loop switches to `deepening` when its frontier exceeds both limits: on paths, and on paths per value. */
const FRONTIER_PATHS_MAX = 2_000;
const PATHS_PER_VALUE_MAX = 4;

interface Loop {
  readonly name: string | undefined;
  readonly body: Operator;
  readonly until: PerTraverser<boolean>;
  readonly emit: PerTraverser<boolean>;
  /** Whether `until()`, `times()` or `emit()` applies to the loop's input. */
  readonly testsInput: boolean;
  /** Set only if a limit follows and the body can safely run on parts of the frontier, and more than once. */
  readonly planRoutes: (() => RoutePlan | undefined) | undefined;
}

/** The `until()`, `times()` or `emit()` of a loop. One that follows `repeat()` skips the loop's input. */
function loopTest(step: Step, names: string[], compiler: Compiler): PerTraverser<boolean> {
  const at = step.modulators.findIndex(({ name }) => names.includes(name));
  const argument = step.modulators[at]?.args[0];
  const test = compiler.test(argument);
  return (batch, frame) => {
    const count = frame.loops.at(-1)?.count ?? 0;
    if (at < 0 || (count === 0 && at >= step.leading)) return [];
    return isNumeric(argument) ? batch.map(() => count >= Number(argument)) : test(batch, frame);
  };
}

/**
 * Whether a traversal's results for one traverser are independent of the other traversers that it has seen.
 */
function isStateless(argument: Argument): boolean {
  const isFree = (call: Call): boolean =>
    !isBarrier(call) &&
    !isLimit(call) &&
    !/^(dedup|toSet|inject)$/.test(call.name) &&
    (!/^(union|choose|branch|option|repeat)$/.test(call.name) || call.args.every(isStateless));
  return !(argument instanceof Traversal) || argument.calls.every(isFree);
}

function isRandom({ name, args }: Call): boolean {
  return /^(coin|sample|timeLimit)$/.test(name) || args.includes(token('shuffle'));
}

function frameAt(outer: Frame, { name }: Loop, count: number): Frame {
  return { ...outer, loops: [...outer.loops, { name, count }] };
}

function beginIteration({ run }: Frame, count: number): void {
  if (
    count === SERVICE_LIMITS.loops &&
    refusesStrictly(run.context, 'gremlin', `A repeat() of over ${count} loops`, run.graph.path)
  )
    fail('runtime', `Exceeded maximum number of loops on a repeat() step. Cannot exceed ${count} loops.`);
  run.budget.addWork(5_000);
}

/** Splits the traversers of one iteration into the loop's results and those that go on. */
async function sortOut(loop: Loop, batch: Batch, frame: Frame): Promise<{ results: Batch; staying: Batch }> {
  const leaves = await loop.until(batch, frame);
  const staying = batch.filter((_, at) => !leaves[at]);
  const emits = await loop.emit(staying, frame);
  return {
    results: [...batch.filter((_, at) => leaves[at]), ...staying.filter((_, at) => emits[at])],
    staying,
  };
}

const unmet = (batch: Batch, { demand }: Frame): Batch => batch.filter(({ origin }) => !demand.isMet(origin));

/** Each iteration runs the body once, for the whole frontier. */
async function* breadthFirst(loop: Loop, input: Flow, outer: Frame): Flow {
  const { run } = outer;
  // `previous` is the body's last input. Its results that stay in the loop fill `frontier`.
  let [previous, frontier] = [new Frontier(run), new Frontier(run)];
  let flow = input;
  let count = 0;
  if (loop.planRoutes && !loop.testsInput) {
    // Stream the first iteration, because it may satisfy the limit before the input has ended.
    flow = loop.body(recorded(input, previous), frameAt(outer, loop, count++));
  }
  try {
    for (; ; count++) {
      const frame = frameAt(outer, loop, count);
      const values = new Set<string>();
      let isCrowded = false;
      for await (const batch of flow) {
        const { results, staying } = await sortOut(loop, batch, frame);
        yield results;
        if (isCrowded) continue;
        frontier.add(staying);
        if (loop.planRoutes === undefined || count === 0 || staying[0]?.path === undefined) continue;
        for (const { origin, value } of staying) values.add(`${origin} ${keyOf(value)}`);
        isCrowded = frontier.size > Math.max(FRONTIER_PATHS_MAX, PATHS_PER_VALUE_MAX * values.size);
      }
      if (isCrowded) {
        frontier.clear();
        return yield* deepening(loop, previous.traversers, count - 1, outer);
      }
      previous.clear();
      [previous, frontier] = [frontier, previous];
      const entering = unmet(previous.traversers, outer);
      if (entering.length === 0) return;
      beginIteration(frame, count);
      const present = new Set(entering.map(({ origin }) => origin));
      const origins = frame.origins.filter(({ origin }) => present.has(origin));
      flow = loop.body(paced([entering], run.budget), { ...frame, origins });
    }
  } finally {
    previous.clear();
    frontier.clear();
  }
}

async function* recorded(input: Flow, frontier: Frontier): Flow {
  for await (const batch of input) {
    frontier.add(batch);
    yield batch;
  }
}

/**
 * Iterative deepening: finds the results of each further iteration by a new depth-first search from `start`,
 * so that only one batch per iteration is in memory. `start` is the frontier after `startCount` iterations.
 * The caller has already given the results of iteration `startCount + 1`.
 */
async function* deepening(loop: Loop, start: Batch, startCount: number, outer: Frame): Flow {
  const plan = loop.planRoutes?.();
  const distances = plan && new GoalDistances(plan, start, outer);
  const stack: AsyncIterator<Batch>[] = [];
  try {
    for (let depth = startCount + 2, isCut = true; isCut && depth <= (plan?.countMax ?? Infinity); depth++) {
      beginIteration(outer, depth - 1);
      const guide = depth <= (plan?.guidedCountMax ?? 0) ? distances : undefined;
      await guide?.explore(depth - startCount);
      isCut = false;
      const descend = (batch: Batch): void => {
        const count = startCount + stack.length;
        const entering = unmet(batch, outer).filter(({ value }) => {
          const distance = Math.max(1, guide?.distanceOf(value) ?? 1);
          if (count + distance <= depth) return true;
          isCut ||= distance < Infinity || guide?.isComplete === false;
          isCut ||= plan !== undefined && plan.guidedCountMax < plan.countMax;
          return false;
        });
        if (entering.length === 0) return;
        const flow = loop.body(paced([entering], outer.run.budget), frameAt(outer, loop, count));
        stack.push(iterate(flow));
      };
      await outer.run.budget.spend(100 * start.length);
      descend(start);
      for (let top = stack.at(-1); top; top = stack.at(-1)) {
        const next = await top.next();
        if (next.done) {
          stack.pop();
          continue;
        }
        const count = startCount + stack.length;
        const { results, staying } = await sortOut(loop, next.value, frameAt(outer, loop, count));
        if (count === depth) yield results;
        descend(staying);
      }
    }
  } finally {
    for (const open of stack.reverse()) await open.return?.();
    distances?.release();
  }
}

async function* iterate(flow: Flow): AsyncGenerator<Batch> {
  yield* flow;
}

/** Chains the body `iterations` times. Only the last gives results, so a limit can stop all of them early. */
function unrolled(loop: Loop, iterations: number): Operator {
  return (input, outer) => {
    let flow = input;
    for (let count = 0; count < iterations; count++) {
      const frame = frameAt(outer, loop, count);
      flow = loop.body(paced(growingBarrier(flow, frame), outer.run.budget), frame);
    }
    return flow;
  };
}

export const repeat = modulated(
  'String? Child',
  ['times', 'until', 'emit'],
  (step, compiler, { wanted, following }) => {
    const { run } = compiler;
    const body = step.args.at(-1) as Traversal;
    const isLimited = wanted < Infinity && !hasEffects(step);
    const isDivisible =
      isLimited && isStateless(body) && !someCall(step, isRandom) && run.keepsBulk && !run.mergeSacks;
    const end = following.findIndex((next) => conditionsOf(next) === undefined);
    const filters = following.slice(0, end < 0 ? undefined : end);
    const loop: Loop = {
      name: stringsOf(step)[0],
      body: compiler.child(body, isLimited ? 1 : Infinity),
      until: loopTest(step, ['times', 'until'], compiler),
      emit: loopTest(step, ['emit'], compiler),
      testsInput: step.leading > 0,
      planRoutes: isDivisible ? () => routePlanOf(step, filters, compiler) : undefined,
    };
    const times = step.modulators.length === 1 ? step.modulators[0]?.args[0] : undefined;
    if (isDivisible && filters.length === 0 && typeof times === 'number' && times <= SERVICE_LIMITS.loops)
      return unrolled(loop, Math.max(times, loop.testsInput ? 0 : 1));
    return (input, frame) => breadthFirst(loop, input, frame);
  },
);
