import type { Directory, RegionEndpoint } from '../account/index.ts';
import type { ApiNodes, RequestFaults } from '../api/protocol/index.ts';
import type { AccountKeys, ClientOrigin } from '../api/sql/index.ts';
import type { Logger } from '../base/index.ts';
import type { SlowLog } from '../monitor/index.ts';
import type { Disk, Network, Runtime } from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import type { ApiAddressOf } from './clients/region-apis.ts';
import type { Region } from './region-interface.ts';
import type { RegionDisk, RegionMedia } from './region-media.ts';
import type { MemoryShares } from './region-memory.ts';
import type { RegionAddresses, RegionOptions } from './region-options.ts';

export interface LocalRegionOptions
  extends MemoryShares,
    Pick<RegionDisk['storage'], 'logHealth' | 'offloader'>,
    Pick<RegionOptions, 'settings' | 'lease' | 'leases' | 'moves' | 'sharedClockMs'>,
    Pick<RegionOptions, 'otherShards' | 'accountEngine' | 'shardLinks' | 'sharedBudgets'> {
  readonly media?: RegionMedia;
  /**
   * The log that the shards and listeners of a node share. The node's router then counts the HTTP requests,
   * because it may repeat them. By default the region has its own log, and counts them itself.
   */
  readonly slowLog?: SlowLog | undefined;
  readonly requestFaults?: RequestFaults | undefined;
  /** The engine for the APIs, where the region's own has only one of several shards. */
  readonly route?: (region: Region, onFault: (error: unknown) => void) => Region['engine'];
  /** With `route`: whether this process leads the region's copy of a shard. */
  readonly leads?: (shard: number) => boolean;
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly network: Network;
  readonly directory: Directory;
  readonly region: string;
  /** Runs users' scripts. It may be shared with other regions. */
  readonly runner: ScriptRunner;
  readonly paths: {
    readonly root: string;
    readonly log: string;
    readonly store: string;
    /** The folder that holds the DiskReserve. */
    readonly data?: string;
  };
  readonly listenAddresses: RegionAddresses;
  readonly addressesOf: (region: string) => RegionAddresses | undefined;
  readonly keys: AccountKeys;
  readonly apiAddressOf?: ApiAddressOf;
  readonly isRegionDown?: (region: string) => boolean;
  readonly isRegionLapsed?: (region: string) => boolean;
  /** See `ApiContext.peerLagsMs`. A region with one shard needs none. */
  readonly peerLagsMs?: () => Promise<Record<string, number>[]>;
  readonly apiNodes?: ApiNodes | undefined;
  readonly endpoints: (origin: ClientOrigin) => readonly RegionEndpoint[];
  /** Upper bound of every operation on items, in milliseconds. */
  readonly operationTimeoutMs: number;
  readonly logger: Logger;
  /**
   * Must end the process: after a failed fsync or a broken invariant, its data cannot be trusted. Also called
   * if the only region of the process finds its disk damaged.
   */
  readonly onFatal: (reason: unknown) => void;
}
