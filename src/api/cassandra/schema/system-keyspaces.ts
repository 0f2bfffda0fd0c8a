/** The system tables that drivers and tools read, with the columns of Cassandra 3.11. */
import { parseCql } from '../cql/parse.ts';
import type { Definition } from '../cql/syntax.ts';
import { type Keyspace, Table } from './table.ts';
import { newTable } from './table-changes.ts';

const MAP = 'frozen<map<text, text>>';
const LIST = 'frozen<list<text>>';
const NODE = `data_center text, host_id uuid, rack text, release_version text, rpc_address inet,
  schema_version uuid, tokens set<text>`;
const OPTIONS = `bloom_filter_fp_chance double, caching ${MAP}, cdc boolean, comment text, compaction ${MAP},
  compression ${MAP}, crc_check_chance double, dclocal_read_repair_chance double, default_time_to_live int,
  extensions frozen<map<text, blob>>, gc_grace_seconds int, id uuid, max_index_interval int,
  memtable_flush_period_in_ms int, min_index_interval int, read_repair_chance double, speculative_retry text`;

/** A primary key of text columns that starts with the keyspace. */
function keyOf(...clustering: string[]): string {
  const names = ['keyspace_name', ...clustering];
  return `${names.map((name) => `${name} text`).join()}, PRIMARY KEY (${names.join()})`;
}

const DEFINITIONS = [
  `system.local (key text PRIMARY KEY, ${NODE}, bootstrapped text, broadcast_address inet, cluster_name text,
    cql_version text, gossip_generation int, listen_address inet, native_protocol_version text,
    partitioner text, thrift_version text, truncated_at map<uuid, blob>)`,
  `system.peers (peer inet PRIMARY KEY, ${NODE}, preferred_ip inet)`,
  `system.size_estimates (${keyOf('table_name', 'range_start', 'range_end')}, mean_partition_size bigint,
    partitions_count bigint)`,
  'system."IndexInfo" (table_name text, index_name text, PRIMARY KEY (table_name, index_name))',
  `system.built_views (${keyOf('view_name')})`,
  `system_schema.keyspaces (${keyOf()}, durable_writes boolean, replication ${MAP})`,
  `system_schema.tables (${keyOf('table_name')}, ${OPTIONS}, flags frozen<set<text>>)`,
  `system_schema.columns (${keyOf('table_name', 'column_name')}, clustering_order text,
    column_name_bytes blob, kind text, position int, type text)`,
  `system_schema.dropped_columns (${keyOf('table_name', 'column_name')}, dropped_time timestamp, type text)`,
  `system_schema.types (${keyOf('type_name')}, field_names ${LIST}, field_types ${LIST})`,
  `system_schema.indexes (${keyOf('table_name', 'index_name')}, kind text, options ${MAP})`,
  `system_schema.triggers (${keyOf('table_name', 'trigger_name')}, options ${MAP})`,
  `system_schema.views (${keyOf('view_name')}, ${OPTIONS}, base_table_id uuid, base_table_name text,
    include_all_columns boolean, where_clause text)`,
  `system_schema.functions (${keyOf('function_name')}, argument_types ${LIST}, argument_names ${LIST},
    body text, called_on_null_input boolean, language text, return_type text)`,
  `system_schema.aggregates (${keyOf('aggregate_name')}, argument_types ${LIST}, final_func text,
    initcond text, return_type text, state_func text, state_type text)`,
  `system_auth.roles (role text PRIMARY KEY, can_login boolean, is_superuser boolean, member_of set<text>,
    salted_hash text)`,
];

function build(): ReadonlyMap<string, Keyspace> {
  const keyspaces = new Map<string, Keyspace>();
  const stored = {
    replication: { class: 'org.apache.cassandra.locator.LocalStrategy' },
    durableWrites: true,
    types: [],
  };
  for (const text of DEFINITIONS) {
    const definition = parseCql(`CREATE TABLE ${text}`) as Definition;
    const { keyspace: name = '', name: table } = definition.target;
    const keyspace = keyspaces.get(name) ?? { name, stored, tables: new Map(), isSystem: true };
    keyspaces.set(name, keyspace);
    keyspace.tables.set(table, new Table(keyspace, table, newTable(definition)));
  }
  return keyspaces;
}

export const SYSTEM_KEYSPACES = build();
