/** The table of protocols: every API besides SQL. An API's code is loaded at its first use. */
import type { ApiFactory, ApiName } from '../api/protocol/index.ts';

export const API_LOADERS: Partial<Record<ApiName, () => Promise<ApiFactory>>> = {
  // Wire protocol over TCP.
  mongo: async () => (await import('../api/mongo/index.ts')).createMongoApi,
  // CQL native protocol over TCP.
  cassandra: async () => (await import('../api/cassandra/index.ts')).createCassandraApi,
  // Gremlin over WebSocket.
  gremlin: async () => (await import('../api/gremlin/index.ts')).createGremlinApi,
  // OData over HTTP.
  table: async () => (await import('../api/table/index.ts')).createTableApi,
};
