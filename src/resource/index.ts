/**
 * Databases, containers and items as plain data: ids, rids, etags, partition keys, policies and limits.
 *
 * Cosmos DB clients depend on details. They hash partition keys themselves, read structure out of rids, and
 * match on error phrases. This module holds those rules as pure functions, so that every API and region
 * applies the same ones. It has no storage and no I/O.
 *
 * - `item-text.ts` and `json-check.ts` validate an item without parsing it, so it keeps the bytes that the
 *   client sent. The system properties are appended to that text.
 * - `partition-key.ts` extracts and checks keys, and `effective-key.ts` hashes them into the key space.
 * - `container` validates a container and its policies, and fills in the defaults.
 * - `rid.ts` and `etag.ts` have the formats of the system-assigned ids and versions.
 * - `update` applies a patch, and has the two forms in which an update replicates: path edits and programs.
 * - `model.ts` and `filter.ts` are the data that the other APIs share with the engine, and `cells` has the
 *   CRDT of a Cassandra row.
 *
 * Read `types.ts` first, then `item-text.ts` and `effective-key.ts`.
 */

export {
  type AccessDefinition,
  type AccessKind,
  normalizeAccess,
  type PermissionScope,
  permissionScope,
} from './access-definition.ts';
export { ANNOTATION } from './annotation.ts';
export { formatBirth, isBornAfter, isSuccessorOf, markOf } from './birth.ts';
export {
  type Cell,
  type CellGroup,
  type CellRow,
  type CellTime,
  copyOfRow,
  deleteCells,
  deleteRanges,
  emptyRow,
  GRACE_SECONDS,
  groupOf,
  NEVER_DELETED,
  purgeCells,
  putCell,
  type RangeTombstone,
  ROW_MARKER,
  retentionOf,
  setsOf,
  tombstoneSecondsOf,
} from './cells/cell-row.ts';
export {
  derivedTokenColumns,
  hasSpelledKeys,
  isPresentPosition,
  type KeyColumn,
  type KeyspaceTypes,
  type TokenSchema,
  tokenAdder,
} from './cells/derived-tokens.ts';
export { joinItemSteps } from './cells/joined-items.ts';
export {
  type CellSchema,
  coversRangesOf,
  hasDeadCells,
  isRangeDeleted,
  rangeDeletionOf,
  removeDroppedColumns,
  STATIC_ID,
  withoutDeadCells,
} from './cells/live-cells.ts';
export {
  hashOfRowKey,
  TOKEN_MAX,
  TOKEN_MIN,
  TOKEN_PROPERTY,
  tokenDigits,
  tokenOfParts,
  tokenPosition,
} from './cells/partition-token.ts';
export {
  cellTimeOf,
  decodeRow,
  decodeRowSteps,
  encodeRow,
  encodeRowSteps,
  jsonInteger,
  metadataOf,
} from './cells/row-item.ts';
export {
  checkReplacement,
  containerBody,
  lastingFields,
  normalizeContainer,
} from './container/container-definition.ts';
export { historyMinutes, RESTORED_TTL_PATH, ttlPathOf } from './container/container-policies.ts';
export type { FullTextLanguage } from './container/full-text-language.ts';
export { refuseIgnoredSettings } from './container/ignored-settings.ts';
export { KEYLESS_BODY, parsePartitionKeyDefinition } from './container/partition-key-definition.ts';
export {
  type SearchPolicies,
  searchPolicies,
  VECTOR_DATA_TYPES,
  VECTOR_DISTANCE_FUNCTIONS,
  type VectorDistanceFunction,
  type VectorEmbedding,
} from './container/search-policies.ts';
export { checkContainerStrictly } from './container/strict-container.ts';
export type { TextAnalysis } from './container/text-analysis.ts';
export {
  roundedUniqueText,
  shortText,
  type UniqueKeys,
  uniqueKeysOf,
  uniqueTexts,
} from './container/unique-keys.ts';
export { deadlineMsOf, ttlUntil } from './deadline.ts';
export {
  effectivePartitionKey,
  initialRangeCount,
  initialRanges,
  middleOf,
  partitionKeyRange,
  pointRange,
  rangesNeeded,
} from './effective-key.ts';
export { demandEncrypted } from './encrypted-members.ts';
export { dotOfEtag, formatEtag, hashOfEtag, originOfEtag, timeOfEtag } from './etag.ts';
export {
  ANY_ELEMENT,
  type Bound,
  type Filter,
  type FilterPath,
  type FilterValue,
  type SearchFilter,
  type TextFilter,
  type ValueFilter,
} from './filter.ts';
export {
  checkTtl,
  etagWithin,
  ITEM_BYTES_MAX,
  type ItemLimits,
  inheritedRid,
  isCompletionOf,
  itemTtl,
  LARGE_ITEM_LIMITS,
  overwriteVersion,
  ownTtl,
  type ReadItem,
  readItem,
  SYSTEM_PROPERTIES,
  systemTailOf,
  TAIL_ETAG_OFFSET,
  TAIL_TS_OFFSET,
  timestampWithin,
  type WantedMembers,
  wantedMembers,
  withoutSystemProperties,
  withSystemProperties,
  withTimestampOf,
  withVersionOf,
} from './item-text.ts';
export { checkJson, type JsonListener, NESTING_MAX } from './json-check.ts';
export {
  CELLS_PRIORITY,
  type CollationTable,
  type ContainerModel,
  type EqualCharacters,
  type KeyCondition,
  type KeyInterval,
  type Model,
  type ModelUniqueKey,
  type SortedIndexDefinition,
  traitsOf,
  type UnlistedCharacters,
} from './model.ts';
export {
  completeKey,
  extractPartitionKey,
  isKeyText,
  matchPartitionKey,
  parsePartitionKeyHeader,
  requireKey,
  samePartitionKey,
  splitPath,
} from './partition-key.ts';
export { checkItemId, checkResourceId, isWellFormed, MODEL_ID_BYTES_MAX } from './resource-id.ts';
export {
  childRid,
  childSelfLink,
  containerRid,
  creatorOf,
  databaseRid,
  documentRid,
  encryptionKeyRid,
  offerRid,
  parseRid,
  permissionRid,
  RID_NUMBER_MAX,
  selfLink,
  userRid,
} from './rid.ts';
export {
  normalizeScript,
  SCRIPTS_MAX,
  type ScriptDefinition,
  type ScriptResourceKind,
  scriptBody,
  type TriggerType,
} from './script-definition.ts';
export {
  checkThroughput,
  DEFAULT_THROUGHPUT,
  migratedThroughput,
  parseThroughput,
  throughputMin,
  throughputOfOffer,
  throughputRate,
} from './throughput.ts';
export { isBucketId, parseBuckets, type ThroughputBucket } from './throughput-buckets.ts';
export type {
  ContainerDefinition,
  EffectivePartitionKey,
  EpkRange,
  IndexingPolicy,
  KeyComponent,
  PartitionKey,
  PartitionKeyDefinition,
  Throughput,
} from './types.ts';
export {
  type Address,
  type Anchor,
  addressOf,
  type ElementTracker,
  hashOfKey,
  idNamesOf,
  isArrayIndex,
  isBeyondEnd,
  type ValueTree,
} from './update/element-address.ts';
export { applyPatch, type Patch, parsePatch, pointedValue } from './update/item-patch.ts';
export {
  appendInstruction,
  ENSURE,
  PRUNE,
  patchInstruction,
  programOfMerge,
  recordPatch,
} from './update/patch-program.ts';
export { openPatchWorkspace } from './update/patch-workspace.ts';
export {
  appendEdit,
  assignedPaths,
  canSetAt,
  decodeInitialValue,
  decodePath,
  decodePathEdits,
  decodePaths,
  decodeTail,
  encodeInitialValue,
  encodePath,
  encodePathEdits,
  encodePaths,
  encodeTail,
  hasInitialValue,
  INITIAL_VALUE,
  type InitialValueEdit,
  isAtOrAbove,
  joinedEdits,
  numberAt,
  type PathEdit,
  removeAt,
  setAt,
  type TailPart,
  valueAt,
} from './update/path-edit.ts';
export {
  addAmounts,
  decodeProgram,
  type Effect,
  encodeProgram,
  type Instruction,
  type Interpreters,
  isAmount,
  isSamePath,
  type Language,
  negateAmount,
  type ReplayOptions,
  RULES_VERSION,
  type UpdateProgram,
  type Workspace,
} from './update/update-program.ts';
export { hashOfValue, valueHashSteps } from './update/value-hash.ts';
