/** Chooses how a SELECT reaches its rows: by key, by secondary index or by a scan. */

import { ANY_ELEMENT, type Filter, type FilterValue } from '../../../resource/index.ts';
import { quoteName } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { hashOf, partitionKeyOf } from '../rows/keys.ts';
import type { Row } from '../rows/row.ts';
import type { Access } from '../rows/row-reader.ts';
import type { Table } from '../schema/table.ts';
import { isCollection } from '../types/cql-type.ts';
import { combinationsOf, hashRangeOf, slicesOf } from './key-ranges.ts';
import { isBound, isLowerBound, predicateOf, type Restriction, requiredOperands } from './restriction.ts';
import { checkClusteringOrder, type Where } from './where.ts';

const NEEDS_FILTERING =
  'Cannot execute this query as it might involve data filtering and thus may have unpredictable ' +
  'performance. If you want to execute this query despite the performance unpredictability, ' +
  'use ALLOW FILTERING';

export interface BoundAccess extends Access {
  /** Applies the restrictions that the access does not guarantee. */
  matches(row: Row): boolean;
}

/** The kind of index that serves a restriction. */
function indexPartOf({ form, operator, left }: Restriction): string | undefined {
  if (form !== 'column') return form === 'element' ? 'entries' : undefined;
  if (operator === '=') return isCollection(left.type) ? 'full' : '';
  if (operator === 'contains') return 'values';
  return operator === 'contains key' ? 'keys' : undefined;
}

/** False where equal values need not be equal JSON scalars, or the value is not in the row's item. */
function isIndexable({ columns: [{ kind }], operandType }: Restriction): boolean {
  return kind !== 'static' && Boolean(operandType.scalar) && operandType.kind !== 'decimal';
}

function indexFilter(restriction: Restriction, request: Request): Filter | undefined {
  if (!isIndexable(restriction)) return undefined;
  const {
    columns: [{ property, type }],
    operator,
  } = restriction;
  const path = isCollection(type) ? [property, ANY_ELEMENT] : [property];
  if (type.kind === 'map') path.push(operator === 'contains key' ? 'key' : 'value');
  return { kind: 'equals', path, value: requiredOperands(restriction, request)[0] as FilterValue };
}

/** The types whose JSON values sort as CQL sorts them. */
const INDEX_ORDERED = new Set(['tinyint', 'smallint', 'int', 'ascii', 'text']);

/** The value of zero bytes, which every type has and which sorts first. */
const EMPTY = '';

function isIndexOrdered({ form, columns: [{ kind, type }] }: Restriction): boolean {
  return form === 'column' && kind === 'regular' && INDEX_ORDERED.has(type.kind);
}

/** The bounds on the first regular column whose index can serve them. */
function indexedBounds(table: Table, restrictions: readonly Restriction[]): Restriction[] {
  const hasIndex = ({ columns: [{ name }] }: Restriction) =>
    table.stored.indexes.some(({ column }) => column === name);
  const bounds = restrictions.filter(isBound).filter(isIndexOrdered).filter(hasIndex);
  return bounds.filter(({ columns }) => columns[0] === bounds[0]?.columns[0]);
}

/** A superset of the rows within the bounds. */
function rangeFilter(bounds: readonly Restriction[], request: Request): Filter | undefined {
  if (bounds[0] === undefined) return undefined;
  const path = [bounds[0].columns[0].property];
  const terms: Filter[] = [];
  for (const restriction of bounds) {
    const bound = { value: requiredOperands(restriction, request)[0] as FilterValue, isInclusive: true };
    if (bound.value === EMPTY) return undefined;
    terms.push({ kind: 'range', path, ...(isLowerBound(restriction) ? { from: bound } : { to: bound }) });
  }
  const range: Filter = { kind: 'and', terms };
  return bounds.some(isLowerBound)
    ? range
    : { kind: 'or', terms: [range, { kind: 'equals', path, value: EMPTY }] };
}

/** The statement that creates an index for a query which scans the whole table. */
export function suggestedIndex(table: Table, { all, partition }: Where): string | undefined {
  if (partition || table.hasCounters) return undefined;
  const candidates = [
    ...all.filter((one) => indexPartOf(one) !== undefined && isIndexable(one)),
    ...all.filter((one) => isBound(one) && isIndexOrdered(one)),
  ].map((one) => ({ column: one.columns[0].name, part: indexPartOf(one) ?? '' }));
  const isIndexed = candidates.some(({ column, part }) =>
    table.stored.indexes.some((index) => index.column === column && index.part === part),
  );
  if (candidates[0] === undefined || isIndexed) return undefined;
  const { column, part } = candidates[0];
  const target = part === '' ? quoteName(column) : `${part.toUpperCase()}(${quoteName(column)})`;
  return `CREATE INDEX ON ${quoteName(table.keyspace.name)}.${quoteName(table.name)} (${target})`;
}

export function compileAccess(
  table: Table,
  where: Where,
  allowsFiltering: boolean,
): (request: Request) => BoundAccess {
  const { all, partition, prefix, bounds, tokens } = where;
  const unserved = partition ? where.residual : all;
  const indexed = unserved.find((restriction) =>
    table.stored.indexes.some(
      ({ column, part }) => column === restriction.columns[0].name && part === indexPartOf(restriction),
    ),
  );
  if (!allowsFiltering && !table.keyspace.isSystem) {
    if (indexed === undefined) checkClusteringOrder(where);
    if (unserved.length > (indexed ? 1 : 0)) refuse(NEEDS_FILTERING);
  }
  const tested = table.keyspace.isSystem ? all : unserved;
  const withStaticRows = all.every(
    ({ columns: [{ kind }] }) => kind === 'partition_key' || kind === 'static',
  );
  const ranged = indexedBounds(table, unserved);
  return (request) => {
    const hashes = hashRangeOf(tokens, request);
    const tests: ((row: Row) => boolean)[] = tested.map((each) =>
      predicateOf(each, requiredOperands(each, request), request),
    );
    if (tokens.length > 0)
      tests.push(({ item }) => {
        const hash = hashOf(item._pk);
        return hash >= hashes.min && hash < hashes.max;
      });
    return {
      partitions:
        partition && combinationsOf(partition, request).map((values) => partitionKeyOf(table, values)),
      hashes,
      slices: slicesOf(table, combinationsOf(prefix, request), bounds, request),
      filter: indexed && indexFilter(indexed, request),
      narrowing: rangeFilter(ranged, request),
      withStaticRows,
      matches: (row) => tests.every((test) => test(row)),
    };
  };
}
