/**
 * The accumulators of `$group` and window stages (`$sum`, `$push`, `$minN`…), and their forms as operators.
 */
import {
  type Collation,
  compareValues,
  type Doc,
  double,
  fail,
  isNullish,
  isNumeric,
  keyOf,
  type MaybeValue,
  toNumber,
  type Value,
} from '../bson/index.ts';
import { Sum } from './arithmetic.ts';
import { sliceOf } from './array-operators.ts';
import {
  listed,
  type Named,
  named,
  needArray,
  needDoc,
  needInteger,
  type Operator,
  type Operators,
  type Scope,
} from './operator.ts';

/** Folds the values of one group. */
export interface Accumulator {
  add(value: MaybeValue): void;
  result(): Value;
  /**
   * Only for one that computes in the sandbox. Await it after each `add`, and with `isLast` once before
   * `result`.
   */
  settle?(isLast: boolean): Promise<void> | undefined;
}

/** What an accumulator needs from the stage that runs it. */
export interface Accumulation {
  readonly collation: Collation | undefined;
  /**
   * Charges `value` to the stage's memory limit, and refunds `released`, which the accumulator no longer
   * holds.
   */
  hold(value: MaybeValue, released?: MaybeValue): void;
}

type Accumulators<Extra extends unknown[]> = Readonly<
  Record<string, (setting: Accumulation, ...extra: Extra) => Accumulator>
>;

function keepingOne(
  { hold }: Accumulation,
  isBetter: (value: Value, kept: MaybeValue) => boolean,
): Accumulator {
  let kept: MaybeValue;
  return {
    add(value = null) {
      if (!isBetter(value, kept)) return;
      hold(value, kept);
      kept = value;
    },
    result: () => kept ?? null,
  };
}

const extreme = (sign: number) => (setting: Accumulation) =>
  keepingOne(
    setting,
    (value, kept) =>
      !isNullish(value) && (kept === undefined || sign * compareValues(value, kept, setting.collation) > 0),
  );

function collecting(
  { hold }: Accumulation,
  isWanted: (value: MaybeValue, count: number) => boolean,
): Accumulator {
  const values: Value[] = [];
  return {
    add(value) {
      if (!isWanted(value, values.length)) return;
      hold(value);
      values.push(value ?? null);
    },
    result: () => [...values],
  };
}

/** Keeps the first `count` values of an order, or the last ones if `count` is negative. */
export function keepingBest(
  { hold }: Accumulation,
  count: number,
  order: (a: Value, b: Value) => number,
): Accumulator {
  let values: Value[] = [];
  const result = (): Value[] => sliceOf(values.sort(order), count);
  return {
    add(value = null) {
      hold(value);
      if (values.push(value) < 2 * Math.abs(count)) return;
      const best = result();
      hold(best, values);
      values = best;
    },
    result,
  };
}

const extremes =
  (sign: number) =>
  (setting: Accumulation, count: number): Accumulator => {
    const best = keepingBest(setting, count, (a, b) => sign * compareValues(b, a, setting.collation));
    return { ...best, add: (value) => isNullish(value) || best.add(value) };
  };

/** Welford's method. `lostDegrees` is 1 for a sample. */
const deviation = (lostDegrees: number) => (): Accumulator => {
  let [count, mean, squares] = [0, 0, 0];
  return {
    add(value) {
      if (!isNumeric(value)) return;
      const delta = toNumber(value) - mean;
      mean += delta / ++count;
      squares += delta * (toNumber(value) - mean);
    },
    result: () => (count > lostDegrees ? double(Math.sqrt(squares / (count - lostDegrees))) : null),
  };
};

/** Accumulators that are expression operators too, over their operands or over one array. */
const FOLDS: Accumulators<[]> = {
  $sum: () => new Sum(),
  $avg: () => {
    const sum = new Sum();
    return {
      add: (value) => sum.add(value),
      result: () => sum.mean(),
    };
  },
  $min: extreme(-1),
  $max: extreme(1),
  $stdDevPop: deviation(0),
  $stdDevSamp: deviation(1),
  $mergeObjects: ({ hold }) => {
    const merged: Doc = new Map();
    return {
      add(value) {
        for (const [name, field] of isNullish(value) ? [] : needDoc(value, '$mergeObjects', 40400)) {
          hold(field, merged.get(name));
          merged.set(name, field);
        }
      },
      result: () => new Map(merged),
    };
  },
};

export const ACCUMULATORS: Accumulators<[]> = {
  ...FOLDS,
  $first: (setting) => keepingOne(setting, (_, kept) => kept === undefined),
  $last: (setting) => keepingOne(setting, () => true),
  $push: (setting) => collecting(setting, (value) => value !== undefined),
  $addToSet: (setting) => {
    const seen = new Set<string>();
    return collecting(
      setting,
      (value, count) => value !== undefined && seen.add(keyOf(value, setting.collation)).size > count,
    );
  },
};

/** Accumulators that take `{ input, n }`. */
export const COUNTED_ACCUMULATORS: Accumulators<[count: number]> = {
  $firstN: (setting, count) => collecting(setting, (_, held) => held < count),
  $lastN: (setting, count) => keepingBest(setting, -count, () => 0),
  $minN: extremes(-1),
  $maxN: extremes(1),
};

export const needCount = (value: MaybeValue, name: string): number =>
  needInteger(value, `'n' of ${name}`, 5787908, 1, Infinity);

/** `$percentile`, or `$median` if there is no `p`. The result is exact: the value of the nearest rank. */
export function percentilePicker({ p, method }: Named): (sorted: ArrayLike<Value>) => Value {
  if (method !== 'approximate') fail('BadValue', "Only 'approximate' can be used as percentile 'method'");
  const shares = p === undefined ? [0.5] : needArray(p, '$percentile', 7750301).map(toNumber);
  if (shares.length === 0 || !shares.every((share) => share >= 0 && share <= 1))
    fail(7750303, "'p' must be an array of numbers from 0 to 1");
  return (sorted) => {
    const found = shares
      .map((share) => sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)])
      .map((number) => (number === undefined ? null : double(toNumber(number))));
    return p === undefined ? (found[0] ?? null) : found;
  };
}

export function percentiles(setting: Accumulation, options: Named): Accumulator {
  const pick = percentilePicker(options);
  const numbers = collecting(setting, (value) => !Number.isNaN(toNumber(value)));
  return {
    ...numbers,
    result: () => pick(new Float64Array((numbers.result() as Value[]).map(toNumber)).sort()),
  };
}

const settingOf = ({ context }: Scope): Accumulation => ({ collation: context.collation, hold() {} });

function fold(accumulator: Accumulator, values: MaybeValue[]): Value {
  for (const value of values) accumulator.add(value);
  return accumulator.result();
}

const ranking = (signature: string): Operator =>
  named(signature, (values, _, scope) => fold(percentiles(settingOf(scope), values), [values.input].flat()));

export const FOLD_OPERATORS: Operators = {
  ...Object.fromEntries(
    Object.entries(FOLDS).map(([name, start]) => [
      name,
      listed(0, Infinity, (values, _, scope) =>
        fold(start(settingOf(scope)), values.length === 1 && Array.isArray(values[0]) ? values[0] : values),
      ),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(COUNTED_ACCUMULATORS).map(([name, start]) => [
      name,
      named('input n', ({ input, n }, _, scope) =>
        fold(start(settingOf(scope), needCount(n, name)), needArray(input, name, 5788200)),
      ),
    ]),
  ),
  $median: ranking('input method'),
  $percentile: ranking('input p method'),
};
