import {
  compareValues,
  DateTime,
  type Doc,
  doc,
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
import { countWhile } from '../match/index.ts';
import { compileGroupField } from './group-fields.ts';
import { MemoryMeter } from './stage.ts';

/** The documents of one partition in order, with their sort keys. */
export interface Partition {
  readonly documents: Doc[];
  readonly keys: Value[];
}

/** Gives the value for each document of a partition in turn. */
export type WindowFunction = (partition: Partition) => Iterable<Value>;

/** What a window function is compiled with. */
interface Setting {
  readonly name: string;
  readonly context: Context;
  readonly sortBy: Doc;
  readonly window: MaybeValue;
}

type Builder = (spec: Value, setting: Setting) => WindowFunction;
type Frame = (partition: Partition, at: number) => [from: number, end: number];

function needOneSortKey({ name, sortBy }: Setting): void {
  if (sortBy.size !== 1) fail(5371602, `${name} requires a sortBy with exactly one field`);
}

/** A date or a number as a place on an axis. */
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
    return ({ keys }, at) => [Math.max(0, at + low), Math.max(0, Math.min(keys.length, at + high + 1))];
  }
  needOneSortKey(setting);
  if (toNumber([...setting.sortBy.values()][0]) !== 1)
    fail(8947401, 'Range-based bounds require an ascending sortBy');
  const placeOf = (key: MaybeValue): number =>
    toNumber(coordinateOf(key, unit !== undefined, 'A range window'));
  return ({ keys }, at) => {
    const place = placeOf(keys[at]);
    const [least = 0, most = 0] = bounds.map((by) =>
      unit && Number.isFinite(by) ? addUnits(place, unitOf(unit), by, UTC) : place + by,
    );
    return [countWhile(keys, (key) => placeOf(key) < least), countWhile(keys, (key) => placeOf(key) <= most)];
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
    for (const at of partition.documents.keys()) {
      const [from, end] = frame(partition, at);
      if (from !== first) [accumulator, first, next] = [start(), from, from];
      while (next < end) accumulator.add(field.input(partition.documents[next++] as Doc));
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
    const points = partition.documents.map((root, at) => pointOf(root, partition.keys[at]));
    for (const at of points.keys())
      yield fold(points.slice(...frame(partition, at)).filter((point) => point !== undefined));
  };
}

const covariance =
  (lostDegrees: number): Builder =>
  (spec, setting) => {
    const input = compileExpression(spec, setting.context);
    const pointOf = (root: Doc): Point | undefined => {
      const [x, y] = [input(root)].flat();
      return isNumeric(x) && isNumeric(y) ? [x, y] : undefined;
    };
    return overPoints(setting, pointOf, (points) => {
      if (points.length <= lostDegrees) return null;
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
    return function* ({ keys }) {
      let rank = 0;
      for (const [at, key] of keys.entries()) {
        rank = next(rank, at, at > 0 && compareValues(keys[at - 1], key, setting.context.collation) === 0);
        yield rank;
      }
    };
  };

const linearFill: Builder = (spec, setting) => {
  needOneSortKey(setting);
  const evaluate = compileExpression(spec, setting.context);
  return function* ({ documents, keys }) {
    let known: Point | undefined;
    const gap: Numeric[] = [];
    for (const [at, root] of documents.entries()) {
      const [x, value] = [coordinateOf(keys[at], keys[0] instanceof DateTime, setting.name), evaluate(root)];
      if (compareValues(keys[at - 1], keys[at]) === 0)
        fail(6050106, 'There can be no repeated values in the sort field');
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
    return function* ({ documents }) {
      for (const at of documents.keys()) {
        const root = documents[at + by];
        yield (root ? evaluate(root) : fallback) ?? null;
      }
    };
  },
  $locf: (spec, { context }) => {
    const evaluate = compileExpression(spec, context);
    return function* ({ documents }) {
      let last: Value = null;
      for (const root of documents) {
        last = evaluate(root) ?? last;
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
    return function* ({ documents }) {
      let average: Numeric | null = null;
      for (const root of documents) {
        const value = evaluate(root);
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
