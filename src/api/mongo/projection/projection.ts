/**
 * Compiles the projection of `find`, and the stages that reshape a document, such as `$project` and
 * `$addFields`.
 */
import {
  type ArraySlice,
  type Doc,
  type FieldSelection,
  fail,
  firstName,
  isDoc,
  isNumeric,
  isTruthy,
  type MaybeValue,
  MongoError,
  toNumber,
  type Value,
  valueAtPath,
  withPath,
} from '../bson/index.ts';
import {
  type Context,
  compileExpression,
  entryOf,
  fieldPath,
  indexWhere,
  isOperatorName,
  needDoc,
  needString,
  optionsOf,
  resumably,
} from '../expression/index.ts';
import { compileElementTest, isOperatorDoc, type Matcher } from '../match/index.ts';
import { FieldTree } from './field-tree.ts';

export type Reshape = (root: Doc) => Doc;

/** The leaves of a specification by their dotted paths. */
function leavesOf(spec: Doc, prefix = ''): [string, Value][] {
  return [...spec].flatMap(([name, value]): [string, Value][] =>
    isDoc(value) && value.size > 0 && !isOperatorDoc(value)
      ? leavesOf(value, `${prefix}${name}.`)
      : [[prefix + name, value]],
  );
}

/** The `$slice` of `find`; undefined if the operand is that of the expression `$slice`. */
function slicing(operand: MaybeValue): ArraySlice | undefined {
  const numbers = [operand].flat();
  if (!numbers.every(isNumeric) || (Array.isArray(operand) && numbers.length !== 2)) return undefined;
  const [count = 0, skip] = numbers.map((number) => Math.trunc(toNumber(number)) || 0).reverse();
  if (skip !== undefined && count <= 0) fail(28724, '$slice limit must be positive');
  return { first: skip ?? Math.min(count, 0), count: Math.abs(count) };
}

/** Cuts the first array on a path down to the element that the filter matched. */
function keepMatched(value: Value, parts: readonly string[], position: number | undefined): Value {
  if (Array.isArray(value)) {
    if (position === undefined)
      fail(51246, "positional operator '.$' couldn't find a matching element in the array");
    return position < value.length
      ? value.slice(position, position + 1)
      : fail(51247, "positional operator '.$' element mismatch");
  }
  const child = parts.length > 0 ? valueAtPath(value, parts.slice(0, 1)) : undefined;
  return child === undefined
    ? value
    : withPath(value, parts.slice(0, 1), keepMatched(child, parts.slice(1), position));
}

class ProjectionBuilder {
  readonly #tree = new FieldTree();
  readonly #context: Context;
  #isInclusion: boolean | undefined;
  #keepsId: boolean | undefined;
  #positional: string[] | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Adds a leaf of a `find` projection, which may also use `.$`, `$slice`, `$elemMatch` and `$meta`. */
  findLeaf(path: string, value: Value): void {
    const slice = slicing(valueAtPath(value, ['$slice']));
    const condition = valueAtPath(value, ['$elemMatch']);
    if (path.endsWith('.$')) {
      if (this.#positional) fail(31276, 'Cannot specify more than one positional projection per query.');
      if (!isTruthy(value) || isDoc(value))
        fail(31395, 'positional projection can only be used with inclusion');
      this.#positional = fieldPath(path.slice(0, -2));
      this.leaf(path.slice(0, -2), true);
    } else if (slice) {
      if (this.#positional?.join('.') === path) fail(28667, `Cannot use both '.$' and $slice on ${path}`);
      this.#tree.insert(fieldPath(path), slice);
    } else if (condition !== undefined) {
      if (fieldPath(path).length > 1) fail(31275, 'Cannot use $elemMatch projection on a nested field.');
      const test = compileElementTest(needDoc(condition, '$elemMatch', 31274), this.#context);
      this.#isInclusion ??= true;
      this.#tree.insert(fieldPath(path), (root) => {
        const array = root.get(path);
        const found = Array.isArray(array)
          ? array[resumably(path, () => indexWhere(array, test))]
          : undefined;
        return found === undefined ? undefined : [found];
      });
    } else if (isDoc(value) && value.has('$meta'))
      this.#tree.insert(fieldPath(path), compileExpression(value, this.#context));
    else this.leaf(path, value);
  }

  leaf(path: string, value: Value): void {
    if (isDoc(value) && value.size === 0)
      fail(51270, `An empty sub-projection is not a valid value: ${path}`);
    const name = isDoc(value) && value.size === 1 ? firstName(value) : '';
    if (name.startsWith('$') && !isOperatorName(name))
      fail(31325, `Unknown expression ${name} in the projection of ${path}`);
    const isFlag = typeof value === 'boolean' || isNumeric(value);
    const isIncluded = !isFlag || isTruthy(value);
    if (isFlag && path === '_id') {
      this.#keepsId = isIncluded;
      return;
    }
    this.#tree.insert(fieldPath(path), isFlag || compileExpression(value, this.#context));
    this.#isInclusion ??= isIncluded;
    if (this.#isInclusion === isIncluded) return;
    if (isIncluded)
      fail(isFlag ? 31253 : 31252, `Cannot do inclusion on field ${path} in exclusion projection`);
    fail(31254, `Cannot do exclusion on field ${path} in inclusion projection`);
  }

  get #includes(): boolean {
    return this.#isInclusion ?? this.#keepsId ?? false;
  }

  /** Call it after `build`. */
  selection(): FieldSelection {
    return this.#tree.selection(this.#includes);
  }

  build(matcher?: Matcher): Reshape {
    const [tree, positional] = [this.#tree, this.#positional];
    const isInclusion = this.#includes;
    if ((this.#keepsId ?? true) === isInclusion && !tree.rules.has('_id')) tree.insert(['_id'], true);
    return (root) => {
      const source = positional ? (keepMatched(root, positional, matcher?.position(root)) as Doc) : root;
      return tree.compute(tree.select(source, isInclusion), root);
    };
  }
}

/** Compiles the projection of `find`; the positional `$` needs the matcher of its filter. */
export function compileProjection(spec: Doc, context: Context, matcher?: Matcher): Reshape {
  const builder = new ProjectionBuilder(context);
  for (const [path, value] of leavesOf(spec)) builder.findLeaf(path, value);
  return builder.build(matcher);
}

/** Whether a projection only includes or excludes paths. That of a `find` may also slice arrays. */
export function isSelection(spec: Doc, command: 'find' | 'aggregate'): boolean {
  const isSlice = (value: Value): boolean =>
    command === 'find' && slicing(valueAtPath(value, ['$slice'])) !== undefined;
  return leavesOf(spec).every(
    ([path, value]) =>
      (typeof value === 'boolean' || isNumeric(value) || isSlice(value)) && !path.endsWith('.$'),
  );
}

/**
 * Compiles a projection for which `isSelection` holds: `selection` applies to stored items, `project` to
 * documents.
 */
export function compileSelection(
  spec: Doc,
  context: Context,
): { selection: FieldSelection; project: Reshape } {
  const builder = new ProjectionBuilder(context);
  for (const [path, value] of leavesOf(spec)) builder.findLeaf(path, value);
  return { project: builder.build(), selection: builder.selection() };
}

function project(spec: Value, context: Context): Reshape {
  const leaves = leavesOf(needDoc(spec, '$project', 15969));
  if (leaves.length === 0) fail(51272, 'projection specification must have at least one field');
  const builder = new ProjectionBuilder(context);
  for (const [path, value] of leaves) builder.leaf(path, value);
  return builder.build();
}

function addFields(spec: Value, context: Context): Reshape {
  const tree = new FieldTree();
  for (const [path, value] of leavesOf(needDoc(spec, '$addFields', 40272)))
    tree.insert(fieldPath(path), compileExpression(value, context));
  return (root) => tree.compute(new Map(root), root);
}

function replaceWith(spec: MaybeValue, context: Context): Reshape {
  const expression = compileExpression(spec, context);
  return (root) => needDoc(expression(root), "'newRoot'", 40228);
}

type Compile = (spec: Value, context: Context) => Reshape;

/** Names the stage in the errors of its specification, as MongoDB does. */
const named =
  (stage: string, compile: Compile): Compile =>
  (spec, context) => {
    try {
      return compile(spec, context);
    } catch (error) {
      if (!(error instanceof MongoError && spec instanceof Map)) throw error;
      throw new MongoError(error.code, `Invalid ${stage} :: caused by :: ${error.message}`, error.details);
    }
  };

/** The stages that turn one document into another; an update's pipeline may hold only these. */
export const RESHAPES: Readonly<Record<string, Compile>> = {
  $project: named('$project', project),
  $addFields: named('$addFields', addFields),
  $set: named('$set', addFields),
  $replaceWith: replaceWith,
  $replaceRoot: (spec, context) => replaceWith(optionsOf(spec, '$replaceRoot', 'newRoot').newRoot, context),
  $unset: (spec, context) =>
    named('$unset', project)(
      new Map([spec].flat().map((path) => [needString(path, '$unset', 31120), 0])),
      context,
    ),
};

/** The name and the specification of a pipeline stage. */
export function stageParts(stage: MaybeValue): [string, Value] {
  const [only, extra] = needDoc(stage, "Each element of the 'pipeline' array", 14);
  return only && !extra
    ? only
    : fail(40323, 'A pipeline stage specification object must contain exactly one field.');
}

/** Compiles the pipeline of an update. */
export function compileReshapes(stages: Value[], context: Context): Reshape {
  const reshapes = stages
    .map(stageParts)
    .map(
      ([name, spec]) =>
        entryOf(RESHAPES, name)?.(spec, context) ??
        fail('InvalidOptions', `${name} is not allowed to be used within an update`),
    );
  return (root) => reshapes.reduce((current, reshape) => reshape(current), root);
}
