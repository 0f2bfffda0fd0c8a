/**
 * Derives the keys of text and geospatial indexes from an item (decision 212). The keys of a rule must never
 * change, because they also find the entries to remove: give other keys another `kind`.
 */

import { forEachSteps } from '../../../base/index.ts';
import type { KeyDerivation } from '../../../index/index.ts';
import { fromItem } from '../bson/index.ts';
import { geoKeysOf, type Plane } from './geo-cells.ts';
import { comparedValues } from './path-walk.ts';
import { indexedTermSteps } from './text-search.ts';

const GEOMETRY_WORK = 4_096;

export type SearchRule =
  | {
      readonly kind: 'terms';
      readonly fields: string[];
      readonly language: string;
      readonly override: string;
    }
  | { readonly kind: 'cells'; readonly field: string; readonly plane: Plane | undefined };

/** The top-level fields that a rule reads; undefined for all. */
export function fieldsOfRule(rule: SearchRule): Set<string> | undefined {
  const paths = rule.kind === 'terms' ? [...rule.fields, rule.override] : [rule.field];
  return paths.includes('$**') ? undefined : new Set(paths.map((path) => path.split('.', 1)[0] as string));
}

export const compileSearchKeys: KeyDerivation = (text) => {
  const rule = JSON.parse(text) as SearchRule;
  const fields = fieldsOfRule(rule);
  if (rule.kind === 'terms') {
    const weights = new Map(rule.fields.map((field) => [field, 1]));
    return (item) => indexedTermSteps(fromItem(item, fields), weights, rule);
  }
  const valuesOf = comparedValues(rule.field.split('.'));
  return function* (item) {
    const keys: string[] = [];
    yield* forEachSteps(valuesOf(fromItem(item, fields)), GEOMETRY_WORK, (value) => {
      for (const key of geoKeysOf(value, rule.plane)) keys.push(key);
    });
    return keys;
  };
};
