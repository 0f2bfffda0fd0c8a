/** Azure Resource Manager matches property names in any letter case, and published templates rely on that. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';

/** The names that the provider passes on to the data plane, or reads without the readers of `fields.ts`. */
const NAMES = `properties resource options id throughput autoscaleSettings maxThroughput autoUpgradePolicy
  throughputPolicy incrementPercent partitionKey paths kind version systemKey indexingPolicy indexingMode
  automatic includedPaths excludedPaths path indexes dataType precision compositeIndexes order spatialIndexes
  types boundingBox xmin ymin xmax ymax vectorIndexes type quantizationByteSize indexingSearchListSize
  vectorIndexShardKey fullTextIndexes defaultTtl analyticalStorageTtl uniqueKeyPolicy uniqueKeys
  conflictResolutionPolicy mode conflictResolutionPath conflictResolutionProcedure
  computedProperties name query
  geospatialConfig vectorEmbeddingPolicy vectorEmbeddings dimensions distanceFunction fullTextPolicy
  defaultLanguage fullTextPaths language changeFeedPolicy retentionDuration clientEncryptionPolicy
  clientEncryptionKeyId encryptionType encryptionAlgorithm policyFormatVersion materializedViewDefinition
  globalSecondaryIndexDefinition sourceCollectionId definition dataMaskingPolicy createMode restoreParameters
  restoreSource restoreTimestampInUtc body triggerType triggerOperation shardKey key keys unique
  expireAfterSeconds schema columns partitionKeys clusterKeys orderBy location tags identity locations
  locationName failoverPriority isZoneRedundant consistencyPolicy defaultConsistencyLevel maxStalenessPrefix
  maxIntervalInSeconds capabilities ipRules ipAddressOrRange backupPolicy continuousModeProperties tier cors
  allowedOrigins apiProperties serverVersion`.split(/\s+/);
const SPELLINGS = new Map(NAMES.map((name) => [name.toLowerCase(), name]));
/** The names inside these are the user's own. */
const OPAQUE = ['tags', 'shardkey', 'parameters', 'template', 'metadata', 'policyrule', 'webhookproperties'];

/** The body with each known name in its usual spelling. That spelling wins over another. */
export function withUsualNames(body: JsonObject): JsonObject {
  const convert = (value: Json): Json =>
    Array.isArray(value) ? value.map(convert) : isJsonObject(value) ? withUsualNames(value) : value;
  const entries = Object.entries(body).map(([name, value]) => {
    const usual = SPELLINGS.get(name.toLowerCase()) ?? name;
    return [
      Object.hasOwn(body, usual) ? name : usual,
      OPAQUE.includes(name.toLowerCase()) ? value : convert(value),
    ];
  });
  return Object.fromEntries(entries);
}
