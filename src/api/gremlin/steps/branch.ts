/**
 * Steps that send traversers through child traversals: `union()`, `choose()`, `coalesce()`, `local()` and the
 * like. A child normally runs once for a whole batch of traversers (see `traversal/flow.ts`).
 */
import { fail } from '../errors.ts';
import {
  type Argument,
  asPredicate,
  cannotBind,
  RECORDING,
  type Step,
  Traversal,
  token,
  uses,
  WRITING,
} from '../language/syntax.ts';
import { hasEffects, ReadAhead } from '../traversal/demand.ts';
import {
  type Batch,
  collect,
  drain,
  type Flow,
  type Frame,
  type Operator,
  type PerTraverser,
  paced,
  perBatch,
  projectRows,
  resultsOf,
  runEach,
  unbulk,
} from '../traversal/flow.ts';
import {
  type Compiler,
  define,
  modulated,
  modulatorsOf,
  type Position,
  type StepDefinition,
  type StepTable,
} from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { repeat } from './repeat.ts';

/** Loading this many unneeded results costs about as much as running a child traversal a second time. */
const RESULTS_AHEAD_MIN = 8;

/** Steps that must see all of their input in one run. */
const STATEFUL = [
  /^(count|sum|min|max|mean|fold|group|groupCount|tree|cap)$/,
  /^(order|limit|range|skip|tail|sample|inject|aggregate|barrier)$/,
  WRITING,
];

/** Sends each traverser to the branches that `route` marks. Without `route`, every branch gets all. */
function branching(
  branches: readonly Argument[],
  compiler: Compiler,
  wanted: number,
  route?: PerTraverser<boolean[]>,
): Operator {
  const children = branches.map((branch) => compiler.child(branch, wanted < Infinity ? 1 : wanted));
  const needsAllInput = STATEFUL.some((steps) => uses(branches, steps));
  return async function* (input, frame) {
    const { budget } = frame.run;
    for await (const batch of needsAllInput ? [await collect(input, frame.holding)] : input) {
      const routes = await route?.(batch, frame);
      for (const [branch, child] of children.entries()) {
        const routed = routes ? batch.filter((_, at) => routes[at]?.[branch]) : batch;
        // Leave out the origins that took another branch, or a step such as `count()` would give results for
        // them.
        const present = new Set(routed.map(({ origin }) => origin));
        const origins = routes ? frame.origins.filter(({ origin }) => present.has(origin)) : frame.origins;
        if (origins.length > 0) yield* child(paced([routed], budget), { ...frame, origins });
      }
    }
  };
}

function withOptions(step: Step, compiler: Compiler, { wanted }: Position): Operator {
  const options = modulatorsOf(step, 'option');
  if (options.some((args) => args.length !== 2))
    fail('compile', 'option() needs a key and a traversal', step.position);
  const choice = compiler.by(step.args[0]);
  const tests = options.map(([key]) => compiler.test(key instanceof Traversal ? key : asPredicate(key)));
  return branching(
    options.map(([, branch]) => branch ?? null),
    compiler,
    wanted,
    async (batch, frame) => {
      const choices = await choice(batch, frame);
      const rows = await projectRows(
        tests,
        batch.map((traverser, at) => traverser.at(choices[at] ?? null)),
        frame,
      );
      return rows.map((hits) =>
        options.map(([key], at) =>
          key === token('none') ? !hits.includes(true) : key === token('any') || hits[at] === true,
        ),
      );
    },
  );
}

const choose = modulated('Child | T | (Child | P) Child Child?', ['option'], (step, compiler, position) => {
  const [condition, whenTrue, whenFalse = new Traversal([])] = step.args;
  if (whenTrue === undefined) return withOptions(step, compiler, position);
  if (step.modulators.length > 0) cannotBind(step);
  const test = compiler.test(condition);
  return branching([whenTrue, whenFalse], compiler, position.wanted, async (batch, frame) =>
    (await test(batch, frame)).map((holds) => [holds, !holds]),
  );
});

/**
 * An operator that runs child traversals through `apply`. A child that writes or adds to a side effect runs
 * once for each unit of a traverser's bulk. One that writes runs for all input, whatever limit follows. If it
 * also reads the graph, it runs for one traverser at a time, so that an upsert sees the earlier ones.
 */
function perTraverser(
  { args }: Step,
  wanted: number,
  apply: (batch: Batch, frame: Frame) => Promise<Batch>,
): Operator {
  const operator = perBatch(apply);
  const writes = uses(args, WRITING);
  if (!writes && !uses(args, RECORDING)) return operator;
  if (!writes && wanted < Infinity)
    return perBatch((batch, frame) => apply(unbulk(batch, frame.holding), frame));
  const isSerial = writes && uses(args, /^(V|E|(out|in|both)E?)$/);
  return (input, frame) => applyToAll(input, frame, operator, isSerial);
}

async function* applyToAll(input: Flow, frame: Frame, operator: Operator, isSerial: boolean): Flow {
  const all = unbulk(await collect(input, frame.holding), frame.holding);
  const batches = isSerial ? all.map((traverser) => [traverser]) : [all];
  yield await collect(operator(paced(batches, frame.run.budget), frame), frame.holding);
}

/** For each traverser, up to `countMax` results of the first child that has any. */
async function firstProductive(
  children: Operator[],
  batch: Batch,
  frame: Frame,
  countMax?: number,
): Promise<Batch[]> {
  const results = batch.map((): Batch => []);
  for (const child of children) {
    const open = [...batch.keys()].filter((at) => results[at]?.length === 0);
    const found = await resultsOf(
      child,
      open.map((at) => batch[at] as Traverser),
      frame,
      countMax,
    );
    for (const [index, at] of open.entries()) results[at] = found[index] ?? [];
  }
  return results;
}

/** Turns the result of a child traversal into the result of its step. */
type Adopt = (result: Traverser, parent: Traverser) => Traverser;

const withPath: Adopt = (result) => result;
/** Continues the parent's path with the result alone, without the steps inside the child. */
const withoutPath: Adopt = ({ value, bulk, cameFrom }, parent) => parent.copy(bulk).moveTo(value, cameFrom);

/** Like `firstProductive` for one traverser, but streams the results until the later steps have enough. */
async function* streamFirstProductive(children: Operator[], parent: Traverser, frame: Frame): Flow {
  for (const child of children) {
    let isProductive = false;
    for await (const results of runEach(child, [parent], frame)) {
      isProductive ||= results.length > 0;
      yield results.map((result) => result.copy(result.bulk * parent.bulk, parent.origin));
      if (frame.demand.isMet(parent.origin)) return;
    }
    if (isProductive) return;
  }
}

/**
 * `firstProductive` when a limit follows. It reads a few results for each traverser of a batch. For a
 * traverser that has more, it runs the children again on their own, so that the results stream in order.
 */
function firstProductiveLazily(children: Operator[], adopt: Adopt, wanted: number): Operator {
  const ahead = new ReadAhead();
  async function* resultsFor(batch: Batch, frame: Frame): Flow {
    const countMax = wanted + ahead.count + RESULTS_AHEAD_MIN;
    const found = batch.length > 1 ? await firstProductive(children, batch, frame, countMax) : [];
    let output: Traverser[] = [];
    for (const [at, parent] of batch.entries()) {
      const results = found[at];
      if (results !== undefined && results.length < countMax) {
        for (const result of results) output.push(adopt(result, parent));
        continue;
      }
      yield output;
      output = [];
      if (frame.demand.isMet(parent.origin)) continue;
      for await (const part of streamFirstProductive(children, parent, frame))
        yield part.map((result) => adopt(result, parent));
    }
    yield output;
  }
  return async function* (input, frame) {
    for await (const batch of input) {
      for await (const results of resultsFor(batch, frame)) {
        yield results;
        ahead.note(results, frame.demand);
      }
    }
  };
}

/** A step that gives, for each traverser, the results of the first child that has any. */
function alternatives(pattern: string, adopt: Adopt, fallback: Operator[] = []): StepDefinition {
  return define(pattern, (step, compiler, { wanted }) => {
    const isLazy = wanted < Infinity && !hasEffects(step);
    const children = [...step.args.map((arg) => compiler.child(arg, isLazy ? 1 : Infinity)), ...fallback];
    if (isLazy) return firstProductiveLazily(children, adopt, wanted);
    return perTraverser(step, wanted, async (batch, frame) =>
      (await firstProductive(children, batch, frame)).flatMap((results, at) =>
        results.map((result) => adopt(result, batch[at] as Traverser)),
      ),
    );
  });
}

export const BRANCH_STEPS: StepTable = {
  repeat,
  choose,
  branch: modulated('Child | T', ['option'], withOptions),
  union: define('Child*', ({ args }, compiler, { wanted }) => branching(args, compiler, wanted)),
  coalesce: alternatives('Child*', withoutPath),
  flatMap: alternatives('Child', withoutPath),
  local: alternatives('Child', withPath),
  optional: alternatives('Child', withPath, [(input) => input]),
  sideEffect: define('Child', (step, compiler, { wanted }) => {
    const child = compiler.child(step.args[0]);
    return perTraverser(step, wanted, async (batch, frame) => {
      await drain(runEach(child, batch, frame));
      return batch;
    });
  }),
};
