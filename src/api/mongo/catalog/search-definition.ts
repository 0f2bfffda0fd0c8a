/**
 * The sorted indexes behind text and geospatial indexes (decision 212). The first part of such an index has
 * the terms or cells of a document, and the others have the fields that a compound index names beside them.
 */
import { DERIVED_MEMBER, sortedIndex } from '../../../index/index.ts';
import type { SortedIndexDefinition } from '../../../resource/index.ts';
import { itemPath, toNumber } from '../bson/index.ts';
import { fieldsOfRule, type SearchRule } from '../match/index.ts';
import type { Collection } from './collection.ts';
import { boundsOf, type Index } from './index-definition.ts';
import type { SortedView } from './sorted-definition.ts';

export interface SearchView extends SortedView {
  readonly rule: SearchRule;
}

function rulesOf({ weights, geoFields, key, spec }: Index): SearchRule[] {
  const rules = geoFields.map(
    (field): SearchRule => ({
      kind: 'cells',
      field,
      plane: key.get(field) === '2d' ? boundsOf(spec) : undefined,
    }),
  );
  if (weights === undefined) return rules;
  const [language, override] = [String(spec.get('default_language')), String(spec.get('language_override'))];
  return [...rules, { kind: 'terms', fields: [...weights.keys()].sort(), language, override }];
}

const valueFieldsOf = ({ fields }: Index): string[] => fields.filter((field) => !field.endsWith('$**'));

function definitionOf(index: Index, rule: SearchRule): SortedIndexDefinition {
  const fields = fieldsOfRule(rule);
  const parts = valueFieldsOf(index).map((field) => ({
    path: itemPath(field.split('.')),
    isDescending: toNumber(index.key.get(field)) < 0,
  }));
  // The NoSQL API does not escape the names of the fields that it writes.
  const members = fields && [...new Set([...fields].flatMap((field) => [field, ...itemPath([field])]))];
  return {
    parts: [{ path: [DERIVED_MEMBER], isDescending: false }, ...parts],
    derived: { api: 'mongo', rule: JSON.stringify(rule), ...(members && { members }) },
  };
}

export const searchDefinitionsOf = (index: Index): SortedIndexDefinition[] =>
  rulesOf(index).map((rule) => definitionOf(index, rule));

const views = new WeakMap<Collection, readonly SearchView[]>();

/**
 * The text and geospatial indexes as the planner of sorted indexes takes them. The first field of each has a
 * name that no document can have. They hold all documents, also those outside a partial filter.
 */
export function searchViewsOf(collection: Collection): readonly SearchView[] {
  const stored = collection.record.definition.model?.sortedIndexes ?? [];
  const viewOf = (given: Index, rule: SearchRule): SearchView => {
    const sorted = sortedIndex(definitionOf(given, rule));
    const fields = [`\0${sorted.name}`, ...valueFieldsOf(given)];
    const isStored = stored.some((one) => one.derived && sortedIndex(one).name === sorted.name);
    const index = { ...given, fields, isSparse: false, partialFilter: undefined };
    return { index, sorted, rule, isStored, collationName: '' };
  };
  let known = views.get(collection);
  if (known === undefined) {
    known = collection.indexes.flatMap((index) => rulesOf(index).map((rule) => viewOf(index, rule)));
    views.set(collection, known);
  }
  return known;
}
