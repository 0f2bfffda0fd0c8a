/**
 * The combinations of values under which a MongoDB index holds an item. An array on an indexed path gives one
 * for each element: with an index on (a, b), `{a: [1, 2], b: 3}` has the tuples (1, 3) and (2, 3).
 *
 * All paths descend into the item together, and branch at each array. The result also has *traits* for each
 * path: bits that tell the planner, for example, that an array was met. A value is *annotated* with its BSON
 * type, which the item stores in a sibling property.
 */
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import { ANNOTATION } from '../../resource/index.ts';
import { type Annotated, elementsOf, OBJECT_ID, TRAITS } from './sort-key.ts';

type Path = readonly string[];

/** The state of one path's descent into an item. */
interface Descent {
  readonly node: Annotated;
  readonly path: Path;
  /** The number of path steps taken. */
  readonly depth: number;
  /** The number of arrays entered. */
  readonly arrays: number;
  /** Set once the value is final: an array inside an array stays whole. */
  readonly isDone?: boolean;
}

export interface KeyTuples {
  /** Each tuple has one value for each path. */
  readonly tuples: readonly (readonly Annotated[])[];
  /** The `TRAITS` bits of each path. */
  readonly traits: number[];
}

const MISSING: Annotated = { value: undefined };
/** BSON's undefined, which stands for an empty array and sorts before null. */
const EMPTY_ARRAY: Annotated = { value: null, annotation: 'bson:BwAAAAYAAA==' };
/** An item escapes the field names that are numerals. */
const POSITION = /^~(?:0|[1-9]\d*)$/;
/** Parallel arrays multiply their elements; beyond this many, the other combinations are left out. */
const COMBINATIONS_MAX = 10_000;

/**
 * Paths that lead through the same array take their values from the same element. An array position has all
 * the values that a filter can match there, or with `isExact` only MongoDB's keys.
 */
export function keyTuplesOf(item: JsonObject, paths: readonly Path[], isExact = false): KeyTuples {
  const traits = paths.map(() => 0);
  const starts = paths.map((path) =>
    descend({ node: rootMember(item, path[0] as string), path, depth: 1, arrays: 0 }),
  );
  if (!starts.some(isAtArray)) return { tuples: [starts.map(({ node }) => node)], traits };
  const tuples: Annotated[][] = [];
  let isParallel = false;
  const visit = (given: readonly Descent[]): void => {
    const descents = given.map(descend);
    const open = descents.filter(isAtArray);
    const array = open[0]?.node;
    if (array === undefined) {
      tuples.push(descents.map(({ node }) => node));
      return;
    }
    isParallel ||= open.some(({ node }) => node.value !== array.value);
    if (isParallel && tuples.length > COMBINATIONS_MAX) {
      traits.fill(TRAITS.array | TRAITS.unknown);
      return;
    }
    const entering = descents.map((one) => isAtArray(one) && one.node.value === array.value);
    for (const [part, one] of descents.entries()) {
      if (!entering[part]) continue;
      traits[part] = (traits[part] as number) | TRAITS.array | (one.arrays > 0 ? TRAITS.nested : 0);
      if (!POSITION.test(one.path[one.depth] ?? '')) continue;
      isParallel ||= open.length > 1;
      traits[part] = (traits[part] as number) | TRAITS.nested | TRAITS.unordered;
      for (const next of atPosition(one, isExact)) visit(descents.with(part, next));
      return;
    }
    const elements = elementsOf(array);
    for (const element of elements.length === 0 ? [EMPTY_ARRAY] : elements)
      visit(descents.map((one, part) => (entering[part] ? into(one, element) : one)));
  };
  visit(starts);
  return { tuples, traits };
}

/** An item that the NoSQL API wrote takes its `_id` from `id`. */
function rootMember(item: JsonObject, name: string): Annotated {
  if (name !== '_id' || item._id !== undefined) return memberOf({ value: item }, name);
  const value = String(item.id);
  return { value, annotation: OBJECT_ID.test(value) ? 'oid' : undefined };
}

function memberOf({ value, annotation }: Annotated, name: string): Annotated {
  const isDocument = isJsonObject(value) && !(typeof annotation === 'string' && name.startsWith('$'));
  if (!isDocument || !Object.hasOwn(value, name)) return MISSING;
  return { value: value[name], annotation: value[name + ANNOTATION] };
}

function isAtArray({ node, isDone }: Descent): boolean {
  return isDone !== true && Array.isArray(node.value);
}

/** Descends until the path ends or meets an array. */
function descend(descent: Descent): Descent {
  let { node, depth } = descent;
  if (descent.isDone || depth === descent.path.length) return descent;
  for (; depth < descent.path.length && !Array.isArray(node.value); depth++)
    node = memberOf(node, descent.path[depth] as string);
  return { node, path: descent.path, depth, arrays: descent.arrays };
}

function into(descent: Descent, element: Annotated): Descent {
  const isDone = descent.depth === descent.path.length;
  const node = isDone || isJsonObject(element.value) ? element : MISSING;
  return { ...descent, node, arrays: descent.arrays + 1, isDone };
}

/** A numeral names an element of the array, and also a field of each of its documents. */
function atPosition(descent: Descent, isExact: boolean): Descent[] {
  const { path, depth, arrays } = descent;
  const elements = elementsOf(descent.node);
  const node = elements[Number(path[depth]?.slice(1))] ?? MISSING;
  const named = { node, path, depth: depth + 1, arrays: arrays + 1 };
  const whole = named.depth === path.length && Array.isArray(node.value) ? [{ ...named, isDone: true }] : [];
  const documents = elements.filter(({ value }) => isJsonObject(value));
  const entered = (some: Annotated[]) => some.map((element) => into(descent, element));
  if (!isExact) return [named, ...whole, ...entered(documents)];
  const owners = documents.filter((one) => memberOf(one, path[depth] as string) !== MISSING);
  const isNamed = node !== MISSING || elements.length === 0 || owners.length < elements.length;
  return [...(isNamed ? [whole[0] ?? named] : []), ...entered(owners)];
}
