/** Chooses how a SELECT reaches its rows: by key, by secondary index or by a scan. */

import { ANY_ELEMENT, type Filter, type FilterValue } from '../../../resource/index.ts';
import { quoteName } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { partitionKeyOf } from '../rows/keys.ts';
import { positionOf } from '../rows/ring.ts';
import type { Row } from '../rows/row.ts';
import type { Access } from '../rows/row-reader.ts';
import { analyzerOf } from '../schema/indexes.ts';
import type { StoredIndex } from '../schema/stored.ts';
import type { Column, Table } from '../schema/table.ts';
import { isText } from '../types/arithmetic.ts';
import { isCollection } from '../types/cql-type.ts';
import { combinationsOf, ringRangeOf, slicesOf } from './key-ranges.ts';
import {
  filterOperands,
  isBound,
  isLowerBound,
  predicateOf,
  type Restriction,
  requiredOperands,
} from './restriction.ts';
import { checkClusteringOrder, type Where } from './where.ts';

const NEEDS_FILTERING =
  'Cannot execute this query as it might involve data filtering and thus may have unpredictable ' +
  'performance. If you want to execute this query despite the performance unpredictability, ' +
  'use ALLOW FILTERING';

export interface BoundAccess extends Access {
  /** Applies the restrictions that the access does not guarantee. */
  matches(row: Row): boolean;
  /** The columns that `matches` reads. */
  readonly tested: readonly Column[];
}

/** The kind of index that serves a restriction other than a bound. */
function indexPartOf({ form, operator, left }: Restriction): string | undefined {
  if (form !== 'column') return form === 'element' ? 'entries' : undefined;
  if (operator === '=' || operator === 'in') return isCollection(left.type) ? 'full' : '';
  if (operator === 'contains') return 'values';
  return operator === 'contains key' ? 'keys' : undefined;
}

/** The index that permits a restriction without ALLOW FILTERING. Bounds need a storage-attached one. */
function indexOf({ stored }: Table, restriction: Restriction): StoredIndex | undefined {
  const isRange = restriction.form === 'column' && isBound(restriction);
  const wanted = isRange ? '' : indexPartOf(restriction);
  const indexes = stored.indexes.filter(
    ({ column, part }) => column === restriction.columns[0].name && part === wanted,
  );
  return indexes.find(({ attached }) => attached) ?? (isRange ? undefined : indexes[0]);
}

/** False where equal values need not be equal JSON scalars, or the value is not in the row's item. */
function isIndexable({ columns: [{ kind }], operandType }: Restriction): boolean {
  return kind !== 'static' && Boolean(operandType.scalar) && operandType.kind !== 'decimal';
}

function indexFilter(restriction: Restriction, request: Request): Filter {
  const {
    columns: [{ property, type }],
    operator,
  } = restriction;
  const path = isCollection(type) ? [property, ANY_ELEMENT] : [property];
  if (type.kind === 'map') path.push(operator === 'contains key' ? 'key' : 'value');
  const values = requiredOperands(restriction, request) as FilterValue[];
  return operator === 'in'
    ? { kind: 'in', path, values }
    : { kind: 'equals', path, value: values[0] as FilterValue };
}

function allOf(terms: Filter[]): Filter | undefined {
  return terms.length > 1 ? { kind: 'and', terms } : terms[0];
}

/** The types whose JSON numbers sort as CQL sorts them. Their other values, if any, are strings. */
const NUMBER_ORDERED = new Set(
  'tinyint smallint int bigint varint float double timestamp date time'.split(' '),
);

function isIndexOrdered({ form, columns: [{ kind, type }] }: Restriction): boolean {
  return form === 'column' && kind !== 'static' && (isText(type) || NUMBER_ORDERED.has(type.kind));
}

/** For each column whose index can serve bounds, those bounds. */
function indexedBounds({ stored }: Table, restrictions: readonly Restriction[]): Restriction[][] {
  const bounds = restrictions.filter(isBound).filter(isIndexOrdered);
  return [...new Set(stored.indexes.map(({ column }) => column))]
    .map((name) => bounds.filter(({ columns }) => columns[0].name === name))
    .filter((ofColumn) => ofColumn.length > 0);
}

/** A superset of the rows within the bounds of one column, if the index can give one. */
function rangeFilter(bounds: readonly Restriction[], request: Request): Filter[] {
  const [{ property, type }] = (bounds[0] as Restriction).columns;
  const path = [property];
  const terms: Filter[] = [];
  for (const restriction of bounds) {
    const bound = { value: requiredOperands(restriction, request)[0] as FilterValue, isInclusive: true };
    if (!isText(type) && typeof bound.value !== 'number') return [];
    terms.push({ kind: 'range', path, ...(isLowerBound(restriction) ? { from: bound } : { to: bound }) });
  }
  const range: Filter = { kind: 'and', terms };
  if (isText(type)) return [range];
  // The strings are huge integers, infinities, negative zero and the value of zero bytes.
  return [{ kind: 'or', terms: [range, { kind: 'range', path, from: { value: '', isInclusive: true } }] }];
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

/** Without ALLOW FILTERING, a query may use one ordinary index, or any number of storage-attached ones. */
function checkUnfiltered(table: Table, where: Where, unserved: readonly Restriction[]): void {
  const indexes = unserved.map((restriction) => indexOf(table, restriction));
  if (!indexes.some(Boolean)) checkClusteringOrder(where);
  if (indexes.every((index) => index?.attached)) return;
  if (indexes.length > 1 || indexes[0] === undefined || unserved[0]?.operator === 'in')
    refuse(NEEDS_FILTERING);
}

export function compileAccess(
  table: Table,
  where: Where,
  allowsFiltering: boolean,
): (request: Request) => BoundAccess {
  const { all, partition, prefix, bounds, tokens } = where;
  const unserved = partition ? where.residual : all;
  if (!allowsFiltering && !table.keyspace.isSystem) checkUnfiltered(table, where, unserved);
  const analyzers = new Map(
    unserved.map((restriction) => {
      const index = indexOf(table, restriction);
      return [restriction, index && analyzerOf(index)];
    }),
  );
  // The stored index has the text as it was written, so a comparison of analyzed text scans.
  const indexed = unserved.filter(
    (each) => !isBound(each) && isIndexable(each) && indexOf(table, each) && !analyzers.get(each),
  );
  const tested = table.keyspace.isSystem ? all : unserved;
  const withStaticRows = all.every(
    ({ columns: [{ kind }] }) => kind === 'partition_key' || kind === 'static',
  );
  const testedColumns = tested.flatMap(({ columns }) => columns);
  const ranged = indexedBounds(table, unserved);
  return (request) => {
    const ring = ringRangeOf(table, tokens, request);
    const tests: ((row: Row) => boolean)[] = tested.map((each) =>
      predicateOf(
        each,
        (where.residual.includes(each) ? filterOperands : requiredOperands)(each, request),
        request,
        analyzers.get(each),
      ),
    );
    if (tokens.length > 0)
      tests.push(({ item }) => {
        const position = positionOf(item);
        return position >= ring.min && position < ring.max;
      });
    return {
      partitions:
        partition && combinationsOf(partition, request).map((values) => partitionKeyOf(table, values)),
      ring,
      slices: slicesOf(table, combinationsOf(prefix, request), bounds, request),
      filter: allOf(indexed.map((each) => indexFilter(each, request))),
      narrowing: allOf(ranged.flatMap((each) => rangeFilter(each, request))),
      withStaticRows,
      tested: testedColumns,
      matches: (row) => tests.every((test) => test(row)),
    };
  };
}
