/** The types of a restore into a running account; see `backup/live/live-restore.ts`. */
import type { Home } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import type { ErrorCode } from '../../errors/index.ts';
import type {
  AccessDefinition,
  ContainerDefinition,
  Model,
  ScriptDefinition,
  Throughput,
  ThroughputBucket,
} from '../../resource/index.ts';
import type { RestoreJob, RestoreOrder } from '../protocol/index.ts';

export interface RestoredItem {
  /** With its system properties. */
  readonly body: Buffer;
  readonly ttl?: number | undefined;
  readonly isUnindexed?: boolean | undefined;
  /** For an item that a unique key hides: what it can go back to. Its rival comes in an earlier load. */
  readonly previousValues?: readonly string[] | undefined;
}

export interface ItemLoad {
  /** Of a staged container. */
  readonly rid: string;
  readonly items: readonly RestoredItem[];
}

/** Plain data, because it passes between nodes. */
export interface LoadOutcome {
  /** For a load without items: how many the container has. */
  readonly itemCount?: number;
  readonly refusal?: { readonly code: ErrorCode; readonly message: string };
}

export interface RestoredContainer {
  readonly definition: ContainerDefinition;
  readonly throughput: Throughput | undefined;
  readonly buckets?: readonly ThroughputBucket[] | undefined;
  readonly scripts: readonly ScriptDefinition[];
}

/** Under their new names. */
export interface RestoredDatabase {
  readonly id: string;
  readonly model: Model | undefined;
  readonly throughput: Throughput | undefined;
  readonly encryptionKeys: readonly AccessDefinition[];
  readonly containers: readonly RestoredContainer[];
}

/** The homes in the backup. */
export interface RestoredHomes {
  readonly database: Home | undefined;
  readonly isWholeDatabase: boolean;
  /** The containers' own, by the rids of the staged containers. */
  readonly containers: Readonly<Record<string, Home | undefined>>;
}

export interface RestoredUser {
  readonly id: string;
  readonly permissions: readonly AccessDefinition[];
}

/** What the process that reads a backup asks of the server. */
export interface RestoreCalls {
  /** Returns once the running backups cover the present moment, or after a few seconds. */
  awaitBackups(): JsonObject;
  /** Creates the database if it is missing, and the hidden containers. Returns their rids. */
  stage(database: RestoredDatabase): string[];
  load(load: ItemLoad): JsonObject;
  /** Keeps the containers from being discarded as abandoned. */
  renew(rids: readonly string[]): JsonObject;
  /** Waits a few seconds for the other regions to get the items. Returns those that still lack some. */
  awaitRegions(rids: readonly string[]): string[];
  /** Checks the counts, publishes the containers, and creates their global secondary indexes. */
  publish(restored: {
    readonly itemCounts: Readonly<Record<string, number>>;
    readonly indexes: readonly RestoredContainer[];
    readonly homes?: RestoredHomes;
  }): { readonly warnings: string[]; readonly lacksIndexes?: boolean };
  /** Creates a user and its permissions, as far as the database lacks them. Returns warnings. */
  addUser(restored: { readonly database: string; readonly user: RestoredUser }): string[];
  discard(rids: readonly string[]): JsonObject;
  /** Lists a restore that the server has not ordered. A repeat says that its process is still alive. */
  announce(job: { readonly id: string; readonly order: RestoreOrder }): JsonObject;
  progress(job: Required<Pick<RestoreJob, 'id' | 'progress'>>): JsonObject;
  report(outcome: Pick<RestoreJob, 'id' | 'result' | 'error'>): JsonObject;
}
