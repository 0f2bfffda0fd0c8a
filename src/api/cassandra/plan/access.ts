/** Chooses how a SELECT reaches its rows: by key, by secondary index or by a scan. */

import { ANY_ELEMENT, type Filter, type FilterValue } from '../../../resource/index.ts';
import { quoteName } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { partitionKeyOf } from '../rows/keys.ts';
import type { Access } from '../rows/read-options.ts';
import { positionOf } from '../rows/ring.ts';
import type { Row } from '../rows/row.ts';
import { analyzerOf } from '../schema/indexes.ts';
import { modeOf, splitsText } from '../schema/sasi.ts';
import type { StoredIndex } from '../schema/stored.ts';
import type { Column, Table } from '../schema/table.ts';
import { isText } from '../types/arithmetic.ts';
import { isCollection } from '../types/cql-type.ts';
import { combinationsOf, ringRangeOf, slicesOf } from './key-ranges.ts';
import { parseLike } from './like.ts';
import {
  filterOperands,
  isBound,
  isLowerBound,
  predicateOf,
  type Restriction,
  requiredOperands,
  sasiIndexOf,
} from './restriction.ts';
import { checkClusteringOrder, type Where } from './where.ts';

const NEEDS_FILTERING =
  'Cannot execute this query as it might involve data filtering and thus may have unpredictable ' +
  'performance. If you want to execute this query despite the performance unpredictability, ' +
  'use ALLOW FILTERING';

export interface BoundAccess extends Access {
  /** Tests a row against the restrictions that the key or index lookup does not guarantee. */
  matches(row: Row): boolean;
  /** The columns that `matches` reads. */
  readonly tested: readonly Column[];
}

/** The `StoredIndex.part` that serves an `=`, IN or CONTAINS restriction. Undefined for an inequality. */
function indexPartOf({ form, operator, left }: Restriction): string | undefined {
  if (form !== 'column') return form === 'element' ? 'entries' : undefined;
  if (operator === '=' || operator === 'in') return isCollection(left.type) ? 'full' : '';
  if (operator === 'contains') return 'values';
  return operator === 'contains key' ? 'keys' : undefined;
}

/**
 * The index that permits a restriction without ALLOW FILTERING. An inequality needs a storage-attached index
 * (SAI).
 */
function indexOf(table: Table, restriction: Restriction): StoredIndex | undefined {
  if (restriction.operator === 'like') return sasiIndexOf(table, restriction.columns[0]);
  const isRange = restriction.form === 'column' && isBound(restriction);
  const wanted = isRange ? '' : indexPartOf(restriction);
  const indexes = table.stored.indexes.filter(
    ({ column, part, attached = {} }) =>
      column === restriction.columns[0].name && part === wanted && !splitsText(attached),
  );
  return indexes.find(({ attached }) => attached) ?? (isRange ? undefined : indexes[0]);
}

/**
 * Whether the engine's index can find the matches. It cannot if equal values may differ as JSON (decimals,
 * and types that are not scalar), or for a static column, which is stored in another item than the row.
 */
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
  if (operator === 'like') {
    const { text, place } = parseLike(values[0] as string);
    if (place === 'start') return { kind: 'prefix', path, prefix: text };
    return place === 'whole'
      ? { kind: 'equals', path, value: text }
      : { kind: 'substring', path, text, place };
  }
  return operator === 'in'
    ? { kind: 'in', path, values }
    : { kind: 'equals', path, value: values[0] as FilterValue };
}

/** As in Cassandra, only an index in CONTAINS mode serves a pattern that begins with a wildcard. */
function checkPattern(table: Table, restriction: Restriction, request: Request): void {
  const [pattern] = requiredOperands(restriction, request) as [string];
  if (pattern.startsWith('%') && modeOf(indexOf(table, restriction)?.attached ?? {}) !== 'CONTAINS')
    refuse(`LIKE '${pattern}' needs a SASI index with 'mode': 'CONTAINS' on ${restriction.columns[0].name}`);
}

function allOf(terms: Filter[]): Filter | undefined {
  return terms.length > 1 ? { kind: 'and', terms } : terms[0];
}

/** Types stored as JSON numbers that sort in CQL's order. A value that no JSON number holds is a string. */
const NUMBER_ORDERED = new Set(
  'tinyint smallint int bigint varint float double timestamp date time'.split(' '),
);

function isIndexOrdered({ form, columns: [{ kind, type }] }: Restriction): boolean {
  return form === 'column' && kind !== 'static' && (isText(type) || NUMBER_ORDERED.has(type.kind));
}

/** The inequalities that an index can serve, grouped by column. */
function indexedBounds({ stored }: Table, restrictions: readonly Restriction[]): Restriction[][] {
  const bounds = restrictions.filter(isBound).filter(isIndexOrdered);
  return [...new Set(stored.indexes.map(({ column }) => column))]
    .map((name) => bounds.filter(({ columns }) => columns[0].name === name))
    .filter((ofColumn) => ofColumn.length > 0);
}

/** An index filter for a superset of the rows within one column's bounds. Empty if none is possible. */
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
  // Also match every value stored as a string: huge integers, infinities, negative zero and the empty value.
  return [{ kind: 'or', terms: [range, { kind: 'range', path, from: { value: '', isInclusive: true } }] }];
}

/** The restrictions that an index could serve, equalities first. */
function indexableOf(all: readonly Restriction[]): Restriction[] {
  return [
    ...all.filter((one) => indexPartOf(one) !== undefined && isIndexable(one)),
    ...all.filter((one) => isBound(one) && isIndexOrdered(one)),
  ];
}

/** For a query that scans the whole table, the CREATE INDEX statement that would help it, if any. */
export function suggestedIndex(table: Table, { all, partition }: Where): string | undefined {
  if (partition || table.hasCounters) return undefined;
  const candidates = indexableOf(all).map((one) => ({
    column: one.columns[0].name,
    part: indexPartOf(one) ?? '',
  }));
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
  // The index holds text as it was written. A restriction whose index has an analyzer needs a scan.
  const indexed = unserved.filter(
    (each) => !isBound(each) && isIndexable(each) && indexOf(table, each) && !analyzers.get(each),
  );
  // The column of `suggestedIndex` is tested first, to count the rows that its index would spare.
  const advised = indexableOf(all)[0]?.columns[0];
  const rank = ({ columns }: Restriction) => Number(columns[0] !== advised);
  const tested = (table.keyspace.isSystem ? all : unserved).toSorted((a, b) => rank(a) - rank(b));
  const withStaticRows = all.every(
    ({ columns: [{ kind }] }) => kind === 'partition_key' || kind === 'static',
  );
  const testedColumns = tested.flatMap(({ columns }) => columns);
  const ranged = indexedBounds(table, unserved);
  const patterns = all.filter(({ operator }) => operator === 'like');
  return (request) => {
    for (const each of patterns) checkPattern(table, each, request);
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
      matches: (row) => {
        const failed = tests.findIndex((test) => !test(row));
        if (failed >= 0 && tested[failed]?.columns[0] === advised) request.spared++;
        return failed < 0;
      },
    };
  };
}
