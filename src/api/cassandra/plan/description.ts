/** Compiles DESCRIBE, with the result columns that Cassandra 4 has. */
import type { Json } from '../../../base/index.ts';
import type { Describe } from '../cql/syntax.ts';
import { CqlError, refuse } from '../errors.ts';
import type { ColumnSpec, Request, Rows } from '../request.ts';
import { rangeOwners } from '../rows/topology.ts';
import type { Catalog } from '../schema/catalog.ts';
import { describe } from '../schema/describe.ts';
import { type CqlType, TYPES } from '../types/cql-type.ts';
import { collectionOf } from '../types/values.ts';

const OWNERSHIP: CqlType = { kind: 'map', parts: [TYPES.text, { kind: 'list', parts: [TYPES.text] }] };

const textColumns = (names: readonly string[]): ColumnSpec[] =>
  names.map((name) => ({ name, type: TYPES.text }));

export function compileDescribe(statement: Describe, catalog: Catalog, keyspace: string | undefined) {
  if (statement.object === 'cluster') return compileCluster(catalog, keyspace);
  const { names, rows } = describe(catalog, statement, keyspace);
  const columns = textColumns(names);
  const run = async ({ options: { pagingState, pageSize = rows.length } }: Request): Promise<Rows> => {
    const start = pagingState === undefined ? 0 : offsetOf(pagingState, catalog);
    const end = start + pageSize;
    const next = end < rows.length ? Buffer.from(`${end} ${catalog.version}`) : undefined;
    return { kind: 'rows', columns, rows: rows.slice(start, end), pagingState: next };
  };
  return { columns, run };
}

function offsetOf(state: Buffer, catalog: Catalog): number {
  const [, offset, version] = /^(\d{1,9}) ([\da-f-]{36})$/.exec(state.toString()) ?? [];
  if (version === undefined) throw new CqlError('protocol', 'Invalid value for the paging state');
  if (version !== catalog.version)
    refuse('The schema has changed since the previous page of the DESCRIBE statement result.');
  return Number(offset);
}

/** DESCRIBE CLUSTER. In a user's keyspace, the result also lists the owners of token ranges. */
function compileCluster(catalog: Catalog, keyspace: string | undefined) {
  const hasRanges = keyspace !== undefined && !catalog.keyspaces.get(keyspace)?.isSystem;
  const columns = textColumns(['cluster', 'partitioner', 'snitch']);
  if (hasRanges) columns.push({ name: 'range_ownership', type: OWNERSHIP });
  const run = async (request: Request): Promise<Rows> => {
    const row: Json[] = [catalog.account.id, 'Murmur3Partitioner', 'SimpleSnitch'];
    if (hasRanges) row.push(collectionOf(OWNERSHIP, rangeOwners(request)));
    return { kind: 'rows', columns, rows: [row] };
  };
  return { columns, run };
}
