import type { JsonObject } from '../base/index.ts';
import type { AccountState, RegionRecord } from './state.ts';
import { failsOverByRange, isDraining, readRegions, writeRegions } from './topology/region-roles.ts';

export interface RegionEndpoint {
  /** The region's name. */
  readonly name: string;
  /** The URL at which the requesting client can reach the region. */
  readonly endpoint: string;
}

/**
 * Query limits that clients may read. They expect them as JSON text inside the account document. Orrery
 * enforces the limits on length, joins, function calls and geometry points. The other figures are Azure's
 * published ones, and Orrery accepts at least that much.
 */
const QUERY_ENGINE_CONFIGURATION = JSON.stringify({
  maxSqlQueryInputLength: 524_288,
  maxJoinsPerSqlQuery: 10,
  maxLogicalAndPerSqlQuery: 500,
  maxLogicalOrPerSqlQuery: 500,
  maxUdfRefPerSqlQuery: 10,
  maxInExpressionItemsCount: 16_000,
  queryMaxInMemorySortDocumentCount: 500,
  maxQueryRequestTimeoutFraction: 0.9,
  sqlAllowNonFiniteNumbers: false,
  sqlAllowAggregateFunctions: true,
  sqlAllowSubQuery: true,
  sqlAllowScalarSubQuery: true,
  allowNewKeywords: true,
  sqlAllowLike: true,
  sqlAllowGroupByClause: true,
  sqlAllowTop: true,
  maxSpatialQueryCells: 12,
  spatialMaxGeometryPointCount: 4_096,
  sqlDisableOptimizationFlags: 0,
  enableSpatialIndexing: true,
});

/** A region reports one replica: durability within a region is up to its log. */
const ONE_REPLICA = { asyncReplication: false, minReplicaSetSize: 1, maxReplicasetSize: 1 };

/**
 * The account document, from which clients choose their endpoints. It leaves out the regions that have no
 * endpoint, and those that are not serving.
 */
export function accountDocument(state: AccountState, endpoints: readonly RegionEndpoint[]): JsonObject {
  const locationsOf = (regions: readonly RegionRecord[]) =>
    regions.flatMap(({ name }) => {
      const found = endpoints.find((each) => each.name === name)?.endpoint;
      if (found === undefined) return [];
      return [{ name, databaseAccountEndpoint: found.endsWith('/') ? found : `${found}/` }];
    });
  const readable = locationsOf(readRegions(state));
  const writers = locationsOf(writeRegions(state).filter(({ name }) => !isDraining(state, name)));
  // Clients reject a document without a write location.
  const writable = writers.length > 0 ? writers : readable.slice(0, 1);
  const [first] = writable;
  const { level, stalenessOperations, stalenessSeconds } = state.consistency;
  return {
    _self: '',
    id: state.id,
    _rid: first === undefined ? state.id : new URL(first.databaseAccountEndpoint).host,
    media: '//media/',
    addresses: '//addresses/',
    _dbs: '//dbs/',
    writableLocations: writable,
    readableLocations: readable,
    enableMultipleWriteLocations: state.multipleWriteRegions,
    continuousBackupEnabled: (state.historyMinutes ?? 0) > 0,
    disableCrossRegionalHedging: false,
    enableNRegionSynchronousCommit: false,
    enablePerPartitionFailoverBehavior: failsOverByRange(state),
    userReplicationPolicy: ONE_REPLICA,
    systemReplicationPolicy: ONE_REPLICA,
    readPolicy: { primaryReadCoefficient: 1, secondaryReadCoefficient: 1 },
    userConsistencyPolicy: {
      defaultConsistencyLevel: level,
      maxStalenessPrefix: stalenessOperations,
      maxIntervalInSeconds: stalenessSeconds,
    },
    queryEngineConfiguration: QUERY_ENGINE_CONFIGURATION,
  };
}
