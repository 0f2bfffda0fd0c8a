/**
 * Prunes the search of a `repeat()` that tracks paths. There can be exponentially many paths, but only as
 * many distinct values as the graph has elements. A cheap search over the values gives each its distance to a
 * *route goal*, a value that can be a result. The loop then abandons the paths that cannot reach a goal in
 * time.
 */
import { Predicate } from '../language/predicate.ts';
import { type Argument, allCalls, asPredicate, type Call, type Step, Traversal } from '../language/syntax.ts';
import { keyOf, plainValue, type Value } from '../language/values.ts';
import type { Holding } from '../traversal/budget.ts';
import {
  BATCH_SIZE,
  type Batch,
  type Frame,
  type Operator,
  type PerTraverser,
  runEach,
} from '../traversal/flow.ts';
import { type Compiler, modulatorsOf } from '../traversal/step.ts';
import { Traverser } from '../traversal/traverser.ts';
import { withoutInfix } from './pattern.ts';

/** Steps whose results depend only on the value, not on the path, the sack or the iteration. */
const BY_VALUE = new Set([
  ...['out', 'in', 'both'].flatMap((direction) => [direction, `${direction}E`, `${direction}V`]),
  ...[
    'has',
    'hasId',
    'hasLabel',
    'hasKey',
    'hasValue',
    'hasNot',
    'is',
    'not',
    'and',
    'or',
    'filter',
    'where',
  ],
  ...['values', 'properties', 'id', 'label', 'count', 'identity', 'union'],
]);

export interface RoutePlan {
  /**
   * The loop's body without its path filters. It reaches every value that the body reaches, and maybe more.
   */
  readonly successors: Operator;
  /** True for every value that can be a result of the loop and pass the filters after it. */
  readonly isGoal: PerTraverser<boolean>;
  /** The number of iterations after which the loop ends, or Infinity. */
  readonly countMax: number;
  /** The last iteration for which `isGoal` is valid. */
  readonly guidedCountMax: number;
}

function isByValue(calls: readonly Call[]): boolean {
  return allCalls([new Traversal(calls)]).every(
    ({ name, args }, at, all) =>
      (BY_VALUE.has(name) && (name !== 'where' || args[0] instanceof Traversal)) ||
      (name === 'otherV' && /^(out|in|both)E$/.test(all.slice(0, at).findLast(isNoFilter)?.name ?? '')),
  );
}

const isNoFilter = ({ name }: Call): boolean => !name.startsWith('has');

/** Removes `simplePath()`, `as()` and `sack(operator).by()`, which do not change a traverser's value. */
function withoutBookkeeping(calls: readonly Call[]): Call[] {
  const isSack = (call: Call | undefined): boolean => call?.name === 'sack' && call.args.length > 0;
  return calls.filter(
    (call, at) =>
      !/^(simplePath|as)$/.test(call.name) && !isSack(call) && !(call.name === 'by' && isSack(calls[at - 1])),
  );
}

/** Splits the argument of `until()` or `emit()` into the alternatives of its `or()`. */
function branchesOf(test: Argument | undefined): (readonly Call[])[] {
  if (test instanceof Predicate) return [[{ name: 'is', args: [test] }]];
  const calls = withoutInfix(test instanceof Traversal ? test.calls : []);
  return calls.length === 1 && calls[0]?.name === 'or' ? calls[0].args.flatMap(branchesOf) : [calls];
}

/** The iteration at which `loops().is(…)` ends the loop. */
function countOf([loops, is, ...more]: readonly Call[]): number | undefined {
  if (loops?.name !== 'loops' || loops.args.length > 0 || is?.name !== 'is' || more.length > 0)
    return undefined;
  const { name, operand } = asPredicate(is.args[0]);
  const count = plainValue(operand);
  if (!/^(eq|gte|gt)$/.test(name) || !Number.isInteger(count) || Number(count) < 1) return undefined;
  return Number(count) + (name === 'gt' ? 1 : 0);
}

/** `filters` are the `has()` steps after the loop. Undefined if the loop depends on more than the values. */
export function routePlanOf(step: Step, filters: readonly Call[], compiler: Compiler): RoutePlan | undefined {
  const body = withoutBookkeeping((step.args.at(-1) as Traversal).calls);
  const until = modulatorsOf(step, 'until').flatMap(([test]) => branchesOf(test));
  const emit = modulatorsOf(step, 'emit').flatMap(([test]) => branchesOf(test));
  const times = modulatorsOf(step, 'times').map(([count]) => Math.ceil(Number(count)));
  const countMax = Math.min(...times, ...until.flatMap((branch) => countOf(branch) ?? []));
  const tests = [...until.filter((branch) => countOf(branch) === undefined), ...emit];
  if (![body, ...tests].every(isByValue)) return undefined;
  const anyTest = [{ name: 'or', args: tests.map((calls) => new Traversal(calls)) }];
  const goal = filters.length > 0 ? filters : anyTest;
  return {
    successors: compiler.child(new Traversal(body)),
    isGoal: filters.length + tests.length > 0 ? compiler.test(new Traversal(goal)) : () => [],
    countMax,
    // In the last iteration every traverser leaves the loop, so only later filters can still rule one out.
    guidedCountMax: filters.length > 0 ? countMax : countMax - 1,
  };
}

interface Place {
  readonly value: Value;
  readonly predecessors: Place[];
  distance: number;
}

/** How many iterations each value is from the nearest goal, in the part of the graph explored so far. */
export class GoalDistances {
  readonly #plan: RoutePlan;
  readonly #frame: Frame;
  readonly #holding: Holding;
  readonly #places = new Map<string, Place>();
  /** The places whose successors are not known yet. */
  #border: Place[] = [];
  #depth = 0;

  constructor(plan: RoutePlan, start: Batch, frame: Frame) {
    this.#plan = plan;
    this.#frame = frame;
    this.#holding = frame.run.budget.holding();
    for (const { value } of start) this.#placeOf(value);
  }

  /** Whether every value that is reachable from the start has been explored. */
  get isComplete(): boolean {
    return this.#border.length === 0;
  }

  /** An unknown value, which a concurrent write has made reachable, counts as a goal and is never pruned. */
  distanceOf(value: Value): number {
    return this.#places.get(keyOf(value))?.distance ?? 0;
  }

  /** Afterwards the distances cover all routes of up to `depth` iterations from the start. */
  async explore(depth: number): Promise<void> {
    if (this.#depth === 0) await this.#markGoals();
    for (; this.#depth < depth; this.#depth++) {
      for (const places of inBatches(this.#border.splice(0))) {
        for await (const results of runEach(this.#plan.successors, traversersAt(places), this.#frame)) {
          this.#holding.grow(16 * results.length);
          for (const { origin, value } of results) {
            const [from, to] = [places[origin] as Place, this.#placeOf(value)];
            to.predecessors.push(from);
            this.#shorten(from, to.distance + 1);
          }
        }
      }
      await this.#markGoals();
    }
  }

  release(): void {
    this.#holding.release();
  }

  async #markGoals(): Promise<void> {
    for (const places of inBatches(this.#border)) {
      const goals = await this.#plan.isGoal(traversersAt(places), this.#frame);
      for (const [at, place] of places.entries()) if (goals[at]) this.#shorten(place, 0);
      await this.#frame.run.budget.spend(0);
    }
  }

  #placeOf(value: Value): Place {
    const key = keyOf(value);
    const known = this.#places.get(key);
    if (known !== undefined) return known;
    const place: Place = { value, predecessors: [], distance: Infinity };
    this.#holding.add(value);
    this.#places.set(key, place);
    this.#border.push(place);
    return place;
  }

  #shorten(first: Place, distance: number): void {
    if (distance >= first.distance) return;
    first.distance = distance;
    const queue = [first];
    for (const place of queue) {
      this.#frame.run.budget.addWork(16 * place.predecessors.length);
      for (const before of place.predecessors) {
        if (before.distance <= place.distance + 1) continue;
        before.distance = place.distance + 1;
        queue.push(before);
      }
    }
  }
}

function* inBatches(places: readonly Place[]): Iterable<Place[]> {
  for (let at = 0; at < places.length; at += BATCH_SIZE) yield places.slice(at, at + BATCH_SIZE);
}

function traversersAt(places: readonly Place[]): Batch {
  return places.map(({ value }) => new Traverser().at(value));
}
