/**
 * Compiles a traversal into a chain of operators, one for each step (see `flow.ts`). *Modulators*, such as
 * `by()` and `option()`, are calls that configure the step next to them and get no operator of their own.
 */
import { refusesStrictly } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import {
  type Argument,
  type Call,
  literal,
  type Step,
  Traversal,
  unknownMethod,
} from '../language/syntax.ts';
import { plainValue, Token } from '../language/values.ts';
import { BRANCH_STEPS } from '../steps/branch.ts';
import { DATE_STEPS } from '../steps/date.ts';
import { FILTER_STEPS } from '../steps/filter.ts';
import { GRAPH_STEPS } from '../steps/graph.ts';
import { LABEL_STEPS } from '../steps/label.ts';
import { LIST_STEPS } from '../steps/list.ts';
import { MAP_STEPS, tokenValue } from '../steps/map.ts';
import { ORDER_STEPS } from '../steps/order.ts';
import { PATTERN_STEPS, withoutInfix } from '../steps/pattern.ts';
import { REDUCE_STEPS } from '../steps/reduce.ts';
import { TEXT_STEPS } from '../steps/text.ts';
import { WRITE_STEPS } from '../steps/write.ts';
import { Demand, isBarrier, isLimit, records, wantedResults, withBoundedCounts, writes } from './demand.ts';
import { withEarlyKeys } from './early-keys.ts';
import {
  type Flow,
  type Frame,
  firstValues,
  type Operator,
  type PerTraverser,
  type Projection,
  paced,
  type Run,
  singles,
} from './flow.ts';
import type { Profiler } from './profiler.ts';
import { type Compiler, checkSignature, modulatorsOf, signatureOf } from './step.ts';

const STEPS = new Map(
  [
    BRANCH_STEPS,
    DATE_STEPS,
    FILTER_STEPS,
    GRAPH_STEPS,
    LABEL_STEPS,
    LIST_STEPS,
    MAP_STEPS,
    ORDER_STEPS,
    PATTERN_STEPS,
    REDUCE_STEPS,
    TEXT_STEPS,
    WRITE_STEPS,
  ].flatMap((table) => Object.entries(table)),
);

const MODULATORS = new Map([
  ['by', signatureOf('(String | Child | T | Column)? Order?')],
  ['option', signatureOf('Any? (Child | Map | Null) | Merge Map Cardinality')],
  ['from', signatureOf('String | Child | Element')],
  ['to', signatureOf('String | Child | Element')],
  ['times', signatureOf('Number')],
  ['until', signatureOf('Child | P')],
  ['emit', signatureOf('(Child | P)?')],
  ['with', signatureOf('String Value?')],
]);

const LOOP_ROLES = new Map([
  ['times', 'until'],
  ['until', 'until'],
  ['emit', 'emit'],
]);

function accepts(step: Step, { name }: Call): boolean {
  const role = LOOP_ROLES.get(name);
  if (role && step.modulators.some((other) => LOOP_ROLES.get(other.name) === role)) return false;
  return STEPS.get(step.name)?.modulators.includes(name) === true;
}

/** Rewrites `to(OUT)`, `toE(OUT)` and `toV(OUT)` as `out()`, `outE()` and `outV()`. */
function withDirection(call: Call): Call {
  const [first] = call.args;
  if (!(first instanceof Token && first.type === 'Direction' && /^to[EV]?$/.test(call.name))) return call;
  return { ...call, name: first.name.toLowerCase() + call.name.slice(2), args: call.args.slice(1) };
}

/** The steps whose numbers are counts or settings. Other steps pass their numbers on, with their types. */
const COUNTING = /^(limit|range|skip|next|tail|sample|barrier|times|timeLimit|coin|with|substring|dateAdd)$/;

function withPlainNumbers(call: Call): Call {
  return COUNTING.test(call.name) ? { ...call, args: call.args.map(plainValue) } : call;
}

/** Checks signatures and attaches each modulator to its step. */
function stepsOf(calls: readonly Call[]): Step[] {
  const steps: Step[] = [];
  const misplaced = ({ name, position }: Call): never =>
    fail('compile', `${name}() has no step to modulate`, position);
  let leading: Call[] = [];
  for (const call of calls.map(withDirection).map(withPlainNumbers)) {
    checkSignature(call, MODULATORS.get(call.name) ?? STEPS.get(call.name)?.signature ?? unknownMethod(call));
    const last = steps.findLast(({ name }) => name !== 'as');
    if (last && leading.length === 0 && accepts(last, call)) last.modulators.push(call);
    else if (LOOP_ROLES.has(call.name)) leading.push(call);
    else if (MODULATORS.has(call.name) || (leading[0] && call.name !== 'repeat'))
      misplaced(leading[0] ?? call);
    else {
      steps.push({
        name: call.name,
        args: call.args,
        position: call.position,
        modulators: leading,
        leading: leading.length,
      });
      leading = [];
    }
  }
  return leading[0] ? misplaced(leading[0]) : steps;
}

/** How the caller uses a traversal's results. */
interface Use {
  readonly isRoot?: boolean;
  /** It only matters whether there is a result. */
  readonly isTest?: boolean;
  readonly wanted?: number;
  readonly profiler?: Profiler | undefined;
}

interface Stage {
  readonly operator: Operator;
  readonly wanted: number;
  readonly isLimit: boolean;
}

/**
 * Feeds a step one traverser at a time, so that its side effect gets only those that a later limit consumes.
 */
function singly(operator: Operator): Operator {
  return (input, frame) =>
    operator(paced(input, frame.run.budget, { demand: frame.demand, size: 1, growth: 1 }), frame);
}

/** A step pulls from the one before it on the same stack, which a long traversal would overflow. */
const STEPS_ON_STACK = 16;

async function* onFreshStack(input: Flow): Flow {
  await Promise.resolve();
  for await (const batch of input) {
    yield batch;
    await Promise.resolve();
  }
}

export class TraversalCompiler implements Compiler {
  readonly run: Run;
  #steps = 0;

  constructor(run: Run) {
    this.run = run;
  }

  compile(
    calls: readonly Call[],
    { isRoot = false, isTest = false, wanted = Infinity, profiler }: Use,
  ): Operator {
    const { graph, context, budget } = this.run;
    const reason = 'An id or partition key that is set after the branch with its addV()';
    const mayCopy = () => !refusesStrictly(context, 'gremlin', reason, graph.path);
    const rewritten = withEarlyKeys(calls, graph.layout.keyNames, mayCopy);
    const following = withBoundedCounts(stepsOf(withoutInfix(rewritten, isRoot)), isTest);
    const wantedOf = wantedResults(following, wanted);
    const previous: Step[] = [];
    const stages: Stage[] = [];
    for (let step = following.shift(); step; step = following.shift()) {
      const wanted = wantedOf.get(step) ?? Infinity;
      const position = { isStart: isRoot && previous.length === 0, isRoot, previous, following, wanted };
      const built = (STEPS.get(step.name) ?? unknownMethod(step)).build(step, this, position);
      const recordsLazily = wanted < Infinity && records(step) && !isBarrier(step) && !writes(step);
      const own = recordsLazily ? singly(built) : built;
      const operator: Operator =
        ++this.#steps % STEPS_ON_STACK === 0 ? (input, frame) => own(onFreshStack(input), frame) : own;
      stages.push({
        operator: profiler?.measure(step.name, operator) ?? operator,
        wanted,
        isLimit: isLimit(step),
      });
      previous.push(step);
    }
    return (input, last) => {
      // A limit may stop only the steps before it, so those get a frame with a `Demand` of their own.
      const frames = stages.map(() => last);
      for (let at = stages.length - 1; at >= 0; at--) {
        const after = frames[at + 1] ?? last;
        frames[at] = stages[at]?.isLimit ? { ...after, demand: new Demand(after.demand) } : after;
      }
      return stages.reduce((flow, { operator, wanted }, at) => {
        const { demand, origins } = frames[at + 1] ?? last;
        const ration = wanted < Infinity ? { demand, size: wanted * Math.max(1, origins.length) } : undefined;
        return paced(operator(flow, frames[at] as Frame), budget, ration);
      }, input);
    };
  }

  child(traversal: Argument | undefined, wanted = Infinity): Operator {
    return traversal instanceof Traversal
      ? this.compile(traversal.calls, { wanted })
      : fail('compile', 'Expected a traversal.');
  }

  value(argument: Argument | undefined, isTest = false): Projection {
    if (argument instanceof Traversal) {
      const child = this.compile(argument.calls, { wanted: 1, isTest });
      return (batch, frame) => firstValues(child, singles(batch), frame);
    }
    const constant = literal(argument);
    return (batch) => batch.map(() => constant);
  }

  test(argument: Argument | undefined): PerTraverser<boolean> {
    if (argument instanceof Predicate) return (batch) => batch.map(({ value }) => argument.test(value));
    const first = this.value(argument, true);
    return async (batch, frame) => (await first(batch, frame)).map((value) => value !== undefined);
  }

  by(argument: Argument | undefined): Projection {
    const { layout } = this.run.graph;
    if (argument instanceof Traversal) return this.value(argument);
    if (typeof argument === 'string')
      return (batch) => batch.map(({ value }) => layout.values(value, argument)[0]);
    if (argument instanceof Token && argument.type !== 'Order')
      return (batch) => batch.map(({ value }) => tokenValue(value, argument.name));
    return (batch) => batch.map(({ value }) => value);
  }

  ring(step: Step): (index: number) => Projection {
    const projections = modulatorsOf(step, 'by').map(([argument]) => this.by(argument));
    const identity = this.by(undefined);
    return (index) => projections[index % projections.length] ?? identity;
  }
}
