/**
 * The options of WITH clauses. Those that tune Cassandra's storage are stored and shown, but have no effect.
 */
import { checkThroughput, type Throughput } from '../../../resource/index.ts';
import type { Options } from '../cql/syntax.ts';
import { CqlError } from '../errors.ts';
import type { StoredKeyspace, StoredOptions } from './stored.ts';
import { TABLE_DEFAULTS } from './table-options.ts';

export const TTL_MAX = 630_720_000;

const MANUAL = 'cosmosdb_provisioned_throughput';
const AUTOSCALE = 'cosmosdb_autoscale_max_throughput';
/** Accepted so that the output of DESCRIBE can be run again, but not stored. */
const IGNORED = ['extensions', 'id'];

function misconfigured(message: string): never {
  throw new CqlError('configuration', message);
}

function checkKnown(options: Options, isKnown: (name: string) => boolean): void {
  for (const name of options.keys())
    if (name !== MANUAL && name !== AUTOSCALE && !isKnown(name))
      throw new CqlError('syntax', `Unknown property '${name}'`);
}

export function throughputOf(options: Options): Throughput | undefined {
  const rateOf = (name: string) =>
    typeof options.get(name) === 'string' ? Number(options.get(name)) : Number.NaN;
  if (options.has(AUTOSCALE)) return checkThroughput({ kind: 'autoscale', maxThroughput: rateOf(AUTOSCALE) });
  return options.has(MANUAL) ? checkThroughput({ kind: 'manual', throughput: rateOf(MANUAL) }) : undefined;
}

function isValidNumber(name: string, value: number): boolean {
  if (name.endsWith('_chance')) return value >= 0 && value <= 1;
  return (
    Number.isInteger(value) &&
    value >= 0 &&
    value <= (name === 'default_time_to_live' ? TTL_MAX : 2 ** 31 - 1)
  );
}

/** Validates the given options and stores them. */
export function setTableOptions(stored: StoredOptions, options: Options): void {
  checkKnown(
    options,
    (name) => TABLE_DEFAULTS.has(name) || IGNORED.includes(name) || name.startsWith('cosmosdb_cell_level_'),
  );
  for (const [name, value] of options) {
    const type = typeof TABLE_DEFAULTS.get(name);
    if (type === 'undefined' || IGNORED.includes(name)) continue;
    if (
      (type === 'object') !== (typeof value === 'object') ||
      (type === 'number' && !isValidNumber(name, Number(value)))
    )
      misconfigured(`Invalid value ${JSON.stringify(value)} for '${name}'`);
    stored[name] = value;
  }
}

/**
 * Validates and stores a keyspace's options. Every region holds every keyspace, whatever `replication` says.
 */
export function setKeyspaceOptions(stored: StoredKeyspace, options: Options): void {
  checkKnown(options, (name) => name === 'replication' || name === 'durable_writes');
  if (options.has('durable_writes')) stored.durableWrites = options.get('durable_writes') === 'true';
  const replication = options.get('replication') ?? stored.replication;
  if (typeof replication === 'string')
    misconfigured("Invalid value for property 'replication'. It should be a map.");
  const { class: name = misconfigured('Missing mandatory replication strategy class'), ...factors } =
    replication;
  const strategy = name.split('.').at(-1);
  if (strategy !== 'SimpleStrategy' && strategy !== 'NetworkTopologyStrategy')
    misconfigured(`Unable to find replication strategy class '${name}'`);
  for (const factor of Object.values(factors))
    if (!/^\d{1,4}$/.test(factor)) misconfigured(`Replication factor must be numeric; found ${factor}`);
  const defaults = strategy === 'SimpleStrategy' ? { replication_factor: '1' } : undefined;
  stored.replication = { class: `org.apache.cassandra.locator.${strategy}`, ...defaults, ...factors };
}
