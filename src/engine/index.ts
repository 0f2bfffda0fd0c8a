/**
 * A region's operations: the one interface through which every API reads and writes.
 *
 * Five wire protocols share the same items, and each request must be routed to its shard, bounded by a
 * deadline, charged and rate limited, and served at the account's consistency level. The engine does all of
 * that once, so an API only decodes requests and encodes results.
 *
 * `operations.ts` lists the item operations, and each layer wraps that whole list. From the outside in:
 * - `writes` runs the body of a `modify` or `transact`, and repeats it until it commits.
 * - `routing` sends an operation to the shard that holds its keys, if the account has several shards.
 * - `metering` applies the deadline and counts the outcome; `throughput` charges the budget.
 * - `forwarding` sends a write to the region that decides it, over `links`.
 * - `consistency` waits for session tokens, leases and commits, or forwards a read to another region.
 * - The core runs the operation on partitions: `items` (point operations and batches), `feeds` (lists and
 *   queries), `change-feed`, `scripts`, `transactions`, and for the APIs besides NoSQL, `models` (their
 *   reads) and `attempts` (their writes).
 *
 * `catalog` resolves paths to containers and open partitions, and serves metadata. `conflicts` holds the
 * conflicts feed and runs merge procedures. `requests` has the errors, charges and deadlines of all layers.
 *
 * Read `messages.ts` and `engine.ts` first, then `create-engine.ts` and `create-items.ts` for the wiring.
 */

export { uniqueViolationOf } from '../errors/index.ts';
export type { Guard, RetryKey } from '../partition/index.ts';
export { DISCARD_CAUSES, rangeNameOf } from '../partition/index.ts';
export type { MissingIndexes } from '../sql/index.ts';
export type { FenceCopy } from './attempts/attempt-fences.ts';
export type { AccessPath } from './catalog/access-resources.ts';
export { partitionAt, partitionOfKey } from './catalog/container-handle.ts';
export { openPartitions } from './catalog/open-partitions.ts';
export { numbersOf, rangeGone, servingPartition } from './catalog/region-partitions.ts';
export type { Resources } from './catalog/resources-interface.ts';
export type { ScriptPath } from './catalog/script-resources.ts';
export { NARROW_RANGES_MAX } from './change-feed/wide-feed.ts';
export type { Peer } from './conflicts/conflict-barrier.ts';
export { LeaseGate, type ShardLease } from './consistency/lease-gate.ts';
export { checkConsistency, checkIntendedContainer, generationOf } from './consistency/request-gate.ts';
export { createEngine, type EngineParts } from './create-engine.ts';
export { guardDefinitions } from './definition-guard.ts';
export type { Engine } from './engine.ts';
export { type ForwardingListener, serveForwarding } from './forwarding/forwarding-listener.ts';
export { type Quorum, QuorumError, type RegionQuorums } from './forwarding/region-quorums.ts';
export {
  type Destination,
  RequestForwarder,
  type Served,
  SHARD_API,
  type ShardMessage,
  withForwardableWrites,
} from './forwarding/request-forwarder.ts';
export { ResponseBudget } from './items/response-budget.ts';
export type { EngineItems, Items, OtherShards } from './items-interface.ts';
export { decidesNow, demandHome, isHomeMoved, isHomeOf, otherHome } from './links/deciders.ts';
export {
  createForwarder,
  type Forwarder,
  unknownOutcome,
  unreached,
} from './links/forwarder.ts';
export type { LongRequest } from './links/long-requests.ts';
export type { Place, Position, Subject } from './links/questions.ts';
export type { VoteAnswer, VoteQuestion } from './links/votes.ts';
export type {
  BatchOperation,
  BatchOperationResult,
  BatchRequest,
  BatchResult,
  BulkWrite,
  ChangeRequest,
  ChangeResult,
  ChangeStart,
  ContainerPath,
  ContainerUsage,
  FeedResult,
  FeedScope,
  IndexingChoice,
  InTransaction,
  ItemResult,
  ItemTarget,
  ItemWrite,
  LogHeads,
  LogMarks,
  Preconditions,
  QueryMetrics,
  QueryRequest,
  RequestContext,
  ResultHead,
  ScriptExecution,
  TriggerNames,
} from './messages.ts';
export type {
  Body,
  Change,
  ColumnRequest,
  IdRange,
  Item,
  ItemTransaction,
  ModifyTarget,
  NearestRow,
  NearestScan,
  PartitionScope,
  PartitionVersion,
  PutChange,
  ReadManyRequest,
  ReadManyResult,
  Retried,
  RetryRequest,
  RetryResult,
  ScanRequest,
  ScanResult,
} from './model-operations.ts';
export { mapScanPage } from './models/column-page.ts';
export { nearestRows } from './models/nearest-scan.ts';
export { defineItems, isReadOperation, operationOf } from './operations.ts';
export { refusalCharge } from './requests/charge.ts';
export { ITEM_QUOTA, itemUsage } from './requests/item-quota.ts';
export { isOverload } from './requests/overload.ts';
export { decodeError, encodeError, type WireError } from './requests/wire-error.ts';
export { growingEngine } from './routing/growing-engine.ts';
export { createRoutedEngine } from './routing/routed-engine.ts';
export type { ShardCall, ShardOutcome, ShardTransport } from './routing/shard-calls.ts';
export { shardFor } from './routing/shard-router.ts';
export { ShardServer } from './routing/shard-server.ts';
export type { IndexTraits, SortedBranch, SortedRequest } from './sorted-request.ts';
export {
  checkStrictly,
  imitatesAzure,
  type RefusalLog,
  refusesStrictly,
  runsStrictChecks,
  type StrictContext,
  strictContextOf,
  strictRefusalOf,
} from './strict-refusals.ts';
export { Budget } from './throughput/budget.ts';
export { isOverBudget } from './throughput/governor.ts';
export type { PartitionLoad } from './throughput/partition-loads.ts';
export type { ShareReading, ShareRequest } from './throughput/share-protocol.ts';
export { SharedBudgets } from './throughput/shared-budgets.ts';
export type { ContainerConsumption, RegionUsage } from './throughput/usage.ts';
export type { BeginResult, JointResult, JointScope, ReadSet } from './transaction-operations.ts';
export {
  commitAcrossShards,
  haveOneWriteRegion,
} from './transactions/cross-shard-commit.ts';
export {
  holdsPart,
  isLostPart,
  lackersOf,
  partitionsOfPart,
  shardsOfPart,
} from './transactions/part-places.ts';
