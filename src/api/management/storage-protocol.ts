/** The types of the storage status, and of the protocol between `orrery backup` and the server. */
import type { AccountHistory } from '../../account/index.ts';
import type { ClockSkew, HybridTime, Origin } from '../../causality/index.ts';
import type { RestoreJob } from '../protocol/index.ts';

export interface SeedingProgress {
  readonly copiedBytes: number;
  /** The total size of the checkpoints that were offered so far. */
  readonly totalBytes: number;
}

/** Something that keeps a log from being trimmed. */
export interface LogHolder {
  /** `handover`: a region that has trimmed past this one, and needs this one's log to merge its writes. */
  readonly kind: 'region' | 'handover' | 'backup' | 'standby' | 'retention' | 'split' | 'move' | 'failover';
  /** A region's name for the first two kinds, a backup's id, a standby's address, or DATABASE/CONTAINER. */
  readonly name: string;
}

export interface LogDatabaseStatus {
  /** Absent with `--log-durability managed`. */
  readonly streamingStandbys?: number;
  /** The transactions that have begun since the oldest snapshot was taken. */
  readonly snapshotAge?: number;
  readonly warnings: readonly string[];
}

export interface ObjectsStatus {
  /** The bytes of log and checkpoints that are in PostgreSQL, and not in objects. */
  readonly waitingBytes: number;
  /** For how long the store has been failing; 0 while it works. */
  readonly outageMs: number;
  /** The latest failure of the outage. */
  readonly problem?: string | undefined;
}

export interface StorageStatus {
  readonly checkpointBytes: number;
  /** The regions that lack entries which could otherwise be trimmed. */
  readonly trimHeldBy: readonly string[];
  readonly logHolders: readonly LogHolder[];
  /** The ranges that refuse writes, because their logs are at twice `--log-keep`. */
  readonly fullRanges: readonly string[];
  /** The ranges that are not served, because they lack a part of a transaction. */
  readonly incompleteRanges: readonly string[];
  /** The ranges whose files are damaged beyond repair. A node of cluster version 3 reports none. */
  readonly damagedRanges?: readonly string[];
  /** Whether entries are kept until a running backup has copied them. */
  readonly hasBackup: boolean;
  readonly isDiskFull: boolean;
  /** Undefined unless the region is copying checkpoints from others. */
  readonly seeding: SeedingProgress | undefined;
  /** Only in a cluster, while the node reaches the PostgreSQL that holds the region's log. */
  readonly logDatabase?: LogDatabaseStatus | undefined;
  /** Only in a cluster with `--objects`. */
  readonly objects?: ObjectsStatus | undefined;
}

/** A request of a backup to the server. LSNs count a partition's own entries, without its ancestors'. */
export type BackupQuery =
  /** Returns a BackupListing as JSON. `tails` and `revision` say what the backup has stored. */
  | {
      readonly kind: 'list';
      readonly tails: Readonly<Record<number, number>>;
      readonly revision: number;
      /** The highest cluster version for which the caller knows the backup format. Absent up to version 3. */
      readonly clusterVersion?: number;
    }
  /** Returns log entries, each prefixed with its length. */
  | { readonly kind: 'entries'; readonly partition: number; readonly fromLsn: number; readonly toLsn: number }
  /** Returns a piece of a checkpoint, or nothing if the checkpoint is gone. */
  | { readonly kind: 'checkpoint'; readonly name: string; readonly offset: number }
  /**
   * Only if the listing has `stagesAt`: these two upload the blocks that belong at `offset` of a backup's
   * file, and return StagedBlocks.
   */
  | { readonly kind: 'stageCheckpoint'; readonly name: string; readonly offset: number }
  | {
      readonly kind: 'stageEntries';
      readonly partition: number;
      readonly fromLsn: number;
      readonly toLsn: number;
      readonly offset: number;
    }
  /**
   * The backup's copy of a checkpoint is damaged: the server verifies its own, and replaces it if need be.
   */
  | { readonly kind: 'verify'; readonly name: string }
  /** Ends the backup's hold on the log. */
  | { readonly kind: 'release' };

/** A piece of an encoded `RestoreCalls` call, from `offset` on. The last piece gets the result as JSON. */
export interface RestorePiece {
  readonly kind: 'restore';
  /** Names the restore: letters and digits. */
  readonly id: string;
  /** What is restored, for the audit log. */
  readonly target: string;
  readonly call: string;
  readonly offset: number;
  /** In base64. */
  readonly bytes: string;
  readonly isLast: boolean;
}

export type BackupRequest = BackupQuery & {
  /** Names the backup: letters and digits. */
  readonly id: string;
  /** Tells the runs of one backup apart in the audit log. */
  readonly run?: string;
  /** The backup makes a pass every second, and runs the restores that a listing hands to it. */
  readonly isContinuous?: boolean;
  /** The Unix millisecond up to which the backup has committed the writes of all regions. */
  readonly coveredMs?: number;
  /** The backup encrypts what it gets. */
  readonly isEncrypted?: boolean;
  /** The region whose log is copied, since each region has its own order; 0 before the first listing. */
  readonly origin: Origin;
};

/**
 * A temporary object in the cluster's bucket, which lasts a few minutes. An empty response in its place means
 * that the source is gone.
 */
export interface StagedBlocks {
  readonly source: { readonly bucket: string; readonly key: string };
  readonly sizeBytes: number;
  readonly entries?: { readonly count: number; readonly timeMin: HybridTime; readonly timeMax: HybridTime };
}

export interface ListedCheckpoint {
  readonly name: string;
  readonly sizeBytes: number;
}

/** What one region holds at one moment. */
export interface RegionListing {
  readonly logs: readonly { readonly partition: number; readonly head: number; readonly tail: number }[];
  /** The checkpoints at which trimmed logs begin. */
  readonly bases: readonly ListedCheckpoint[];
  readonly newest: readonly ListedCheckpoint[];
  /** The endpoint of the object store to which the leaders of all shards can upload. */
  readonly stagesAt?: string | undefined;
}

export interface BackupListing extends RegionListing {
  /** Identifies the account. */
  readonly fingerprint: string;
  readonly origin: Origin;
  /** The logs have every write that was acknowledged before this Unix millisecond, except in `unreached`. */
  readonly atMs: number;
  /** The regions that may have acknowledged writes which the listed logs lack. */
  readonly unreached: readonly string[];
  /** When the listing was complete. An entry with a later date comes from a faster clock. */
  readonly endMs?: number;
  /** The clock skews that the running regions have recorded. */
  readonly clockSkews?: readonly ClockSkew[];
  readonly account: AccountHistory;
  /** How far back the account's `backupPolicy` wants restores to reach, in milliseconds. */
  readonly retentionMs?: number | undefined;
  readonly restores?: readonly RestoreJob[];
  /** In the default account's listing: the resource ids of the server's accounts. */
  readonly accountIds?: readonly string[] | undefined;
  /** For the log of each moved partition: the logs that it was copied from, which have the same entries. */
  readonly copiedFrom?: Readonly<Record<number, readonly number[]>>;
}
