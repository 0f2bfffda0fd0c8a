/**
 * Translates `has()` conditions to the engine's index filters. A filter may match more elements than its
 * condition, so callers test the elements again.
 */
import { isSharedDouble } from '../../../base/index.ts';
import { ANY_ELEMENT, type Filter, type FilterPath, type PartitionKey } from '../../../resource/index.ts';
import { Predicate } from '../language/predicate.ts';
import {
  isRounded,
  isScalar,
  keyOf,
  plainValue,
  type Scalar,
  unfold,
  type Value,
} from '../language/values.ts';
import type { Layout } from './layout.ts';

/** A condition on a property, `id` or `label`. Without a predicate, the property must exist. */
export interface Condition {
  readonly name: string;
  readonly predicate?: Predicate | undefined;
  /** The name is that of a field of the stored item, which need not be a property. */
  readonly isField?: true;
  /** In place of a name: the element must meet all conditions of one of these lists. */
  readonly anyOf?: readonly (readonly Condition[])[];
}

/** The condition that an edge, followed in the direction, leads to one of these ids. */
export function farEndAmong(direction: 'out' | 'in', ids: Scalar[]): Condition {
  const name = direction === 'out' ? '_sink' : '_vertexId';
  return { name, predicate: new Predicate('within', ids), isField: true };
}

/** The fields that the conditions read. */
export function namesIn(conditions: readonly Condition[]): string[] {
  return conditions.flatMap(({ name, anyOf }) => (anyOf ? namesIn(anyOf.flat()) : name));
}

const TEXT_PLACES = new Map<string, 'start' | 'end' | 'anywhere'>([
  ['notStartingWith', 'start'],
  ['endingWith', 'end'],
  ['notEndingWith', 'end'],
  ['containing', 'anywhere'],
  ['notContaining', 'anywhere'],
]);

function isIndexable(value: Value): value is Scalar {
  return isScalar(value) && (typeof value !== 'number' || Number.isFinite(value));
}

/** Rounds a 64-bit integer, because filters and partition keys hold only doubles. */
function filterValueOf(value: Scalar): Exclude<Scalar, bigint> {
  return typeof value === 'bigint' ? Number(value) : value;
}

/**
 * The values that satisfy an `eq` or `within` predicate. Undefined for others, or if one is not indexable.
 */
function listedValues({ name, operand }: Predicate): Scalar[] | undefined {
  if (name !== 'eq' && name !== 'within') return undefined;
  const values = (name === 'eq' ? [operand] : unfold(operand)).map(plainValue);
  return values.every(isIndexable) ? values : undefined;
}

function lower(path: FilterPath, predicate: Predicate): Filter | undefined {
  const { name } = predicate;
  const operand = plainValue(predicate.operand);
  if (name === 'and' || name === 'or') {
    const terms = predicate.terms.flatMap((term) => lower(path, term) ?? []);
    const [low, high] = terms;
    if (
      name === 'and' &&
      low?.kind === 'range' &&
      high?.kind === 'range' &&
      low.from &&
      typeof low.from.value === typeof high.to?.value
    )
      return { ...low, to: high.to };
    return name === 'and' || terms.length === predicate.terms.length ? { kind: name, terms } : undefined;
  }
  const values = listedValues(predicate);
  if (values !== undefined) return { kind: 'in', path, values: values.map(filterValueOf) };
  if (!isIndexable(operand)) return undefined;
  const value = filterValueOf(operand);
  const isShared = (typeof value === 'number' && isSharedDouble(value)) || isRounded(predicate.operand);
  const bound = { value, isInclusive: name === 'gte' || name === 'lte' || isShared };
  if (name === 'gt' || name === 'gte') return { kind: 'range', path, from: bound };
  if (name === 'lt' || name === 'lte') return { kind: 'range', path, to: bound };
  if (name === 'startingWith') return { kind: 'prefix', path, prefix: String(operand) };
  const place = TEXT_PLACES.get(name);
  return (
    place && { kind: 'substring', path, place, text: String(operand), isNegated: name.startsWith('not') }
  );
}

export function filtersOf(conditions: readonly Condition[], isEdge: boolean): Filter[] {
  return conditions.flatMap(({ name, predicate, anyOf }): Filter | [] => {
    if (anyOf !== undefined) {
      const branches = anyOf.map((all) => filtersOf(all, isEdge));
      if (branches.some(({ length }) => length === 0)) return [];
      return { kind: 'or', terms: branches.map((terms) => ({ kind: 'and', terms })) };
    }
    // An item without a label counts as 'vertex', and the index cannot find it by that label.
    if (name === 'label' && predicate?.test('vertex') !== false) return [];
    if (predicate === undefined) return { kind: 'defined', path: [name] };
    const plain = lower([name], predicate);
    if (isEdge || name === 'id' || name === 'label') return plain ?? [];
    const nested = lower([name, ANY_ELEMENT, '_value'], predicate);
    return plain && nested ? { kind: 'or', terms: [nested, plain] } : [];
  });
}

/** A cache key: two lists of conditions have the same key only if the same elements meet them. */
export function conditionsKey(conditions: readonly Condition[]): string {
  const textOf = ({ name, operand, terms }: Predicate): string =>
    `${name}(${terms.length > 0 ? terms.map(textOf) : keyOf(operand)})`;
  return conditions
    .map(({ name, predicate, isField, anyOf }) =>
      anyOf
        ? `[${anyOf.map(conditionsKey).join('|')}]`
        : `${isField ? name : keyOf(name)} ${predicate ? textOf(predicate) : ''}`,
    )
    .join();
}

/** Whether the condition's index filter may let many elements through that fail the condition. */
export function isLoose(condition: Condition, isEdge: boolean): boolean {
  const name = condition.predicate?.name;
  return name === 'and' || name === 'or' || filtersOf([condition], isEdge).length === 0;
}

/** Whether the condition's index filter may find only a few of all vertices. */
export function isSelective(condition: Condition): boolean {
  return filtersOf([condition], false).some(({ kind }) => kind !== 'defined');
}

/** The values to which the conditions restrict a field, if they do. */
export function pinnedValues(conditions: readonly Condition[], field: string): Scalar[] | undefined {
  for (const { name, predicate, anyOf } of conditions) {
    const branches = anyOf?.map((all) => pinnedValues(all, field));
    if (branches?.every((values) => values !== undefined)) return [...new Set(branches.flat())];
    const values = name === field && predicate && listedValues(predicate);
    if (values) return [...new Set(values)];
  }
  return undefined;
}

/** The logical partitions to which the conditions restrict a search, if they do. */
export function pinnedPartitions(
  conditions: readonly Condition[],
  layout: Layout,
): PartitionKey[] | undefined {
  if (!layout.isColocated) return undefined;
  const parts = layout.keyNames.map((name) => pinnedValues(conditions, name)?.map(filterValueOf));
  if (parts.length === 1) return parts[0] && [...new Set(parts[0])].map((value) => [value]);
  return parts.every((values) => values?.length === 1) ? [parts.flat()] : undefined;
}
