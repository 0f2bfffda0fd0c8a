/**
 * The Cassandra API: CQL over the native protocol.
 *
 * `wire` frames messages, `cql` parses, and `plan` compiles a statement to closures against the `schema`.
 * `rows` reads and writes items, which merge by cell (`resource/cells`). `types` gives each value one JSON
 * form and a sort key.
 */
export { createCassandraApi } from './cassandra-api.ts';
export { restoredKeyspace, restoredTable } from './schema/restored-table.ts';
export { schemaWithoutTtl } from './schema/table-changes.ts';
