/** The system tables that drivers and tools read: those of Cassandra 3.11, and what later releases add. */
import { finish } from '../../../base/index.ts';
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

const COLUMNS = `${keyOf('table_name', 'column_name')}, clustering_order text, column_name_bytes blob,
  kind text, position int, type text`;
const LATER_OPTIONS = `${OPTIONS}, additional_write_policy text, allow_auto_snapshot boolean,
  incremental_backups boolean, memtable text, read_repair text`;
const VIRTUAL_SCHEMA = 'system_virtual_schema';

const LATER_NODE = `${NODE}, broadcast_port int, listen_port int, rpc_port int`;

const definitionsWith = (localNode: string, options: string) => [
  `system.local (key text PRIMARY KEY, ${localNode}, bootstrapped text, broadcast_address inet,
    cluster_name text, cql_version text, gossip_generation int, listen_address inet,
    native_protocol_version text, partitioner text, thrift_version text, truncated_at map<uuid, blob>)`,
  `system.peers (peer inet PRIMARY KEY, ${NODE}, preferred_ip inet)`,
  `system.size_estimates (${keyOf('table_name', 'range_start', 'range_end')}, mean_partition_size bigint,
    partitions_count bigint)`,
  'system."IndexInfo" (table_name text, index_name text, PRIMARY KEY (table_name, index_name))',
  `system.built_views (${keyOf('view_name')})`,
  `system_schema.keyspaces (${keyOf()}, durable_writes boolean, replication ${MAP})`,
  `system_schema.tables (${keyOf('table_name')}, ${options}, flags frozen<set<text>>)`,
  `system_schema.columns (${COLUMNS})`,
  `system_schema.dropped_columns (${keyOf('table_name', 'column_name')}, dropped_time timestamp, type text)`,
  `system_schema.types (${keyOf('type_name')}, field_names ${LIST}, field_types ${LIST})`,
  `system_schema.indexes (${keyOf('table_name', 'index_name')}, kind text, options ${MAP})`,
  `system_schema.triggers (${keyOf('table_name', 'trigger_name')}, options ${MAP})`,
  `system_schema.views (${keyOf('view_name')}, ${options}, base_table_id uuid, base_table_name text,
    include_all_columns boolean, where_clause text)`,
  `system_schema.functions (${keyOf('function_name')}, argument_types ${LIST}, argument_names ${LIST},
    body text, called_on_null_input boolean, language text, return_type text)`,
  `system_schema.aggregates (${keyOf('aggregate_name')}, argument_types ${LIST}, final_func text,
    initcond text, return_type text, state_func text, state_type text)`,
  `system_auth.roles (role text PRIMARY KEY, can_login boolean, is_superuser boolean, member_of set<text>,
    salted_hash text)`,
];

const LATER_DEFINITIONS = [
  `system.peers_v2 (peer inet, peer_port int, data_center text, host_id uuid, native_address inet,
    native_port int, preferred_ip inet, preferred_port int, rack text, release_version text,
    schema_version uuid, tokens set<text>, PRIMARY KEY (peer, peer_port))`,
  `system.table_estimates (${keyOf('table_name', 'range_type', 'range_start', 'range_end')},
    mean_partition_size bigint, partitions_count bigint)`,
  `system_schema.column_masks (${keyOf('table_name', 'column_name')}, function_keyspace text,
    function_name text, function_argument_types ${LIST}, function_argument_values ${LIST},
    function_argument_nulls frozen<list<boolean>>)`,
  `${VIRTUAL_SCHEMA}.keyspaces (${keyOf()})`,
  `${VIRTUAL_SCHEMA}.tables (${keyOf('table_name')}, comment text)`,
  `${VIRTUAL_SCHEMA}.columns (${COLUMNS})`,
];

function build(definitions: readonly string[]): ReadonlyMap<string, Keyspace> {
  const keyspaces = new Map<string, Keyspace>();
  const stored = {
    replication: { class: 'org.apache.cassandra.locator.LocalStrategy' },
    durableWrites: true,
    types: [],
  };
  for (const text of definitions) {
    const definition = finish(parseCql(`CREATE TABLE ${text}`)) as Definition;
    const { keyspace: name = '', name: table } = definition.target;
    const isVirtual = name === VIRTUAL_SCHEMA;
    const keyspace = keyspaces.get(name) ?? { name, stored, tables: new Map(), isSystem: true, isVirtual };
    keyspaces.set(name, keyspace);
    keyspace.tables.set(table, new Table(keyspace, table, newTable(definition)));
  }
  return keyspaces;
}

export const SYSTEM_KEYSPACES = build([...definitionsWith(LATER_NODE, LATER_OPTIONS), ...LATER_DEFINITIONS]);
/** Under `--strict`: only the tables and columns of Cassandra 3.11, as in Azure Cosmos DB. */
export const STRICT_SYSTEM_KEYSPACES = build(definitionsWith(NODE, OPTIONS));
