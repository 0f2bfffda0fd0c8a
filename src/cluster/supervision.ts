/**
 * How a node differs when `orrery start` runs it. The supervisor starts and ends its nodes, and they end with
 * it. So they need no election, lease or gossip, and no copy of the account on their disks.
 */

import type { ApiName } from '../api/protocol/index.ts';
import type { ApiListenOptions, ApiPorts } from '../deployment/index.ts';
import type { LocalRegion, LocalRegionOptions } from '../region/index.ts';
import type { AccountLink } from './account-link.ts';
import type { Member } from './membership/member.ts';
import type { FaultPlan } from './node-faults.ts';
import type { ShardPolicy } from './shard-policy.ts';

/** No other node can lead a supervised node's shard. */
export const FIXED_PLACEMENT: ShardPolicy = {
  shouldHold: () => true,
  heldCount: () => 1,
  mayDrop: () => false,
  mayClaim: () => true,
};

/** What a supervised node's process gives its AccountNode. */
export interface Supervision {
  /** The node's only shard, and the folder of that shard. */
  readonly shard: number;
  readonly root: string;
  readonly link: AccountLink;
  /** One-way, between two regions. */
  readonly latencyMs: (from: string, to: string) => number;
  readonly shared: Pick<
    LocalRegionOptions,
    'endpoints' | 'apiAddressOf' | 'isRegionDown' | 'cacheShares' | 'sharedClockMs'
  >;
  /** The shard is open, and waits for admission. */
  readonly onTerm: (region: LocalRegion) => void;
  /**
   * Gets the error that keeps the shard from opening or ends its term, and undefined after a success. The
   * node retries.
   */
  readonly onProblem: (error: unknown) => void;
}

/** Where the clients of a region reach it. */
export interface RegionPorts {
  readonly name: string;
  readonly port: number;
  readonly apiPorts: ApiPorts;
}

/** All that the supervisor tells a node. It replaces heartbeats and gossip. */
export interface Briefing {
  /** Rises, so that a late briefing changes nothing. */
  readonly version: number;
  /** The nodes of the same region or the same shard. */
  readonly members: readonly Member[];
  readonly ports: readonly RegionPorts[];
  /** The regions that have no process, are paused, or have yet to catch up. */
  readonly down: readonly string[];
  readonly faults: FaultPlan;
  /** Whether the region has caught up, and may answer clients. */
  readonly isAdmitted: boolean;
}

/** Why a node could not open its shard or its ports. */
export type NodeFailure =
  /** See RegionDamagedError. */
  | { readonly kind: 'damaged'; readonly finding: string }
  /** `cause` is the system's error for a port, such as EADDRINUSE. */
  | {
      readonly kind: 'failed';
      readonly message: string;
      readonly cause?: { readonly code: string; readonly port: number };
    };

export type OpenOutcome = { readonly kind: 'open'; readonly member: Member } | NodeFailure;

export interface ListenOrder {
  /** 0 for any free one. */
  readonly port: number;
  readonly apis: ApiListenOptions;
}

export interface Listening extends Omit<RegionPorts, 'name'> {
  readonly kind: 'listening';
  /** Where the server's global ports forward to. */
  readonly globalApiPorts: ApiPorts;
}

/** The calls between a supervisor and its nodes, besides NodeCalls. */
export interface SupervisionCalls {
  /** Supervisor only: how the start of the node with this ticket has ended. */
  report(call: { readonly ticket: number; readonly outcome: OpenOutcome }): void;
  brief(briefing: Briefing): void;
  /** Opens the region's ports for clients. */
  listen(order: ListenOrder): Listening | NodeFailure;
  /** Ends the connections that came through an API's global port, which now leads to another region. */
  endGlobal(api: ApiName): void;
  /** Finishes the requests in flight, flushes and exits, so the call gets no answer. */
  stop(): void;
}
