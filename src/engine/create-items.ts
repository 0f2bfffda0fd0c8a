/**
 * Wires the item operations of one region, up to and including its consistency level.
 *
 * The core operations (`coreReads`, `coreWrites` and transactions) work on this shard's partitions. Each
 * layer wraps all of them, from the inside out:
 * 1. `withConsistency` makes an operation wait as the account's consistency level demands.
 * 2. If there may be several shards, replies are held back while a transaction opens its snapshots in them.
 * 3. `DecidedOperations` makes the reply to a decided operation wait for a majority.
 * 4. `withSerialCheck` guards the reads that ask to be linearizable (`isSerial`).
 */

import type { AttemptFences } from './attempts/attempt-fences.ts';
import type { Containers } from './catalog/containers.ts';
import type { RangeBarrier } from './catalog/range-barrier.ts';
import { throughSplits } from './catalog/region-partitions.ts';
import { ChangeFeed } from './change-feed/change-feed.ts';
import { logHeads } from './change-feed/log-heads.ts';
import { logMarks } from './change-feed/log-marks.ts';
import { pollChanges } from './change-feed/long-poll.ts';
import { ConsistencyGuard } from './consistency/consistency-guard.ts';
import { withConsistency } from './consistency/consistency-layer.ts';
import type { EngineOptions } from './engine-options.ts';
import { Feeds } from './feeds/feeds.ts';
import type { SuspendedReads } from './feeds/range-reader.ts';
import type { SnapshotServer } from './feeds/snapshot-server.ts';
import { DecidedOperations } from './forwarding/decided-operations.ts';
import { demandDecider, withSerialCheck } from './forwarding/forwarded-operations.ts';
import { runBatch } from './items/item-batch.ts';
import { runBulk } from './items/item-bulk.ts';
import { ItemOperations } from './items/item-operations.ts';
import { deletePartitionKey } from './items/partition-key-deletion.ts';
import type { Items } from './items-interface.ts';
import type { Forwarder } from './links/forwarder.ts';
import type { PartitionScope } from './model-operations.ts';
import { ModelReads } from './models/model-reads.ts';
import type { ReadName } from './operations.ts';
import type { TokenSeal } from './requests/token-seal.ts';
import { ScriptOperations } from './scripts/script-operations.ts';
import type { ScriptTransactionOptions } from './scripts/script-transaction.ts';
import { strictContextOf } from './strict-refusals.ts';
import type { TransactionOperations } from './transaction-operations.ts';
import type { CommitRecovery } from './transactions/commit-recovery.ts';
import type { OpenTransactions } from './transactions/open-transactions.ts';
import type { PreparedTransactions } from './transactions/prepared-transactions.ts';
import { shardAttempts } from './transactions/shard-attempts.ts';
import { transactionOperations } from './transactions/transaction-steps.ts';
import type { WriteAttempts } from './writes/write-interfaces.ts';

/** The parts that clients' requests share with those that other regions forward. */
export interface SharedParts {
  readonly containers: Containers;
  readonly seal: TokenSeal;
  readonly attempts: AttemptFences;
  readonly transactions: OpenTransactions;
  readonly prepared: PreparedTransactions;
  readonly recovery: CommitRecovery;
  readonly news: RangeBarrier;
  readonly snapshots: SnapshotServer;
  readonly suspended: SuspendedReads;
  readonly openSource: ScriptTransactionOptions['openSource'];
}

interface ItemParts {
  readonly items: Items;
  readonly scripts: ScriptOperations;
  readonly guard: ConsistencyGuard;
  readonly decided: DecidedOperations;
}

/** Without `forwarder`, the operations never ask another region. */
export function createItems(options: EngineOptions, shared: SharedParts, forwarder?: Forwarder): ItemParts {
  const { runtime, region, directory, host, gate, runner, rolledBack, operationTimeoutMs } = options;
  const { containers, seal, attempts, transactions, prepared, recovery, openSource } = shared;
  const items = new ItemOperations({
    runtime,
    region,
    directory,
    containers,
    forwarder,
    gate,
    operationTimeoutMs,
    isConnected: options.isConnected,
    sessionTimeoutMs: options.sessionTimeoutMs,
    sessionDeadlineMs: options.sessionDeadlineMs,
    backpressureTimeoutMs: options.backpressureTimeoutMs,
    backpressure: () => options.readyToWrite?.() ?? host.backpressure(),
    pacer: options.pacer,
  });
  const timing = { runtime, operationTimeoutMs, lease: options.lease };
  const context = { ...timing, region, directory, host, containers, items, attempts };
  const scripts = new ScriptOperations({ ...context, runner, seal, openSource });
  const guard = new ConsistencyGuard({
    runtime,
    region,
    directory,
    gate,
    forwarder,
    rolledBack,
    commitTimeoutMs: operationTimeoutMs,
    extraMs: options.lease?.extraMs,
  });
  const deciding = { ...options, containers };
  const writing = {
    ...context,
    prepared,
    demandDecider: (scope: PartitionScope) => demandDecider(deciding, scope),
  };
  const core = {
    ...coreReads(options, shared, context, forwarder),
    ...coreWrites(context, scripts),
    ...shardAttempts(writing),
    ...transactionOperations({
      ...writing,
      gate,
      transactions,
      recovery,
      rolledBack,
      lacksParts: options.lacksParts,
    }),
  };
  const consistent = withConsistency(core, guard, (request, read) => pollChanges(context, request, read));
  const held = options.otherShards === undefined ? consistent : transactions.replies.around(consistent);
  const decided = new DecidedOperations({ ...options, containers, transactions });
  return {
    scripts,
    guard,
    decided,
    items: withSerialCheck(decided.around(held), deciding),
  };
}

/** What every operation on items uses. */
interface ItemContext
  extends Pick<EngineOptions, 'runtime' | 'region' | 'directory' | 'host' | 'operationTimeoutMs' | 'lease'> {
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly attempts: AttemptFences;
}

function coreReads(
  options: EngineOptions,
  { seal, news, snapshots, suspended, transactions, prepared, openSource }: SharedParts,
  context: ItemContext,
  forwarder: Forwarder | undefined,
): Pick<Items, Exclude<ReadName, keyof TransactionOperations>> {
  const { items } = context;
  const { origin, gate, runner, otherShards, peersOf, onFailed } = options;
  const strictness = strictContextOf(options);
  const feeds = new Feeds({
    ...context,
    strictness,
    otherShards,
    runner,
    seal,
    openSource,
    suspended,
    transactions,
  });
  const changes = new ChangeFeed({ ...context, origin, otherShards, gate, seal, news, onFailed });
  const reads = new ModelReads({ ...context, peersOf, otherShards, forwarder, seal, transactions, prepared });
  return {
    read: (target) => items.read(target),
    list: (scope) => feeds.list(scope),
    query: (request) => feeds.query(request),
    changes: (request) => changes.read(request),
    logMarks: (request) => logMarks(context, request),
    logHeads: (request) => logHeads({ ...context, forwarder }, request),
    snapshot: (request) => snapshots.serve(request, items),
    readMany: (request) => throughSplits(() => reads.readMany(request)),
    readRetry: (request) => throughSplits(() => reads.readRetry(request)),
    scan: (request) => throughSplits(() => reads.scan(request)),
  };
}

function coreWrites(
  context: ItemContext,
  scripts: ScriptOperations,
): Omit<Items, ReadName | keyof TransactionOperations | keyof WriteAttempts> {
  const { items } = context;
  return {
    create: (write) =>
      write.triggers === undefined
        ? items.create(write)
        : scripts.write({ op: 'create', write }, write.triggers),
    upsert: (write) =>
      write.triggers === undefined
        ? items.upsert(write)
        : scripts.write({ op: 'upsert', write }, write.triggers),
    replace: (target, body) =>
      target.triggers === undefined
        ? items.replace(target, body)
        : scripts.write({ op: 'replace', target, body }, target.triggers),
    patch: (target, body) => items.patch(target, body),
    delete: (target) =>
      target.triggers === undefined
        ? items.delete(target)
        : scripts.write({ op: 'delete', target }, target.triggers),
    batch: (request) => runBatch(context, request),
    bulk: (request) => runBulk(context, request),
    deletePartitionKey: (scope) => deletePartitionKey(context, scope),
  };
}
