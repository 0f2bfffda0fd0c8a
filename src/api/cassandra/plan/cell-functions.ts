/** `writetime`, `maxwritetime` and `ttl`, which read a column's cells instead of its value. */
import { assert, type Json } from '../../../base/index.ts';
import { type Cell, decodeRow, jsonInteger } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { columnValue, itemOf, type Row } from '../rows/row.ts';
import type { Column, Table } from '../schema/table.ts';
import { type CqlType, TYPES } from '../types/cql-type.ts';

/** The part of a column that is selected. */
export interface CellSelection {
  /** True for one element or one field; false for a slice or the whole column. */
  readonly isSingle: boolean;
  /** Returns a test for the names of the selected cells: sort keys of elements, or positions of fields. */
  filter(request: Request): (name: string) => boolean;
  /** The selected value. */
  evaluate(request: Request, row?: Row): Json;
}

/** The live cells by name. A user-defined value has an entry for each field. */
function cellsOf(row: Row | undefined, column: Column): [string, Cell | undefined][] {
  const item = columnValue(row, column) === null ? undefined : itemOf(row, column);
  if (item === undefined) return [];
  assert(row?.kind === 'parsed', 'a statement that reads cells gets parsed rows');
  const { cells, groups } = decodeRow(item);
  if (!column.type.isMultiCell) return [['', cells.get(column.property)]];
  const live = new Map(
    [...(groups.get(column.property)?.cells ?? [])].filter(([, { value }]) => value !== null),
  );
  return column.type.udt
    ? column.type.parts.map((_, index) => [`${index}`, live.get(`${index}`)])
    : [...live];
}

/**
 * Compiles a call of the function `name`. For a collection or user-defined value that is not frozen, `ttl`
 * and `writetime` return a list with one entry for each selected cell.
 */
export function cellFunctionOf(
  name: string,
  table: Table,
  column: Column,
  selection: CellSelection,
): { type: CqlType; evaluate: CellSelection['evaluate'] } {
  if (column.isKey) refuse(`Cannot use selection function ${name} on PRIMARY KEY part ${column.name}`);
  if (column.type.kind === 'counter') refuse(`Cannot use selection function ${name} on counters`);
  const type = name === 'ttl' ? TYPES.int : TYPES.bigint;
  const isList = column.type.isMultiCell && !selection.isSingle && name !== 'maxwritetime';
  const propertyOf = (cell: Cell | undefined, { nowSeconds }: Request): Json => {
    if (cell === undefined) return null;
    if (name !== 'ttl') return jsonInteger(BigInt(cell.time));
    return cell.expiry !== 0 && table.stored.ttlDisabledAt === undefined ? cell.expiry - nowSeconds : null;
  };
  return {
    type: isList ? { kind: 'list', parts: [type] } : type,
    evaluate(request, row) {
      if (selection.evaluate(request, row) === null) return null;
      const isSelected = column.type.isMultiCell ? selection.filter(request) : () => true;
      const cells = cellsOf(row, column)
        .filter(([key]) => isSelected(key))
        .map(([, cell]) => cell);
      if (isList) return cells.map((cell) => propertyOf(cell, request));
      const latest = cells.reduce((a, b) => (a === undefined || (b && b.time > a.time) ? b : a), undefined);
      return propertyOf(latest, request);
    },
  };
}
