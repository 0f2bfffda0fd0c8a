import { finish, isHeavy, type JsonObject, type Steps } from '../../../base/index.ts';
import type { PathEdit, UpdateProgram } from '../../../resource/index.ts';
import {
  bsonSize,
  checkStorable,
  compareValues,
  type Doc,
  doc,
  fail,
  identicalSteps,
  isDoc,
  type MaybeValue,
  Regex,
  type Timestamp,
  toItem,
  type Value,
  withTimestamps,
} from '../bson/index.ts';
import {
  type Context,
  callsScript,
  childOf,
  deferrable,
  isRandom,
  keptAcrossAttempts,
  resumably,
  splitPath,
} from '../expression/index.ts';
import { isOperatorDoc, type Matcher } from '../match/index.ts';
import { compileReshapes, type Reshape } from '../projection/index.ts';
import { isReportedAsUpdate } from './description.ts';
import { Draft } from './draft.ts';
import { editSteps } from './edits.ts';
import { checkTopLevelName, compileOperators } from './operator-update.ts';
import { PartialDocument } from './partial-document.ts';
import { programOf, unaddressedProgramOf } from './program.ts';
import { reshapeProgramOf } from './reshape-program.ts';
import { type ArrayFilters, compileArrayFilters, inPathOrder } from './update-paths.ts';

/** A replay step keeps a copy of its replacement, so a larger one is logged as a full write. */
const IDLE_BYTES_MAX = 2 << 20;

/** A compiled update. Its methods change nothing that they are given. */
export interface Updater {
  readonly kind: 'operators' | 'replacement' | 'pipeline';
  /** The dotted paths that `apply` needs of a `PartialDocument`. Undefined if it needs the whole document. */
  readonly paths?: readonly string[] | undefined;
  apply(original: Doc): Updated;
  /** The document to insert when nothing matches the filter. */
  upsert(filter: Doc, newId: () => Value): Doc;
  /**
   * Describes the document that `upsert` returned as an initial value plus operators, so that concurrent
   * upserts can merge. Only an updater of kind `operators` has it.
   */
  creationOf?(filter: Doc, inserted: Doc): Creation;
}

export interface Updated {
  readonly doc: Doc;
  readonly isModified: boolean;
  /**
   * Undefined if the document is written whole; `isUpdate` then says whether change streams report an update.
   */
  readonly edits: PathEdit[] | undefined;
  readonly isUpdate?: boolean;
  /** Set with `edits`. Only accounts with several write regions need the program. */
  readonly program?: () => UpdateProgram;
  /** In place of `program`, for a replacement or a pipeline that has changed nothing. */
  readonly idleProgram?: (shardKey: string | undefined) => UpdateProgram | 'rewrite' | undefined;
}

export interface Creation {
  /**
   * The initial value: the item with only the `_id`, the filter's equalities and the fields of
   * `$setOnInsert`.
   */
  readonly initial: JsonObject;
  /** The effect of the other operators on the initial value. */
  readonly edits: PathEdit[];
  readonly program: UpdateProgram;
  readonly isIdGenerated: boolean;
  /** The fields that the filter fixes, unless it fixes the `_id`. */
  readonly searchedFields: string[] | undefined;
}

interface UpdateOptions {
  readonly arrayFilters?: readonly Value[] | undefined;
  /** The filter and its matcher, for the positional `$`. */
  readonly filter?: Doc | undefined;
  readonly matcher?: Matcher | undefined;
  /** A replacement keeps its empty timestamps. */
  readonly keepsEmptyTimestamps?: boolean;
}

/** The values that a filter fixes by equality. */
export function equalitiesOf(filter: Doc): { parts: string[]; value: Value }[] {
  const equalities: { parts: string[]; value: Value }[] = [];
  for (const [path, condition] of filter) {
    if (Array.isArray(condition) && (path === '$and' || (path === '$or' && condition.length === 1)))
      for (const one of condition.filter(isDoc).flatMap(equalitiesOf)) equalities.push(one);
    if (path === '$expr')
      fail('QueryFeatureNotAllowed', '$expr is not allowed in the query predicate for an upsert');
    if (path.startsWith('$') || condition instanceof Regex) continue;
    const values = isOperatorDoc(condition) ? [...(condition as Doc)].flatMap(fixedValues) : [condition];
    for (const value of values) equalities.push({ parts: splitPath(path), value });
  }
  return equalities;
}

function fixedValues([operator, operand]: [string, Value]): Value[] {
  if (operator === '$eq') return [operand];
  if (!Array.isArray(operand) || !(operator === '$all' || (operator === '$in' && operand.length === 1)))
    return [];
  return operand.filter((value) => !(value instanceof Regex) && !isOperatorDoc(value));
}

/** The paths that a filter fixes by equality, also inside `$elemMatch`. */
function fixedPathsOf(filter: Doc): string[][] {
  return [...filter].flatMap(([path, condition]) => {
    if (path === '$and') return (condition as Doc[]).flatMap(fixedPathsOf);
    if (path.startsWith('$')) return [];
    const parts = splitPath(path);
    const inner = isDoc(condition) ? condition.get('$elemMatch') : undefined;
    if (isDoc(inner)) return fixedPathsOf(inner).map((rest) => [...parts, ...rest]);
    return equalitiesOf(new Map([[path, condition]])).length > 0 ? [parts] : [];
  });
}

function initialValueOf(filter: Doc, isIdOnly: boolean): Doc {
  const draft = new Draft(doc());
  const equalities = equalitiesOf(filter).filter(({ parts }) => !isIdOnly || parts[0] === '_id');
  for (const { parts, value } of inPathOrder(equalities, 'NotSingleValueField')) draft.set(parts, value);
  return draft.root;
}

function checked(original: Doc, result: Doc, stored?: Doc): Doc {
  if (original.has('_id') && compareValues(original.get('_id'), result.get('_id')) !== 0)
    fail('ImmutableField', "Performing an update on the path '_id' would modify the immutable field '_id'");
  return checkStorable(result, stored);
}

function pass<T>(isLong: boolean, name: string, steps: Steps<T>): T {
  return isLong ? deferrable(name, steps) : finish(steps);
}

function withId(document: Doc, idOf: () => MaybeValue): Doc {
  const id = document.has('_id') ? undefined : idOf();
  return id === undefined ? document : new Map([['_id', id], ...document]);
}

function* compared(
  original: Doc,
  unchecked: Doc,
  isPipeline: boolean,
): Steps<Pick<Updated, 'doc' | 'isModified' | 'isUpdate'>> {
  const result = checked(original, unchecked, original);
  const isModified =
    original instanceof PartialDocument
      ? original.differsFrom(result)
      : !(yield* identicalSteps(original, result));
  return {
    doc: result,
    isModified,
    isUpdate: isModified && isPipeline && (yield* isReportedAsUpdate(original, result)),
  };
}

function wholeUpdater(
  update: Doc | Value[],
  context: Context,
  compile: (context: Context) => Reshape,
): Updater {
  const kind = Array.isArray(update) ? 'pipeline' : 'replacement';
  const isDrawing = kind === 'pipeline' && isRandom(update);
  // No region may call a script again, whose result could differ. An idle update then counts as the earlier.
  const isReplayable = kind === 'replacement' || !callsScript(update);
  const plain = compile(context);
  const recording = (draws: number[]): Reshape =>
    compile({ ...context, random: () => draws[draws.push(context.random()) - 1] as number });
  const reshaped = (original: Doc, reshape = plain): Doc =>
    withId(reshape(original), () => original.get('_id'));
  return {
    kind,
    apply(original) {
      // A repeated step does not draw its numbers again.
      const draws = isDrawing ? keptAcrossAttempts<number[]>(update, []) : [];
      const result = reshaped(original, isDrawing ? recording(draws) : plain);
      const steps = compared(original, result, kind === 'pipeline');
      const {
        doc: stored,
        isModified,
        isUpdate = false,
      } = pass(isHeavy(original) || isHeavy(result), 'comparing', steps);
      return {
        doc: stored,
        isModified,
        edits: undefined,
        isUpdate,
        idleProgram(shardKey) {
          if (kind === 'replacement' && bsonSize(result, IDLE_BYTES_MAX) > IDLE_BYTES_MAX) return 'rewrite';
          return isReplayable ? reshapeProgramOf(update, context, shardKey, draws) : undefined;
        },
      };
    },
    upsert(filter, newId) {
      const initial = initialValueOf(filter, kind === 'replacement');
      return withId(checked(initial, reshaped(initial)), newId);
    },
  };
}

/** Compiles a document of operators, a replacement or a pipeline. */
export function compileUpdate(update: Doc | Value[], context: Context, options: UpdateOptions = {}): Updater {
  const filters = compileArrayFilters(options.arrayFilters ?? [], context);
  if (Array.isArray(update)) {
    if (filters.size > 0)
      fail('FailedToParse', 'arrayFilters may not be specified for pipeline-style updates');
    return wholeUpdater(update, context, (recording) => compileReshapes(update, recording));
  }
  return isOperatorDoc(update)
    ? operatorUpdater(update, context, filters, options)
    : compileReplacement(update, context, options);
}

/** Compiles a document as a replacement, whatever the names of its fields. */
export function compileReplacement(
  update: Doc,
  context: Context,
  { keepsEmptyTimestamps }: UpdateOptions = {},
): Updater {
  const replacing = wholeUpdater(
    update,
    context,
    () => () =>
      keepsEmptyTimestamps || !context.newTimestamp
        ? update
        : withTimestamps(update, () => resumably('timestamp', context.newTimestamp as () => Timestamp)),
  );
  return {
    ...replacing,
    paths: isHeavy(update) ? undefined : [],
    apply(original) {
      for (const name of update.keys()) checkTopLevelName(name);
      return replacing.apply(original);
    },
  };
}

/** The paths that valid operators read or change. */
function pathsOf(update: Doc): string[] {
  const paths: string[] = [];
  for (const [operator, fields] of update)
    for (const [path, operand] of fields as Doc) {
      paths.push(path);
      if (operator === '$rename') paths.push(operand as string);
    }
  return paths;
}

function operatorUpdater(
  update: Doc,
  context: Context,
  filters: ArrayFilters,
  { arrayFilters = [], filter: query, matcher }: UpdateOptions,
): Updater {
  // Each document gets its own timestamp from `$currentDate`, and its program must name the same one.
  let stamp: Timestamp | undefined;
  const { newTimestamp } = context;
  const own =
    newTimestamp && update.has('$currentDate')
      ? { ...context, newTimestamp: () => (stamp ??= resumably('timestamp', newTimestamp)) }
      : context;
  const run = compileOperators(update, filters, own, matcher);
  const source = { update, arrayFilters, context: own, fixedPaths: () => (query ? fixedPathsOf(query) : []) };
  return {
    kind: 'operators',
    paths: pathsOf(update),
    apply(original) {
      stamp = undefined;
      const { result, touches, reported, position, isLong } = run(original, false);
      const used = stamp;
      return {
        doc: isLong
          ? resumably('checking', () => checked(original, result, original))
          : checked(original, result, original),
        isModified: touches.length > 0,
        edits: pass(isLong, 'edits', editSteps(original, result, touches, reported)),
        program: () => {
          stamp = used;
          return pass(isLong, 'program', programOf(source, { original, result, position, touches }));
        },
      };
    },
    upsert(filter, newId) {
      stamp = undefined;
      const initial = initialValueOf(filter, false);
      return withId(checked(initial, run(initial, true).result), newId);
    },
    creationOf(filter, inserted) {
      const equalities = initialValueOf(filter, false);
      const { result, touches, isLong } = run(equalities, true);
      const draft = new Draft(withId(equalities, () => inserted.get('_id')));
      for (const { operator, parts } of touches)
        if (operator === '$setOnInsert') draft.set(parts, parts.reduce<MaybeValue>(childOf, inserted));
      const updates = touches.filter(({ operator }) => operator !== '$setOnInsert');
      return {
        initial: toItem(checkStorable(draft.root)),
        edits: pass(isLong, 'edits', editSteps(draft.root, inserted, updates)),
        program: pass(
          isLong,
          'program',
          unaddressedProgramOf(source, { original: equalities, result, position: undefined, touches }),
        ),
        isIdGenerated: !result.has('_id'),
        searchedFields: equalities.has('_id')
          ? undefined
          : equalitiesOf(filter).map(({ parts }) => parts.join('.')),
      };
    },
  };
}
