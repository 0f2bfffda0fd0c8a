/** Compiles a traversal into a chain of operators. */
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import { type Argument, type Call, literal, Traversal, unknownMethod } from '../language/syntax.ts';
import { Token } from '../language/values.ts';
import { BRANCH_STEPS } from '../steps/branch.ts';
import { FILTER_STEPS } from '../steps/filter.ts';
import { GRAPH_STEPS } from '../steps/graph.ts';
import { LABEL_STEPS } from '../steps/label.ts';
import { MAP_STEPS, tokenValue } from '../steps/map.ts';
import { ORDER_STEPS } from '../steps/order.ts';
import { PATTERN_STEPS, withoutInfix } from '../steps/pattern.ts';
import { REDUCE_STEPS } from '../steps/reduce.ts';
import { WRITE_STEPS } from '../steps/write.ts';
import { withEarlyKeys } from './early-keys.ts';
import {
  firstValues,
  type Operator,
  type PerTraverser,
  type Projection,
  paced,
  type Run,
  runEach,
} from './flow.ts';
import type { Profiler } from './profiler.ts';
import { type Compiler, checkSignature, modulatorsOf, type Step, signatureOf } from './step.ts';

const STEPS = new Map(
  [
    BRANCH_STEPS,
    FILTER_STEPS,
    GRAPH_STEPS,
    LABEL_STEPS,
    MAP_STEPS,
    ORDER_STEPS,
    PATTERN_STEPS,
    REDUCE_STEPS,
    WRITE_STEPS,
  ].flatMap((table) => Object.entries(table)),
);

const MODULATORS = new Map([
  ['by', signatureOf('(String | Child | T | Column)? Order?')],
  ['option', signatureOf('Any? (Child | Map | Null)')],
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

/** Checks signatures and attaches each modulator to its step. */
function stepsOf(calls: readonly Call[]): Step[] {
  const steps: Step[] = [];
  const misplaced = ({ name, position }: Call): never =>
    fail('compile', `${name}() has no step to modulate`, position);
  let leading: Call[] = [];
  for (const call of calls.map(withDirection)) {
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

export class TraversalCompiler implements Compiler {
  readonly run: Run;

  constructor(run: Run) {
    this.run = run;
  }

  compile(calls: readonly Call[], isRoot: boolean, profiler?: Profiler): Operator {
    const { keyNames } = this.run.graph.layout;
    const rewritten = this.run.context.strict ? calls : withEarlyKeys(calls, keyNames);
    const following = stepsOf(withoutInfix(rewritten, isRoot));
    const previous: Step[] = [];
    const operators: Operator[] = [];
    for (let step = following.shift(); step; step = following.shift()) {
      const position = { isStart: isRoot && previous.length === 0, isRoot, previous, following };
      const operator = (STEPS.get(step.name) ?? unknownMethod(step)).build(step, this, position);
      operators.push(profiler?.measure(step.name, operator) ?? operator);
      previous.push(step);
    }
    return (input, frame) =>
      operators.reduce((flow, operator) => paced(operator(flow, frame), this.run.budget), input);
  }

  child(traversal: Argument | undefined): Operator {
    return traversal instanceof Traversal
      ? this.compile(traversal.calls, false)
      : fail('compile', 'Expected a traversal.');
  }

  value(argument: Argument | undefined): Projection {
    if (argument instanceof Traversal) {
      const child = this.child(argument);
      return (batch, frame) => firstValues(runEach(child, batch, frame), batch.length, this.run.budget);
    }
    const constant = literal(argument);
    return (batch) => batch.map(() => constant);
  }

  test(argument: Argument | undefined): PerTraverser<boolean> {
    if (argument instanceof Predicate) return (batch) => batch.map(({ value }) => argument.test(value));
    const first = this.value(argument);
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
