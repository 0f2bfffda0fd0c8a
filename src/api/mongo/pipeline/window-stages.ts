/** The stages that work on sorted partitions of their input: `$setWindowFields`, `$fill` and `$densify`. */
import {
  compareValues,
  DateTime,
  type Doc,
  doc,
  fail,
  isNullish,
  isNumeric,
  MAX_KEY,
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
  fieldPath,
  needArray,
  needDoc,
  needInteger,
  needString,
  optionsOf,
  UTC,
  unitOf,
} from '../expression/index.ts';
import { compileSort, type SortOrder } from '../match/index.ts';
import type { Keyed } from './row-file.ts';
import { sortKeyed } from './sorter.ts';
import { orderBy } from './sorting-stages.ts';
import { Spool } from './spool.ts';
import {
  type Batches,
  batched,
  Output,
  type PipelineContext,
  type StageBuilder,
  type StageBuilders,
} from './stage.ts';
import { compileWindowFunction, coordinateOf } from './window-functions.ts';

/** The most documents that one `$densify` may generate. */
const GENERATED_MAX = 500_000;

/** Sorts the input, and splits it by an expression. A partition is closed when the next is asked for. */
function compilePartitioning(
  name: string,
  partitionBy: MaybeValue,
  sortBy: Doc,
  context: PipelineContext,
): (input: Batches) => AsyncIterable<Spool> {
  const [outer, inner] = [
    orderBy(compileExpression(partitionBy, context), context),
    compileSort(sortBy, context),
  ];
  const order: SortOrder = {
    keyOf: (root) => [...outer.keyOf(root), inner.keyOf(root)],
    compare: (a, b) => outer.compare(a, b) || inner.compare(a[1] as Value[], b[1] as Value[]),
  };
  return async function* (input) {
    let partition = new Spool(name, context);
    let previous: Value[] | undefined;
    try {
      for await (const rows of sortKeyed(input, order, context)) {
        for (const [key, root] of rows) {
          if (Array.isArray(key[0]))
            fail('TypeMismatch', 'An expression used to partition cannot evaluate to an array');
          if (previous && outer.compare(previous, key) !== 0) {
            yield partition;
            await partition.close();
            partition = new Spool(name, context);
          }
          const adding = partition.add([[(key[1] as Value[])[0] ?? null], root]);
          if (adding !== undefined) await adding;
          previous = key;
        }
      }
      if (previous) yield partition;
    } finally {
      await partition.close();
    }
  };
}

const setWindowFields: StageBuilder = (spec, context, { name }) => {
  const options = optionsOf(spec, name, 'partitionBy? sortBy? output');
  const sortBy = needDoc(options.sortBy ?? doc(), 'sortBy', 14);
  const split = compilePartitioning(name, options.partitionBy, sortBy, context);
  const outputs = [...needDoc(options.output, 'output', 14)].map(([path, field]) => ({
    parts: fieldPath(path),
    run: compileWindowFunction(field, sortBy, context),
  }));
  return async function* (input) {
    const output = new Output(context);
    for await (const partition of split(input)) {
      const columns = outputs.map(({ parts, run }) => ({ parts, values: run(partition) }));
      for await (const rows of partition.pages())
        for (const [, root] of rows) {
          let result = root;
          for (const { parts, values } of columns) {
            let { value } = values.next();
            for (; value instanceof Promise; { value } = values.next()) await value;
            result = withPath(result, parts, value as Value);
          }
          if (output.add(root, result)) yield* output.flush();
        }
    }
    yield* output.flush();
  };
};

const pathsIn = (fields: MaybeValue): string[][] =>
  needArray(fields ?? [], 'partitionByFields', 14).map((path) =>
    fieldPath(needString(path, 'partitionByFields', 14)),
  );
const partitionByPaths = (paths: string[][]): Doc =>
  doc({ values: paths.map((parts) => `$${parts.join('.')}`) });

const fill: StageBuilder = (spec, context, { name, nested }) => {
  const { partitionBy, partitionByFields, sortBy, output } = optionsOf(
    spec,
    name,
    'partitionBy? partitionByFields? sortBy? output',
  );
  if (partitionBy !== undefined && partitionByFields !== undefined)
    fail(6050204, "Only one of 'partitionBy' and 'partitionByFields' can be specified in $fill");
  const [windowed, constant] = [doc(), doc()];
  for (const [path, field] of needDoc(output, 'output', 14)) {
    const { value, method } = optionsOf(field, name, 'value? method?');
    if ((value === undefined) === (method === undefined))
      fail(6050203, "$fill needs exactly one of 'value' and 'method'");
    if (method === undefined) constant.set(path, doc({ $ifNull: [`$${path}`, value] }));
    else if (method === 'locf') windowed.set(path, doc({ $locf: `$${path}` }));
    else if (method === 'linear') windowed.set(path, doc({ $linearFill: `$${path}` }));
    else fail(6050202, "The method of $fill must be 'locf' or 'linear'");
  }
  const $setWindowFields = {
    partitionBy: partitionBy ?? partitionByPaths(pathsIn(partitionByFields)),
    sortBy,
    output: windowed,
  };
  return nested(
    [...(windowed.size > 0 ? [doc({ $setWindowFields })] : []), doc({ $set: constant })],
    context,
  );
};

/** The `range` of `$densify`: its bounds, a check of a value's type, and the next value. */
function densifyRange(spec: MaybeValue) {
  const { step, unit, bounds } = optionsOf(spec, 'range', 'step unit? bounds');
  if (!isNumeric(step) || !(toNumber(step) > 0))
    fail(5733401, 'The step of $densify must be a positive number');
  const period =
    unit === undefined ? undefined : { unit: unitOf(unit), count: needInteger(step, 'step', 6586400) };
  const check = (value: MaybeValue): Numeric => coordinateOf(value, period !== undefined, '$densify');
  if (bounds !== 'full' && bounds !== 'partition') {
    const ends = needArray(bounds, 'bounds', 5946802).map(check);
    if (ends.length !== 2 || compareValues(ends[0], ends[1]) > 0)
      fail(5733402, 'The bounds of $densify must be two ascending values');
  }
  const next = (value: MaybeValue): Value =>
    period
      ? new DateTime(addUnits(toNumber(check(value)), period.unit, period.count, UTC))
      : add(check(value), step);
  return { bounds, check, next };
}

const densify: StageBuilder = (spec, context, { name }) => {
  const { field, partitionByFields, range } = optionsOf(spec, name, 'field partitionByFields? range');
  const [parts, paths] = [fieldPath(needString(field, name, 14)), pathsIn(partitionByFields)];
  const { bounds, check, next } = densifyRange(range);
  if (bounds === 'partition' && paths.length === 0)
    fail(5733408, "The bounds 'partition' require partitionByFields");
  const split = compilePartitioning(name, partitionByPaths(paths), doc().set(parts.join('.'), 1), context);
  const widen = (ends: MaybeValue[], root: Doc): void => {
    const value = valueAtPath(root, parts);
    if (isNullish(value)) return;
    check(value);
    if (ends[0] === undefined || compareValues(value, ends[0]) < 0) ends[0] = value;
    if (ends[1] === undefined || compareValues(value, ends[1]) > 0) ends[1] = value;
  };
  async function* densified(input: Batches): AsyncGenerator<Doc> {
    const full: MaybeValue[] = [];
    async function* measured(): Batches {
      for await (const batch of input) {
        for (const root of batch) widen(full, root);
        yield batch;
      }
    }
    let generated = 0;
    async function* filled(
      rows: AsyncIterable<Keyed> | Keyed[],
      [low, high]: MaybeValue[],
    ): AsyncGenerator<Doc> {
      const isInside = (value: Value): boolean =>
        compareValues(value, high) < (Array.isArray(bounds) ? 0 : 1);
      let seed: Doc | undefined;
      let place = low;
      function* upTo(value: MaybeValue): Generator<Doc> {
        for (
          ;
          place !== undefined && isInside(place) && compareValues(place, value) <= 0;
          place = next(place)
        ) {
          if (++generated > GENERATED_MAX) fail(5897900, `$densify can fill at most ${GENERATED_MAX} steps`);
          if (compareValues(place, value) < 0) yield withPath(seed ?? doc(), parts, place);
        }
      }
      for await (const [, root] of rows) {
        seed ??= paths.reduce((made, path) => withPath(made, path, valueAtPath(root, path)), doc());
        yield* upTo(valueAtPath(root, parts));
        yield root;
      }
      yield* upTo(MAX_KEY);
    }
    let isEmpty = true;
    for await (const partition of split(measured())) {
      isEmpty = false;
      const own: MaybeValue[] = [];
      if (bounds === 'partition') for await (const [, root] of partition.rows()) widen(own, root);
      yield* filled(partition.rows(), Array.isArray(bounds) ? bounds : bounds === 'full' ? full : own);
    }
    if (isEmpty && Array.isArray(bounds)) yield* filled([], bounds);
  }
  return (input) => batched(densified(input), context);
};

export const WINDOW_STAGES: StageBuilders = {
  $setWindowFields: setWindowFields,
  $fill: fill,
  $densify: densify,
};
