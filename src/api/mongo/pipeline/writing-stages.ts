import {
  type Doc,
  doc,
  fail,
  isDoc,
  isNullish,
  show,
  unsupported,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import { compileLet, fieldPath, type Named, needDoc, needString, optionsOf } from '../expression/index.ts';
import { Spool } from './spool.ts';
import {
  batched,
  blocking,
  type MergeRules,
  type StageBuilder,
  type StageBuilders,
  targetOf,
} from './stage.ts';

function whenMatchedOf({ whenMatched = 'merge', let: declared }: Named): MergeRules['whenMatched'] {
  if (Array.isArray(whenMatched)) return whenMatched;
  if (declared !== undefined) fail(51199, "$merge takes 'let' only if 'whenMatched' is a pipeline");
  const given = needString(whenMatched, 'whenMatched', 51191);
  return (
    (['merge', 'replace', 'keepExisting', 'fail'] as const).find((mode) => mode === given) ??
    fail('BadValue', `${show(whenMatched)} is not a valid value of 'whenMatched'`)
  );
}

function mergeFilter(result: Doc, paths: string[][]): Doc {
  const filter = doc();
  for (const parts of paths) {
    const [path, value] = [parts.join('.'), valueAtPath(result, parts)];
    if ((isNullish(value) && path !== '_id') || Array.isArray(value))
      fail(51132, `$merge: the 'on' field '${path}' cannot be missing, null or an array`);
    filter.set(path, doc({ $eq: value }));
  }
  return filter;
}

const merge: StageBuilder = (spec, context, { name }) => {
  const options = optionsOf(
    isDoc(spec) ? spec : doc({ into: spec }),
    name,
    'into on? let? whenMatched? whenNotMatched?',
  );
  const { on = '_id', whenNotMatched = 'insert' } = options;
  const target = targetOf(options.into, name);
  const paths = [on].flat().map((path) => fieldPath(needString(path, "'on' of $merge", 51186)));
  if (paths.length === 0) fail(51187, "'on' of $merge must name at least one field");
  if (!['insert', 'discard', 'fail'].includes(whenNotMatched as string))
    fail('BadValue', `${show(whenNotMatched)} is not a valid value of 'whenNotMatched'`);
  const whenMatched = whenMatchedOf(options);
  const declaredOf = compileLet(options.let, context);
  if (!context.merge) throw unsupported('$merge in this command');
  if (
    context.canMergeOn?.(
      target,
      paths.map((parts) => parts.join('.')),
    ) === false
  )
    fail(51183, 'Cannot find index to verify that join fields will be unique');
  const rules: MergeRules = {
    context,
    isById: paths.some((parts) => parts.join('.') === '_id'),
    on: paths,
    filterOf: (result) => mergeFilter(result, paths),
    whenMatched,
    variablesOf: (result) => declaredOf(result).set('new', result),
    whenNotMatched: whenNotMatched as MergeRules['whenNotMatched'],
  };
  return blocking(context, async (input) => {
    // The input is read first, so that a pipeline never reads its own writes.
    const spool = new Spool(name, { ...context, allowsDiskUse: true });
    async function* results(): AsyncGenerator<Doc> {
      for await (const [, result] of spool.rows()) yield result;
    }
    try {
      for await (const batch of input) for (const result of batch) await spool.add([[], result]);
      for await (const batch of batched(results(), context)) {
        await context.merge?.(target, batch, rules);
        context.noteProgress?.();
      }
    } finally {
      await spool.close();
    }
    return [];
  });
};

export const WRITING_STAGES: StageBuilders = {
  $merge: merge,
  $out: (spec, context, { name }) => {
    const series = isDoc(spec) ? spec.get('timeseries') : undefined;
    const timeseries = series === undefined ? undefined : needDoc(series, name, 14);
    const target = targetOf(timeseries ? withPath(spec, ['timeseries'], undefined) : spec, name);
    if (!context.replaceAll) throw unsupported('$out in this command');
    return blocking(context, async (input) => {
      await context.replaceAll?.(target, input, timeseries);
      return [];
    });
  },
};
