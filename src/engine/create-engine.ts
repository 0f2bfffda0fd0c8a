/** The composition root of the engine: builds one region's `Engine` and starts its background jobs. */

import { type ContainerRecord, isInShard, type ListedRange, type PartitionRecord } from '../account/index.ts';
import type { Partition } from '../partition/index.ts';
import { DISCARD_CAUSES, type DiscardCause } from '../partition/index.ts';
import { AttemptFences } from './attempts/attempt-fences.ts';
import { AccessResources } from './catalog/access-resources.ts';
import { Containers } from './catalog/containers.ts';
import { RangeBarrier } from './catalog/range-barrier.ts';
import { RegionPartitions } from './catalog/region-partitions.ts';
import { createResources } from './catalog/resources.ts';
import { createScriptResources } from './catalog/script-resources.ts';
import { KeyProposals } from './catalog/unique-key-proposal.ts';
import { createConflictFeed } from './conflicts/conflict-feed.ts';
import { ConflictHub } from './conflicts/conflict-hub.ts';
import { ConflictRetention } from './conflicts/conflict-retention.ts';
import { Prober } from './consistency/prober.ts';
import { createItems, type SharedParts } from './create-items.ts';
import type { Engine } from './engine.ts';
import type { EngineOptions } from './engine-options.ts';
import { SnapshotServer } from './feeds/snapshot-server.ts';
import { SuspendedQueries } from './feeds/suspended-queries.ts';
import { serveAsDecider } from './forwarding/decider-server.ts';
import { ForwardedOperations } from './forwarding/forwarded-operations.ts';
import type { ServeForwarded } from './forwarding/forwarding-listener.ts';
import { PartitionHolds } from './forwarding/partition-holds.ts';
import { positionsOf, reachPositions } from './forwarding/positions.ts';
import type { Items } from './items-interface.ts';
import { LongRequests } from './links/long-requests.ts';
import type { DeciderQuestion, Place, RequestHandlers } from './links/questions.ts';
import type { ScriptExecution } from './messages.ts';
import { timedConflicts, withDeadlines } from './metering/deadline-layer.ts';
import { MergedRanges } from './metering/merged-ranges.ts';
import { OperationRunner } from './metering/operation-runner.ts';
import { Deadlines } from './requests/deadlines.ts';
import { TokenSeal } from './requests/token-seal.ts';
import { imitatesAzure, strictContextOf } from './strict-refusals.ts';
import { Governor } from './throughput/governor.ts';
import { type PartitionLoad, PartitionLoads } from './throughput/partition-loads.ts';
import type { RegionUsage } from './throughput/usage.ts';
import { CommitRecovery } from './transactions/commit-recovery.ts';
import { OpenTransactions } from './transactions/open-transactions.ts';
import { PreparedTransactions } from './transactions/prepared-transactions.ts';
import { awaitWholeParts } from './transactions/whole-parts.ts';
import { modelWrites } from './writes/write-runner.ts';

export interface EngineParts {
  readonly engine: Engine;
  /** The same items for requests that other regions forwarded: these are never forwarded again. */
  readonly localItems: Items;
  readonly serveForwarded: ServeForwarded;
  usage(): RegionUsage;
  /** The loads of this shard's partitions since the previous call. */
  takeLoads(): PartitionLoad[];
  /** Runs a round of the consistency prober if one is due. */
  probe(): Promise<void>;
  /** Looks for conflicts to resolve now. The conflict hub also does that by itself after each write. */
  decideConflicts(): void;
  /** Whether this region is resolving conflicts, or is about to. */
  isDeciding(): boolean;
  /** Finds the outcomes of prepared transactions, for this shard and for others. */
  readonly recovery: Pick<CommitRecovery, 'answer' | 'recoverOverdue'>;
  /** Stops the timers and background jobs. Operations in progress may never be answered. */
  stop(): void;
  /**
   * Opens the container's current partitions, unless it has been deleted. A partition that was split is
   * replaced by its children.
   */
  open(record: ContainerRecord): Promise<void>;
  /** Builds the children of the ranges that are being split. Returns the ids of the ranges that are ready. */
  prepareSplits(record: ContainerRecord): Promise<string[]>;
  /**
   * Applies the entries that its log has so far to the copy of a moving partition. Valid only during the
   * move.
   */
  growCopy(containerRid: string, copy: PartitionRecord): Promise<Partition>;
  /** The fences of retryable writes. The target shard of a move adopts those of the source shard. */
  readonly attempts: AttemptFences;
  /** Closes a partition that has moved to another shard. */
  retire(partition: number): Promise<void>;
  /** Forgets a container that was deleted from the account, and drops its items. */
  drop(record: ContainerRecord): Promise<void>;
}

/** Builds the engine of one region on its existing storage and directory. Partitions are opened on demand. */
export function createEngine(options: EngineOptions): EngineParts {
  const { runtime, directory, region, host } = options;
  const now = ({ rid }: ContainerRecord) => directory.state.containers[rid];
  const partitions = new RegionPartitions(host, options.origin, directory);
  const shared = createSharedParts(options, partitions);
  const { containers, seal, snapshots } = shared;
  const { items, execute, conflicts, serve, ...forwarding } = createDecidedOperations(options, shared);
  const { runner, deadlines, governor, prober, loads } = createMetering(options, shared, items);
  const { hub, retention } = createConflictJobs(options, shared);
  const keyProposals = new KeyProposals({ ...options, containers, partitions });
  const stopSharing = options.sharedBudgets?.start();
  const timed = withDeadlines(items, runner);
  const engine: Engine = {
    get account() {
      return directory.state;
    },
    region,
    items: { ...timed, ...modelWrites(options, timed) },
    resources: createResources({ ...options, containers, partitions }),
    keyProposals,
    access: new AccessResources({ runtime, region, directory, seal }),
    conflicts: timedConflicts(runner, conflicts),
    ...forwarding,
    pay: async (request, units) => governor.payPart(request, units),
    scripts: {
      ...createScriptResources({ runtime, region, directory, containers }),
      execute: (execution) => runner.run('execute', runner.dated(execution), execute),
    },
  };
  const localItems = createItems(options, shared).items;
  return {
    engine,
    localItems,
    serveForwarded: (question) =>
      question.kind === 'keys'
        ? keyProposals.answer(question).then((answer) => ({ answer }))
        : serve(question),
    usage: () => ({ ...governor.snapshot(), probes: prober.snapshot() }),
    takeLoads: () => loads.take(runtime.monotonicMs(), ownPartitions(options)),
    probe: () => prober.tick(),
    decideConflicts: () => hub.lookAgain(),
    isDeciding: () => !hub.isIdle,
    recovery: shared.recovery,
    stop() {
      stopSharing?.();
      hub.stop();
      retention.stop();
      deadlines.stop();
      snapshots.stop();
      shared.suspended.stop();
      keyProposals.stop();
      shared.transactions.stop();
      shared.prepared.stop();
      shared.recovery.stop();
    },
    open: async (record) => {
      if (now(record) === undefined) return;
      await partitions.openAll(record, () => containers.policiesNow(record));
      const present = now(record);
      if (present !== undefined) hub.watch(present);
      retention.watch(record);
    },
    prepareSplits: (record) => partitions.prepareSplits(record, containers.policiesNow(record).indexer),
    growCopy: (rid, copy) =>
      partitions.growCopy(rid, copy, (record) => containers.policiesNow(record).indexer),
    attempts: shared.attempts,
    retire: (number) => partitions.retire(number),
    async drop(record) {
      hub.forget(record);
      governor.forget(record);
      loads.forget(record.rid);
      containers.forget(record);
      await partitions.dropAll(record);
    },
  };
}

/** The operations that run in the region that decides them, and this shard's service as that region. */
function createDecidedOperations(options: EngineOptions, shared: SharedParts) {
  const { directory, forwarder, operationTimeoutMs } = options;
  const { containers } = shared;
  const { items, scripts, guard, decided } = createItems(options, shared, forwarder);
  const feed = createConflictFeed({ directory, containers, items: scripts.items });
  const operations = {
    ...items,
    execute: decided.write((execution: ScriptExecution) =>
      guard.withLease(() => scripts.execute(execution), execution),
    ),
    deleteConflict: ({ path, partitionKey }: Place, id: string) => feed.delete(path, id, partitionKey),
  };
  const handlers: RequestHandlers = new Map();
  const context = {
    ...options,
    containers,
    operations,
    handlers,
    holds: new PartitionHolds(options.runtime),
  };
  const forwarded = new ForwardedOperations(context);
  const deleteConflict = forwarded.whole('deleteConflict', operations.deleteConflict);
  const conflicts: Engine['conflicts'] = {
    ...feed,
    delete: (path, id, partitionKey) => deleteConflict({ path, partitionKey }, id),
  };
  const forwarding: Engine['forwarding'] = {
    forward: (_, region, request) =>
      region === options.region ? serveAsDecider(context, request) : forwarder.decide(region, request),
    positions: async (_, places) => positionsOf(context, places),
    reach: (_, positions, waitMs) => reachPositions(context, positions, waitMs),
  };
  return {
    items: forwarded.around(items, context.holds),
    execute: forwarded.whole('execute', operations.execute),
    conflicts,
    forwarding,
    inbox: {
      handlers,
      longRequests: new LongRequests(options.runtime, directory),
      operationTimeoutMs,
      isStrict: imitatesAzure(strictContextOf(options)),
      isLinked: (region: string) => forwarder.isLinked(region),
    },
    serve: (question: DeciderQuestion) => serveAsDecider(context, question),
  };
}

function createSharedParts(options: EngineOptions, partitions: RegionPartitions): SharedParts {
  const { runtime, directory, host } = options;
  const containers = new Containers(directory, partitions, strictContextOf(options), (number) =>
    awaitWholeParts(options, number),
  );
  const attempts = new AttemptFences(runtime);
  const { reservations } = attempts;
  const transactions = new OpenTransactions(options, reservations);
  const onPrepared = (): void => recovery.watch();
  const prepared = new PreparedTransactions({ ...options, containers, reservations, onPrepared });
  const recovery: CommitRecovery = new CommitRecovery({ ...options, prepared, transactions });
  return {
    prepared,
    recovery,
    containers,
    attempts,
    transactions,
    seal: new TokenSeal(directory.state.tokenSecret),
    news: new RangeBarrier({ runtime, directory, timeoutMs: options.sessionTimeoutMs }),
    snapshots: new SnapshotServer({ ...options, containers, transactions }),
    suspended: new SuspendedQueries(runtime),
    openSource: (partition, view) => host.openSource(partition, view),
  };
}

interface Metering {
  readonly runner: OperationRunner;
  readonly deadlines: Deadlines;
  readonly governor: Governor;
  readonly prober: Prober;
  readonly loads: PartitionLoads;
}

function ownPartitions({ directory: { state }, host }: EngineOptions) {
  return Object.values(state.containers).flatMap((record) =>
    record.partitions
      .filter((partition) => isInShard(state, record, partition))
      .map(({ id, number }) => ({
        containerRid: record.rid,
        partitionId: id,
        bytes: host.get(number)?.applied.itemBytes ?? 0,
      })),
  );
}

/** Deadlines and rate limiting for clients. The prober's operations get only deadlines. */
function createMetering(options: EngineOptions, { news }: SharedParts, items: Items): Metering {
  const { settings, runtime, region, origin, directory, host, gate, sharedBudgets } = options;
  const deadlines = new Deadlines(runtime, options.operationTimeoutMs, options.lease?.extraMs);
  const ranges = new MergedRanges({ directory, host, gate, strictness: strictContextOf(options) });
  const loads = new PartitionLoads(runtime.monotonicMs());
  // Only an account that may have several shards is balanced.
  const counted = options.otherShards && loads;
  const runnerFor = (governor?: Governor): OperationRunner =>
    new OperationRunner({ runtime, directory, deadlines, news, ranges, governor, loads: counted });
  const sizeOf = ({ partitions }: ListedRange) => {
    const size: Record<'bytes' | 'items' | 'conditionRaces', number> & Partial<Record<DiscardCause, number>> =
      {
        bytes: 0,
        items: 0,
        conditionRaces: 0,
      };
    for (const { number } of partitions) {
      const applied = host.get(number)?.applied;
      size.bytes += applied?.itemBytes ?? 0;
      size.items += applied?.itemCount ?? 0;
      size.conditionRaces += host.get(number)?.items.losses.races ?? 0;
      for (const cause of DISCARD_CAUSES)
        size[cause] = (size[cause] ?? 0) + (host.get(number)?.items.losses.counts[cause] ?? 0);
    }
    return size;
  };
  const governor = new Governor({ settings, runtime, directory, sharedBudgets, sizeOf });
  const prober = new Prober({
    runtime,
    directory,
    region,
    origin,
    items: withDeadlines(items, runnerFor()),
    intervalMs: (settings?.probeSeconds ?? 0) * 1000,
    timeoutMs: options.operationTimeoutMs,
  });
  return { runner: runnerFor(governor), deadlines, governor, prober, loads };
}

function createConflictJobs(
  { runtime, directory, host, runner, decidesConflicts, peersOf, onFailed }: EngineOptions,
  { containers, seal, openSource }: SharedParts,
): { readonly hub: ConflictHub; readonly retention: ConflictRetention } {
  const job = { runtime, directory, host, decidesConflicts, onFailed };
  return {
    hub: new ConflictHub({ ...job, containers, peersOf, runner, seal, openSource }),
    retention: new ConflictRetention(job),
  };
}
