/** Steps that send traversers through child traversals. */
import { isNumeric } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import {
  type Argument,
  asPredicate,
  cannotBind,
  RECORDING,
  Traversal,
  token,
  uses,
  WRITING,
} from '../language/syntax.ts';
import { SERVICE_LIMITS } from '../limits.ts';
import {
  type Batch,
  collect,
  drain,
  type Flow,
  type Frame,
  Frontier,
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
  type Step,
  type StepDefinition,
  type StepTable,
  stringsOf,
} from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';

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
  route?: PerTraverser<boolean[]>,
): Operator {
  const children = branches.map((branch) => compiler.child(branch));
  const needsAllInput = STATEFUL.some((steps) => uses(branches, steps));
  return async function* (input, frame) {
    const { budget } = frame.run;
    for await (const batch of needsAllInput ? [await collect(input, frame.holding)] : input) {
      const routes = await route?.(batch, frame);
      for (const [branch, child] of children.entries()) {
        const routed = routes ? batch.filter((_, at) => routes[at]?.[branch]) : batch;
        // A reducing step in a branch must not answer for origins that took another branch.
        const present = new Set(routed.map(({ origin }) => origin));
        const origins = routes ? frame.origins.filter(({ origin }) => present.has(origin)) : frame.origins;
        if (origins.length > 0) yield* child(paced([routed], budget), { ...frame, origins });
      }
    }
  };
}

function withOptions(step: Step, compiler: Compiler): Operator {
  const options = modulatorsOf(step, 'option');
  if (options.some((args) => args.length !== 2))
    fail('compile', 'option() needs a key and a traversal', step.position);
  const choice = compiler.by(step.args[0]);
  const tests = options.map(([key]) => compiler.test(key instanceof Traversal ? key : asPredicate(key)));
  return branching(
    options.map(([, branch]) => branch ?? null),
    compiler,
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

const choose = modulated('Child | T | (Child | P) Child Child?', ['option'], (step, compiler) => {
  const [condition, whenTrue, whenFalse = new Traversal([])] = step.args;
  if (whenTrue === undefined) return withOptions(step, compiler);
  if (step.modulators.length > 0) cannotBind(step);
  const test = compiler.test(condition);
  return branching([whenTrue, whenFalse], compiler, async (batch, frame) =>
    (await test(batch, frame)).map((holds) => [holds, !holds]),
  );
});

/**
 * A step that runs its children for each traverser. Children with effects run once per unit of bulk. Children
 * that write run for one traverser after the other, so that an upsert sees the earlier ones.
 */
function local(
  pattern: string,
  apply: (children: Operator[], batch: Batch, frame: Frame) => Promise<Batch>,
): StepDefinition {
  return define(pattern, ({ args }, compiler) => {
    const children = args.map((arg) => compiler.child(arg));
    const operator = perBatch((batch, frame) => apply(children, batch, frame));
    const writes = uses(args, WRITING);
    if (!writes && !uses(args, RECORDING)) return operator;
    const isSerial = writes && uses(args, /^(V|E|(out|in|both)E?)$/);
    return async function* (input, frame) {
      const all = unbulk(await collect(input, frame.holding), frame.holding);
      const batches = isSerial ? all.map((traverser) => [traverser]) : [all];
      yield await collect(operator(paced(batches, frame.run.budget), frame), frame.holding);
    };
  });
}

/** For each traverser, the results of the first child that has any. */
async function firstProductive(children: Operator[], batch: Batch, frame: Frame): Promise<Batch[]> {
  const results = batch.map((): Batch => []);
  for (const child of children) {
    const open = [...batch.keys()].filter((at) => results[at]?.length === 0);
    const found = await resultsOf(
      child,
      open.map((at) => batch[at] as Traverser),
      frame,
    );
    for (const [index, at] of open.entries()) results[at] = found[index] ?? [];
  }
  return results;
}

/** The steps inside the children leave no trace in the path. */
async function coalesce(children: Operator[], batch: Batch, frame: Frame): Promise<Batch> {
  const results = await firstProductive(children, batch, frame);
  return batch.flatMap((parent, at) =>
    (results[at] ?? []).map(({ value, bulk, cameFrom }) => parent.copy(bulk).moveTo(value, cameFrom)),
  );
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

/** Breadth-first: each iteration runs the body once, for the whole frontier. */
const repeat = modulated('String? Child', ['times', 'until', 'emit'], (step, compiler) => {
  const { run } = compiler;
  const [name] = stringsOf(step);
  const body = compiler.child(step.args.at(-1));
  const until = loopTest(step, ['times', 'until'], compiler);
  const emit = loopTest(step, ['emit'], compiler);
  return async function* (input, outer) {
    let flow: Flow = input;
    for (let count = 0; ; count++) {
      const frame = { ...outer, loops: [...outer.loops, { name, count }] };
      const frontier = new Frontier(run);
      const present = new Set<number>();
      for await (const batch of flow) {
        const leaves = await until(batch, frame);
        const staying = batch.filter((_, at) => !leaves[at]);
        const emits = await emit(staying, frame);
        yield [...batch.filter((_, at) => leaves[at]), ...staying.filter((_, at) => emits[at])];
        frontier.add(staying);
        for (const { origin } of staying) present.add(origin);
      }
      if (frontier.size === 0) return;
      if (run.context.strict && count >= SERVICE_LIMITS.loops)
        fail('runtime', `Exceeded maximum number of loops on a repeat() step. Cannot exceed ${count} loops.`);
      run.budget.addWork(5_000);
      flow = body(paced(frontier.drain(), run.budget), {
        ...frame,
        origins: frame.origins.filter(({ origin }) => present.has(origin)),
      });
    }
  };
});

export const BRANCH_STEPS: StepTable = {
  repeat,
  choose,
  branch: modulated('Child | T', ['option'], withOptions),
  union: define('Child*', ({ args }, compiler) => branching(args, compiler)),
  coalesce: local('Child*', coalesce),
  flatMap: local('Child', coalesce),
  local: local('Child', async (children, batch, frame) =>
    (await firstProductive(children, batch, frame)).flat(),
  ),
  optional: local('Child', async (children, batch, frame) =>
    (await firstProductive([...children, (input) => input], batch, frame)).flat(),
  ),
  sideEffect: local('Child', async (children, batch, frame) => {
    for (const child of children) await drain(runEach(child, batch, frame));
    return batch;
  }),
};
