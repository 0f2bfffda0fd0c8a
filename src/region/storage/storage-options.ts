import type { Directory } from '../../account/index.ts';
import type { Origin, VersionVector } from '../../causality/index.ts';
import type { BlobStore, EngineHealth, Log, Offloader, PartitionNumber } from '../../log/index.ts';
import type { CheckpointCatalog, PartitionHost, PartitionReader } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Store } from '../../store/index.ts';
import type { DiskSpace } from './disk-space.ts';
import type { FillTally } from './fill-tally.ts';

/** What a region needs for checkpoints, and so for trimming, seeding and backups. */
export interface StorageOptions {
  readonly blobs: BlobStore;
  /** The least growth of the log between two rounds of checkpoints. */
  readonly checkpointBytes: number;
  /**
   * How much more the logs of all shards may grow between two rounds while writes go on. With 0, the default,
   * large new values do not postpone a round either.
   */
  readonly busyLogBytes?: number;
  /**
   * Whether the log stays until a second checkpoint exists. Otherwise the store is the second copy, which
   * does not do where another node may take over without one.
   */
  readonly keepsTwoCheckpoints?: boolean;
  /** Whether rounds take pauses while writes go on. They load the cores, and the disk of the log. */
  readonly spreadsRounds?: boolean;
  /** Whether damage to the log is repaired from the store: see LogRepair. Only for a log in files. */
  readonly repairsLog?: boolean;
  /** The most log that all shards together keep for absent regions and backups, if not the default. */
  readonly logKeepBytes?: number | undefined;
  /** See `Settings`. */
  readonly changeHistoryMinutes?: number | undefined;
  /** The least that the log may grow during one pass of trimming, if not the default. See TrimPacer. */
  readonly passQuotaBytes?: number;
  /** The size of the log that earlier processes left. */
  readonly initialLogBytes?: number;
  readonly space?: DiskSpace;
  readonly tally?: FillTally;
  /** How many shards share `busyLogBytes`, and the memory for copying seeds; 1 by default. */
  readonly shares?: (() => number) | undefined;
  /** In a cluster: what the node last learnt about the database that holds the log. */
  readonly logHealth?: (() => EngineHealth | undefined) | undefined;
  /** In a cluster with `--objects`. */
  readonly offloader?: Pick<Offloader, 'status' | 'stage' | 'stagesAt'> | undefined;
}

/** The parts of an open region that its storage jobs share. */
export interface StorageContext extends StorageOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly region: string;
  readonly origin: Origin;
  readonly log: Log;
  readonly store: Store;
  readonly host: PartitionHost;
  readonly catalog: CheckpointCatalog;
  /** The causally stable writes: every region has them. */
  readonly stableIn: (partition: PartitionReader) => VersionVector;
  /** At Strong, the writes that no failover cancels; undefined at the other levels. */
  readonly committedIn: (partition: PartitionNumber) => VersionVector | undefined;
  /** What another region has reported to hold, in any epoch. */
  readonly knownOf: (partition: PartitionNumber, origin: Origin) => VersionVector;
  /** What the other regions have reported to hold. */
  readonly reports: (partition: PartitionNumber) => ReadonlyMap<Origin, VersionVector> | undefined;
  /** Notes that another region is about to receive these writes outside replication, in a seed. */
  readonly onSent: (partition: PartitionNumber, writes: VersionVector) => void;
  readonly warn: (line: string) => void;
  readonly isStopped: () => boolean;
}
