/**
 * The window functions of `$setWindowFields`. A partition may have spilled to disk, so each function is a
 * generator that yields a promise whenever it must wait for a read, or for other requests.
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
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  add,
  addUnits,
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
import type { Keyed } from './row-file.ts';
import {
  type Curve,
  covariance,
  curve,
  type Point,
  ranked,
  SLIDING,
  type Sliding,
} from './sliding-windows.ts';
import type { Paged, Spool } from './spool.ts';
import { MemoryMeter, type PipelineContext } from './stage.ts';

/** The documents of one partition in order. The key of each is the value of its first sort field. */
export type Partition = Pick<Spool, 'length' | 'row'>;

/** Gives the value for each document of a partition in turn, and a promise where it waits for the disk. */
export type WindowFunction = (partition: Partition) => Generator<Value | Promise<void>, void, void>;

function* keyAt(partition: Partition, at: number): Paged<MaybeValue> {
  return (yield* partition.row(at))[0][0];
}

/** Runs a step of the `Evaluator` on a row. */
function* inputAt<T>(
  partition: Partition,
  at: number,
  step: (row: Keyed) => T,
  context: PipelineContext,
): Paged<T> {
  let result = context.evaluator.run(step, yield* partition.row(at));
  if (result instanceof Promise)
    yield result.then((value) => {
      result = value;
    });
  return result as T;
}

/** Compiles an expression to a function that evaluates it for a row. */
function compileInput(
  spec: MaybeValue,
  context: PipelineContext,
): (partition: Partition, at: number) => Paged<MaybeValue> {
  const expression = compileExpression(spec, context);
  const step = (row: Keyed): MaybeValue => expression(row[1]);
  return (partition, at) => inputAt(partition, at, step, context);
}

/** What a window function is compiled with. */
interface Setting {
  readonly name: string;
  readonly context: PipelineContext;
  readonly sortBy: Doc;
  readonly window: MaybeValue;
}

type Builder = (spec: Value, setting: Setting) => WindowFunction;
type Bounds = readonly [from: number, end: number];
/**
 * Computes the window of the document at `at`. The search starts from `last`, the previous document's window.
 */
type Frame = (partition: Partition, at: number, last: Bounds) => Bounds | Paged<Bounds>;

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

/** Moves an aggregate along a partition. With `edge`, it gets only a window's first or last rows. */
function sliding<Input>(
  setting: Setting,
  inputOf: (row: Keyed) => Input,
  start: () => Sliding<Input>,
  edge?: () => number,
): WindowFunction {
  const frame = compileFrame(setting);
  return function* (partition) {
    const taken = edge?.() ?? Infinity;
    let [aggregate, first, next] = [start(), 0, 0];
    let bounds: Bounds = [0, 0];
    let result: MaybeValue;
    for (let at = 0; at < partition.length; at++) {
      const found = frame(partition, at, bounds);
      bounds = 'next' in found ? yield* found : found;
      const from = taken < 0 ? Math.max(bounds[0], bounds[1] + taken) : bounds[0];
      const end = Math.max(from, Math.min(bounds[1], from + Math.abs(taken)));
      if (from !== first || end !== next) result = undefined;
      // A range of months can move backwards at the end of a month.
      if (from < first || end < next || (from > first && (from >= next || !aggregate.remove)))
        [aggregate, first, next] = [start(), from, from];
      for (; first < from; first++) aggregate.remove?.();
      while (next < end) aggregate.add(yield* inputAt(partition, next++, inputOf, setting.context));
      if (result === undefined) result = aggregate.result();
      yield result;
    }
  };
}

/** An accumulator of `$group`. */
const accumulating: Builder = (spec, setting) => {
  const { name, context, window } = setting;
  if (name === '$accumulator') fail('FailedToParse', `Unrecognized window function, ${name}`);
  const field = compileGroupField(name, spec, context);
  const [low = 'unbounded'] = [valueAtPath(window, ['documents']) ?? valueAtPath(window, ['range'])].flat();
  // A window that only grows need not keep its inputs. A percentile keeps them anyway.
  const slides = low !== 'unbounded' || name === '$median' || name === '$percentile';
  const start = (): Sliding => {
    const own = { collation: context.collation, hold: new MemoryMeter(name).hold };
    if (slides && field.ranking) return ranked(field.ranking(), own.hold);
    return (slides && entryOf(SLIDING, name)?.(own)) || field.start(own, null);
  };
  return sliding(setting, (row) => field.input(row[1]), start, field.edge);
};

const covarying =
  (lostDegrees: number): Builder =>
  (spec, setting) => {
    const input = compileExpression(spec, setting.context);
    const pointOf = ([, root]: Keyed): Point | undefined => {
      const pair = input(root);
      const [x, y] = Array.isArray(pair) ? pair : [];
      return isNumeric(x) && isNumeric(y) ? [x, y] : undefined;
    };
    return sliding(setting, pointOf, () => covariance(lostDegrees));
  };

/** A function of `input` over the sort key; `scale` is the length of its `unit`. */
const calculus =
  (fold: (curve: Curve, scale: number) => Value): Builder =>
  (spec, setting) => {
    const { name, context } = setting;
    const { input, unit } = optionsOf(spec, name, 'input unit?');
    needOneSortKey(setting);
    const scale = unit === undefined ? 1 : addUnits(0, unitOf(unit), 1, UTC);
    if (scale > addUnits(0, 'week', 1, UTC)) fail(5490710, "unit must be 'week' or smaller");
    const evaluate = compileExpression(input, context);
    return sliding(
      setting,
      ([[key], root]): Point => [
        coordinateOf(key, unit !== undefined, name),
        needNumber(evaluate(root), name, 14),
      ],
      () => curve(scale, (whole) => fold(unit === undefined ? whole : withDoubleArea(whole), scale)),
    );
  };

/** An area over time is never an integer, even if it has only one point. */
const withDoubleArea = (whole: Curve): Curve => ({ ...whole, area: add(whole.area, double(0)) });

const slopeOf = (a: Point, b: Point): Numeric => divide(subtract(b[1], a[1]), subtract(b[0], a[0]));

const FRAMED: Readonly<Record<string, Builder>> = {
  $covariancePop: covarying(0),
  $covarianceSamp: covarying(1),
  $derivative: calculus(({ first, last }, scale) =>
    compareValues(first[0], last[0]) === 0 ? null : multiply(slopeOf(first, last), scale),
  ),
  $integral: calculus(({ area }) => area),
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
  const evaluate = compileInput(spec, setting.context);
  return function* (partition) {
    const isDate = (yield* keyAt(partition, 0)) instanceof DateTime;
    let known: Point | undefined;
    let last: MaybeValue;
    const gap: Numeric[] = [];
    for (let at = 0; at < partition.length; at++) {
      const key = yield* keyAt(partition, at);
      const [x, value] = [coordinateOf(key, isDate, setting.name), yield* evaluate(partition, at)];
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
    const [evaluate, by] = [compileInput(options.output, context), needInteger(options.by, name, 9)];
    const fallback = compileExpression(options.default, context)(doc());
    return function* (partition) {
      for (let at = by; at < partition.length + by; at++) {
        const isInside = at >= 0 && at < partition.length;
        const value = isInside ? yield* evaluate(partition, at) : undefined;
        yield value === undefined ? (fallback ?? null) : value;
      }
    };
  },
  $locf: (spec, { context }) => {
    const evaluate = compileInput(spec, context);
    return function* (partition) {
      let last: Value = null;
      for (let at = 0; at < partition.length; at++) {
        last = (yield* evaluate(partition, at)) ?? last;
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
    const evaluate = compileInput(input, context);
    return function* (partition) {
      let average: Numeric | null = null;
      for (let at = 0; at < partition.length; at++) {
        const value = yield* evaluate(partition, at);
        if (isNumeric(value)) average = add(multiply(value, weight), multiply(average ?? value, 1 - weight));
        yield isNumeric(value) ? average : null;
      }
    };
  },
};

/** Compiles one field of the `output` of `$setWindowFields`. */
export function compileWindowFunction(field: Value, sortBy: Doc, context: PipelineContext): WindowFunction {
  const window = needDoc(field, 'A window function', 9).get('window');
  const [only, extra] = withPath(field, ['window'], undefined);
  if (!only || extra)
    fail('FailedToParse', 'An output field takes one window function and an optional window');
  const [name, spec] = only;
  const unframed = entryOf(UNFRAMED, name);
  if (unframed && window !== undefined) fail('FailedToParse', `${name} does not accept a 'window' field`);
  return (unframed ?? entryOf(FRAMED, name) ?? accumulating)(spec, { name, context, sortBy, window });
}
