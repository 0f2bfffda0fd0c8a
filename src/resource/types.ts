import type { JsonObject } from '../base/index.ts';
import type { ContainerModel } from './model.ts';

/** A partition key component; undefined stands for a missing, object or array value (`{}` on the wire). */
export type KeyComponent = string | number | boolean | null | undefined;

/** One component for each path of the definition; fewer make a prefix (hierarchical keys only). */
export type PartitionKey = readonly KeyComponent[];

/** Upper-case hex; the key space runs from '' (inclusive) to 'FF' (exclusive), compared as plain text. */
export type EffectivePartitionKey = string;

export interface EpkRange {
  readonly min: EffectivePartitionKey;
  /** Exclusive. */
  readonly max: EffectivePartitionKey;
}

export interface PartitionKeyDefinition {
  readonly paths: readonly string[];
  /** The paths as the user wrote them, if that was with single quotes. */
  readonly spelling?: readonly string[];
  readonly kind: 'Hash' | 'MultiHash';
  readonly version: 1 | 2;
  /** The user left the version out, which means 1; it is then not shown either. */
  readonly implicitVersion?: true;
  /** Legacy container created without a key. */
  readonly systemKey?: true;
}

export interface IncludedPath extends JsonObject {
  path: string;
}

export interface IndexingPolicy {
  readonly indexingMode: 'consistent' | 'lazy' | 'none';
  readonly automatic: boolean;
  readonly includedPaths: readonly IncludedPath[];
  readonly excludedPaths: readonly IncludedPath[];
  readonly compositeIndexes?: readonly JsonObject[][];
  readonly spatialIndexes?: readonly JsonObject[];
  readonly vectorIndexes?: readonly JsonObject[];
  readonly fullTextIndexes?: readonly JsonObject[];
}

export interface ConflictResolutionPolicy {
  readonly mode: 'LastWriterWins' | 'Custom';
  readonly conflictResolutionPath: string;
  readonly conflictResolutionProcedure: string;
  /** How long `LastWriterWins` keeps losing versions in the conflicts feed. */
  readonly loserRetentionSeconds?: number;
}

/** A container as its user defined it, validated, with every default filled in. */
export interface ContainerDefinition {
  readonly id: string;
  readonly partitionKey: PartitionKeyDefinition;
  readonly indexingPolicy: IndexingPolicy;
  readonly conflictResolutionPolicy: ConflictResolutionPolicy;
  readonly geospatialConfig: JsonObject;
  readonly defaultTtl?: number;
  /**
   * Policies that are checked and echoed as given: unique keys, vectors, full text, computed properties and
   * so on.
   */
  readonly others: JsonObject;
  /** Undefined for a container of the SQL API. */
  readonly model?: ContainerModel;
  /** For how long the account keeps all versions of this container's items, whatever its own policy. */
  readonly accountHistoryMinutes?: number;
  /** Whether the full-text policy's `defaultSpec` and analysis settings apply. Not up to data format 4. */
  readonly followsTextSpecs?: true;
  /** Set for a global secondary index. The account sets `sourceRid`. */
  readonly secondaryIndex?: {
    readonly sourceId: string;
    readonly sourceRid?: string;
    readonly query: string;
  };
  /** The container's global secondary indexes. The account keeps this list. */
  readonly indexedBy?: readonly { readonly id: string; readonly rid: string }[];
  /** The Unix millisecond as of which a restore has filled the container. Those items keep their `_ts`. */
  readonly restoredAtMs?: number;
  /** `orrery copy` has written items that keep the `_ts` of their source. */
  readonly holdsCopies?: true;
}

/** Request units per second, provisioned by hand or scaled between a tenth and all of `maxThroughput`. */
export type Throughput =
  | { readonly kind: 'manual'; readonly throughput: number }
  | {
      readonly kind: 'autoscale';
      readonly maxThroughput: number;
      /** Shown in the offer, without effect. */
      readonly incrementPercent?: number;
    };
