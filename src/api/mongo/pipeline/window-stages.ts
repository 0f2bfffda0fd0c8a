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
import { orderBy, sortKeyed } from './sorting-stages.ts';
import {
  type Batches,
  expanding,
  inBatches,
  type PipelineContext,
  type StageBuilder,
  type StageBuilders,
} from './stage.ts';
import { compileWindowFunction, coordinateOf, type Partition } from './window-functions.ts';

/** Documents that one `$densify` may make. */
const GENERATED_MAX = 500_000;

/** Sorts the input, and splits it by the value of an expression. */
function compilePartitioning(
  partitionBy: MaybeValue,
  sortBy: Doc,
  context: PipelineContext,
): (input: Batches) => Promise<Partition[]> {
  const [outer, inner] = [
    orderBy(compileExpression(partitionBy, context), context),
    compileSort(sortBy, context),
  ];
  const order: SortOrder = {
    keyOf: (root) => [...outer.keyOf(root), inner.keyOf(root)],
    compare: (a, b) => outer.compare(a, b) || inner.compare(a[1] as Value[], b[1] as Value[]),
  };
  return async (input) => {
    const partitions: Partition[] = [];
    let previous: Value[] | undefined;
    for (const [key, root] of await sortKeyed(input, order, context)) {
      if (Array.isArray(key[0]))
        fail('TypeMismatch', 'An expression used to partition cannot evaluate to an array');
      if (!previous || outer.compare(previous, key) !== 0) partitions.push({ documents: [], keys: [] });
      partitions.at(-1)?.documents.push(root);
      partitions.at(-1)?.keys.push((key[1] as Value[])[0] ?? null);
      previous = key;
    }
    return partitions;
  };
}

const setWindowFields: StageBuilder = (spec, context, { name }) => {
  const options = optionsOf(spec, name, 'partitionBy? sortBy? output');
  const sortBy = needDoc(options.sortBy ?? doc(), 'sortBy', 14);
  const split = compilePartitioning(options.partitionBy, sortBy, context);
  const outputs = [...needDoc(options.output, 'output', 14)].map(([path, field]) => ({
    parts: fieldPath(path),
    run: compileWindowFunction(field, sortBy, context),
  }));
  return async function* (input) {
    for (const partition of await split(input)) {
      const columns = outputs.map(({ parts, run }) => ({ parts, values: run(partition)[Symbol.iterator]() }));
      for (const root of partition.documents) {
        await context.pause();
        yield [
          columns.reduce((result, { parts, values }) => withPath(result, parts, values.next().value), root),
        ];
      }
    }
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
  const split = compilePartitioning(partitionByPaths(paths), doc().set(parts.join('.'), 1), context);
  const endsOf = (partitions: Partition[]): MaybeValue[] => {
    const keys = partitions
      .flatMap((partition) => partition.keys)
      .filter((key) => key !== null)
      .sort(compareValues);
    return [keys[0], keys.at(-1)];
  };
  function* densified(partitions: Partition[]): Generator<Doc> {
    const shared = bounds === 'full' ? endsOf(partitions) : bounds;
    let generated = 0;
    for (const partition of partitions.length > 0 ? partitions : [{ documents: [], keys: [] }]) {
      const [low, high] = Array.isArray(shared) ? shared : endsOf([partition]);
      const isInside = (value: Value): boolean =>
        compareValues(value, high) < (Array.isArray(bounds) ? 0 : 1);
      const seed = paths.reduce(
        (made, path) => withPath(made, path, valueAtPath(partition.documents[0], path)),
        doc(),
      );
      let place = low;
      for (const root of [...partition.documents, undefined]) {
        const value = root ? valueAtPath(root, parts) : MAX_KEY;
        if (root && !isNullish(value)) check(value);
        for (
          ;
          place !== undefined && isInside(place) && compareValues(place, value) <= 0;
          place = next(place)
        ) {
          if (++generated > GENERATED_MAX) fail(5897900, `$densify can fill at most ${GENERATED_MAX} steps`);
          if (compareValues(place, value) < 0) yield withPath(seed, parts, place);
        }
        if (root) yield root;
      }
    }
  }
  return (input) =>
    expanding(context, async () => densified(await split(input)))(inBatches([doc()], context));
};

export const WINDOW_STAGES: StageBuilders = {
  $setWindowFields: setWindowFields,
  $fill: fill,
  $densify: densify,
};
