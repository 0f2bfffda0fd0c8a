import {
  compareValues,
  type Doc,
  doc,
  fail,
  firstName,
  isDoc,
  isTruthy,
  type MaybeValue,
  rankOf,
  type Value,
  withPath,
} from '../bson/index.ts';
import {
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
import { checkRoundable, compileGranularity } from './granularity.ts';
import { type Group, Grouping } from './grouping.ts';
import { Sorter } from './sorter.ts';
import { orderBy, sorting } from './sorting-stages.ts';
import { batched, blocking, MemoryMeter, type StageBuilder, type StageBuilders } from './stage.ts';

const COUNT_OUTPUT = doc({ count: { $sum: 1 } });

function needComputed(spec: MaybeValue, name: string, code: number): MaybeValue {
  return isOperatorDoc(spec) || (typeof spec === 'string' && spec.startsWith('$'))
    ? spec
    : mismatch(code, name, 'a $-prefixed path or an expression', spec);
}

/** As in MongoDB, the only field of a key is null where it is missing. One of several is left out. */
function compileGroupKey(spec: Value, context: Context): Expression {
  const keyOf = compileExpression(spec, context);
  if (!isDoc(spec) || spec.size !== 1 || isOperatorDoc(spec)) return keyOf;
  return (root) => {
    const key = keyOf(root) as Doc;
    return key.size > 0 ? key : doc().set(firstName(spec), null);
  };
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
  const grouping = new Grouping(needDoc(output, name, 40196), context);
  const idOf: Expression = (root) => {
    const id = bucketOf(keyed(root)) ?? fallback;
    return id === undefined
      ? fail(40066, '$bucket found a value outside its boundaries, and has no default')
      : id;
  };
  const sort = sorting(
    orderBy((root) => root.get('_id'), context),
    context,
  );
  return (input) => sort(grouping.run(input, idOf));
};

const bucketAuto: StageBuilder = (spec, context, { name }) => {
  const {
    groupBy,
    buckets,
    granularity,
    output = COUNT_OUTPUT,
  } = optionsOf(spec, name, 'groupBy buckets output? granularity?');
  const round = granularity === undefined ? undefined : compileGranularity(granularity);
  const count = needInteger(buckets, name, 40243, 1);
  const order = orderBy(
    compileExpression(isDoc(groupBy) ? groupBy : needComputed(groupBy, name, 40239), context),
    context,
  );
  const grouping = new Grouping(needDoc(output, name, 40244), context);
  async function* filled(sorter: Sorter): AsyncGenerator<Doc> {
    const size = Math.max(1, Math.round(sorter.count / count));
    const resultOf = (group: Group, max: MaybeValue) =>
      grouping.resultOf({ ...group, id: new Map(group.id as Doc).set('max', max as Value) });
    /**
     * With a granularity, `limit` is the rounded boundary of a full bucket, which takes all values below it.
     */
    let open: { group: Group; length: number; limit?: MaybeValue } | undefined;
    let last: Value[] = [];
    let made = 0;
    for await (const rows of sorter.sorted()) {
      for (const [key, root] of rows) {
        const [value] = key;
        if (round) checkRoundable(value);
        const isFull =
          open !== undefined && open.length >= size && made < count && order.compare(last, key) !== 0;
        if (open && isFull && round) open.limit ??= round(last[0], 'up');
        if (!open || (isFull && (!round || compareValues(value, open.limit) >= 0))) {
          // Zero cannot be rounded up, so the next value gives the boundary.
          const boundary = isTruthy(open?.limit) ? open?.limit : (round?.(value, 'down') ?? value);
          if (open) yield resultOf(open.group, boundary);
          const setting = { collation: context.collation, hold: new MemoryMeter(name).hold };
          open = { group: grouping.start(doc({ min: boundary }), setting), length: 0 };
          made++;
        }
        const adding = grouping.add(open.group, await context.evaluator.run(grouping.inputsOf, root));
        if (adding !== undefined) await adding;
        open.length++;
        last = key;
      }
    }
    if (open) yield resultOf(open.group, round?.(last[0], 'up') ?? last[0]);
  }
  return async function* (input) {
    const sorter = new Sorter(name, order.compare, context);
    try {
      await sorter.addAll(input, order.keyOf);
      yield* batched(filled(sorter), context);
    } finally {
      await sorter.close();
    }
  };
};

export const GROUPING_STAGES: StageBuilders = {
  $group: (spec, context, { name }) => {
    const id = needDoc(spec, name, 15947).get('_id');
    if (id === undefined) fail(15955, 'a group specification must include an _id');
    const grouping = new Grouping(withPath(spec, ['_id'], undefined), context);
    const idOf = compileGroupKey(id, context);
    return (input) => grouping.run(input, idOf, isDoc(id) || Array.isArray(id));
  },
  $count: (spec, context, { name }) => {
    const field = needString(spec, name, 40156) || fail(40157, 'the count field must be a non-empty string');
    if (field.startsWith('$')) fail(40158, 'the count field cannot be a $-prefixed path');
    if (field.includes('\0')) fail(40159, 'the count field cannot contain a null byte');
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
