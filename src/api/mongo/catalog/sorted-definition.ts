/**
 * Derives the engine's sorted-index definition for each MongoDB index whose fields are all indexed by value.
 *
 * A *sorted index* keeps its keys in BSON order. With a collation, its definition stores a *collation table*
 * of the order of characters, taken from ICU when the index was made. A `SortedView` tells the query planner
 * whether the container has that index, and whether its table still agrees with this process's ICU.
 */
import { KEY_TAGS, pointOf, type SortedIndex, sortedIndex } from '../../../index/index.ts';
import type { KeyCondition, SortedIndexDefinition } from '../../../resource/index.ts';
import { type Collation, type Doc, itemPath, parseCollation, toNumber } from '../bson/index.ts';
import { keysOfCondition } from '../query/planning/key-bounds.ts';
import { operatorsOf } from '../query/planning/lowering.ts';
import type { Collection, Schema } from './collection.ts';
import { cannotCreateIndex, type Index } from './index-definition.ts';
import { isBranching, matcherConditionOf } from './partial-filter.ts';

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
 * Whether a sorted index holds the values of this index's fields. A wildcard index uses the inverted index;
 * for text and geospatial ones see search-definition.ts.
 */
export function isSorted({ fields, key }: Index): boolean {
  return fields.length === key.size && !fields.some((field) => field.endsWith('$**'));
}

/** An index without a collation of its own has the collection's. */
export function collationOf({ spec }: Index, { options }: Pick<Schema, 'options'>): Collation | undefined {
  return parseCollation(spec.get('collation') ?? options.get('collation'));
}

/**
 * With `usesMatcher`, the query matcher decides what a partial index holds. Otherwise a condition on sort
 * keys does, as in data format 4 and earlier.
 */
export function sortedDefinitionOf(
  index: Index,
  schema: Pick<Schema, 'options'>,
  usesMatcher = false,
): SortedIndexDefinition {
  const collation = collationOf(index, schema)?.table;
  const parts = [...index.key].map(([field, direction]) => ({
    path: itemPath(field.split('.')),
    isDescending: toNumber(direction) < 0,
  }));
  const plain = { parts, ...(index.isSparse && { isSparse: true }), ...(collation && { collation }) };
  const { partialFilter } = index;
  if (partialFilter === undefined) return plain;
  const where = usesMatcher ? matcherConditionOf(partialFilter) : undefined;
  return { ...plain, where: where ?? keyConditionOf(partialFilter, sortedIndex(plain)) };
}

/** Stored indexes and unique keys are named by a hash of this condition: keep it stable. */
function keyConditionOf(filter: Doc, index: SortedIndex): KeyCondition {
  const terms = [...filter].flatMap(([field, condition]): KeyCondition[] => {
    if (isBranching(field, condition)) {
      const branches = condition.map((branch) => keyConditionOf(branch, index));
      return [{ kind: field === '$and' ? 'and' : 'or', terms: branches }];
    }
    const path = itemPath(field.split('.'));
    return operatorsOf(condition).map(([name, operand]) => {
      if (name === '$exists') return { kind: 'defined', path };
      if (name === '$type' && operand === 'array')
        return { kind: 'keys', path, intervals: [pointOf(KEY_TAGS.array)] };
      const keys = keysOfCondition({ name, operand }, { index, comparesStrings: true, isMultikey: false });
      if (keys === undefined) throw cannotCreateIndex(`Expression not supported in partial index: ${field}`);
      return { kind: 'keys', path, intervals: keys.intervals };
    });
  });
  return { kind: 'and', terms };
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
