import { parseArgs } from 'node:util';
import { KEY } from '../sdks.ts';

const OF_INIT = ['write', 'consistency', 'staleness', 'topology', 'key'];
const INIT_SWITCHES = ['unsafe-bounds', 'automatic-failover'];
const OF_NODE = ['apis', 'operation-timeout', 'probe-seconds', 'slow-ms', 'cors', 'checkpoint-bytes'];
const NODE_SWITCHES = ['strict', 'rate-limit', 'no-allow-faults'];
/** A cluster has processes and shards anyway, and keeps its ports over a restart. */
const WITHOUT_EFFECT = ['isolation', 'workers', 'mongo-port', 'cassandra-port', 'gremlin-port', 'table-port'];

const typed = (type: string, names: string[]) => Object.fromEntries(names.map((name) => [name, { type }]));

/** Divides the flags of `orrery start` between `cluster init` and `node`. Throws for one that a cluster lacks. */
export function clusterFlags(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      ...typed('string', [...OF_INIT, ...OF_NODE, ...WITHOUT_EFFECT, 'regions', 'latency']),
      ...typed('boolean', [...INIT_SWITCHES, ...NODE_SWITCHES]),
      // Nodes record costs because they allow faults.
      report: { type: 'boolean' },
    },
  });
  values.key ??= env.ORRERY_KEY ?? KEY;
  const given = (names: string[]) =>
    names.filter((name) => name in values).map((name) => `--${name}=${values[name]}`);
  return {
    regions: String(values.regions ?? 'West US,North Europe,Southeast Asia').split(','),
    key: String(values.key),
    apis: String(values.apis ?? 'mongo,cassandra,gremlin,table').split(','),
    latencyMs: Number(values.latency ?? 0),
    // The rest are the defaults of `orrery start`, which a cluster does not share.
    init: [...given([...OF_INIT, ...INIT_SWITCHES]), '--no-require-sign-in'],
    node: [
      ...given([...OF_NODE, 'strict']),
      `--rate-limit=${'rate-limit' in values}`,
      `--allow-faults=${!('no-allow-faults' in values)}`,
    ],
  };
}
