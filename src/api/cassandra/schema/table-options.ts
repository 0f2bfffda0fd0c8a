/**
 * Options are stored as the user typed them. This file shows them as the announced Cassandra release would.
 */
import type { Json, JsonObject } from '../../../base/index.ts';
import { compareText } from '../types/values.ts';
import type { StoredOptions } from './stored.ts';

type Settings = Record<string, string>;

const COMPACTION = 'org.apache.cassandra.db.compaction.';
const COMPRESSION = 'org.apache.cassandra.io.compress.';
const CACHING = { keys: 'ALL', rows_per_partition: 'NONE' };

/** The options of all releases, in the order of DESCRIBE. */
export const TABLE_DEFAULTS: ReadonlyMap<string, Json> = new Map<string, Json>([
  ['additional_write_policy', '99p'],
  ['allow_auto_snapshot', true],
  ['bloom_filter_fp_chance', 0.01],
  ['caching', CACHING],
  ['cdc', false],
  ['comment', ''],
  ['compaction', { class: `${COMPACTION}SizeTieredCompactionStrategy` }],
  ['compression', { class: 'LZ4Compressor' }],
  ['memtable', 'default'],
  ['crc_check_chance', 1],
  ['dclocal_read_repair_chance', 0],
  ['default_time_to_live', 0],
  ['extensions', {}],
  ['gc_grace_seconds', 864_000],
  ['incremental_backups', true],
  ['max_index_interval', 2048],
  ['memtable_flush_period_in_ms', 0],
  ['min_index_interval', 128],
  ['read_repair', 'BLOCKING'],
  ['read_repair_chance', 0],
  ['speculative_retry', '99p'],
]);
const ONLY_CASSANDRA_3 = ['dclocal_read_repair_chance', 'read_repair_chance'];
const ONLY_CASSANDRA_5 = [
  'additional_write_policy',
  'allow_auto_snapshot',
  'extensions',
  'incremental_backups',
  'memtable',
  'read_repair',
];
const CASSANDRA_3_DEFAULTS = { compression: { enabled: 'false' }, speculative_retry: '99PERCENTILE' };

const qualified = (prefix: string, name: string) => (name.includes('.') ? name : prefix + name);
const sorted = (settings: Settings): Settings =>
  Object.fromEntries(Object.entries(settings).sort(([a], [b]) => compareText(a, b)));

function policyOf(text: string): string {
  const policy = text.toUpperCase().replaceAll(' ', '');
  if (policy === 'NONE') return 'NEVER';
  return policy.replace(
    /(\d+(?:\.\d+)?)(MS|PERCENTILE|P)/g,
    (_, amount: string, unit: string) => `${Number(amount)}${unit === 'MS' ? 'ms' : 'p'}`,
  );
}

function compactionOf({ class: name = 'SizeTieredCompactionStrategy', ...rest }: Settings): Settings {
  const hasThresholds = /(SizeTiered|Leveled|TimeWindow)CompactionStrategy$/.test(name);
  const thresholds = hasThresholds ? { max_threshold: '32', min_threshold: '4' } : undefined;
  return sorted({ class: qualified(COMPACTION, name), ...thresholds, ...rest });
}

/** Also reads the names of settings that Cassandra 5 no longer accepts. */
function compressionOf(settings: Settings): Settings {
  const {
    sstable_compression: formerName,
    chunk_length_kb: formerLength = '16',
    enabled,
    ...rest
  } = settings;
  const name = rest.class ?? formerName;
  if (!name || enabled?.toLowerCase() === 'false') return { enabled: 'false' };
  return sorted({ chunk_length_in_kb: formerLength, ...rest, class: qualified(COMPRESSION, name) });
}

function cachingOf(settings: Settings): Settings {
  const { keys = 'NONE', rows_per_partition: rows = 'NONE' } = settings;
  return { keys: keys.toUpperCase(), rows_per_partition: rows.toUpperCase() };
}

function inCassandra5Spelling(options: JsonObject, stored: StoredOptions): JsonObject {
  const compaction = compactionOf(options.compaction as Settings);
  const isLeveled = compaction.class === `${COMPACTION}LeveledCompactionStrategy`;
  return {
    ...options,
    ...(isLeveled && stored.bloom_filter_fp_chance === undefined && { bloom_filter_fp_chance: 0.1 }),
    additional_write_policy: policyOf(options.additional_write_policy as string),
    caching: cachingOf(options.caching as Settings),
    compaction,
    compression: compressionOf(options.compression as Settings),
    read_repair: (options.read_repair as string).toUpperCase(),
    speculative_retry: policyOf(options.speculative_retry as string),
  };
}

/** All options of the release, with their defaults. Under `--strict` that release is Cassandra 3.11. */
export function tableOptions(stored: StoredOptions, isStrict: boolean): JsonObject {
  const given: StoredOptions = isStrict ? { ...CASSANDRA_3_DEFAULTS, ...stored } : stored;
  const options: JsonObject = {};
  for (const [name, fallback] of TABLE_DEFAULTS) {
    if ((isStrict ? ONLY_CASSANDRA_5 : ONLY_CASSANDRA_3).includes(name)) continue;
    const value = given[name] ?? fallback;
    if (typeof fallback === 'boolean') options[name] = String(value).toLowerCase() === 'true';
    else options[name] = typeof fallback === 'number' ? Number(value) : value;
  }
  return isStrict ? options : inCassandra5Spelling(options, stored);
}
