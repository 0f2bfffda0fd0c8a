/**
 * Aggregates over a window whose bounds only advance. A row's cost does not grow with the window's length.
 */
import {
  compareValues,
  double,
  isNullish,
  isNumeric,
  keyOf,
  type MaybeValue,
  type Numeric,
  toNumber,
  type Value,
} from '../bson/index.ts';
import { type Accumulation, add, divide, multiply, Sum, subtract } from '../expression/index.ts';
import { countWhile } from '../match/index.ts';

/** The aggregate of a queue of inputs. */
export interface Sliding<Input = MaybeValue> {
  add(input: Input): void;
  /** Removes the oldest input. An aggregate without it starts again when the lower bound moves. */
  remove?(): void;
  result(): Value;
}

type Hold = Accumulation['hold'];

/** A queue of values that count against a memory limit. */
class Queue {
  readonly #hold: Hold;
  #values: MaybeValue[] = [];
  #first = 0;

  constructor(hold: Hold) {
    this.#hold = hold;
  }

  push(value: MaybeValue): void {
    this.#hold(value, null);
    this.#values.push(value);
  }

  shift(): MaybeValue {
    const value = this.#values[this.#first++];
    this.#hold(null, value ?? null);
    if (2 * this.#first > this.#values.length) [this.#values, this.#first] = [this.all(), 0];
    return value;
  }

  all(): MaybeValue[] {
    return this.#values.slice(this.#first);
  }
}

/**
 * An associative aggregate, kept on two stacks. Nothing is ever subtracted, so a huge or infinite input
 * leaves no trace once it has left the window. `of` returns undefined for an input that does not count.
 */
function summarizing<Input, Summary>(
  of: (input: Input) => Summary | undefined,
  combine: (earlier: Summary, later: Summary) => Summary,
  finish: (summary: Summary | undefined) => Value,
): Sliding<Input> {
  type Part = Summary | undefined;
  const both = (a: Part, b: Part): Part => (a === undefined ? b : b === undefined ? a : combine(a, b));
  /** For each older input, the summary from there to the newer ones. The oldest is last. */
  const older: Part[] = [];
  const newer: Part[] = [];
  let ofNewer: Part;
  return {
    add(input) {
      newer.push(of(input));
      ofNewer = both(ofNewer, newer.at(-1));
    },
    remove() {
      if (older.length === 0) {
        while (newer.length > 0) older.push(both(newer.pop(), older.at(-1)));
        ofNewer = undefined;
      }
      older.pop();
    },
    result: () => finish(both(older.at(-1), ofNewer)),
  };
}

function sumOf(value: MaybeValue): Sum {
  const sum = new Sum();
  sum.add(value);
  return sum;
}

export type Point = readonly [x: Numeric, y: Numeric];

interface Moments {
  readonly count: number;
  readonly finiteCount: number;
  readonly mean: Point;
  /** The sum of the products of the deviations from the mean. */
  readonly products: Numeric;
}

const isFiniteNumber = (value: Numeric): boolean =>
  compareValues(value, -Infinity) > 0 && compareValues(value, Infinity) < 0;

function momentsOf(point: Point): Moments {
  const isCounted = point.every(isFiniteNumber);
  const products = multiply(subtract(point[0], point[0]), subtract(point[1], point[1]));
  return { count: 1, finiteCount: Number(isCounted), mean: point, products };
}

/** Chan's formula. */
function combineMoments(a: Moments, b: Moments): Moments {
  const count = a.count + b.count;
  const [dx, dy] = [subtract(b.mean[0], a.mean[0]), subtract(b.mean[1], a.mean[1])];
  const share = (delta: Numeric): Numeric => divide(multiply(delta, b.count), count);
  return {
    count,
    finiteCount: a.finiteCount + b.finiteCount,
    mean: [add(a.mean[0], share(dx)), add(a.mean[1], share(dy))],
    products: add(add(a.products, b.products), multiply(multiply(dx, a.count), share(dy))),
  };
}

/** `lostDegrees` is 1 for a sample. */
export const covariance = (lostDegrees: number): Sliding<Point | undefined> =>
  summarizing(
    (point: Point | undefined) => point && momentsOf(point),
    combineMoments,
    (moments) => {
      // As in MongoDB, a point that is not finite spoils the result only beside two that are.
      if (moments === undefined || moments.finiteCount <= lostDegrees) return null;
      const { count, finiteCount, products } = moments;
      return finiteCount === 1 && count > 1 ? double(0) : divide(products, count - lostDegrees);
    },
  );

const deviation = (lostDegrees: number) => (): Sliding =>
  summarizing(
    (value: MaybeValue) =>
      isNumeric(value) ? { count: 1, mean: toNumber(value), squares: 0 * toNumber(value) } : undefined,
    (a, b) => {
      const [count, delta] = [a.count + b.count, b.mean - a.mean];
      const shift = (delta * b.count) / count;
      return { count, mean: a.mean + shift, squares: a.squares + b.squares + delta * shift * a.count };
    },
    (all) =>
      all && all.count > lostDegrees
        ? double(Math.sqrt(Math.abs(all.squares) / (all.count - lostDegrees)))
        : null,
  );

/** The ends of a line through points, and the area below it. */
export interface Curve {
  readonly first: Point;
  readonly last: Point;
  readonly area: Numeric;
}

/** `scale` is the length of a unit of x. */
export const curve = (scale: number, finish: (curve: Curve) => Value): Sliding<Point> =>
  summarizing(
    (point: Point): Curve => ({ first: point, last: point, area: 0 }),
    (a, b) => {
      const between = divide(
        multiply(subtract(b.first[0], a.last[0]), add(b.first[1], a.last[1])),
        2 * scale,
      );
      return { first: a.first, last: b.last, area: add(add(a.area, between), b.area) };
    },
    (whole) => (whole === undefined ? null : finish(whole)),
  );

/** An accumulator whose result is read off its inputs in sorted order. */
export interface Ranking {
  accepts(value: MaybeValue): boolean;
  compare(a: Value, b: Value): number;
  pick(sorted: Value[]): Value;
}

/** Keeps the window sorted, with equal inputs in their order. A change only moves a block of memory. */
export function ranked({ accepts, compare, pick }: Ranking, hold: Hold): Sliding {
  const [queue, sorted] = [new Queue(hold), [] as Value[]];
  /** The inputs after this many are still in the order of their arrival. */
  let sortedCount = 0;
  const settled = (): Value[] => {
    if (sorted.length > sortedCount + 8) sorted.sort(compare);
    else
      for (const value of sorted.splice(sortedCount))
        sorted.splice(
          countWhile(sorted, (other) => compare(other, value) <= 0),
          0,
          value,
        );
    sortedCount = sorted.length;
    return sorted;
  };
  return {
    add(value) {
      queue.push(accepts(value) ? value : undefined);
      if (accepts(value)) sorted.push(value as Value);
    },
    remove() {
      const value = queue.shift();
      if (value === undefined) return;
      sorted.splice(
        countWhile(settled(), (other) => compare(other, value) < 0),
        1,
      );
      sortedCount--;
    },
    result: () => pick(settled()),
  };
}

const extreme =
  (sign: number) =>
  ({ collation, hold }: Accumulation): Sliding => {
    const held = new Queue(hold);
    const best = summarizing(
      (value: MaybeValue) => (isNullish(value) ? undefined : value),
      (a: Value, b: Value) => (sign * compareValues(b, a, collation) > 0 ? b : a),
      (value) => value ?? null,
    );
    return {
      add(value) {
        held.push(value);
        best.add(value);
      },
      remove() {
        held.shift();
        best.remove?.();
      },
      result: best.result,
    };
  };

const summing = (finish: (sum: Sum) => Value) => (): Sliding =>
  summarizing(
    sumOf,
    (a, b) => a.plus(b),
    (sum = new Sum()) => finish(sum),
  );

/** The sliding forms of the accumulators of `$group` that have no `Ranking`. */
export const SLIDING: Readonly<Record<string, (setting: Accumulation) => Sliding>> = {
  $sum: summing((sum) => sum.result()),
  $count: summing((sum) => sum.result()),
  $avg: summing((sum) => sum.mean()),
  $min: extreme(-1),
  $max: extreme(1),
  $stdDevPop: deviation(0),
  $stdDevSamp: deviation(1),
  $push: ({ hold }) => {
    const queue = new Queue(hold);
    return {
      add: (value) => queue.push(value),
      remove: () => queue.shift(),
      result: () => queue.all().filter((value) => value !== undefined),
    };
  },
  $addToSet: ({ collation, hold }) => {
    const queue = new Queue(hold);
    const members = new Map<string, { readonly value: Value; count: number }>();
    return {
      add(value) {
        queue.push(value);
        const key = keyOf(value, collation);
        if (value !== undefined) members.set(key, { value, count: 1 + (members.get(key)?.count ?? 0) });
      },
      remove() {
        const value = queue.shift();
        const key = keyOf(value, collation);
        const member = value === undefined ? undefined : members.get(key);
        if (member !== undefined && --member.count === 0) members.delete(key);
      },
      result: () => Array.from(members.values(), ({ value }) => value),
    };
  },
};
