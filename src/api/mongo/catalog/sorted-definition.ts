/**
 * Derives the engine's sorted-index definition for each MongoDB index whose fields are all indexed by value.
 */
import { KEY_TAGS, pointOf, type SortedIndex, sortedIndex } from '../../../index/index.ts';
import type { KeyCondition, SortedIndexDefinition } from '../../../resource/index.ts';
import {
  type Collation,
  type Doc,
  isDoc,
  itemPath,
  parseCollation,
  Regex,
  show,
  toNumber,
  typeNamed,
  type Value,
} from '../bson/index.ts';
import { keysOfCondition } from '../query/key-bounds.ts';
import { operatorsOf } from '../query/lowering.ts';
import type { Collection, Schema } from './collection.ts';
import { cannotCreateIndex, type Index } from './index-definition.ts';

/** An index as the planner needs it. */
export interface SortedView {
  readonly index: Index;
  readonly sorted: SortedIndex;
  /** False if the container does not have the sorted index yet. */
  readonly isStored: boolean;
  /**
   * The collation's name, or '' for none. Undefined if this process's ICU gives another order than the stored
   * table.
   */
  readonly collationName: string | undefined;
}

/**
 * Whether a sorted index implements this index. Wildcard, text and geospatial ones use the inverted index.
 */
export function isSorted({ fields, key }: Index): boolean {
  return fields.length === key.size && !fields.some((field) => field.endsWith('$**'));
}

/** An index without a collation of its own has the collection's. */
export function collationOf({ spec }: Index, { options }: Pick<Schema, 'options'>): Collation | undefined {
  return parseCollation(spec.get('collation') ?? options.get('collation'));
}

export function sortedDefinitionOf(index: Index, schema: Pick<Schema, 'options'>): SortedIndexDefinition {
  const collation = collationOf(index, schema)?.table;
  const parts = [...index.key].map(([field, direction]) => ({
    path: itemPath(field.split('.')),
    isDescending: toNumber(direction) < 0,
  }));
  const plain = { parts, ...(index.isSparse && { isSparse: true }), ...(collation && { collation }) };
  const { partialFilter } = index;
  return partialFilter === undefined
    ? plain
    : { ...plain, where: conditionOf(partialFilter, sortedIndex(plain)) };
}

/**
 * Translates a partial filter into the engine's condition on keys. `checkPartialFilter` must have accepted
 * it.
 */
function conditionOf(filter: Doc, index: SortedIndex): KeyCondition {
  const terms = [...filter].flatMap(([field, condition]): KeyCondition[] => {
    if ((field === '$and' || field === '$or') && Array.isArray(condition)) {
      const branches = condition.filter(isDoc).map((branch) => conditionOf(branch, index));
      return [{ kind: field === '$and' ? 'and' : 'or', terms: branches }];
    }
    const path = itemPath(field.split('.'));
    return operatorsOf(condition).map(([name, operand]) => {
      if (name === '$exists') return { kind: 'defined', path };
      if (name === '$type') return typeCondition(path, operand, index);
      const keys = keysOfCondition({ name, operand }, { index, comparesStrings: true, isMultikey: false });
      // The keys of an array are those of its elements, which cannot tell whether it equals another array.
      const values = name === '$in' && Array.isArray(operand) ? operand : [operand];
      const isInexact = (value: Value) => Array.isArray(value) || value instanceof Regex;
      if (keys === undefined || values.some(isInexact))
        throw cannotCreateIndex(`Expression not supported in partial index: ${field}`);
      return { kind: 'keys', path, intervals: keys.intervals };
    });
  });
  return { kind: 'and', terms };
}

function typeCondition(path: readonly string[], operand: Value, index: SortedIndex): KeyCondition {
  const terms = [operand].flat().map((given): KeyCondition => {
    const type = typeNamed(given);
    if (type === 'array') return { kind: 'keys', path, intervals: [pointOf(KEY_TAGS.array)] };
    // Equal numbers share a key, whatever their types.
    if (type === 'int' || type === 'long' || type === 'double' || type === 'decimal')
      return { kind: 'number', path, type };
    const keys = keysOfCondition(
      { name: '$type', operand: given },
      { index, comparesStrings: true, isMultikey: false },
    );
    if (keys === undefined)
      throw cannotCreateIndex(`The type ${show(given)} is not supported in a partial index`);
    return { kind: 'keys', path, intervals: keys.intervals };
  });
  return terms.length === 1 ? (terms[0] as KeyCondition) : { kind: 'or', terms };
}

const views = new WeakMap<Collection, ReadonlyMap<Index, SortedView>>();

/** The `SortedView` of each sorted index of a collection. Cached for each revision of the collection. */
export function sortedViewsOf(collection: Collection): ReadonlyMap<Index, SortedView> {
  let known = views.get(collection);
  if (known !== undefined) return known;
  const definitions = collection.record.definition.model?.sortedIndexes;
  known = new Map(
    collection.indexes.filter(isSorted).map((index, place) => {
      const stored = definitions?.[place];
      const sorted = sortedIndex(stored ?? sortedDefinitionOf(index, collection));
      const collation = collationOf(index, collection);
      const isCurrent = JSON.stringify(sorted.definition.collation) === JSON.stringify(collation?.table);
      const collationName = isCurrent ? (collation?.name ?? '') : undefined;
      return [index, { index, sorted, isStored: stored !== undefined, collationName }];
    }),
  );
  views.set(collection, known);
  return known;
}
