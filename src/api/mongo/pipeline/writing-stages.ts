import {
  compareValues,
  type Doc,
  doc,
  fail,
  isDoc,
  isNullish,
  MongoError,
  show,
  unsupported,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  type Context,
  compileLet,
  entryOf,
  fieldPath,
  type Named,
  needDoc,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileReshapes } from '../projection/index.ts';
import { Spool } from './spool.ts';
import {
  batched,
  blocking,
  type MergeRules,
  type StageBuilder,
  type StageBuilders,
  targetOf,
} from './stage.ts';

/**
 * Implements `whenMatched`: the document to store in place of `stored`, or undefined to leave it unchanged.
 */
type Resolution = (stored: Doc, result: Doc, on: readonly string[][]) => Doc | undefined;

const RESOLUTIONS: Readonly<Record<string, Resolution>> = {
  merge: (stored, result) => new Map([...stored, ...result]),
  replace: (_, result) => result,
  keepExisting: () => undefined,
  fail(stored, _, on) {
    const keyPattern = new Map(on.map((parts) => [parts.join('.'), 1]));
    const keyValue = new Map(on.map((parts) => [parts.join('.'), valueAtPath(stored, parts) ?? null]));
    const message = `E11000 duplicate key error: $merge matched { _id: ${show(stored.get('_id'))} }`;
    throw new MongoError('DuplicateKey', message, doc({ keyPattern, keyValue }));
  },
};

function resolutionOf({ whenMatched = 'merge', let: declared }: Named, context: Context): Resolution {
  if (Array.isArray(whenMatched)) {
    const variablesOf = compileLet(declared, context);
    return (stored, result) =>
      compileReshapes(whenMatched, { ...context, variables: variablesOf(result).set('new', result) })(stored);
  }
  if (declared !== undefined) fail(51199, "$merge takes 'let' only if 'whenMatched' is a pipeline");
  return (
    entryOf(RESOLUTIONS, needString(whenMatched, 'whenMatched', 51191)) ??
    fail('BadValue', `${show(whenMatched)} is not a valid value of 'whenMatched'`)
  );
}

function mergeFilter(result: Doc, paths: string[][]): Doc | undefined {
  const filter = doc();
  for (const parts of paths) {
    const [path, value] = [parts.join('.'), valueAtPath(result, parts)];
    if (path === '_id' && value === undefined) return undefined;
    if ((isNullish(value) && path !== '_id') || Array.isArray(value))
      fail(51132, `$merge: the 'on' field '${path}' cannot be missing, null or an array`);
    filter.set(path, doc({ $eq: value }));
  }
  return filter;
}

function keepingId(stored: Doc, resolved: Doc | undefined): Doc | undefined {
  const id = stored.get('_id') as Value;
  if (resolved?.has('_id') && compareValues(resolved.get('_id'), id) !== 0)
    fail('ImmutableField', "$merge would modify the immutable field '_id'");
  return resolved && new Map([['_id', id], ...resolved]);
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
  const resolve = resolutionOf(options, context);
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
    filterOf: (result) => mergeFilter(result, paths),
    whenMatched: (stored, result) => keepingId(stored, resolve(stored, result, paths)),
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
