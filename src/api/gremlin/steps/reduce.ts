/** Steps that reduce traversers to one value, or record them in a side effect. */
import { fail } from '../errors.ts';
import {
  type Argument,
  allCalls,
  isRecording,
  literal,
  type Step,
  Traversal,
  token,
} from '../language/syntax.ts';
import { isLongList, Token, unfold, type Value, ValueMap } from '../language/values.ts';
import {
  afterBarrier,
  type Batch,
  createFrame,
  drain,
  type Flow,
  type Frame,
  mapping,
  type Operator,
  type Projection,
  perBatch,
} from '../traversal/flow.ts';
import { beforeKeying, mapMembers, mayBeLarge } from '../traversal/large-values.ts';
import type { Accumulator } from '../traversal/side-effects.ts';
import {
  type Compiler,
  define,
  modulated,
  modulatorsOf,
  type StepDefinition,
  type StepTable,
  stringsOf,
} from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { counting, grouping, listing, reducing, statistic, treeOfPaths } from './accumulators.ts';
import { pathsOf } from './label.ts';

type CreateAccumulator = (frame: Frame, initial?: Value) => Accumulator;

async function feed(add: Accumulator['add'], by: Projection, batch: Batch, frame: Frame): Promise<Batch> {
  for (const [at, key] of (await by(batch, frame)).entries()) {
    if (mayBeLarge(key)) await frame.run.budget.turn();
    if (key !== undefined) add(key, batch[at] as Traverser);
  }
  return batch;
}

async function* reduce(input: Flow, frame: Frame, by: Projection, create: CreateAccumulator): Flow {
  const accumulators = new Map(frame.origins.map(({ origin }) => [origin, create(frame)]));
  const add: Accumulator['add'] = (key, traverser) => accumulators.get(traverser.origin)?.add(key, traverser);
  for await (const batch of input) await feed(add, by, batch, frame);
  const results: Traverser[] = [];
  for (const start of frame.origins) {
    const value = await accumulators.get(start.origin)?.result();
    if (value !== undefined) results.push(start.moveTo(value));
  }
  yield results;
}

/** Gives one result per origin. */
function reduction(by: Projection, create: CreateAccumulator): Operator {
  return (input, frame) => reduce(input, frame, by, create);
}

/** A step with a name records into that side effect and passes its input on; one without reduces. */
function accumulating(step: Step, { run }: Compiler, by: Projection, create: CreateAccumulator): Operator {
  const [name] = stringsOf(step);
  if (name === undefined) return reduction(by, create);
  const add = run.sideEffects.declare(name, (initial) => create(createFrame(run, []), initial));
  return perBatch((batch, frame) => feed(add, by, batch, frame));
}

const statisticStep = define('Scope?', ({ name, args }, compiler) => {
  if (args[0] !== token('local')) return reduction(compiler.by(undefined), () => statistic(name));
  return mapping((batch, { run }) =>
    Promise.all(
      batch.map(async ({ value }) => {
        const accumulator = statistic(name);
        await run.budget.finish(mapMembers(unfold(value), (member) => accumulator.add(member, run.seed)));
        return accumulator.result();
      }),
    ),
  );
});

/** The second `by()` of `group()`. Anything but a traversal collects a list. */
function groupValue(argument: Argument | undefined, compiler: Compiler): Operator {
  if (!(argument instanceof Traversal))
    return reduction(compiler.by(argument), ({ holding }) => listing(holding));
  // A barrier merges equal members first, so that the hop runs once for each distinct one.
  const startsWithHop = /^(out|in|both)E?$/.test(argument.calls[0]?.name ?? '');
  return compiler.child(
    startsWithHop ? new Traversal([{ name: 'barrier', args: [] }, ...argument.calls]) : argument,
    1,
  );
}

/** A projection whose results serve as the keys of a map. */
function keying(by: Projection): Projection {
  return async (batch, frame) => {
    const keys = await by(batch, frame);
    for (const key of keys) if (isLongList(key)) await beforeKeying(key, frame.run.budget);
    return keys;
  };
}

function groupCount(step: Step, compiler: Compiler): Operator {
  return accumulating(step, compiler, keying(compiler.ring(step)(0)), ({ holding }, initial) =>
    counting(holding, initial),
  );
}

const aggregate = modulated('Scope? String', ['by'], (step, compiler) => {
  const record = accumulating(step, compiler, compiler.ring(step)(0), ({ holding }, initial) =>
    listing(holding, initial),
  );
  if (step.name === 'store' || step.args[0] === token('local')) return record;
  return completing(record);
});

/** Passes nothing on before the step has recorded all of its input. */
function completing(record: Operator): Operator {
  return (input, frame) => afterBarrier((flow) => flow)(record(input, frame), frame);
}

/** Defines `group()` and the like. They record all input in their side effect, even if a limit follows. */
function grouped(build: (step: Step, compiler: Compiler) => Operator): StepDefinition {
  return modulated('String?', ['by'], (step, compiler, { wanted }) => {
    const operator = build(step, compiler);
    return wanted < Infinity && isRecording(step) ? completing(operator) : operator;
  });
}

const cap = define(
  'String+',
  (step, { run }) =>
    async function* (input, frame) {
      await drain(input);
      const entries: [Value, Value][] = [];
      for (const name of stringsOf(step))
        entries.push([
          name,
          (await run.sideEffects.read(name)) ?? fail('runtime', `The side effect '${name}' does not exist.`),
        ]);
      const value = entries.length > 1 ? new ValueMap(entries) : (entries[0]?.[1] ?? null);
      yield frame.origins.map((start) => start.moveTo(value));
    },
);

export const REDUCE_STEPS: StepTable = {
  count: statisticStep,
  sum: statisticStep,
  mean: statisticStep,
  min: statisticStep,
  max: statisticStep,
  aggregate,
  store: aggregate,
  cap,
  fold: define('(Value Operator)?', ({ args: [seed, operator] }, compiler) =>
    reduction(compiler.by(undefined), ({ holding, run }) =>
      operator instanceof Token ? reducing(operator, literal(seed), run.budget) : listing(holding),
    ),
  ),
  group: grouped((step, compiler) => {
    const [key, value] = modulatorsOf(step, 'by');
    const [only, ...more] = allCalls(value ?? []);
    // Counting need not hold the members.
    if (only?.name === 'count' && only.args.length + more.length === 0) return groupCount(step, compiler);
    const valueOfGroup = groupValue(value?.[0], compiler);
    return accumulating(step, compiler, keying(compiler.by(key?.[0])), (frame, initial) =>
      grouping(valueOfGroup, frame, initial),
    );
  }),
  groupCount: grouped(groupCount),
  tree: grouped((step, compiler) =>
    accumulating(step, compiler, pathsOf(step, compiler), ({ holding }) => treeOfPaths(holding)),
  ),
};
