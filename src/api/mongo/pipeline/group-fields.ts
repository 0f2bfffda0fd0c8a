import {
  compareValues,
  doc,
  fail,
  isDoc,
  isNullish,
  type MaybeValue,
  toNumber,
  type Value,
} from '../bson/index.ts';
import {
  ACCUMULATORS,
  type Accumulation,
  type Accumulator,
  COUNTED_ACCUMULATORS,
  type Context,
  compileAccumulator,
  compileExpression,
  type Expression,
  entryOf,
  keepingBest,
  needCount,
  needDoc,
  optionsOf,
  percentilePicker,
  percentiles,
  sliceOf,
} from '../expression/index.ts';
import { compileSort } from '../match/index.ts';
import type { Ranking } from './sliding-windows.ts';

/**
 * An accumulated field: `input` evaluates its operand for a document, and `start` creates a group's
 * accumulator.
 */
export interface GroupField {
  readonly input: Expression;
  start(setting: Accumulation, id: Value): Accumulator;
  /** For a window: set if the result depends only on the sorted inputs. */
  ranking?(): Ranking;
  /** For a window: set if the result depends only on this many first inputs, or last ones if negative. */
  edge?(): number;
}

/** `n` may depend on the group's key. */
function compileCount(spec: MaybeValue, name: string, context: Context): (id: Value) => number {
  const expression = compileExpression(spec, context);
  return (id) => needCount(expression(isDoc(id) ? id : doc()), name);
}

function topOrBottom(name: string, spec: Value, context: Context): GroupField {
  const isList = name.endsWith('N');
  const { sortBy, output, n = 1 } = optionsOf(spec, name, isList ? 'sortBy output n' : 'sortBy output');
  const order = compileSort(needDoc(sortBy, name, 5788604), context);
  const [outputOf, countOf] = [compileExpression(output, context), compileCount(n, name, context)];
  const sign = name.startsWith('$top') ? 1 : -1;
  const compare = (a: Value, b: Value): number => order.compare(a as Value[], b as Value[]);
  const resultOf = (rows: Value): Value => {
    const outputs = (rows as Value[][]).map((row) => row.at(-1) as Value);
    return isList ? outputs : (outputs[0] ?? null);
  };
  return {
    input: (root) => [...order.keyOf(root), outputOf(root) ?? null],
    start(setting, id) {
      const best = keepingBest(setting, sign * countOf(id), compare);
      return { ...best, result: () => resultOf(best.result()) };
    },
    ranking: () => ({
      accepts: () => true,
      compare,
      pick: (rows) => resultOf(sliceOf(rows, sign * countOf(null))),
    }),
  };
}

/** How `$firstN`, `$lastN`, `$minN` or `$maxN` works on a window. */
function windowFormOf(name: string, count: () => number, { collation }: Context): Partial<GroupField> {
  const sign = name === '$firstN' || name === '$minN' ? 1 : -1;
  if (name === '$firstN' || name === '$lastN') return { edge: () => sign * count() };
  return {
    ranking: () => ({
      accepts: (value) => !isNullish(value),
      compare: (a, b) => sign * compareValues(a, b, collation),
      pick: (sorted) => sorted.slice(0, count()),
    }),
  };
}

/** Compiles one accumulator, such as `$sum`, with its operand. */
export function compileGroupField(name: string, spec: Value, context: Context): GroupField {
  if (/^\$(top|bottom)N?$/.test(name)) return topOrBottom(name, spec, context);
  if (name === '$accumulator')
    return compileAccumulator(spec, context, (one) => compileExpression(one, context));
  if (name === '$count') {
    optionsOf(spec, name, '');
    return compileGroupField('$sum', 1, context);
  }
  if (name === '$median' || name === '$percentile') {
    const { input, p, method } = optionsOf(
      spec,
      name,
      name === '$median' ? 'input method' : 'input p method',
    );
    const options = { method, p: p === undefined ? p : (compileExpression(p, context)(doc()) ?? null) };
    const pick = percentilePicker(options);
    return {
      input: compileExpression(input, context),
      start: (setting) => percentiles(setting, options),
      ranking: () => ({ accepts: (value) => !Number.isNaN(toNumber(value)), compare: compareValues, pick }),
    };
  }
  const counted = entryOf(COUNTED_ACCUMULATORS, name);
  if (counted) {
    const { input, n } = optionsOf(spec, name, 'input n');
    const countOf = compileCount(n, name, context);
    return {
      input: compileExpression(input, context),
      start: (setting, id) => counted(setting, countOf(id)),
      ...windowFormOf(name, () => countOf(null), context),
    };
  }
  const start = entryOf(ACCUMULATORS, name) ?? fail(15952, `unknown group operator '${name}'`);
  const edge = entryOf<() => number>({ $first: () => 1, $last: () => -1 }, name);
  return { input: compileExpression(spec, context), start, ...(edge && { edge }) };
}
