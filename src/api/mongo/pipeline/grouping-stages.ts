import {
  compareValues,
  type Doc,
  doc,
  fail,
  heapSize,
  isDoc,
  keyOf,
  type MaybeValue,
  rankOf,
  unsupported,
  type Value,
  withPath,
} from '../bson/index.ts';
import {
  type Accumulator,
  type Context,
  compileExpression,
  type Expression,
  mismatch,
  needArray,
  needDoc,
  needInteger,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { countWhile, isOperatorDoc } from '../match/index.ts';
import { stageParts } from '../projection/index.ts';
import { compileGroupField } from './group-fields.ts';
import { type Keyed, orderBy, sortKeyed } from './sorting-stages.ts';
import {
  type Batches,
  blocking,
  inBatches,
  MemoryMeter,
  type StageBuilder,
  type StageBuilders,
} from './stage.ts';

/** The heap that a group, or one of its accumulators, takes before it holds any value. */
const GROUP_BYTES = 96;
const COUNT_OUTPUT = doc({ count: { $sum: 1 } });

/** Compiles accumulated fields into a function that groups documents by a key. */
function compileGrouping(spec: Doc, context: Context): (input: Batches, idOf: Expression) => Promise<Doc[]> {
  const fields = [...spec].map(([name, field]) => {
    if (!isDoc(field) || !isOperatorDoc(field))
      fail(40234, `The field '${name}' must be an accumulator object`);
    if (name.includes('.')) fail(40235, `The field name '${name}' cannot contain '.'`);
    if (name.startsWith('$')) fail(40236, `The field name '${name}' cannot be an operator name`);
    if (field.size > 1) fail(40238, `The field '${name}' must specify one accumulator`);
    const [operator, operand] = stageParts(field);
    if (Array.isArray(operand)) fail(40237, `The ${operator} accumulator is a unary operator`);
    return compileGroupField(operator, operand, context);
  });
  const names = [...spec.keys()];
  const { collation } = context;
  return async (input, idOf) => {
    const meter = new MemoryMeter('$group');
    const setting = { collation, hold: meter.hold };
    const groups = new Map<string, { id: Value; accumulators: Accumulator[] }>();
    for await (const batch of input) {
      for (const root of batch) {
        const id = idOf(root) ?? null;
        const key = keyOf(id, collation);
        let group = groups.get(key);
        if (group === undefined) {
          meter.reserve(heapSize(id) + key.length + GROUP_BYTES * (1 + fields.length));
          group = { id, accumulators: fields.map((field) => field.start(setting, id)) };
          groups.set(key, group);
        }
        for (let at = 0; at < fields.length; at++) group.accumulators[at]?.add(fields[at]?.input(root));
      }
    }
    return Array.from(groups.values(), ({ id, accumulators }) =>
      accumulators.reduce(
        (result, accumulator, at) => result.set(names[at] as string, accumulator.result()),
        doc({ _id: id }),
      ),
    );
  };
}

function needComputed(spec: MaybeValue, name: string, code: number): MaybeValue {
  return isOperatorDoc(spec) || (typeof spec === 'string' && spec.startsWith('$'))
    ? spec
    : mismatch(code, name, 'a $-prefixed path or an expression', spec);
}

const bucket: StageBuilder = (spec, context, { name }) => {
  const {
    groupBy,
    boundaries,
    default: other,
    output = COUNT_OUTPUT,
  } = optionsOf(spec, name, 'groupBy boundaries default? output?');
  const compare = (a: MaybeValue, b: MaybeValue): number => compareValues(a, b, context.collation);
  const constant = (value: Value): Value => {
    const result = compileExpression(value, context)(doc());
    return result === undefined ? mismatch(40191, name, 'constant values', value) : result;
  };
  const bounds = needArray(boundaries, name, 40200).map(constant);
  if (bounds.length < 2) fail(40192, "The $bucket 'boundaries' field must have at least 2 values");
  if (bounds.some((bound) => rankOf(bound) !== rankOf(bounds[0])))
    fail(40193, "All 'boundaries' of $bucket must have the same type");
  if (bounds.some((bound, at) => at > 0 && compare(bounds[at - 1], bound) >= 0))
    fail(40194, "The 'boundaries' of $bucket must be in ascending order");
  const bucketOf = (value: MaybeValue): MaybeValue => {
    const passed = countWhile(bounds, (bound) => compare(bound, value) <= 0);
    return passed < bounds.length ? bounds[passed - 1] : undefined;
  };
  const fallback = other === undefined ? undefined : constant(other);
  if (bucketOf(fallback) !== undefined)
    fail(40199, "The 'default' of $bucket must lie outside its boundaries");
  const keyed = compileExpression(needComputed(groupBy, name, 40202), context);
  const group = compileGrouping(needDoc(output, name, 40196), context);
  const idOf: Expression = (root) => {
    const id = bucketOf(keyed(root)) ?? fallback;
    return id === undefined
      ? fail(40066, '$bucket found a value outside its boundaries, and has no default')
      : id;
  };
  return blocking(context, async (input) =>
    (await group(input, idOf)).sort((a, b) => compare(a.get('_id'), b.get('_id'))),
  );
};

const bucketAuto: StageBuilder = (spec, context, { name }) => {
  const {
    groupBy,
    buckets,
    granularity,
    output = COUNT_OUTPUT,
  } = optionsOf(spec, name, 'groupBy buckets output? granularity?');
  if (granularity !== undefined) throw unsupported("The 'granularity' of $bucketAuto");
  const count = needInteger(buckets, name, 40243, 1);
  const order = orderBy(
    compileExpression(isDoc(groupBy) ? groupBy : needComputed(groupBy, name, 40239), context),
    context,
  );
  const group = compileGrouping(needDoc(output, name, 40244), context);
  return async function* (input) {
    const rows = await sortKeyed(input, order, context);
    const keyAt = (at: number): Value[] => (rows[Math.min(at, rows.length - 1)] as Keyed)[0];
    const size = Math.max(1, Math.round(rows.length / count));
    for (let from = 0, made = 1; from < rows.length; made++) {
      let end = made === count ? rows.length : from + size;
      while (end < rows.length && order.compare(keyAt(end - 1), keyAt(end)) === 0) end++;
      const id = doc({ min: keyAt(from)[0], max: keyAt(end)[0] });
      yield await group(
        inBatches(
          rows.slice(from, end).map((row) => row[1]),
          context,
        ),
        () => id,
      );
      from = end;
    }
  };
};

export const GROUPING_STAGES: StageBuilders = {
  $group: (spec, context, { name }) => {
    const id = needDoc(spec, name, 15947).get('_id');
    if (id === undefined) fail(15955, 'a group specification must include an _id');
    const group = compileGrouping(withPath(spec, ['_id'], undefined), context);
    const idOf = compileExpression(id, context);
    return blocking(context, (input) => group(input, idOf));
  },
  $count: (spec, context, { name }) => {
    const field = needString(spec, name, 40156) || fail(40157, 'the count field must be a non-empty string');
    if (field.startsWith('$')) fail(40158, 'the count field cannot be a $-prefixed path');
    if (field.includes('.')) fail(40160, "the count field cannot contain '.'");
    return blocking(context, async (input) => {
      let count = 0;
      for await (const batch of input) count += batch.length;
      return count === 0 ? [] : [doc().set(field, count)];
    });
  },
  $sortByCount: (spec, context, { name, nested }) =>
    nested(
      [
        doc({ $group: { _id: needComputed(spec, name, 40148), count: { $sum: 1 } } }),
        doc({ $sort: { count: -1 } }),
      ],
      context,
    ),
  $bucket: bucket,
  $bucketAuto: bucketAuto,
};
