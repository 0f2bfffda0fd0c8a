/** Tables: the containers of one database. */

import type { ContainerPath, Engine, PartitionScope } from '../../engine/index.ts';
import type { Throughput } from '../../resource/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import { TABLE_LAYOUT } from '../protocol/index.ts';
import { decodeToken, encodeToken } from './continuation.ts';
import { EDM } from './edm.ts';
import { hasCode, TableError } from './errors.ts';
import type { Exchange } from './exchange.ts';
import { matches } from './filter.ts';
import { parseFilter } from './filter-parser.ts';
import { authorizeDefinition, authorizeListing } from './grant.ts';
import { tableLink } from './odata-writer.ts';
import { readJsonBody, readTop } from './request.ts';

const DATABASE = TABLE_LAYOUT.database;
const MODEL = { api: 'table' } as const;

export function pathOf(table: string): ContainerPath {
  return { database: DATABASE, container: table };
}

/** Where a write goes. Clients know only one endpoint, so a read region must not refuse it. */
export function writeScope(table: string, partitionKey: string): PartitionScope {
  return { path: pathOf(table), partitionKey: [partitionKey], isForwardable: true };
}

function tableNames(engine: Engine): string[] {
  try {
    return engine.resources.listContainers(DATABASE).map(({ id }) => String(id));
  } catch (error) {
    if (hasCode(error, 'NotFound', 'OwnerNotFound')) return [];
    throw error;
  }
}

/** A cache: account states are immutable. */
const ambiguousNames = new WeakMap<Engine['account'], ReadonlySet<string>>();

/** Whether several tables have this name in lower case. */
export function isAmbiguous(engine: Engine, lowerCaseName: string): boolean {
  let ambiguous = ambiguousNames.get(engine.account);
  if (ambiguous === undefined) {
    const names = tableNames(engine).map((name) => name.toLowerCase());
    ambiguous = new Set(names.sort().filter((name, at) => name === names[at - 1]));
    ambiguousNames.set(engine.account, ambiguous);
  }
  return ambiguous.has(lowerCaseName);
}

export async function createTable({ context, request, grant, writer }: Exchange): Promise<HttpResponse> {
  authorizeDefinition(grant, 'acw');
  const id = readJsonBody(request.http).TableName;
  if (typeof id !== 'string') throw new TableError('PropertiesNeedValue', 'The body needs a TableName.');
  await addTable(context.engine, id);
  return writer.created('Tables', tableLink(id), () => writer.table(id));
}

export async function addTable({ resources }: Engine, id: string, throughput?: Throughput): Promise<void> {
  if (!TABLE_LAYOUT.name.test(id)) throw new TableError('InvalidResourceName');
  await resources.createDatabase({ id: DATABASE }, undefined, MODEL).catch((error: unknown) => {
    if (!hasCode(error, 'Conflict')) throw error;
  });
  await resources
    .createContainer(DATABASE, { id, ...TABLE_LAYOUT.definition }, throughput, MODEL)
    .catch((error: unknown) => {
      throw hasCode(error, 'Conflict') ? new TableError('TableAlreadyExists') : error;
    });
}

export function readTable({ context, request, grant, writer }: Exchange): HttpResponse {
  authorizeListing(grant, request.table);
  if (!tableNames(context.engine).includes(request.table)) throw new TableError('ResourceNotFound');
  return writer.element('Tables', writer.table(request.table));
}

export async function deleteTable({ context, request, grant }: Exchange): Promise<HttpResponse> {
  authorizeDefinition(grant, 'd');
  if (!tableNames(context.engine).includes(request.table)) throw new TableError('ResourceNotFound');
  await context.engine.resources.deleteContainer(pathOf(request.table));
  return { status: 204, headers: [], body: undefined };
}

export function listTables({ context, request, grant, writer }: Exchange): HttpResponse {
  authorizeListing(grant, request.table);
  const top = readTop(request);
  const condition = parseFilter(request.query.get('$filter') ?? '');
  const token = request.query.get('NextTableName');
  const from = token ? decodeToken(token) : '';
  const names = tableNames(context.engine)
    .filter(
      (name) => name >= from && matches(condition, new Map([['TableName', { $t: EDM.String, $v: name }]])),
    )
    .sort();
  const next = names[top];
  const headers = next === undefined ? [] : ['x-ms-continuation-NextTableName', encodeToken(next)];
  const page = names.slice(0, top).map((name) => writer.table(name));
  return writer.feed('Tables', page, headers);
}
