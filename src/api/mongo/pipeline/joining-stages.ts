/**
 * The stages that run nested pipelines or read other collections: `$lookup`, `$graphLookup`, `$unionWith`,
 * `$facet`.
 */
import {
  type Doc,
  doc,
  fail,
  isDoc,
  keyOf,
  type MaybeValue,
  Regex,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  compileExpression,
  compileLet,
  fieldPath,
  needArray,
  needDoc,
  needInteger,
  needString,
  optionsOf,
} from '../expression/index.ts';
import { distinctValues, isOperatorDoc } from '../match/index.ts';
import { withEarlyMatch } from './early-match.ts';
import { limitOf, takeLeading } from './leading-stages.ts';
import {
  type Batches,
  blocking,
  expanding,
  gather,
  inBatches,
  MemoryMeter,
  matching,
  type Narrowing,
  type PipelineContext,
  readMatching,
  type StageBuilder,
  type StageBuilders,
  targetOf,
} from './stage.ts';

/** A filter for documents that have one of the values at a path. A regular expression is a value here. */
function equalToAny(path: string, values: Value[]): Doc {
  const equal = (value: MaybeValue): Doc => doc().set(path, doc({ $eq: value }));
  if (values.length <= 1) return equal(values[0] ?? null);
  return values.some((value) => value instanceof Regex || isOperatorDoc(value))
    ? doc({ $or: values.map(equal) })
    : doc().set(path, doc({ $in: values }));
}

const pathOption = (value: MaybeValue, name: string): string =>
  fieldPath(needString(value, name, 9)).join('.');

/** The input of a nested pipeline: a collection, or nothing if the pipeline starts with `$documents`. */
function sourceOf(
  from: MaybeValue,
  pipeline: Value,
  name: string,
): (context: PipelineContext, filter?: Doc) => Batches {
  const [first] = needArray(pipeline, name, 14);
  if (from === undefined && isDoc(first) && first.has('$documents'))
    return (context) => inBatches([], context);
  const target = targetOf(from, name);
  const leading = valueAtPath(first, ['$match']);
  // A view cannot see this stage's variables, so pass down only the conditions on fields.
  const hint = new Map(isDoc(leading) ? [...leading].filter(([path]) => !path.startsWith('$')) : []);
  // The pipeline is known to be valid only once it runs.
  let early: Doc[] | undefined;
  return (context, filter) => {
    early ??= withEarlyMatch(pipeline as Doc[]);
    const narrowing = narrowingOf([...early], filter, context);
    const input = context.read(target.collection, filter ?? hint, target.database, narrowing);
    return filter ? matching(filter, context)(input) : input;
  };
}

/** Whether a filter or sort may safely run twice: first in the query, then again in the pipeline. */
function isRepeatable(value: MaybeValue): boolean {
  if (Array.isArray(value)) return value.every(isRepeatable);
  if (!isDoc(value)) return true;
  return [...value].every(
    ([name, field]) => !/^\$(text|sampleRate|rand|meta)$/.test(name) && isRepeatable(field),
  );
}

function narrowingOf(
  stages: Doc[],
  joined: Doc | undefined,
  { variables }: PipelineContext,
): Narrowing | undefined {
  const { filter, sort } = takeLeading(stages);
  if (!isRepeatable(filter) || !isRepeatable(sort)) return undefined;
  const both = joined && filter ? doc({ $and: [joined, filter] }) : (joined ?? filter ?? doc());
  return { filter: both, variables, sort, limit: limitOf(stages) };
}

const foreignContext = (context: PipelineContext, variables = context.variables): PipelineContext => ({
  ...context,
  variables,
  textFields: undefined,
  geoField: undefined,
  hasSearchScore: false,
  search: undefined,
});

/** Lets a nested pipeline that reads all of the collection `from` start with a vector search. */
function searching(context: PipelineContext, from: MaybeValue, name: string): PipelineContext {
  const { searchIn } = context;
  if (searchIn === undefined || from === undefined) return context;
  return { ...context, search: (stage) => searchIn(targetOf(from, name), stage) };
}

/** Lets a nested pipeline over the collection `from` start with `$geoNear`. */
function located(context: PipelineContext, from: MaybeValue, name: string): PipelineContext {
  const geoField = from === undefined ? undefined : context.geoFieldOf?.(targetOf(from, name));
  return geoField === undefined ? context : { ...context, geoField };
}

const lookup: StageBuilder = (spec, context, { name, nested }) => {
  const options = optionsOf(spec, name, 'from? as localField? foreignField? let? pipeline?');
  const { localField, foreignField, pipeline = [] } = options;
  const into = pathOption(options.as, name).split('.');
  const hasFields =
    options.pipeline === undefined ||
    [localField, foreignField].some((field) => field !== undefined && field !== '');
  const [local, foreign] = hasFields
    ? [pathOption(localField, 'localField'), pathOption(foreignField, 'foreignField')]
    : [];
  const source = sourceOf(options.from, pipeline, name);
  const variablesOf = compileLet(options.let, context);
  // Compile now, so that an invalid pipeline fails before any input arrives. The variables' specifications
  // stand in for their values.
  const declared = new Map([...(context.variables ?? []), ...((options.let ?? doc()) as Doc)]);
  const compile = (inner: PipelineContext) =>
    nested(pipeline, located(hasFields ? inner : searching(inner, options.from, name), options.from, name));
  const constant = compile(foreignContext(context, declared));
  return expanding(context, async (root) => {
    await context.pause();
    const inner = options.let ? foreignContext(context, variablesOf(root)) : context;
    const run = options.let ? compile(inner) : constant;
    const filter = local && foreign ? equalToAny(foreign, distinctValues(root, local)) : undefined;
    return [withPath(root, into, await gather(run(source(inner, filter)), new MemoryMeter(name)))];
  });
};

const graphLookup: StageBuilder = (spec, context, { name }) => {
  const options = optionsOf(
    spec,
    name,
    'from startWith connectFromField connectToField as maxDepth? depthField? restrictSearchWithMatch?',
  );
  const target = targetOf(options.from, name);
  const [from, to] = [pathOption(options.connectFromField, name), pathOption(options.connectToField, name)];
  const into = pathOption(options.as, name).split('.');
  const depthParts =
    options.depthField === undefined ? undefined : pathOption(options.depthField, name).split('.');
  const maxDepth =
    options.maxDepth === undefined ? Infinity : needInteger(options.maxDepth, 'maxDepth', 40101, 0, Infinity);
  const start = compileExpression(options.startWith, context);
  const restrict = matching(options.restrictSearchWithMatch ?? doc(), context);
  return expanding(context, async (root) => {
    const meter = new MemoryMeter(name);
    const visited = new Map<string, Doc>();
    let frontier = [start(root) ?? null].flat();
    for (let depth = 0; depth <= maxDepth && frontier.length > 0; depth++) {
      await context.pause();
      const reached = await gather(
        restrict(readMatching(target, equalToAny(to, frontier), context)),
        new MemoryMeter(name),
      );
      const fresh = reached.filter((document) => !visited.has(keyOf(document.get('_id'))));
      meter.hold(fresh);
      for (const document of fresh)
        visited.set(
          keyOf(document.get('_id')),
          depthParts ? withPath(document, depthParts, BigInt(depth)) : document,
        );
      frontier = fresh.flatMap((document) => distinctValues(document, from));
    }
    return [withPath(root, into, [...visited.values()])];
  });
};

/** Reads an input once for several readers. A batch is read when all remaining readers have asked for it. */
async function broadcast<T>(input: Batches, readers: ((input: Batches) => Promise<T>)[]): Promise<T[]> {
  const source = input[Symbol.asyncIterator]();
  const waiting: ((next: Promise<IteratorResult<Doc[]>>) => void)[] = [];
  let active = readers.length;
  const advance = (): void => {
    if (active === 0 || waiting.length < active) return;
    const next = source.next();
    for (const resolve of waiting.splice(0)) resolve(next);
  };
  const next = (): Promise<IteratorResult<Doc[]>> =>
    new Promise((resolve) => {
      waiting.push(resolve);
      advance();
    });
  const leave = (): void => {
    active--;
    advance();
  };
  try {
    return await Promise.all(
      readers.map((read) => read({ [Symbol.asyncIterator]: () => ({ next }) }).finally(leave)),
    );
  } finally {
    await source.return?.();
  }
}

export const JOINING_STAGES: StageBuilders = {
  $lookup: lookup,
  $graphLookup: graphLookup,
  $unionWith: (spec, context, { name, nested }) => {
    const { coll, pipeline = [] } = optionsOf(
      isDoc(spec) ? spec : doc({ coll: spec }),
      name,
      'coll? pipeline?',
    );
    const source = sourceOf(coll, pipeline, name);
    const run = nested(pipeline, located(searching(foreignContext(context), coll, name), coll, name));
    return async function* (input) {
      yield* input;
      yield* run(source(context));
    };
  },
  $facet: (spec, context, { name, nested }) => {
    const facets = [...needDoc(spec, name, 40169)].map(([field, stages]) => {
      if (fieldPath(field).length > 1) fail(16412, `FieldPath field names may not contain '.': ${field}`);
      return { field, run: nested(needArray(stages, name, 40170), context) };
    });
    if (facets.length === 0) fail(40169, 'the $facet specification must be a non-empty object');
    return blocking(context, async (input) => {
      const meter = new MemoryMeter(name);
      const readers = facets.map(
        ({ field, run }) =>
          async (shared: Batches) =>
            [field, await gather(run(shared), meter)] as const,
      );
      return [new Map(await broadcast(input, readers))];
    });
  },
};
