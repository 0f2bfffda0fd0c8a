/**
 * Computes the values that an item has under a *model key*: a unique index of an API such as MongoDB.
 *
 * A key has one or more paths, and an item has a *tuple* of values for them. An array gives one tuple for
 * each element: under a key on /tags, `{tags: ['a', 'b']}` has two. Each tuple becomes a text, and no two
 * visible items may share a text. An *annotation* is a companion property that records a value's type or
 * exact digits where JSON cannot.
 */
import { createHash } from 'node:crypto';
import { asBuffer, isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import {
  type Annotated,
  elementsOf,
  memberReader,
  type SortedIndex,
  SortKeyEncoder,
  sortedIndex,
} from '../../index/index.ts';
import { ANNOTATION, type KeyCondition, type ModelUniqueKey, shortText } from '../../resource/index.ts';
import { filterPredicate } from '../../scan/index.ts';

/** Of a compound key over two different arrays, only about this many combinations are claimed. */
const COMBINATIONS_MAX = 10_000;

type Path = readonly string[];
/** One value per path. */
type Tuple = readonly Annotated[];

/** A unique key, prepared for use. */
export class ModelKey {
  /** A hash of the definition. It prefixes the key's claims, so a changed key is a new key. */
  readonly id: string;
  readonly definition: ModelUniqueKey;
  readonly paths: readonly Path[];
  /** What the condition of a partial index reads. */
  readonly conditionPaths: readonly Path[];
  readonly #sorted: SortedIndex | undefined;
  readonly #read: (text: Buffer) => JsonObject;
  readonly #applies: ((item: Json) => boolean) | undefined;

  constructor(definition: ModelUniqueKey) {
    const { name, paths, isSparse = false, where, sorted } = definition;
    this.#sorted = sorted && sortedIndex(sorted);
    this.id = createHash('sha256')
      .update(JSON.stringify([name, paths, isSparse, where]) + (this.#sorted?.name ?? ''))
      .digest('base64url')
      .slice(0, 12);
    this.definition = definition;
    this.paths = paths;
    this.conditionPaths = sorted?.where ? pathsIn(sorted.where) : [];
    this.#read = this.#sorted ? memberReader([this.#sorted]) : (text) => JSON.parse(text.toString());
    this.#applies = where && filterPredicate(where);
  }

  /** Two items violate the key exactly if they share one of these texts. */
  textsOf(body: Uint8Array): string[] {
    return [...this.#tuplesOf(this.#read(asBuffer(body))).keys()];
  }

  /** See `UniqueViolation.values`. If `isTaken` selects the texts of several tuples, returns the lowest. */
  duplicateIn(item: JsonObject, isTaken: (text: string) => boolean): JsonObject | undefined {
    const encoder = new SortKeyEncoder(this.#sorted?.collation);
    let lowest: { readonly key: string; readonly tuple: Tuple } | undefined;
    for (const [text, tuple] of this.#tuplesOf(item)) {
      if (!isTaken(text)) continue;
      const key = tuple.map((node) => encoder.keyOf(node)).join('\0');
      if (lowest === undefined || key < lowest.key) lowest = { key, tuple };
    }
    if (lowest === undefined) return undefined;
    const { tuple } = lowest;
    const places = this.#sorted ? [...tuple.keys()] : placesOf(this.definition.paths);
    const inOrder = [...places.keys()].map((place) => tuple[places.indexOf(place)]);
    return {
      values: inOrder.map((node) => node?.value ?? null),
      [`values${ANNOTATION}`]: inOrder.map((node) => node?.annotation ?? null),
    };
  }

  /** The item's tuples of values, by their texts. */
  #tuplesOf(item: JsonObject): Map<string, Tuple> {
    const tuples = new Map<string, Tuple>();
    const add = (text: string, tuple: Tuple) => tuples.set(`${this.id}:${shortText(text)}`, tuple);
    if (this.#sorted !== undefined) {
      for (const [key, tuple] of this.#sorted.uniqueKeysOf(item))
        add(Buffer.from(key, 'latin1').toString('base64url'), tuple);
    } else if (this.#applies?.(item) !== false) {
      const { paths, isSparse = false } = this.definition;
      for (const tuple of tuplesOf({ value: item }, paths))
        if (!isSparse || tuple.some(({ value }) => value !== undefined))
          add(tuple.map((node) => textOf(node) ?? 'null').join(), tuple);
    }
    return tuples;
  }
}

function pathsIn(condition: KeyCondition): Path[] {
  if ('terms' in condition) return condition.terms.flatMap(pathsIn);
  return condition.kind === 'filter' ? condition.members.map((name) => [name]) : [condition.path];
}

/** For each value in a tuple from `tuplesOf`, the index of its path. `tuplesOf` groups the paths by name. */
function placesOf(paths: readonly Path[], places = [...paths.keys()], depth = 0): number[] {
  const nameAt = (place: number) => paths[place]?.[depth];
  return [...new Set(places.map(nameAt))].flatMap((name) => {
    const group = places.filter((place) => nameAt(place) === name);
    return name === undefined ? group : placesOf(paths, group, depth + 1);
  });
}

/** Paths that lead through the same array take their values from the same element. */
function tuplesOf(node: Annotated, paths: readonly Path[]): Tuple[] {
  const elements = elementsOf(node);
  const names = [...new Set(paths.map(([name]) => name))];
  return (elements.length === 0 ? [node] : elements).flatMap((element) => {
    const columns = names.map((name): Tuple[] => {
      if (name === undefined) return [[element]];
      const below = paths.filter(([first]) => first === name).map((path) => path.slice(1));
      return tuplesOf(memberOf(element, name), below);
    });
    return columns.reduce(combinations, [[]]);
  });
}

function combinations(left: readonly Tuple[], right: readonly Tuple[]): Tuple[] {
  const kept = right.length === 1 ? left : left.slice(0, Math.ceil(COMBINATIONS_MAX / right.length));
  return kept.flatMap((first) => right.map((second) => [...first, ...second]));
}

function memberOf({ value }: Annotated, name: string): Annotated {
  if (!isJsonObject(value) || !Object.hasOwn(value, name)) return { value: undefined };
  return { value: value[name], annotation: value[name + ANNOTATION] };
}

/** Numbers are equal by value whatever their types; the order of an object's members matters. */
function textOf(node: Annotated): string | undefined {
  const { value, annotation } = node;
  if (value === undefined) return undefined;
  if (Array.isArray(value)) return `[${elementsOf(node).map(textOf).join()}]`;
  if (isJsonObject(value)) {
    const names = Object.keys(value).filter((name) => !name.endsWith(ANNOTATION));
    return `{${names.map((name) => `${JSON.stringify(name)}:${textOf(memberOf(node, name))}`).join()}}`;
  }
  if (typeof annotation !== 'string') return JSON.stringify(value);
  const detail = typeof value === 'number' ? lostDigits(value, annotation) : annotation;
  return JSON.stringify(value) + (detail === undefined ? '' : `@${JSON.stringify(detail)}`);
}

/** The exact digits in an annotation such as `long:9007199254740993`; undefined if `value` has them all. */
function lostDigits(value: number, annotation: string): string | undefined {
  const [, exact] = annotation.split(':');
  if (exact === undefined) return undefined;
  const digits = significantDigits(exact.slice(0, 100));
  return digits === significantDigits(value.toPrecision(100)) ? undefined : digits;
}

function significantDigits(numeral: string): string {
  return numeral.replace(/e.*|[-.]/gi, '').replace(/^0+|0+$/g, '');
}
