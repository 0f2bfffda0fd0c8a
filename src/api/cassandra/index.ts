/** The Cassandra API: CQL over the native protocol. */
export { createCassandraApi } from './cassandra-api.ts';
export { restoredKeyspace, restoredTable } from './schema/restored-table.ts';
export { schemaWithoutTtl } from './schema/table-changes.ts';
