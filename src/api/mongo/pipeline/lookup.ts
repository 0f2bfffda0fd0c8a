/**
 * `$lookup`. A join on equal fields probes for many documents at once. Any other runs its pipeline for each
 * document, apart from the leading stages that read none of its variables, whose results are cached.
 */
import {
  compareValues,
  type Doc,
  doc,
  isNullish,
  type MaybeValue,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import { compileExpression, compileLet, isRandom, optionsOf, readsVariable } from '../expression/index.ts';
import { distinctValuesAt } from '../match/index.ts';
import { CachedResults } from './cached-results.ts';
import { EqualityJoin, equalToAny } from './equality-join.ts';
import { conditionsOf, filterOfAll } from './field-origins.ts';
import { expectedOf, isOneToOne } from './leading-stages.ts';
import { nestedSource, pathOption } from './nested-source.ts';
import { optimize } from './optimizer.ts';
import { isSearchStage } from './search-stages.ts';
import {
  type Batches,
  batchesOf,
  gather,
  MemoryMeter,
  Output,
  type PipelineContext,
  type Source,
  type StageBuilder,
  type Surroundings,
  stageBytesMax,
} from './stage.ts';
import { numbered, type Unwinding, UnwoundLookup, unwindingOf } from './unwinding.ts';

type Matches = Doc[] | Batches;

/** Takes some input documents, and returns what gives the matches of each. */
type Joiner = (roots: Doc[]) => Promise<(root: Doc, at: number) => Matches | Promise<Matches>>;

interface Join {
  readonly context: PipelineContext;
  readonly source: Source;
  readonly pipeline: readonly Doc[];
  readonly variableNames: readonly string[];
  readonly variablesOf: (root: Doc) => Doc | Promise<Doc>;
  /** How many matches of a document will probably be read, if not all. */
  readonly expected: number | undefined;
  readonly planned: Surroundings['planned'];
}

/** Returns a function that runs the last stages of the join's pipeline on the results of the others. */
function finishing(join: Join, stages: Doc[]): (root: Doc, input: Matches) => Matches | Promise<Matches> {
  const { source, planned, variableNames, variablesOf } = join;
  if (stages.length === 0) return (_, input) => input;
  const context = { ...source.context, hasSearchScore: isSearchStage(join.pipeline[0]) };
  const constant = readsVariable(stages, variableNames) ? undefined : planned(stages, context);
  return async (root, input) => {
    const run = constant ?? planned(stages, { ...context, variables: await variablesOf(root) });
    return run(Array.isArray(input) ? batchesOf(input) : input);
  };
}

/**
 * Prepares to probe by a path, and to run optimized stages on each document's matches. Undefined if a query
 * for each document may read fewer.
 */
function probingOf(
  join: Join,
  path: string,
  stages: Doc[],
): { table: EqualityJoin; finish: ReturnType<typeof finishing> } | undefined {
  const { context, source, variableNames, expected } = join;
  const filters = stages.slice(0, stages[0]?.has('$match') ? 1 : 0);
  const rest = stages.slice(filters.length);
  const next = rest.find((stage) => !isOneToOne(stage));
  const readsAll = next === undefined ? expected === undefined : next.has('$group');
  if (!readsAll || readsVariable(filters, variableNames) || isRandom([...source.stages, ...filters]))
    return undefined;
  return { table: new EqualityJoin(source, path, filters, context), finish: finishing(join, rest) };
}

function byFields(join: Join, local: string, foreign: string): Joiner {
  const { source, pipeline, variablesOf, expected } = join;
  const probeOf = distinctValuesAt(local);
  const start = pipeline[0]?.has('$documents') || pipeline[0]?.has('$geoNear') ? 1 : 0;
  const alone = async (root: Doc): Promise<Batches> => {
    const stages = pipeline.toSpliced(start, 0, doc({ $match: equalToAny(foreign, probeOf(root)) }));
    return source.run([...source.stages, ...stages], await variablesOf(root), expected);
  };
  const probing = probingOf(join, foreign, optimize(pipeline));
  return async (roots) => {
    const matches = await probing?.table.matchesOf(roots.map(probeOf));
    return probing && matches ? (root, at) => probing.finish(root, matches[at] as Doc[]) : alone;
  };
}

/** The top-level field and the variable that a condition equates, if it does nothing else. */
function equationOf([name, operand]: [string, Value]): { field: string; variable: string } | undefined {
  const sides = name === '$expr' ? valueAtPath(operand, ['$eq']) : undefined;
  const sideLike = (form: RegExp) =>
    [sides].flat().find((side) => typeof side === 'string' && form.test(side)) as string | undefined;
  const [field, variable] = [sideLike(/^\$[^$.]+$/), sideLike(/^\$\$[^.]+$/)];
  return field && variable ? { field: field.slice(1), variable: variable.slice(2) } : undefined;
}

/** For a pipeline that begins by equating a field with a variable. Undefined for any other. */
function byEquation(join: Join, declared: Doc): Joiner | undefined {
  const { context, pipeline, variableNames } = join;
  const [first, ...rest] = optimize(pipeline);
  const conditions = conditionsOf((first?.get('$match') ?? doc()) as Doc);
  const at = conditions.findIndex((condition) => readsVariable(condition, variableNames));
  const equation = at < 0 ? undefined : equationOf(conditions[at] as [string, Value]);
  if (equation === undefined || isRandom(declared)) return undefined;
  const others = filterOfAll(conditions.toSpliced(at, 1).map((condition) => new Map([condition])));
  const probing = probingOf(join, equation.field, [doc({ $match: others }), ...rest]);
  if (probing === undefined) return undefined;
  const [evaluate, otherwise] = [
    compileExpression(declared.get(equation.variable), context),
    byPipeline(join),
  ];
  // Unlike a probe, an expression compares an array as a whole, and tells null from a missing field.
  const equals = (value: MaybeValue) => (match: Doc) =>
    compareValues(match.get(equation.field), value, context.collation) === 0;
  return async (roots) => {
    const values = await context.evaluator.map(evaluate, roots);
    const matches = await probing.table.matchesOf(values.map((value) => (isNullish(value) ? [] : [value])));
    if (matches === undefined) return otherwise(roots);
    return (root, at) => probing.finish(root, (matches[at] as Doc[]).filter(equals(values[at])));
  };
}

function byPipeline(join: Join): Joiner {
  const { context, source, pipeline, variableNames, variablesOf, expected } = join;
  const stages = optimize([...source.stages, ...pipeline]);
  const alone = async (root: Doc): Promise<Batches> => source.run(stages, await variablesOf(root), expected);
  const varying = stages.findIndex((stage) => isRandom(stage) || readsVariable(stage, variableNames));
  if (varying === 0) return async () => alone;
  const constant = varying < 0 ? stages : stages.slice(0, varying);
  const cache = new CachedResults(
    () => source.run(constant, context.variables, expected),
    stageBytesMax(context),
  );
  const finish = finishing(join, stages.slice(constant.length));
  return async () => async (root) => {
    const results = await cache.read();
    return results === undefined ? alone(root) : finish(root, results);
  };
}

/** Cuts the first batches into chunks that double, so that a later limit spares most probes. */
async function* growing(input: Batches, firstLength: number): Batches {
  let length = firstLength;
  for await (const batch of input)
    for (let from = 0; from < batch.length; from += length, length *= 2)
      yield batch.slice(from, from + length);
}

async function* unwound(root: Doc, matches: Matches, unwinding: Unwinding, output: Output): Batches {
  const { parts, isPreserving } = unwinding;
  let index = 0;
  for await (const batch of Array.isArray(matches) ? [matches] : matches)
    for (const match of batch)
      if (output.add(root, numbered(unwinding, withPath(root, parts, match), index++))) yield* output.flush();
  if (index === 0 && isPreserving) output.add(root, numbered(unwinding, withPath(root, parts, undefined)));
}

export const lookup: StageBuilder = (spec, context, surroundings) => {
  const { name, following, planned } = surroundings;
  const signature = 'from? as localField? foreignField? let? pipeline?';
  const options = optionsOf(spec, name, spec instanceof UnwoundLookup ? `${signature} unwinding` : signature);
  const { localField, foreignField, pipeline = [] } = options;
  const into = pathOption(options.as, name).split('.');
  const hasFields =
    options.pipeline === undefined ||
    [localField, foreignField].some((field) => field !== undefined && field !== '');
  const [local, foreign] = hasFields
    ? [pathOption(localField, 'localField'), pathOption(foreignField, 'foreignField')]
    : [];
  const source = nestedSource(options.from, pipeline, context, surroundings);
  const evaluateLet = compileLet(options.let, context);
  const declared = (options.let ?? doc()) as Doc;
  // The variables' specifications stand in for their values.
  const variables = new Map([...(context.variables ?? []), ...declared]);
  surroundings.check(pipeline, { ...source.context, variables, ...(hasFields && { search: undefined }) });
  const unwinding = options.unwinding === undefined ? undefined : unwindingOf(options.unwinding);
  return async function* (input) {
    const expected = expectedOf(following as Doc[]);
    const join: Join = {
      context,
      source,
      planned,
      pipeline: pipeline as Doc[],
      variableNames: [...declared.keys()],
      variablesOf: (root) => context.evaluator.run(evaluateLet, root),
      // A document has one match by `_id`, or few.
      expected: unwinding && foreign !== '_id' ? expected : undefined,
    };
    const joiner =
      local && foreign ? byFields(join, local, foreign) : (byEquation(join, declared) ?? byPipeline(join));
    const output = new Output(context, expected);
    for await (const roots of expected === undefined ? input : growing(input, expected)) {
      const matchesOf = await joiner(roots);
      for (const [at, root] of roots.entries()) {
        const found = matchesOf(root, at);
        const matches = found instanceof Promise ? await found : found;
        if (!Array.isArray(matches)) await context.pause();
        if (unwinding) yield* unwound(root, matches, unwinding, output);
        else {
          const all: Value[] = Array.isArray(matches)
            ? matches
            : await gather(matches, new MemoryMeter(name));
          if (output.add(root, withPath(root, into, all))) yield* output.flush();
        }
      }
      yield* output.flush();
    }
  };
};
