/**
 * The account directory: the metadata that all regions must agree on.
 *
 * Items converge without coordination, but metadata cannot: two regions must not both be the single write
 * region, or give two containers the same rid. So databases, containers, regions, shards and access rules
 * form one `AccountState`, which changes only by commands in a total order. Data operations read a local copy
 * of it, and so rarely wait for the directory.
 *
 * A command passes through two folders:
 * - `commands` decides it with a pure function from the state to an `AccountChange`, or refuses it.
 * - `directory` logs the change, applies it, and sends it to the copies in other processes.
 *
 * Work that needs every region, such as a split, a merge, a move or a failover, is a series of commands. The
 * state records its current step, and each region reports when it has done its part.
 *
 * `topology` answers which region writes and which regions replicate directly. `shards` derives the view of
 * the account that each shard runs on. `security` holds keys, roles and geo-fences.
 *
 * Read `state.ts` first, then `commands/command.ts` and `directory/directory.ts`.
 */

export { accountDocument, type RegionEndpoint } from './account-document.ts';
export {
  CLUSTER_VERSION,
  CLUSTER_VERSION_MIN,
  clusterVersionOf,
  namesOfVersion,
  type Versioned,
} from './cluster-version.ts';
export { accessOf } from './commands/access.ts';
export { applyCommand } from './commands/apply-command.ts';
export type { Command, CommandResult } from './commands/command.ts';
export type { RangePosition } from './commands/fencing.ts';
export { mustTakeOver } from './commands/fencing.ts';
export { type NameReport, purgeTimeOf } from './commands/former-names.ts';
export { dueReport, MERGED_PARTITIONS_MAX } from './commands/merges.ts';
export { STAGING_DATABASE } from './commands/restores.ts';
export {
  expiryOf,
  INDEX_HEARTBEAT_MS,
  secondaryIndexFields,
  sourceOf,
} from './commands/secondary-indexes.ts';
export { demandProvisioned, SERVERLESS_RATE } from './commands/serverless.ts';
export { bucketsField } from './commands/throughput-buckets.ts';
export { demandWithinThroughputLimit, NO_THROUGHPUT_LIMIT } from './commands/throughput-limit.ts';
export { regionsTrimmedPast, type TrimCommand } from './commands/trims.ts';
export {
  checkConsistencyPolicy,
  isStronger,
  mayShareEntries,
  STALENESS_MAX,
  STALENESS_MIN,
} from './consistency-policy.ts';
export { type ContainerDrop, dropsBy } from './container-drops.ts';
export {
  type Decider,
  deciderOf,
  regionOfTerm,
} from './deciders/decider.ts';
export {
  HOME_NOTICE_MS,
  homeOf,
  mergesAll,
  type NamedMerge,
  namedChoices,
  namedHomes,
} from './deciders/homes.ts';
export { decidingRegions, movedHomes, regionsWithHomes } from './deciders/lost-homes.ts';
export {
  type Inheritance,
  majorityOf,
  mayDepose,
  needsMajority,
  shardsInTakeover,
} from './deciders/takeovers.ts';
export { hasSerialOperations, type PendingTerm, pendingTerms } from './deciders/terms.ts';
export type { AccountChange } from './directory/account-change.ts';
export type { Directory } from './directory/directory.ts';
export {
  type AccountHistory,
  changesAmong,
  DIRECTORY_PARTITION,
  readAccountHistory,
  stateAfter,
} from './directory/directory-log.ts';
export { DirectoryReplica, logAccount, loggedAccount } from './directory/directory-replica.ts';
export { editMongoAccess } from './directory/edit-mongo-access.ts';
export { editedRids, RareContainers } from './directory/edited-records.ts';
export { openEmbeddedDirectory } from './directory/embedded-directory.ts';
export { raiseClusterVersion } from './directory/raise-version.ts';
export { connectDirectory, serveDirectory } from './directory/remote-directory.ts';
export {
  DROPPED_DATABASE,
  DROPPED_KEEP_MS,
  DROPPED_KEEP_MS_MAX,
  isAmong,
  keepsDroppedViews,
  owesReport,
  writesUnder,
} from './dropped-containers.ts';
export type { FailoverReport, NamedHome, ReplicatedEntries } from './failover-report.ts';
export type { IndexBuild, IndexGap } from './index-progress.ts';
export { type AccountPlan, initialAccountState } from './initial-state.ts';
export { isHiddenDatabase, isProbeContainer, PROBE_PATH, userContainers } from './probe-container.ts';
export {
  changeOf,
  familyOf,
  formerRangesOf,
  type ListedRange,
  lineagesOf,
  mergeOf,
  nextRangeId,
  rangeById,
  rangeIdOf,
  rangesOf,
} from './ranges.ts';
export { isRateLimited } from './rate-limit.ts';
export {
  type Definitions,
  KEPT_DATABASE,
  oldestRestorableMs,
  type Period,
  periodsOf,
  RESTORE_WINDOW_VERSION,
} from './restore-window.ts';
export { CLOUD_FENCE, cloudFence, cloudOf, demandSameCloud, SOVEREIGN_CLOUDS } from './security/clouds.ts';
export {
  demandWithinFences,
  describeViolation,
  FLAG_FENCE,
  fenceAgainst,
  type GeoFence,
} from './security/geo-fence.ts';
export { type AccountKeySet, deriveSecret, fingerprint, keysOf } from './security/keys.ts';
export {
  existingRoles,
  findMongoRole,
  inheritedRoles,
  isSameRole,
  type MongoAccess,
  MongoAccessError,
  type MongoUser,
  mongoAccessOf,
  withMongoRole,
  withMongoUser,
  withoutMongoRoles,
} from './security/mongo-access.ts';
export { SCRAM_DIGESTS, type ScramCredential, scramCredential } from './security/mongo-passwords.ts';
export {
  builtInMongoRole,
  builtInMongoRoles,
  type MongoPrivilege,
  type MongoResource,
  type MongoRole,
  type MongoRoleName,
} from './security/mongo-roles.ts';
export {
  actionsOf,
  BUILT_IN_ROLES,
  DATA_ACTIONS,
  type RoleApi,
  roleSetOf,
  scopeCovers,
  scopesAllowing,
} from './security/roles.ts';
export {
  KEY_KINDS,
  type KeyKind,
  type RoleAssignment,
  type RoleDefinition,
  type RoleSet,
  type Security,
  securityOf,
} from './security/security.ts';
export { balancingMove, gatheringMove, type RangeMove } from './shards/balance.ts';
export { followersOf, hasJointCommits } from './shards/homes.ts';
export { chooseLogGroups, DEFAULT_LOG_GROUP, logGroupsOf } from './shards/log-groups.ts';
export {
  isBusy,
  isPinnedRange,
  isSealed,
  type MoveCommand,
  moveOf,
  movesOf,
  partsOf,
  sealingMove,
} from './shards/moves.ts';
export { drainingMove, isDrained } from './shards/removal.ts';
export { concernsShard } from './shards/shard-changes.ts';
export { shardsToAdd } from './shards/shard-commands.ts';
export { shardDirectory } from './shards/shard-directory.ts';
export {
  hasShard,
  isInShard,
  isShardDraining,
  regionServing,
  SHARDS_MAX,
  shardCountOf,
  shardGoalOf,
  shardLogOf,
  shardNumbers,
  shardOf,
  shardState,
  shardsOf,
  withoutShards,
} from './shards/shard-state.ts';
export { sharingShards, sizingOffer } from './shards/shared-throughput.ts';
export { maySplitByLoad, type Weight, Weights } from './shards/weights.ts';
export type {
  AccessRecord,
  AccountState,
  AnnouncedTrim,
  ConsistencyLevel,
  ContainerRecord,
  DatabaseRecord,
  FormerName,
  Home,
  MergeRecord,
  MovePart,
  MoveRecord,
  OfferRecord,
  PartitionRecord,
  PastContainer,
  Positions,
  PurgedName,
  RegionRecord,
  RegionRole,
  ScriptRecord,
  ShardLog,
  SplitRecord,
  Topology,
} from './state.ts';
export { hubOf } from './topology/hub.ts';
export { holdAllCommits } from './topology/quorum.ts';
export { coordinatesOf, greatCircleLatency, isKnownRegion, REGION_NAMES } from './topology/region-map.ts';
export {
  displayedRegionName,
  foldedRegionName,
  givenRegionName,
  regionNameProblem,
  spellingAmong,
} from './topology/region-name.ts';
export {
  demandWriteRole,
  failsOverByRange,
  findRegion,
  hasAllAnswered,
  isDraining,
  isGone,
  isWriteRegion,
  REGION_ROLES,
  readRegions,
  regionGone,
  roleOf,
  type ShownRole,
  servingRegions,
  shownRole,
  takesWrites,
  writeRegionFor,
  writeRegions,
} from './topology/region-roles.ts';
export { topologyEdges } from './topology/topology.ts';
export { regionsWithOwnWrites } from './topology/unshared-writes.ts';
export { lastWriterOf, writesUpTo } from './topology/writer-terms.ts';
