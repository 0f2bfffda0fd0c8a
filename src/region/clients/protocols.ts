/** The table of protocols: every API besides SQL. An API's code is loaded at its first use. */
import { compileSearchKeys, compileStoredFilter, openMongoWorkspace } from '../../api/mongo/update/index.ts';
import type { ApiFactory, ApiName } from '../../api/protocol/index.ts';
import { defineFilterLanguage, defineKeyDerivation } from '../../index/index.ts';
import type { Interpreters } from '../../resource/index.ts';

/** Loaded from the start, because a partition replays updates in the step in which it applies them. */
export const INTERPRETERS: Interpreters = { mongo: openMongoWorkspace };
defineFilterLanguage('mongo', compileStoredFilter);
defineKeyDerivation('mongo', compileSearchKeys);

export const API_LOADERS: Partial<Record<ApiName, () => Promise<ApiFactory>>> = {
  // Wire protocol over TCP.
  mongo: async () => (await import('../../api/mongo/index.ts')).createMongoApi,
  // CQL native protocol over TCP.
  cassandra: async () => (await import('../../api/cassandra/index.ts')).createCassandraApi,
  // Gremlin over WebSocket.
  gremlin: async () => (await import('../../api/gremlin/index.ts')).createGremlinApi,
  // OData over HTTP.
  table: async () => (await import('../../api/table/index.ts')).createTableApi,
};
