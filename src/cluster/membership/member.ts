import type { RegionEndpoint } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { ApiPorts } from '../../deployment/index.ts';

/** A region's load balancer, as the credentials name it. */
export interface BalancedEndpoint extends RegionEndpoint {
  /** Those of its ports that differ from the nodes' own, and that nodes announce in their place. */
  readonly apiPorts?: ApiPorts;
}

/** The record that a node publishes about itself. */
export interface Member {
  /** `host:port` for other nodes. Identifies the node. */
  readonly address: string;
  readonly region: string;
  /** The node's fault domain, from `--zone`. */
  readonly zone?: string;
  /** The URL of the region's SQL API. */
  readonly endpoint: string;
  /** Where clients reach the other APIs, at the host of `endpoint`. */
  readonly apiPorts: ApiPorts;
  /** Absent with one shard, and while the node is stopping or cannot reach its only log group. */
  readonly holdings?: Holdings | undefined;
  /** The node runs with `--allow-faults`. */
  readonly allowsFaults?: true;
  /** The names of the node's `--log-group` flags. */
  readonly logGroups?: readonly string[];
  /** The ids of the keys of `--encryption-key-file`. */
  readonly encryption?: {
    /** The keys in its file, the newest first. */
    readonly keys: readonly string[];
    /** The keys that the logs which it leads need; `none` for a plain log. */
    readonly inUse: readonly string[];
  };
  /** The cluster version of the node's release; read it through `clusterVersionOf`. */
  readonly features?: readonly string[];
  readonly leads: readonly Lead[];
  /** The node keeps its region's list of nodes, or could. Absent while it stops. */
  readonly registrar?: 'acting' | 'ready' | undefined;
  /** Its term as the coordinator. Only in the default account. */
  readonly coordinates?: number | undefined;
  /** Orders the records of one run (`life`) of the node, because they reach other nodes by several paths. */
  readonly stamp?: { readonly life: string; readonly serial: number } | undefined;
}

/** A shard that a node leads. */
export interface Lead {
  readonly origin: Origin;
  readonly shard: number;
  readonly term: number;
  /** Set while the node waits for its log; see lease-watch.ts. */
  readonly outage?: 'switchover' | 'lapse';
  /** Set while the node moves its clients away, before it hands the shard over. */
  readonly isResigning?: true;
}

/** The shards that a node stores. */
export interface Holdings {
  /** The id of the placement that the node works towards, and whether it has reached its part. */
  readonly placement: number;
  readonly isSettled: boolean;
  /** How many shards that placement has. */
  readonly shardCount: number;
  readonly held: readonly number[];
  /** The shards that it leads, or could lead without a long replay. */
  readonly warm: readonly number[];
  /**
   * The log groups in which the node holds shards but reaches none of their logs. Absent with only one group.
   */
  readonly missedGroups?: readonly string[];
}
