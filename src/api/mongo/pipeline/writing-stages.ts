import {
  compareValues,
  type Doc,
  doc,
  fail,
  isDoc,
  isNullish,
  show,
  unsupported,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import {
  type Context,
  compileLet,
  entryOf,
  fieldPath,
  type Named,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { compileReshapes } from '../projection/index.ts';
import {
  blocking,
  gather,
  MemoryMeter,
  readMatching,
  type StageBuilder,
  type StageBuilders,
  targetOf,
} from './stage.ts';

/** What becomes of a stored document that a result matches; undefined leaves it as it is. */
type Resolution = (stored: Doc, result: Doc) => Doc | undefined;

const RESOLUTIONS: Readonly<Record<string, Resolution>> = {
  merge: (stored, result) => new Map([...stored, ...result]),
  replace: (_, result) => result,
  keepExisting: () => undefined,
  fail: (stored) =>
    fail('DuplicateKey', `E11000 duplicate key error: $merge matched { _id: ${show(stored.get('_id'))} }`),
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

/** The filter for the stored document that a result matches; undefined if the result has no `_id` yet. */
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
  if (!context.save) throw unsupported('$merge in this command');
  return blocking(context, async (input) => {
    // The input is read first, so that a pipeline never reads its own writes.
    for (const result of await gather(input, new MemoryMeter(name))) {
      await context.pause();
      const filter = mergeFilter(result, paths);
      const [stored, second] = filter
        ? await gather(readMatching(target, filter, context), new MemoryMeter(name))
        : [];
      if (second) fail(51183, "The 'on' fields of $merge match more than one document");
      if (!stored && whenNotMatched === 'fail')
        fail(13113, '$merge could not find a matching document in the target collection');
      if (!stored && whenNotMatched === 'insert') await context.save?.(target, result, true);
      const resolved = stored && resolve(stored, result);
      if (!stored || !resolved) continue;
      const id = stored.get('_id') as Value;
      if (resolved.has('_id') && compareValues(resolved.get('_id'), id) !== 0)
        fail('ImmutableField', "$merge would modify the immutable field '_id'");
      await context.save?.(target, new Map([['_id', id], ...resolved]), false);
    }
    return [];
  });
};

export const WRITING_STAGES: StageBuilders = {
  $merge: merge,
  $out: (spec, context, { name }) => {
    const target = targetOf(spec, name);
    if (!context.replaceAll) throw unsupported('$out in this command');
    return blocking(context, async (input) => {
      await context.replaceAll?.(target, await gather(input, new MemoryMeter(name)));
      return [];
    });
  },
};
