/** The values that an item has under a model's unique key. */
import { createHash } from 'node:crypto';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { type SortedIndex, sortedIndex } from '../../index/index.ts';
import { ANNOTATION, type ModelUniqueKey, shortText } from '../../resource/index.ts';
import { filterPredicate } from '../../scan/index.ts';

/** Of a compound key over two different arrays, only about this many combinations are claimed. */
const COMBINATIONS_MAX = 10_000;

type Path = readonly string[];
/** One text per path; undefined where the item has no value. */
type Tuple = readonly (string | undefined)[];

interface Annotated {
  readonly value: Json | undefined;
  readonly annotation?: Json | undefined;
}

/** A unique key, prepared for use. */
export class ModelKey {
  /** A hash of the definition. It prefixes the key's claims, so a changed key is a new key. */
  readonly id: string;
  readonly definition: ModelUniqueKey;
  readonly #sorted: SortedIndex | undefined;
  readonly #applies: ((item: Json) => boolean) | undefined;

  constructor(definition: ModelUniqueKey) {
    const { name, paths, isSparse = false, where, sorted } = definition;
    this.#sorted = sorted && sortedIndex(sorted);
    this.id = createHash('sha256')
      .update(JSON.stringify([name, paths, isSparse, where]) + (this.#sorted?.name ?? ''))
      .digest('base64url')
      .slice(0, 12);
    this.definition = definition;
    this.#applies = where && filterPredicate(where);
  }

  /** Two items violate the key exactly if they share one of these texts. */
  textsOf(item: JsonObject): string[] {
    if (this.#sorted !== undefined) {
      const keys = [...new Set(this.#sorted.uniqueKeysOf(item))];
      return keys.map((key) => `${this.id}:${shortText(Buffer.from(key, 'latin1').toString('base64url'))}`);
    }
    if (this.#applies?.(item) === false) return [];
    const { paths, isSparse = false } = this.definition;
    const texts = tuplesOf({ value: item }, paths)
      .filter((tuple) => !isSparse || tuple.some((text) => text !== undefined))
      .map((tuple) => `${this.id}:${shortText(tuple.map((text) => text ?? 'null').join())}`);
    return [...new Set(texts)];
  }
}

/** Paths that lead through the same array take their values from the same element. */
function tuplesOf(node: Annotated, paths: readonly Path[]): Tuple[] {
  const elements = elementsOf(node);
  const names = [...new Set(paths.map(([name]) => name))];
  return (elements.length === 0 ? [node] : elements).flatMap((element) => {
    const columns = names.map((name): Tuple[] => {
      if (name === undefined) return [[textOf(element)]];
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

function elementsOf({ value, annotation }: Annotated): Annotated[] {
  if (!Array.isArray(value)) return [];
  const annotations = Array.isArray(annotation) ? annotation : [];
  return value.map((element, index) => ({ value: element, annotation: annotations[index] }));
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
