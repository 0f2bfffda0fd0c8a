/**
 * Recognizes two kinds of aggregate query that have a faster plan: those whose result does not depend on the
 * order of rows, and those that the indexes cover, so that no row has to be loaded.
 */
import type { Select, Term } from '../cql/syntax.ts';
import type { Column, Table } from '../schema/table.ts';
import { isFloating } from '../types/arithmetic.ts';
import { AGGREGATE_NAMES } from './aggregates.ts';
import type { Selection } from './selection.ts';
import type { Where } from './where.ts';

function isOrderFree(term: Term, table: Table): boolean {
  if (term.kind !== 'call' || !AGGREGATE_NAMES.includes(term.name)) return false;
  const [argument] = term.items;
  if (argument?.kind !== 'column') return argument === undefined;
  if (term.name === 'count') return true;
  const { type } = table.column(argument.name);
  // A floating-point sum depends on the order. So do min and max of decimals: of 1.0 and 1.00 the first wins.
  return term.name === 'sum' || term.name === 'avg' ? !isFloating(type) : type.kind !== 'decimal';
}

/** Whether the statement only aggregates over a whole-table scan, with the same result in any row order. */
export function needsNoOrder(table: Table, select: Select, where: Where): boolean {
  if (where.partition || where.tokens.length > 0) return false;
  if (select.isDistinct || select.partitionLimit || select.groupBy.length > 0) return false;
  return select.selectors.length > 0 && select.selectors.every(({ term }) => isOrderFree(term, table));
}

/**
 * The columns that the statement reads, if indexes cover them all. Undefined if rows must be loaded, as
 * always in a table with clustering columns: no index shows which rows a range tombstone has deleted.
 */
export function coveredColumns(
  table: Table,
  select: Select,
  selection: Selection,
  where: Where,
): Column[] | undefined {
  const { indexes, droppedProperties } = table.stored;
  if (indexes.length === 0 || table.clustering.length > 0 || selection.aggregates.length === 0)
    return undefined;
  // A row whose only cells were in dropped columns no longer exists, but the indexes do not show that. A
  // filter on a non-key column excludes such rows anyway.
  const hasValueFilter = where.all.some(({ columns }) => columns.some(({ isKey }) => !isKey));
  if (droppedProperties.length > 0 && !hasValueFilter) return undefined;
  // Indexes give rows in insertion order.
  if (!needsNoOrder(table, select, where)) return undefined;
  const columns = [...new Set([...selection.columns, ...where.all.flatMap((each) => each.columns)])];
  const isCovered = ({ name, type }: Column) => type.scalar && indexes.some(({ column }) => column === name);
  return columns.every(isCovered) ? columns : undefined;
}
