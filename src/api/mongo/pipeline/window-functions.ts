/**
 * The window functions of `$setWindowFields`. A partition may have spilled to disk, so each function is a
 * generator that yields a promise whenever it must wait for a read.
 */
import {
  compareValues,
  DateTime,
  type Doc,
  doc,
  double,
  fail,
  isNullish,
  isNumeric,
  type MaybeValue,
  type Numeric,
  toNumber,
  type Value,
  withPath,
} from '../bson/index.ts';
import {
  type Accumulator,
  add,
  addUnits,
  type Context,
  compileExpression,
  divide,
  entryOf,
  mismatch,
  multiply,
  needArray,
  needDoc,
  needInteger,
  needNumber,
  optionsOf,
  subtract,
  UTC,
  unitOf,
} from '../expression/index.ts';
import { compileGroupField } from './group-fields.ts';
import type { Paged, Spool } from './spool.ts';
import { MemoryMeter } from './stage.ts';

/** The documents of one partition in order. The key of each is the value of its first sort field. */
export type Partition = Pick<Spool, 'length' | 'row'>;

/** Gives the value for each document of a partition in turn, and a promise where it waits for the disk. */
export type WindowFunction = (partition: Partition) => Generator<Value | Promise<void>, void, void>;

function* keyAt(partition: Partition, at: number): Paged<MaybeValue> {
  return (yield* partition.row(at))[0][0];
}

function* documentAt(partition: Partition, at: number): Paged<Doc> {
  return (yield* partition.row(at))[1];
}

/** What a window function is compiled with. */
interface Setting {
  readonly name: string;
  readonly context: Context;
  readonly sortBy: Doc;
  readonly window: MaybeValue;
}

type Builder = (spec: Value, setting: Setting) => WindowFunction;
type Bounds = readonly [from: number, end: number];
/**
 * Computes the window of the document at `at`. The search starts from `last`, the previous document's window.
 */
type Frame = (partition: Partition, at: number, last: Bounds) => Bounds | Paged<Bounds>;

function* boundsOf(frame: Frame, partition: Partition, at: number, last: Bounds): Paged<Bounds> {
  const found = frame(partition, at, last);
  return 'next' in found ? yield* found : found;
}

function needOneSortKey({ name, sortBy }: Setting): void {
  if (sortBy.size !== 1) fail(5371602, `${name} requires a sortBy with exactly one field`);
}

/** A date or a number as a numeric coordinate. */
export function coordinateOf(value: MaybeValue, isDate: boolean, name: string): Numeric {
  if (!isDate) return needNumber(value, name, 14);
  return value instanceof DateTime ? BigInt(value.exact) : mismatch(14, name, 'a date', value);
}

function compileFrame(setting: Setting): Frame {
  const { documents, range, unit } = optionsOf(setting.window ?? doc(), 'window', 'documents? range? unit?');
  if (range === undefined ? unit !== undefined : documents !== undefined)
    fail('FailedToParse', "A window takes either 'documents', or 'range' with an optional 'unit'");
  const bounds = needArray(documents ?? range ?? ['unbounded', 'unbounded'], 'window', 9).map(
    (bound, side) => {
      if (bound === 'unbounded') return side === 0 ? -Infinity : Infinity;
      if (bound === 'current') return 0;
      return range && !unit ? toNumber(needNumber(bound, 'window', 9)) : needInteger(bound, 'window', 9);
    },
  );
  const [low = 0, high = 0] = bounds;
  if (bounds.length !== 2 || low > high)
    fail(5339900, 'A window needs a lower and an upper bound, in that order');
  if (range === undefined) {
    if (setting.sortBy.size === 0 && bounds.some(Number.isFinite))
      fail(5339901, 'Document-based bounds require a sortBy');
    return ({ length }, at) => [Math.max(0, at + low), Math.max(0, Math.min(length, at + high + 1))];
  }
  needOneSortKey(setting);
  if (toNumber([...setting.sortBy.values()][0]) !== 1)
    fail(8947401, 'Range-based bounds require an ascending sortBy');
  const placeOf = (key: MaybeValue): number =>
    toNumber(coordinateOf(key, unit !== undefined, 'A range window'));
  function* countWhile(
    partition: Partition,
    guess: number,
    holds: (place: number) => boolean,
  ): Paged<number> {
    let count = guess;
    while (count > 0 && !holds(placeOf(yield* keyAt(partition, count - 1)))) count--;
    while (count < partition.length && holds(placeOf(yield* keyAt(partition, count)))) count++;
    return count;
  }
  return function* (partition, at, [from, end]) {
    const own = placeOf(yield* keyAt(partition, at));
    const [least = 0, most = 0] = bounds.map((by) =>
      unit && Number.isFinite(by) ? addUnits(own, unitOf(unit), by, UTC) : own + by,
    );
    return [
      yield* countWhile(partition, from, (place) => place < least),
      yield* countWhile(partition, end, (place) => place <= most),
    ] as const;
  };
}

/** An accumulator of `$group`. It starts again only when the lower bound of the window moves. */
const accumulating: Builder = (spec, setting) => {
  const field = compileGroupField(setting.name, spec, setting.context);
  const frame = compileFrame(setting);
  const start = (): Accumulator =>
    field.start({ collation: setting.context.collation, hold: new MemoryMeter(setting.name).hold }, null);
  return function* (partition) {
    let [accumulator, first, next] = [start(), 0, 0];
    let bounds: Bounds = [0, 0];
    for (let at = 0; at < partition.length; at++) {
      bounds = yield* boundsOf(frame, partition, at, bounds);
      const [from, end] = bounds;
      if (from !== first) [accumulator, first, next] = [start(), from, from];
      while (next < end) accumulator.add(field.input(yield* documentAt(partition, next++)));
      yield accumulator.result();
    }
  };
};

type Point = readonly [x: Numeric, y: Numeric];

function overPoints(
  setting: Setting,
  pointOf: (root: Doc, key: MaybeValue) => Point | undefined,
  fold: (points: Point[]) => Value,
): WindowFunction {
  const frame = compileFrame(setting);
  return function* (partition) {
    let bounds: Bounds = [0, 0];
    let first = 0;
    /** The points of the previous window, starting at row `first`. */
    const points: (Point | undefined)[] = [];
    for (let at = 0; at < partition.length; at++) {
      bounds = yield* boundsOf(frame, partition, at, bounds);
      const [from, end] = bounds;
      points.splice(0, from < first ? Infinity : from - first);
      points.splice(Math.max(0, end - from));
      first = from;
      while (first + points.length < end) {
        const [[key], root] = yield* partition.row(first + points.length);
        points.push(pointOf(root, key));
      }
      yield fold(points.filter((point) => point !== undefined));
    }
  };
}

const isFiniteNumber = (value: Numeric): boolean =>
  compareValues(value, double(-Infinity)) > 0 && compareValues(value, double(Infinity)) < 0;

const covariance =
  (lostDegrees: number): Builder =>
  (spec, setting) => {
    const input = compileExpression(spec, setting.context);
    const pointOf = (root: Doc): Point | undefined => {
      const [x, y] = [input(root)].flat();
      return isNumeric(x) && isNumeric(y) ? [x, y] : undefined;
    };
    return overPoints(setting, pointOf, (points) => {
      // As in MongoDB, a point that is not finite spoils the result only beside two that are.
      const finite = points.filter((point) => point.every(isFiniteNumber)).length;
      if (finite <= lostDegrees) return null;
      if (finite === 1 && points.length > 1) return double(0);
      const [meanX = 0, meanY = 0] = ([0, 1] as const).map((axis) =>
        divide(points.map((point) => point[axis]).reduce(add), points.length),
      );
      return divide(
        points.map(([x, y]) => multiply(subtract(x, meanX), subtract(y, meanY))).reduce(add),
        points.length - lostDegrees,
      );
    });
  };

/** A function of `input` over the sort key; `scale` is the length of its `unit`. */
const calculus =
  (fold: (points: Point[], scale: number) => Value): Builder =>
  (spec, setting) => {
    const { name, context } = setting;
    const { input, unit } = optionsOf(spec, name, 'input unit?');
    needOneSortKey(setting);
    const scale = unit === undefined ? 1 : addUnits(0, unitOf(unit), 1, UTC);
    if (scale > addUnits(0, 'week', 1, UTC)) fail(5490710, "unit must be 'week' or smaller");
    const evaluate = compileExpression(input, context);
    return overPoints(
      setting,
      (root, key) => [coordinateOf(key, unit !== undefined, name), needNumber(evaluate(root), name, 14)],
      (points) => (points.length === 0 ? null : fold(points, scale)),
    );
  };

const slopeOf = (a: Point, b: Point): Numeric => divide(subtract(b[1], a[1]), subtract(b[0], a[0]));

const FRAMED: Readonly<Record<string, Builder>> = {
  $covariancePop: covariance(0),
  $covarianceSamp: covariance(1),
  $derivative: calculus((points, scale) => {
    const [first, last] = [points[0], points.at(-1)] as [Point, Point];
    return compareValues(first[0], last[0]) === 0 ? null : multiply(slopeOf(first, last), scale);
  }),
  $integral: calculus((points, scale) =>
    points.slice(1).reduce<Numeric>((area, [x, y], at) => {
      const before = points[at] as Point;
      return add(area, divide(multiply(subtract(x, before[0]), add(y, before[1])), 2 * scale));
    }, 0),
  ),
};

const ranking =
  (next: (rank: number, at: number, isTie: boolean) => number): Builder =>
  (spec, setting) => {
    optionsOf(spec, setting.name, '');
    needOneSortKey(setting);
    return function* (partition) {
      let rank = 0;
      let last: MaybeValue;
      for (let at = 0; at < partition.length; at++) {
        const key = yield* keyAt(partition, at);
        rank = next(rank, at, at > 0 && compareValues(last, key, setting.context.collation) === 0);
        last = key;
        yield rank;
      }
    };
  };

const linearFill: Builder = (spec, setting) => {
  needOneSortKey(setting);
  const evaluate = compileExpression(spec, setting.context);
  return function* (partition) {
    const isDate = (yield* keyAt(partition, 0)) instanceof DateTime;
    let known: Point | undefined;
    let last: MaybeValue;
    const gap: Numeric[] = [];
    for (let at = 0; at < partition.length; at++) {
      const [[key], root] = yield* partition.row(at);
      const [x, value] = [coordinateOf(key, isDate, setting.name), evaluate(root)];
      if (compareValues(last, key) === 0) fail(6050106, 'There can be no repeated values in the sort field');
      last = key;
      if (isNullish(value)) {
        gap.push(x);
        continue;
      }
      const point: Point = [x, needNumber(value, setting.name, 14)];
      for (const place of gap.splice(0))
        yield known ? add(known[1], multiply(slopeOf(known, point), subtract(place, known[0]))) : null;
      known = point;
      yield value;
    }
    yield* gap.map(() => null);
  };
};

const UNFRAMED: Readonly<Record<string, Builder>> = {
  $documentNumber: ranking((rank) => rank + 1),
  $rank: ranking((rank, at, isTie) => (isTie ? rank : at + 1)),
  $denseRank: ranking((rank, _, isTie) => (isTie ? rank : rank + 1)),
  $linearFill: linearFill,
  $shift: (spec, { name, context, sortBy }) => {
    const options = optionsOf(spec, name, 'output by default?');
    if (sortBy.size === 0) fail('FailedToParse', '$shift requires a sortBy');
    const [evaluate, by] = [compileExpression(options.output, context), needInteger(options.by, name, 9)];
    const fallback = compileExpression(options.default, context)(doc());
    return function* (partition) {
      for (let at = by; at < partition.length + by; at++) {
        const isInside = at >= 0 && at < partition.length;
        const value = isInside ? evaluate(yield* documentAt(partition, at)) : undefined;
        yield value === undefined ? (fallback ?? null) : value;
      }
    };
  },
  $locf: (spec, { context }) => {
    const evaluate = compileExpression(spec, context);
    return function* (partition) {
      let last: Value = null;
      for (let at = 0; at < partition.length; at++) {
        last = evaluate(yield* documentAt(partition, at)) ?? last;
        yield last;
      }
    };
  },
  $expMovingAvg: (spec, { name, context, sortBy }) => {
    const { input, N, alpha } = optionsOf(spec, name, 'input N? alpha?');
    const isValid = N === undefined ? toNumber(alpha) > 0 && toNumber(alpha) < 1 : alpha === undefined;
    if (!isValid || sortBy.size === 0)
      fail('FailedToParse', `${name} requires a sortBy, and either 'N' or an 'alpha' between 0 and 1`);
    const weight = N === undefined ? toNumber(alpha) : 2 / (needInteger(N, name, 9, 1, Infinity) + 1);
    const evaluate = compileExpression(input, context);
    return function* (partition) {
      let average: Numeric | null = null;
      for (let at = 0; at < partition.length; at++) {
        const value = evaluate(yield* documentAt(partition, at));
        if (isNumeric(value)) average = add(multiply(value, weight), multiply(average ?? value, 1 - weight));
        yield isNumeric(value) ? average : null;
      }
    };
  },
};

/** Compiles one field of the `output` of `$setWindowFields`. */
export function compileWindowFunction(field: Value, sortBy: Doc, context: Context): WindowFunction {
  const window = needDoc(field, 'A window function', 9).get('window');
  const [only, extra] = withPath(field, ['window'], undefined);
  if (!only || extra)
    fail('FailedToParse', 'An output field takes one window function and an optional window');
  const [name, spec] = only;
  const unframed = entryOf(UNFRAMED, name);
  if (unframed && window !== undefined) fail('FailedToParse', `${name} does not accept a 'window' field`);
  return (unframed ?? entryOf(FRAMED, name) ?? accumulating)(spec, { name, context, sortBy, window });
}
