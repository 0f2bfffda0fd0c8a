/**
 * Compiles SELECT: checks it by Cassandra's rules, and connects the choice of keys or index (`access.ts`),
 * the reading of rows (`readRows`) and the building of result pages (`Page`).
 */

import type { Json } from '../../../base/index.ts';
import type { Select, Term } from '../cql/syntax.ts';
import { termText } from '../cql/term-text.ts';
import { refuse } from '../errors.ts';
import type { PartitionName, Request, Rows } from '../request.ts';
import { readCovered } from '../rows/covered-reader.ts';
import { rowIdOf, STATIC_ID } from '../rows/keys.ts';
import type { Screen, Verdict } from '../rows/read-options.ts';
import { columnValue, type Row } from '../rows/row.ts';
import { readRows } from '../rows/row-reader.ts';
import { RowTranscoder } from '../rows/row-transcoder.ts';
import type { Column, Table } from '../schema/table.ts';
import { TYPES } from '../types/cql-type.ts';
import { compareText } from '../types/values.ts';
import { type BoundAccess, compileAccess, suggestedIndex } from './access.ts';
import { coveredColumns, needsNoOrder } from './covered-columns.ts';
import { compileNearest, type NearestRows } from './nearest.ts';
import { Page, type PageRules } from './page.ts';
import { sharingSchemaReads } from './schema-reads.ts';
import { compileSelection, type Selection } from './selection.ts';
import { compileOptional, compileTerm, type Evaluate, type Scope } from './terms.ts';
import { compileWhere, routingMarkers, type Where } from './where.ts';

export function compileSelect(select: Select, scope: Scope) {
  const { table } = scope;
  const selection = compileSelection(select, scope);
  const where = compileWhere(select.where, scope);
  if (select.isDistinct) checkDistinct(table, select, selection, where);
  const bindAccess = compileAccess(table, where, select.allowsFiltering);
  const nearest = compileNearest(select, selection, scope);
  const isReversed = nearest === undefined && checkOrder(table, select, where);
  const lastOrdered = select.orderBy.at(-1);
  const groupKey = compileGroupKey(select, where, scope);
  const limit = compileLimit(select.limit, '[limit]', scope);
  const partitionLimit = select.isDistinct
    ? () => 1
    : compileLimit(select.partitionLimit, '[per_partition_limit]', scope);
  const covered = coveredColumns(table, select, selection, where);
  const isUnordered = needsNoOrder(table, select, where);
  const isAggregated = selection.aggregates.length > 0 && !selection.readsCells;
  // GROUP BY, also when it merges ordered partitions, needs the clustering columns of each row.
  const keyColumns = groupKey ? table.clustering : [];
  const aggregated = isAggregated ? [...selection.columns, ...keyColumns] : undefined;
  const tested = (where.partition ? where.residual : where.all).flatMap(({ columns }) => columns);
  const plain = groupKey === undefined ? selection.plain : undefined;
  const compiled = plain && new RowTranscoder(table, plain, tested);
  const read = async (request: Request, access: BoundAccess, rules: PageRules): Promise<Rows> => {
    if (covered !== undefined && request.options.pagingState === undefined) {
      const totals = new Page(request, rules);
      if (await readCovered(table, request, { ...access, columns: covered }, (row) => totals.add(row)))
        return totals.finish();
    }
    let page = new Page(request, rules);
    const visit = (row: Row): Verdict => {
      if (!access.matches(row)) return 'next row';
      const verdict = page.add(row);
      return select.isDistinct && verdict === 'next row' ? 'next partition' : verdict;
    };
    await readRows(table, request, access, {
      isReversed,
      isUnordered,
      expected: () => page.expected,
      after: page.after,
      transcoder: rules.transcoder,
      visit,
      restart: () => {
        page = new Page(request, rules);
      },
      screen: screenOf(access, aggregated),
    });
    return page.finish();
  };
  const run = (request: Request): Promise<Rows> => {
    const access = bindAccess(request);
    request.partitions = partitionsOf(table, access);
    const rules = {
      selection,
      groupKey,
      transcoder: request.options.needsValues ? undefined : compiled,
      limit: limit(request),
      partitionLimit: partitionLimit(request),
    };
    if (nearest) return readNearest(table, request, access, selection, nearest(request, rules.limit));
    const isMerged =
      lastOrdered !== undefined &&
      (access.partitions?.length ?? 0) > 1 &&
      (groupKey || selection.aggregates.length === 0);
    if (!isMerged) return read(request, access, rules);
    const keyOf = clusteringKeyUpTo(table, table.column(lastOrdered.name));
    return mergePartitions(request, rules, { keyOf, isReversed }, (unpaged, each) =>
      read(unpaged, access, each),
    );
  };
  return {
    columns: selection.specs,
    routing: routingMarkers(where),
    suggestedIndex: suggestedIndex(table, where),
    partitions: (request: Request) => partitionsOf(table, bindAccess(request)),
    run: sharingSchemaReads(select, table, run),
  };
}

function partitionsOf(table: Table, { partitions = [] }: BoundAccess): PartitionName[] {
  return partitions.map((_pk) => ({ table, key: { _pk } }));
}

/**
 * The columns to decode first, so that a scan need not parse whole rows. `read` is set if the statement needs
 * no other columns of a matching row. Undefined if every row must be parsed anyway.
 */
function screenOf({ tested, matches }: BoundAccess, read?: readonly Column[]): Screen | undefined {
  if (read !== undefined) return { columns: [...tested, ...read], matches: undefined };
  return tested.length > 0 ? { columns: tested, matches } : undefined;
}

/** Runs a query with ANN OF. Its result is a single page, as in Cassandra. */
async function readNearest(
  table: Table,
  request: Request,
  access: BoundAccess,
  selection: Selection,
  best: NearestRows,
): Promise<Rows> {
  const visit = (row: Row): Verdict => {
    if (access.matches(row)) best.add(row);
    return 'next row';
  };
  const options = { isReversed: false, expected: () => Number.POSITIVE_INFINITY, after: undefined, visit };
  await readRows(table, request, access, { ...options, screen: screenOf(access) });
  return {
    kind: 'rows',
    columns: selection.specs,
    rows: best.rows.map((row) => selection.project(request, row)),
  };
}

/**
 * ORDER BY over several partitions: reads up to the limit from each, with the sort key as an extra column,
 * and sorts all rows by that key.
 */
async function mergePartitions(
  request: Request,
  rules: PageRules,
  { keyOf, isReversed }: { keyOf: (row: Row) => string; isReversed: boolean },
  read: (request: Request, rules: PageRules) => Promise<Rows>,
): Promise<Rows> {
  const { selection, limit, partitionLimit } = rules;
  if (limit > (request.options.pageSize ?? limit))
    refuse(
      'Cannot page queries with both ORDER BY and a IN restriction on the partition key; you must either ' +
        'remove the ORDER BY or the IN and sort client side, or disable paging for this query',
    );
  const unpaged = { ...request, options: { ...request.options, pageSize: undefined } };
  const result = await read(unpaged, {
    ...rules,
    transcoder: undefined,
    selection: {
      ...selection,
      project: (_, row) => [row ? keyOf(row) : '', ...selection.project(request, row)],
    },
    limit: Number.POSITIVE_INFINITY,
    partitionLimit: Math.min(limit, partitionLimit),
  });
  request.charge = unpaged.charge;
  request.examined = unpaged.examined;
  request.spared = unpaged.spared;
  const sorted = (result.rows as readonly Json[][]).toSorted(
    ([a], [b]) => (isReversed ? -1 : 1) * compareText(a as string, b as string),
  );
  return { ...result, rows: sorted.slice(0, limit).map((row) => row.slice(1)) };
}

function compileLimit(term: Term | undefined, name: string, scope: Scope): Evaluate<number> {
  const evaluate = compileOptional(term, { name, type: TYPES.int }, scope);
  return (request) => {
    const limit = evaluate(request);
    if (limit === undefined) return Number.POSITIVE_INFINITY;
    if (limit === null) refuse('Invalid null value of limit');
    return Number(limit) > 0 ? Number(limit) : refuse('LIMIT must be strictly positive');
  };
}

function checkDistinct(table: Table, select: Select, { columns }: Selection, where: Where): void {
  const isPerRow = ({ kind }: Column) => kind === 'clustering' || kind === 'regular';
  const perRow = columns.find(isPerRow);
  if (perRow)
    refuse(
      `SELECT DISTINCT queries must only request partition key columns ` +
        `and/or static columns (not ${perRow.name})`,
    );
  if (where.all.some((restriction) => restriction.columns.some(isPerRow)))
    refuse(
      'SELECT DISTINCT with WHERE clause only supports restriction by partition key and/or static columns.',
    );
  const missing = table.partitionKey.find((column) => !columns.includes(column));
  if (missing && !where.partition)
    refuse(`SELECT DISTINCT queries must request all the partition key columns (missing ${missing.name})`);
  if (select.partitionLimit) refuse('PER PARTITION LIMIT is not allowed with SELECT DISTINCT queries');
  if (select.groupBy.some((term) => isPerRow(groupedColumn(table, term))))
    refuse('Grouping on clustering columns is not allowed for SELECT DISTINCT queries');
}

/** Whether `columns` follow the order of `key` and skip only columns that are restricted by `=`. */
function followsKey(columns: readonly Column[], key: readonly Column[], { all }: Where): boolean {
  const isFixed = (column: Column) =>
    all.some((each) => each.operator === '=' && each.columns.includes(column));
  const expected = key.filter((column) => columns.includes(column) || !isFixed(column));
  return columns.every((column, index) => column === expected[index]);
}

/** Validates ORDER BY. Returns whether it asks for the reverse of the clustering order. */
function checkOrder(table: Table, { orderBy }: Select, where: Where): boolean {
  if (orderBy.length === 0) return false;
  if (!where.partition)
    refuse('ORDER BY is only supported when the partition key is restricted by an EQ or an IN.');
  const columns = orderBy.map(({ name }) => table.column(name));
  const other = columns.find(({ kind }) => kind !== 'clustering');
  if (other)
    refuse(
      `Order by is currently only supported on the clustered columns of the PRIMARY KEY, got ${other.name}`,
    );
  if (!followsKey(columns, table.clustering, where))
    refuse('Order by currently only support the ordering of columns following their declared order');
  const reversals = new Set(
    orderBy.map(({ name, isDescending }) => isDescending !== (table.column(name).isDescending ?? false)),
  );
  return reversals.size > 1 ? refuse('Unsupported order by relation') : reversals.has(true);
}

/**
 * The column of a GROUP BY term. The only function allowed is `floor`: it preserves the column's order, so
 * the rows of a group stay adjacent.
 */
function groupedColumn(table: Table, term: Term): Column {
  const first = term.kind === 'call' && term.name === 'floor' ? term.items[0] : term;
  if (first?.kind !== 'column')
    refuse(
      `Only columns and floor() of a column are supported in the GROUP BY clause. Got: ${termText(term)}`,
    );
  return table.column(first.name);
}

function compileGroupKey({ groupBy }: Select, where: Where, scope: Scope): PageRules['groupKey'] {
  const { table } = scope;
  const columns = groupBy.map((term) => groupedColumn(table, term));
  const last = columns.at(-1);
  if (last === undefined) return undefined;
  const other = columns.find(({ isKey }) => !isKey);
  if (other)
    refuse(`Group by is currently only supported on the columns of the PRIMARY KEY, got ${other.name}`);
  if (!followsKey(columns, table.primaryKey, where))
    refuse('Group by currently only support groups of columns following their declared order');
  if (table.primaryKey.indexOf(last) < table.partitionKey.length - 1)
    refuse('Group by is not supported on only a part of the partition key');
  const call = groupBy.find(({ kind }) => kind === 'call');
  if (call === undefined) {
    const keyOf = clusteringKeyUpTo(table, last);
    return (_, row) => `${keyOf(row)} ${row.item._pk}`;
  }
  const read = new Set<Column>();
  const { evaluate } = compileTerm(call, { ...scope, columns: read });
  if (call !== groupBy.at(-1) || last.kind !== 'clustering' || read.size > 1)
    refuse('Functions are only supported on the last element of the GROUP BY clause, a clustering column');
  const keyOf = clusteringKeyUpTo(table, table.primaryKey[table.primaryKey.indexOf(last) - 1] as Column);
  return (request, row) => `${evaluate(request, row)} ${keyOf(row)} ${row.item._pk}`;
}

/**
 * Returns a function for the sort key of the clustering columns up to `last`. A static-only row sorts first.
 */
function clusteringKeyUpTo(table: Table, last: Column): (row: Row) => string {
  const prefix = table.clustering.slice(0, table.clustering.indexOf(last) + 1);
  return (row) => {
    const values = prefix.map((column) => columnValue(row, column));
    return row.item.id === STATIC_ID ? STATIC_ID : rowIdOf(table, values);
  };
}
