/** Compiles Azure's change feed query: `SELECT … WHERE COSMOS_CHANGEFEED_START_TIME() = time`. */
import type { Relation, Select } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import type { Request, Rows } from '../request.ts';
import { readChanges } from '../rows/change-reader.ts';
import { partitionKeyOf } from '../rows/keys.ts';
import { TYPES } from '../types/cql-type.ts';
import { combinationsOf } from './key-ranges.ts';
import { compileSelection } from './selection.ts';
import { compileValue, type Scope } from './terms.ts';
import { compileWhere, routingMarkers } from './where.ts';

const START_TIME = 'cosmos_changefeed_start_time';

const isStart = ({ left }: Relation): boolean =>
  left.kind === 'call' && left.name === START_TIME && left.items.length === 0;

export const isChangeFeed = ({ where }: Select): boolean => where.some(isStart);

export function compileChangeFeed(select: Select, scope: Scope) {
  const { table } = scope;
  if (table.keyspace.isSystem) refuse('A system table has no change feed');
  const [start, second] = select.where.filter(isStart);
  if (start?.operator !== '=' || second !== undefined)
    refuse('COSMOS_CHANGEFEED_START_TIME() must be restricted once, by "="');
  const selection = compileSelection(select, scope);
  const { isDistinct, groupBy, orderBy, limit, partitionLimit } = select;
  if (isDistinct || limit || partitionLimit || [...groupBy, ...orderBy, ...selection.aggregates].length > 0)
    refuse('A change feed query takes no DISTINCT, aggregate, GROUP BY, ORDER BY or LIMIT');
  const keyRelations = select.where.filter((relation) => relation !== start);
  const where = compileWhere(keyRelations, scope);
  const { partition } = where;
  if (keyRelations.length !== (partition?.length ?? 0) || partition?.some(({ operator }) => operator !== '='))
    refuse('A change feed query can restrict only the whole partition key, by "="');
  const startTime = compileValue(start.right, { name: START_TIME, type: TYPES.timestamp, table }, scope);
  const run = async (request: Request): Promise<Rows> => {
    const since = startTime(request);
    if (since === null || since === '') refuse('Invalid null value for COSMOS_CHANGEFEED_START_TIME()');
    const [key] = partition ? combinationsOf(partition, request) : [];
    const query = { partitionKey: key && partitionKeyOf(table, key), sinceMs: Number(since) };
    const { rows, pagingState } = await readChanges(table, request, query);
    const projected = rows.map((row) => selection.project(request, row));
    return { kind: 'rows', columns: selection.specs, rows: projected, pagingState };
  };
  return { columns: selection.specs, routing: routingMarkers(where), run };
}
