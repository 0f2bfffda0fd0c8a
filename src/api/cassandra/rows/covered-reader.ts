/** Answers a query from index entries alone, loading only the rows in which a cell has expired. */
import type { JsonObject } from '../../../base/index.ts';
import { mapScanPage, type ScanRequest } from '../../../engine/index.ts';
import type { Filter } from '../../../resource/index.ts';
import { scanPages } from '../../protocol/index.ts';
import type { Request } from '../request.ts';
import type { Column, Table } from '../schema/table.ts';
import { readContextOf } from './consistency.ts';
import type { ItemKey } from './keys.ts';
import type { Access } from './read-options.ts';
import { liveItem, type Row } from './row.ts';
import { inPieces } from './row-pieces.ts';

interface CoveredAccess extends Access {
  readonly columns: readonly Column[];
  matches(row: Row): boolean;
}

/**
 * Visits the matching rows of a table without clustering columns, in any order, with only the indexed
 * `columns`. Returns false if the indexes could not give all rows: the caller then discards the visits.
 */
export async function readCovered(
  table: Table,
  request: Request,
  access: CoveredAccess,
  visit: (row: Row) => void,
): Promise<boolean> {
  const { nowSeconds, node } = request;
  const wholeIf: Filter = {
    kind: 'range',
    path: ['_cql', 'firstExpiry'],
    to: { value: nowSeconds, isInclusive: true },
  };
  const columns = { paths: access.columns.map(({ property }) => [property]), wholeIf, isRequired: true };
  const convert = (stored: JsonObject, isWhole: boolean): Row | null => {
    const item = isWhole ? liveItem(table, stored as ItemKey, nowSeconds) : (stored as ItemKey);
    const row: Row | undefined = item && { kind: isWhole ? 'parsed' : 'partial', item };
    return row !== undefined && access.matches(row) ? row : null;
  };
  const scan: ScanRequest = {
    path: table.path,
    filter: access.filter ?? access.narrowing,
    columns,
    ...readContextOf(request),
  };
  for await (const page of scanPages(node.context.engine.items, scan, { payer: request })) {
    if (page.table === undefined) return false;
    for (const rows of mapScanPage(page, convert)) {
      await inPieces(request, rows, (piece) => {
        for (const row of piece) visit(row);
        return true;
      });
      await request.budget.turn();
    }
  }
  return true;
}
