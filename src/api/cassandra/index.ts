/** The Cassandra API: CQL over the native protocol. */
export { createCassandraApi } from './cassandra-api.ts';
export { schemaWithoutTtl } from './schema/table-changes.ts';
