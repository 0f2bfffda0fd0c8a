import { doc, fail, isDoc, type MaybeValue, unsupported, type Value } from '../bson/index.ts';
import {
  ACCUMULATORS,
  type Accumulation,
  type Accumulator,
  COUNTED_ACCUMULATORS,
  type Context,
  compileExpression,
  type Expression,
  entryOf,
  keepingBest,
  needCount,
  needDoc,
  optionsOf,
  percentiles,
} from '../expression/index.ts';
import { compileSort } from '../match/index.ts';

/**
 * An accumulated field: `input` evaluates its operand for a document, and `start` creates a group's
 * accumulator.
 */
export interface GroupField {
  readonly input: Expression;
  start(setting: Accumulation, id: Value): Accumulator;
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
  return {
    input: (root) => [...order.keyOf(root), outputOf(root) ?? null],
    start(setting, id) {
      const best = keepingBest(setting, (name.startsWith('$top') ? 1 : -1) * countOf(id), (a, b) =>
        order.compare(a as Value[], b as Value[]),
      );
      const outputs = (): Value[] => (best.result() as Value[][]).map((row) => row.at(-1) as Value);
      return { ...best, result: () => (isList ? outputs() : (outputs()[0] ?? null)) };
    },
  };
}

/** Compiles one accumulator, such as `$sum`, with its operand. */
export function compileGroupField(name: string, spec: Value, context: Context): GroupField {
  if (/^\$(top|bottom)N?$/.test(name)) return topOrBottom(name, spec, context);
  if (name === '$accumulator') throw unsupported(name);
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
    // Refuses bad options even if no group ever starts.
    percentiles({ collation: undefined, hold() {} }, options);
    return { input: compileExpression(input, context), start: (setting) => percentiles(setting, options) };
  }
  const counted = entryOf(COUNTED_ACCUMULATORS, name);
  if (counted) {
    const { input, n } = optionsOf(spec, name, 'input n');
    const countOf = compileCount(n, name, context);
    return {
      input: compileExpression(input, context),
      start: (setting, id) => counted(setting, countOf(id)),
    };
  }
  const start = entryOf(ACCUMULATORS, name) ?? fail(15952, `unknown group operator '${name}'`);
  return { input: compileExpression(spec, context), start };
}
