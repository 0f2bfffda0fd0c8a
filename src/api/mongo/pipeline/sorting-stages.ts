import { sortInTurns } from '../../../base/index.ts';
import {
  compareValues,
  type Doc,
  doc,
  double,
  fail,
  heapSize,
  type MaybeValue,
  toNumber,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  type Context,
  compileExpression,
  type Expression,
  entryOf,
  fieldPath,
  needDoc,
  needInteger,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileNearness, compileSort, type SortOrder } from '../match/index.ts';
import { RESHAPES, stageParts } from '../projection/index.ts';
import {
  type Batches,
  blocking,
  expanding,
  MemoryMeter,
  matching,
  type PipelineContext,
  type Stage,
  type StageBuilder,
  type StageBuilders,
} from './stage.ts';

/** A document and its sort key. */
export type Keyed = [key: Value[], document: Doc];

/** Sorts stably. With a `limit`, at most twice as many documents are held. */
export async function sortKeyed(
  input: Batches,
  order: SortOrder,
  context: PipelineContext,
  limit = Infinity,
): Promise<Keyed[]> {
  const meter = new MemoryMeter('Sort');
  let rows: Keyed[] = [];
  let cutoff: Value[] | undefined;
  const trim = async (): Promise<void> => {
    rows = await sortInTurns(
      rows,
      (a, b) => order.compare(a[0], b[0]),
      () => context.pause(),
    );
    for (const dropped of rows.splice(limit)) meter.reserve(-heapSize(dropped));
    cutoff = rows.at(-1)?.[0];
  };
  for await (const batch of input) {
    for (const document of batch) {
      const row: Keyed = [order.keyOf(document), document];
      if (cutoff && order.compare(row[0], cutoff) >= 0) continue;
      meter.hold(row);
      if (rows.push(row) >= 2 * limit) await trim();
    }
  }
  await trim();
  return rows;
}

/** The ascending order of a computed value. */
export function orderBy(evaluate: Expression, context: Context): SortOrder {
  return {
    keyOf: (root) => [evaluate(root) ?? null],
    compare: (a, b) => compareValues(a[0], b[0], context.collation),
  };
}

/** How many documents the following stages read at most. */
function demandOf(following: readonly Value[]): number {
  let skipped = 0;
  for (const [name, spec] of following.map(stageParts)) {
    if (name === '$limit') return skipped + toNumber(spec);
    if (name === '$skip') skipped += toNumber(spec);
    else if (!entryOf(RESHAPES, name)) break;
  }
  return Infinity;
}

function sorting(order: SortOrder, context: PipelineContext, limit: number): Stage {
  return blocking(context, async (input) =>
    (await sortKeyed(input, order, context, limit)).map((row) => row[1]),
  );
}

const geoNear: StageBuilder = (spec, context, { name, following }) => {
  const options = optionsOf(
    spec,
    name,
    'near distanceField spherical? minDistance? maxDistance? query? distanceMultiplier? includeLocs? key?',
  );
  const pathOf = (value: MaybeValue): string[] => fieldPath(needString(value, name, 14));
  const key =
    options.key ??
    context.geoField ??
    fail('IndexNotFound', '$geoNear requires a 2d or 2dsphere index, but none were found');
  const [near, minDistance, maxDistance] = [options.near, options.minDistance, options.maxDistance].map(
    (value) => compileExpression(value, context)(doc()),
  );
  const nearness = compileNearness(pathOf(key), { ...options, near, minDistance, maxDistance });
  const factor = toNumber(options.distanceMultiplier ?? 1);
  if (!(factor >= 0)) fail('BadValue', 'distanceMultiplier must be a non-negative number');
  const distanceParts = pathOf(options.distanceField);
  const locationParts = options.includeLocs === undefined ? undefined : pathOf(options.includeLocs);
  const filter = matching(options.query ?? doc(), context);
  const measure = expanding(context, (root) => {
    const found = nearness.nearest(root);
    if (found === undefined) return [];
    const measured = withPath(root, distanceParts, double(found.distance * factor));
    return [locationParts ? withPath(measured, locationParts, found.location) : measured];
  });
  const sort = sorting(
    orderBy((root) => valueAtPath(root, distanceParts), context),
    context,
    demandOf(following),
  );
  return (input) => sort(measure(filter(input)));
};

export const SORTING_STAGES: StageBuilders = {
  $sort: (spec, context, { name, following }) => {
    const keys = needDoc(spec, name, 15973);
    if (keys.size === 0) fail(15976, '$sort stage must have at least one sort key');
    return sorting(compileSort(keys, context), context, demandOf(following));
  },
  $sample: (spec, context, { name }) => {
    const size = needInteger(optionsOf(spec, name, 'size').size, name, 28747, 0, Infinity);
    return sorting(
      orderBy(() => context.random(), context),
      context,
      size,
    );
  },
  $geoNear: geoNear,
};
