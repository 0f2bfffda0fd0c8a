import {
  compareValues,
  type Doc,
  doc,
  fail,
  isDoc,
  isNullish,
  keyOf,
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
  gather,
  MemoryMeter,
  readMatching,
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

/**
 * Splits the results into runs that may be written concurrently. Writes are known to be independent only if
 * they match on distinct `_id`s.
 */
function* independentRuns(results: Doc[], paths: string[][], { collation }: Context): Generator<Doc[]> {
  const isById = paths.some((parts) => parts.join('.') === '_id');
  const keys = new Set<string>();
  let from = 0;
  for (const [at, result] of results.entries()) {
    const key = result.has('_id') ? keyOf(result.get('_id'), collation) : undefined;
    if (at > 0 && (!isById || (key !== undefined && keys.has(key)))) {
      yield results.slice(from, at);
      from = at;
      keys.clear();
    }
    if (key !== undefined) keys.add(key);
  }
  yield results.slice(from);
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
  if (!context.update) throw unsupported('$merge in this command');
  if (
    context.canMergeOn?.(
      target,
      paths.map((parts) => parts.join('.')),
    ) === false
  )
    fail(51183, 'Cannot find index to verify that join fields will be unique');
  const matchesOf = async (filter: Doc | undefined): Promise<Doc[]> =>
    filter ? gather(readMatching(target, filter, context), new MemoryMeter(name)) : [];
  const write = async (result: Doc, [stored, second]: Doc[]): Promise<void> => {
    if (second) fail(51183, "The 'on' fields of $merge match more than one document");
    if (!stored && whenNotMatched === 'fail')
      fail(13113, '$merge could not find a matching document in the target collection');
    // Another client may have deleted or inserted the document since the search.
    const searchAgain = (): Promise<Doc[]> => matchesOf(mergeFilter(result, paths));
    if (stored) {
      const isThere = await context.update?.(target, stored, (old) =>
        keepingId(old, resolve(old, result, paths)),
      );
      if (!isThere) await write(result, await searchAgain());
    } else if (whenNotMatched === 'insert')
      await context.insert?.(target, result).catch(async (error: unknown) => {
        const found =
          error instanceof MongoError && error.codeName === 'DuplicateKey' ? await searchAgain() : [];
        if (found.length === 0) throw error;
        await write(result, found);
      });
  };
  /** Reads first, so that the writes start in the order of the results and share a commit. */
  const writeTogether = async (results: Doc[]): Promise<void> => {
    const found = await Promise.all(results.map(async (result) => matchesOf(mergeFilter(result, paths))));
    for (const outcome of await Promise.allSettled(
      results.map((result, at) => write(result, found[at] ?? [])),
    ))
      if (outcome.status === 'rejected') throw outcome.reason;
    context.noteProgress?.();
    await context.pause();
  };
  return blocking(context, async (input) => {
    // The input is read first, so that a pipeline never reads its own writes.
    const spool = new Spool(name, { ...context, allowsDiskUse: true });
    async function* results(): AsyncGenerator<Doc> {
      for await (const [, result] of spool.rows()) yield result;
    }
    try {
      for await (const batch of input) for (const result of batch) await spool.add([[], result]);
      for await (const batch of batched(results(), context))
        for (const run of independentRuns(batch, paths, context)) await writeTogether(run);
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
