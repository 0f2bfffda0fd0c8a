import {
  compareValues,
  type Doc,
  doc,
  double,
  fail,
  type MaybeValue,
  toNumber,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  type Context,
  compileExpression,
  type Expression,
  fieldPath,
  needDoc,
  needInteger,
  needNumber,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileNearness, compileSort, type SortOrder } from '../match/index.ts';
import { limitOf } from './leading-stages.ts';
import { sortKeyed } from './sorter.ts';
import {
  expanding,
  matching,
  type PipelineContext,
  type Stage,
  type StageBuilder,
  type StageBuilders,
} from './stage.ts';

/** The ascending order of a computed value. */
export function orderBy(evaluate: Expression, context: Context): SortOrder {
  return {
    keyOf: (root) => [evaluate(root) ?? null],
    compare: (a, b) => compareValues(a[0], b[0], context.collation),
  };
}

/** A stage that sorts stably. Only its first `limit` documents are guaranteed; later ones may be dropped. */
export function sorting(order: SortOrder, context: PipelineContext, limit?: number): Stage {
  return async function* (input) {
    for await (const rows of sortKeyed(input, order, context, limit)) yield rows.map((row) => row[1]);
  };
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
  const bounds = [options.near, options.minDistance, options.maxDistance].map((value) =>
    compileExpression(value, context),
  );
  const factor = toNumber(options.distanceMultiplier ?? 1);
  if (!(factor >= 0)) fail('BadValue', 'distanceMultiplier must be a non-negative number');
  const distanceParts = pathOf(options.distanceField);
  const locationParts = options.includeLocs === undefined ? undefined : pathOf(options.includeLocs);
  const filter = matching(options.query ?? doc(), context);
  const measure = (nearness: ReturnType<typeof compileNearness>) =>
    expanding(context, (root) => {
      const found = nearness.nearest(root);
      if (found === undefined) return [];
      const measured = withPath(root, distanceParts, double(found.distance * factor));
      return [locationParts ? withPath(measured, locationParts, found.location) : measured];
    });
  const sort = sorting(
    orderBy((root) => valueAtPath(root, distanceParts), context),
    context,
    limitOf(following as Doc[]),
  );
  return (input) => {
    // Evaluate only now: `$lookup` first compiles its pipeline without the values of its variables.
    const [near, minDistance, maxDistance] = bounds.map((bound) => bound(doc()));
    const nearness = compileNearness(pathOf(key), { ...options, near, minDistance, maxDistance });
    return context.isByDistance ? measure(nearness)(input) : sort(measure(nearness)(filter(input)));
  };
};

export const SORTING_STAGES: StageBuilders = {
  $sort: (spec, context, { name, following }) => {
    const keys = needDoc(spec, name, 15973);
    if (keys.size === 0) fail(15976, '$sort stage must have at least one sort key');
    return sorting(compileSort(keys, context), context, limitOf(following as Doc[]));
  },
  $sample: (spec, context, { name }) => {
    const given = needNumber(optionsOf(spec, name, 'size').size, name, 28746);
    const size = needInteger(given, name, 28747, 0, Infinity);
    return sorting(
      orderBy(() => context.random(), context),
      context,
      size,
    );
  },
  $geoNear: geoNear,
};
