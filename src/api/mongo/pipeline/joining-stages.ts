/** The stages that run nested pipelines or read other collections. */
import { type Doc, doc, fail, isDoc, keyOf, type Value, withPath } from '../bson/index.ts';
import {
  compileExpression,
  fieldPath,
  needArray,
  needDoc,
  needInteger,
  optionsOf,
} from '../expression/index.ts';
import { distinctValuesAt } from '../match/index.ts';
import { EqualityJoin } from './equality-join.ts';
import { expectedOf } from './leading-stages.ts';
import { lookup } from './lookup.ts';
import { nestedSource, pathOption } from './nested-source.ts';
import {
  type Batches,
  blocking,
  gather,
  MemoryMeter,
  Output,
  type StageBuilder,
  type StageBuilders,
  targetOf,
} from './stage.ts';

/** The values that one query of `$graphLookup` follows. */
const PROBES_AT_ONCE = 1_024;

const graphLookup: StageBuilder = (spec, context, { name, following, check }) => {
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
  const filters = [doc({ $match: options.restrictSearchWithMatch ?? doc() })];
  check(filters, context);
  const linksOf = distinctValuesAt(from);
  const startsOf = (root: Doc): Value[] => [start(root) ?? null].flat();
  const search = async (starts: Value[], join: EqualityJoin): Promise<Doc[]> => {
    const meter = new MemoryMeter(name);
    const visited = new Map<string, Doc>();
    const followed = new Set<string>();
    const isNew = (value: Value): boolean => followed.size < followed.add(keyOf(value)).size;
    let frontier = starts.filter(isNew);
    for (let depth = 0; depth <= maxDepth && frontier.length > 0; depth++) {
      const next: Value[] = [];
      const visit = (document: Doc): void => {
        const id = keyOf(document.get('_id'));
        if (visited.has(id)) return;
        meter.hold(document);
        visited.set(id, depthParts ? withPath(document, depthParts, BigInt(depth)) : document);
        for (const value of linksOf(document)) if (isNew(value)) next.push(value);
      };
      for (let at = 0; at < frontier.length; at += PROBES_AT_ONCE) {
        const values = frontier.slice(at, at + PROBES_AT_ONCE);
        const matches = await join.matchesOf(values.map((value) => [value]));
        for await (const batch of matches ? [matches.flat()] : join.stream(values))
          await context.evaluator.map(visit, batch);
      }
      frontier = next;
    }
    return [...visited.values()];
  };
  return async function* (input) {
    const join = new EqualityJoin(context.open(target, context), to, filters, context);
    const expected = expectedOf(following as Doc[]);
    const output = new Output(context, expected);
    for await (const batch of input) {
      const starts = await context.evaluator.map(startsOf, batch);
      // One query fills the cache for the first step of every search.
      if (expected === undefined)
        await join.matchesOf(
          starts
            .flat()
            .slice(0, PROBES_AT_ONCE)
            .map((value) => [value]),
        );
      for (const [at, root] of batch.entries())
        if (output.add(root, withPath(root, into, await search(starts[at] as Value[], join))))
          yield* output.flush();
      yield* output.flush();
    }
  };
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
  $unionWith: (spec, context, surroundings) => {
    const { name, following, check } = surroundings;
    const { coll, pipeline = [] } = optionsOf(
      isDoc(spec) ? spec : doc({ coll: spec }),
      name,
      'coll? pipeline?',
    );
    const source = nestedSource(coll, pipeline, context, surroundings);
    check(pipeline, source.context);
    return async function* (input) {
      yield* input;
      const stages = [...source.stages, ...(pipeline as Doc[])];
      yield* source.run(stages, context.variables, expectedOf(following as Doc[]));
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
