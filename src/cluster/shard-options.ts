/** What a `Shard` gets from its node. */
import type { Directory } from '../account/index.ts';
import type { Origin } from '../causality/index.ts';
import type { ShardTransport } from '../engine/index.ts';
import type { LogWitness } from '../log/index.ts';
import type { LocalRegionOptions, StoreMemory } from '../region/index.ts';
import type { Store } from '../store/index.ts';
import type { LogHome } from './logs/log-home.ts';
import type { Members } from './members.ts';
import type { NodeFaults } from './node-faults.ts';
import type { NodeMemory } from './node-memory.ts';
import type { Peers } from './peers.ts';
import type { ShardPolicy } from './shard-policy.ts';
import type { Supervision } from './supervision.ts';
import type { WriteLease } from './write-lease.ts';

/** What all shards of a node pass on to their regions. */
export type SharedRegionOptions = Omit<
  LocalRegionOptions,
  'directory' | 'paths' | 'listenAddresses' | 'addressesOf' | 'onFatal'
>;

export interface ShardOptions {
  readonly shared: SharedRegionOptions;
  readonly number: number;
  readonly origin: Origin;
  /** The node's address. */
  readonly address: string;
  /** The shard's folder on this node. */
  readonly root: string;
  /** The node's folder. */
  readonly data: string;
  readonly home: LogHome;
  /** Absent for a supervised node, whose log is a file. */
  readonly witness?: LogWitness;
  /** The node's copy of the account. */
  readonly account: Directory;
  readonly writeLease: Pick<WriteLease, 'isHeld'>;
  readonly members: Members;
  readonly peers: Peers;
  readonly faults: NodeFaults;
  readonly transport: ShardTransport;
  /** See ShardLease.extraMs. */
  readonly extraMs: () => number;
  /** Registers a new log with the coordinator. */
  readonly bind: (identity: string) => Promise<void>;
  readonly memory: NodeMemory;
  readonly openStore: (path: string, memory: StoreMemory) => Promise<Store>;
  /** Deletes a closed store, if it exists. */
  readonly dropStore: (path: string) => Promise<void>;
  readonly policy: ShardPolicy;
  /** Set for a node that `orrery start` runs. */
  readonly supervision?: Supervision;
  /** An invariant is broken: the process must end. */
  readonly onFatal: (reason: unknown) => void;
}
