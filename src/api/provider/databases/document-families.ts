/** SQL containers, graphs and tables. */
import { isDeepStrictEqual } from 'node:util';
import { secondaryIndexFields } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import {
  type ContainerDefinition,
  containerBody,
  type Model,
  normalizeContainer,
  type Throughput,
} from '../../../resource/index.ts';
import { TABLE_LAYOUT } from '../../protocol/index.ts';
import { badRequest } from '../http/errors.ts';
import { callSql } from './data-plane.ts';
import type { Family } from './family.ts';

function databaseCreator(model?: Model): Family['createDatabase'] {
  return ({ hosted, database: id, throughput, timeMs }) =>
    hosted.directory.execute({ kind: 'createDatabase', id, model, throughput, timeMs });
}

function offerHeaders(throughput: Throughput | undefined): Record<string, string> {
  if (throughput === undefined) return {};
  if (throughput.kind === 'manual') return { 'x-ms-offer-throughput': String(throughput.throughput) };
  const { maxThroughput } = throughput;
  return { 'x-ms-cosmos-offer-autopilot-settings': JSON.stringify({ maxThroughput }) };
}

function isUnchanged(body: JsonObject, previous: ContainerDefinition): boolean {
  try {
    return isDeepStrictEqual(containerBody(normalizeContainer(body, { previous })), containerBody(previous));
  } catch (error) {
    // Treat it as changed: the data plane knows more about the account, and refuses the update if it is
    // invalid.
    if (error instanceof DatabaseError) return false;
    throw error;
  }
}

export const SQL: Family = {
  databases: 'sqlDatabases',
  containers: 'containers',
  createDatabase: databaseCreator(),
  createContainer: ({ hosted, database, resource: body, throughput }) =>
    callSql(hosted, {
      method: 'POST',
      path: ['dbs', database, 'colls'],
      body,
      headers: offerHeaders(throughput),
    }),
  async updateContainer({ hosted, database, container, resource: body }, { definition }) {
    if (isUnchanged(body, definition)) return;
    await callSql(hosted, { method: 'PUT', path: ['dbs', database, 'colls', container], body });
  },
  describe: ({ hosted, timeMs }, record) => ({
    ...containerBody(record.definition),
    ...secondaryIndexFields(record, { state: hosted.directory.state, nowMs: timeMs }),
  }),
};

/** A graph is a SQL container. */
export const GREMLIN: Family = {
  ...SQL,
  databases: 'gremlinDatabases',
  containers: 'graphs',
  api: 'gremlin',
  createDatabase: databaseCreator({ api: 'gremlin' }),
};

export const TABLE: Family = {
  fixedDatabase: TABLE_LAYOUT.database,
  containers: 'tables',
  api: 'table',
  createDatabase: databaseCreator({ api: 'table' }),
  createContainer({ hosted, container: id, throughput, timeMs }, databaseRid) {
    if (!TABLE_LAYOUT.name.test(id)) throw badRequest(TABLE_LAYOUT.nameRule);
    const definition = normalizeContainer({ id, ...TABLE_LAYOUT.definition }, { model: { api: 'table' } });
    return hosted.directory.execute({ kind: 'createContainer', databaseRid, definition, throughput, timeMs });
  },
};
