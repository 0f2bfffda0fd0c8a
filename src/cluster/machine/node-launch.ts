/** What a supervisor and the nodes that it starts agree on before they can call each other. */

import type { MemoryBudget, Settings } from '../../base/index.ts';
import type { StartOptions } from '../../config/index.ts';
import type { LoggingOptions } from '../../deployment/index.ts';
import type { LocalRegionOptions, RegionPaths } from '../../region/index.ts';
import { createTcpNetwork, type Runtime } from '../../runtime/index.ts';
import type { FaultPlan } from '../node-faults.ts';
import { ServiceNetwork } from '../routing/service-network.ts';

/**
 * One line of JSON on the node's standard input. Not an argument, where every user could read the secrets.
 */
export interface NodeLaunch extends Pick<StartOptions, 'host' | 'latency' | 'operationTimeoutMs'> {
  readonly memory: MemoryBudget | undefined;
  /** The supervisor's address, and the number by which it knows this process. */
  readonly supervisor: string;
  readonly ticket: number;
  /** Only processes that know this secret can connect to each other. */
  readonly secret: string;
  readonly region: string;
  readonly shard: number;
  /** The data directory, and the shard's folders in it. */
  readonly data: string;
  readonly paths: RegionPaths;
  readonly keys: LocalRegionOptions['keys'];
  readonly settings: Settings;
  readonly logging: LoggingOptions;
  /** A skewed clock must be skewed before the shard opens. */
  readonly faults: FaultPlan;
}

export const ANY_LOOPBACK_PORT = '127.0.0.1:0';

/** The network between the processes of one server. They prove the secret, and need no TLS on loopback. */
export function machineNetwork(runtime: Runtime, secret: string): ServiceNetwork {
  return new ServiceNetwork({ runtime, network: createTcpNetwork(secret), clusterId: 'machine' });
}

/** The exit code of a node that has found its disk damaged or outdated, which a restart would find again. */
export const DAMAGED_DISK_EXIT = 3;
