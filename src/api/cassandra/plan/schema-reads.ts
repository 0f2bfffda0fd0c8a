/**
 * After each change of the schema, every connected driver reads the whole schema tables. All of them get one
 * result, because computing it for each of many sessions would stall the node's other connections.
 */
import type { Select } from '../cql/syntax.ts';
import type { Request, Rows } from '../request.ts';
import { isSchemaTable } from '../rows/system-rows.ts';
import type { Catalog } from '../schema/catalog.ts';
import type { Table } from '../schema/table.ts';

type Run = (request: Request) => Promise<Rows>;

/** The last result of each table, and the page size that it was computed for. */
const results = new WeakMap<Catalog, Map<Table, { pageSize: number | undefined; rows: Promise<Rows> }>>();

/** `run`, with a shared first page if the statement is a plain `SELECT *` of a whole schema table. */
export function sharingSchemaReads(select: Select, table: Table, run: Run): Run {
  const clauses = [select.selectors, select.where, select.groupBy, select.orderBy];
  const isPlain = !select.isJson && !select.isDistinct && !select.limit && !select.partitionLimit;
  if (!isSchemaTable(table) || !isPlain || clauses.some(({ length }) => length > 0)) return run;
  return (request) => {
    const { pagingState, needsValues, pageSize } = request.options;
    if (pagingState !== undefined || needsValues) return run(request);
    const { catalog } = request.node;
    const known = results.get(catalog) ?? new Map();
    results.set(catalog, known);
    if (!known.has(table) || known.get(table).pageSize !== pageSize)
      known.set(table, { pageSize, rows: run(request) });
    return known.get(table).rows;
  };
}
