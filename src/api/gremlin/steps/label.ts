/** Steps that write and read labels and paths. */

import { fail } from '../errors.ts';
import { parseMath } from '../language/math.ts';
import { type Step, Traversal } from '../language/syntax.ts';
import { typed } from '../language/typed-number.ts';
import { numberOf, Path, setOf, Token, type Value, ValueMap } from '../language/values.ts';
import {
  type Batch,
  type Frame,
  filtering,
  isComplete,
  mapping,
  type PerTraverser,
  type Projection,
  perBatch,
  projectRows,
} from '../traversal/flow.ts';
import {
  type Compiler,
  define,
  modulated,
  modulatorsOf,
  type StepTable,
  stringsOf,
} from '../traversal/step.ts';
import type { PathNode, Traverser } from '../traversal/traverser.ts';

/** Looks a key up in the current map, then in the side effects, then in the path. */
function scopeValue(
  traverser: Traverser,
  key: Value,
  sideEffect: Value | undefined,
  pop: string,
): Value | undefined {
  const inMap = traverser.value instanceof ValueMap ? traverser.value.get(key) : undefined;
  if (inMap !== undefined || typeof key !== 'string') return inMap;
  if (sideEffect !== undefined) return sideEffect;
  if (pop === 'last') return traverser.lastAt(key);
  const values = traverser
    .history()
    .filter(({ labels }) => labels.includes(key))
    .map(({ value }) => value);
  return (pop === 'all' && values.length > 0) || (pop === 'mixed' && values.length > 1) ? values : values[0];
}

/** Applies `by` to one value per traverser, skipping undefined values. */
async function projectValues(
  values: (Value | undefined)[],
  by: Projection,
  batch: Batch,
  frame: Frame,
): Promise<(Value | undefined)[]> {
  const present = batch.flatMap((traverser, at) =>
    values[at] === undefined ? [] : traverser.at(values[at]),
  );
  const results = await by(present, frame);
  let next = 0;
  return values.map((value) => (value === undefined ? undefined : results[next++]));
}

/** Applies the `by()` modulators, in rotation, to the members of one list per traverser. */
export async function projectLists(
  lists: Value[][],
  ring: (index: number) => Projection,
  batch: Batch,
  frame: Frame,
): Promise<(Value | undefined)[][]> {
  const length = lists.reduce((longest, list) => Math.max(longest, list.length), 0);
  const columns = Array.from(
    { length },
    (_, at): Projection =>
      () =>
        projectValues(
          lists.map((list) => list[at]),
          ring(at),
          batch,
          frame,
        ),
  );
  return (await projectRows(columns, batch, frame)).map((row, at) => row.slice(0, lists[at]?.length));
}

/** What `select(pop, key).by(by)` gives. */
export function selection(key: string, by?: Projection, pop = 'last'): Projection {
  return async (batch, frame) => {
    const sideEffect = await frame.run.sideEffects.read(key);
    const values = batch.map((traverser) => scopeValue(traverser, key, sideEffect, pop));
    return by ? projectValues(values, by, batch, frame) : values;
  };
}

function computedSelection(keyOf: Projection, by: Projection, pop: string): Projection {
  return async (batch, frame) => {
    const values: (Value | undefined)[] = [];
    for (const [at, key = null] of (await keyOf(batch, frame)).entries()) {
      const sideEffect = typeof key === 'string' ? await frame.run.sideEffects.read(key) : undefined;
      values.push(scopeValue(batch[at] as Traverser, key, sideEffect, pop));
    }
    return projectValues(values, by, batch, frame);
  };
}

const select = modulated('Column | Pop? (String+ | Child)', ['by'], (step, compiler) => {
  const [first] = step.args;
  if (first instanceof Token && first.type === 'Column') return mapping(compiler.by(first));
  const pop = first instanceof Token ? first.name : 'last';
  const ring = compiler.ring(step);
  const last = step.args.at(-1);
  if (last instanceof Traversal) return mapping(computedSelection(compiler.value(last), ring(0), pop));
  const keys = stringsOf(step);
  const columns = keys.map((key, at) => selection(key, ring(at), pop));
  if (columns.length === 1) return mapping(columns[0] as Projection);
  return mapping(async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) =>
      isComplete(row) ? new ValueMap(keys.map((key, at) => [key, row[at] ?? null])) : undefined,
    ),
  );
});

/** Each traverser's path between `from()` and `to()`, with the step's `by()` modulators applied. */
export function pathsOf(step: Step, compiler: Compiler): PerTraverser<Path | undefined> {
  compiler.run.seed.tracksPath = true;
  const ring = compiler.ring(step);
  const [from, to] = ['from', 'to'].map((name) => modulatorsOf(step, name)[0]?.[0]);
  const indexOf = (nodes: PathNode[], label: unknown): number => {
    const at = nodes.findLastIndex(({ labels }) => labels.includes(label as string));
    return at < 0 ? fail('runtime', `The path has no label '${label}'.`) : at;
  };
  return async (batch, frame) => {
    const paths = batch.map((traverser) => {
      const nodes = traverser.history();
      return nodes.slice(from ? indexOf(nodes, from) : 0, to ? indexOf(nodes, to) + 1 : undefined);
    });
    const lists = paths.map((nodes) => nodes.map(({ value }) => value));
    const rows = step.modulators.length > 0 ? await projectLists(lists, ring, batch, frame) : lists;
    return rows.map((row, at) =>
      isComplete(row)
        ? new Path(
            row,
            (paths[at] ?? []).map(({ labels }) => labels),
          )
        : undefined,
    );
  };
}

const pathFilter = modulated('', ['by', 'from', 'to'], (step, compiler) => {
  const paths = pathsOf(step, compiler);
  const isWanted = ({ objects }: Path): boolean =>
    (setOf(objects).length === objects.length) === (step.name === 'simplePath');
  return filtering(async (batch, frame) =>
    (await paths(batch, frame)).map((path) => path !== undefined && isWanted(path)),
  );
});

const math = modulated('String', ['by'], (step, compiler) => {
  const { variables, evaluate } = parseMath(step.args[0] as string);
  const ring = compiler.ring(step);
  const columns = variables.map((name, at) => (name === '_' ? ring(at) : selection(name, ring(at))));
  return mapping(async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) =>
      isComplete(row) ? typed('Double', evaluate(row.map(numberOf))) : undefined,
    ),
  );
});

export const LABEL_STEPS: StepTable = {
  as: define('String+', ({ args }) =>
    perBatch((batch) => batch.map((traverser) => traverser.labelled(args as string[]))),
  ),
  select,
  math,
  path: modulated('', ['by', 'from', 'to'], (step, compiler) => mapping(pathsOf(step, compiler))),
  simplePath: pathFilter,
  cyclicPath: pathFilter,
};
