/** Conditions on items as plain JSON data: independent of any query language, storable and forwardable. */
import type { JsonObject } from '../base/index.ts';

/** The path step that stands for any element of an array. */
export const ANY_ELEMENT = null;

/** Property names and `ANY_ELEMENT` steps, from the root of the item. */
export type FilterPath = readonly (string | typeof ANY_ELEMENT)[];

export type FilterValue = string | number | boolean | null;

export interface Bound<T = FilterValue> {
  readonly value: T;
  readonly isInclusive: boolean;
}

/** A condition on the values at one path. Except for `missing`, it holds if any one value satisfies it. */
export type ValueFilter = { readonly path: FilterPath } & (
  | { readonly kind: 'equals'; readonly value: FilterValue }
  | { readonly kind: 'in'; readonly values: readonly FilterValue[] }
  /** Matches only values of the bounds' JSON type. Strings compare by code point. */
  | { readonly kind: 'range'; readonly from?: Bound | undefined; readonly to?: Bound | undefined }
  | { readonly kind: 'prefix'; readonly prefix: string }
  | { readonly kind: 'type'; readonly type: 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object' }
  | { readonly kind: 'defined' | 'missing' }
);

/** A condition that a full-text or spatial index narrows down. It is never exact. */
export type SearchFilter = {
  readonly path: FilterPath;
} /** The text has any or all of the words of `text`, as analyzed in the language of the path's index. */ & (
  | {
      readonly kind: 'words';
      readonly text: string;
      readonly match: 'any' | 'all';
      /** Also finds the words with diacritics added. */
      readonly ignoresDiacritics?: boolean;
      /** Also finds the parts of a word that typographic apostrophes separate. */
      readonly findsParts?: boolean;
      /** Also finds these terms of the index, and the terms that start with these prefixes. */
      readonly also?: { readonly terms: readonly string[]; readonly prefixes: readonly string[] };
    }
  /** The GeoJSON value is within `meters` of `geometry`; 0 for intersection and containment. */
  | { readonly kind: 'near'; readonly geometry: JsonObject; readonly meters: number }
);

/** A condition on the strings at one path, tested once for each distinct string of its range index. */
export type TextFilter = { readonly path: FilterPath } & (
  | {
      readonly kind: 'substring';
      readonly text: string;
      readonly place: 'start' | 'end' | 'anywhere';
      readonly isNegated?: boolean;
    }
  /** As `RegexMatch` in SQL. A pattern that is invalid or too costly matches every string. */
  | { readonly kind: 'regex'; readonly pattern: string; readonly flags: string }
);

/** An empty `and` matches every item, an empty `or` none. */
export type Filter =
  | ValueFilter
  | SearchFilter
  | TextFilter
  | { readonly kind: 'and' | 'or'; readonly terms: readonly Filter[] };
