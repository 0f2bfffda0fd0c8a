import type { ContainerRecord, Directory, ListedRange, MoveRecord } from '../account/index.ts';
import type { Settings } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Partition, PartitionHost } from '../partition/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import { AccessResources } from './catalog/access-resources.ts';
import { Containers } from './catalog/containers.ts';
import { RangeBarrier } from './catalog/range-barrier.ts';
import { RegionPartitions, throughSplits } from './catalog/region-partitions.ts';
import { createResources } from './catalog/resources.ts';
import { createScriptResources } from './catalog/script-resources.ts';
import { ChangeFeed } from './change-feed/change-feed.ts';
import { pollChanges } from './change-feed/long-poll.ts';
import type { Peer } from './conflicts/conflict-barrier.ts';
import { createConflictFeed } from './conflicts/conflict-feed.ts';
import { ConflictHub } from './conflicts/conflict-hub.ts';
import { ConflictRetention } from './conflicts/conflict-retention.ts';
import type { Forwarder } from './consistency/forwarding.ts';
import type { LevelGate } from './consistency/level-gate.ts';
import { LevelItems } from './consistency/level-items.ts';
import { Prober } from './consistency/prober.ts';
import type { Engine, Items, OtherShards } from './engine.ts';
import { Feeds } from './feeds/feeds.ts';
import { runBatch } from './items/item-batch.ts';
import { ItemOperations } from './items/item-operations.ts';
import { deletePartitionKey } from './items/partition-key-deletion.ts';
import { ModelReads } from './models/model-reads.ts';
import { modifyBy, transact } from './models/model-writes.ts';
import { SnapshotServer } from './remote/snapshot-server.ts';
import { Deadlines } from './requests/deadlines.ts';
import { MergedRanges } from './requests/merged-ranges.ts';
import { Meter } from './requests/meter.ts';
import { TimedItems, type TimedItemsOptions, timedConflicts } from './requests/timed-items.ts';
import { TokenSeal } from './requests/token-seal.ts';
import { ScriptOperations } from './scripts/script-operations.ts';
import type { ScriptTransactionOptions } from './scripts/script-transaction.ts';
import { Governor } from './throughput/governor.ts';
import type { RegionUsage } from './throughput/usage.ts';

export interface EngineOptions {
  /** Absent: every setting is off. */
  readonly settings?: Settings | undefined;
  readonly runtime: Runtime;
  readonly region: string;
  /** Under which this region writes. */
  readonly origin: Origin;
  readonly directory: Directory;
  readonly host: PartitionHost;
  readonly forwarder: Forwarder;
  /** Absent in an account with one shard. */
  readonly otherShards?: OtherShards | undefined;
  readonly gate: LevelGate;
  /** What runs the scripts of users. */
  readonly runner: ScriptRunner;
  /** Whether this region decides conflicts of the partition that a merge procedure is for, as of now. */
  readonly decidesConflicts: (partition: Partition) => boolean;
  /** The other regions of the account, and how far they are in the partition. */
  readonly peersOf: (partition: Partition) => ReadonlyMap<Origin, Peer>;
  /** The region can go on no longer. */
  readonly onFailed: (reason: unknown) => void;
  /** How long a request waits for its session token before another region is asked, in milliseconds. */
  readonly sessionTimeoutMs: number;
  /** When a request stops waiting for its session token: just below `operationTimeoutMs`. */
  readonly sessionDeadlineMs: number;
  /** How long a write waits while the store lags too far behind, in milliseconds. */
  readonly backpressureTimeoutMs: number;
  /** Resolves when fenced writes have been rolled back; undefined when none has to be. */
  readonly rolledBack?: () => Promise<void> | undefined;
  /** Resolves when the region has checked its clock and finished a takeover; undefined when it has. */
  readonly readyToWrite?: () => Promise<void> | undefined;
  /** Upper bound of every operation on items, in milliseconds. */
  readonly operationTimeoutMs: number;
}

export interface EngineParts {
  readonly engine: Engine;
  /** The same items for requests that other regions forwarded: these are never forwarded again. */
  readonly localItems: Items;
  /** What operations of clients came to; those that other regions forwarded are counted there. */
  readonly meter: Meter;
  usage(): RegionUsage;
  /** Runs a round of the consistency prober if one is due. */
  probe(): Promise<void>;
  /** Looks for conflicts to decide, as it does by itself when something is written. */
  decideConflicts(): void;
  /** Whether conflicts are being decided here, or are about to be. */
  isDeciding(): boolean;
  /** Operations under way are answered no more. */
  stop(): void;
  /**
   * Opens the partitions of a container as the account has it now, unless it has it no more. What was split
   * is succeeded by those in its place.
   */
  open(record: ContainerRecord): Promise<void>;
  /** Makes ready what is to take the place of ranges that are being split; gives the ids of those. */
  prepareSplits(record: ContainerRecord): Promise<string[]>;
  /** Applies to the copy of a moving partition what its log has so far. Only while the move lasts. */
  growCopy(move: MoveRecord): Promise<Partition>;
  /** Closes a partition that has moved to another shard. */
  retire(partition: number): Promise<void>;
  /** Forgets a container that the account has no more, with all its items. */
  drop(record: ContainerRecord): Promise<void>;
}

interface SealedOptions extends EngineOptions {
  readonly seal: TokenSeal;
}

/** The engine of one region over parts that exist; its parts open partitions as they are wanted. */
export function createEngine(given: EngineOptions): EngineParts {
  const options = { ...given, seal: new TokenSeal(given.directory.state.tokenSecret) };
  const { directory, region, host } = options;
  const now = ({ rid }: ContainerRecord) => directory.state.containers[rid];
  const partitions = new RegionPartitions(host, options.origin, directory);
  const containers = new Containers(directory, partitions, options.settings?.strict);
  const deadlines = new Deadlines(options.runtime, options.operationTimeoutMs);
  const scripts = createScriptOperations(options, containers, options.forwarder);
  const news = new RangeBarrier({ ...options, timeoutMs: options.sessionTimeoutMs });
  const snapshots = new SnapshotServer({ ...options, containers });
  const shared = { ...options, news, snapshots };
  const items = createItems(shared, containers, scripts, options.forwarder);
  const { timed, meter, governor, prober } = measure(items, { ...options, deadlines, news });
  const hub = new ConflictHub({ ...options, containers, openSource: openSourceOf(host) });
  const retention = new ConflictRetention(options);
  const engine: Engine = {
    get account() {
      return directory.state;
    },
    region,
    items: timed,
    resources: createResources({ runtime: options.runtime, region, directory, containers, partitions }),
    access: new AccessResources(options),
    conflicts: timedConflicts(timed, createConflictFeed({ directory, containers, items: scripts.items })),
    scripts: {
      ...createScriptResources({ ...options, containers }),
      execute: (execution) =>
        timed.run('execute', timed.dated(execution), (inward) =>
          items.withLease(() => scripts.execute(inward), inward),
        ),
    },
  };
  return {
    engine,
    localItems: createItems(
      shared,
      containers,
      createScriptOperations(options, containers, undefined),
      undefined,
    ),
    meter,
    usage: () => ({ ...governor.snapshot(), probes: prober.snapshot() }),
    probe: () => prober.tick(),
    decideConflicts: () => hub.lookAgain(),
    isDeciding: () => !hub.isIdle,
    stop() {
      hub.stop();
      retention.stop();
      deadlines.stop();
      snapshots.stop();
    },
    open: async (record) => {
      if (now(record) === undefined) return;
      await partitions.openAll(record, () => containers.policiesNow(record));
      const present = now(record);
      if (present !== undefined) hub.watch(present);
      retention.watch(record);
    },
    prepareSplits: (record) => partitions.prepareSplits(record, containers.policiesNow(record).indexer),
    growCopy: (move) => partitions.growCopy(move, (record) => containers.policiesNow(record).indexer),
    retire: (number) => partitions.retire(number),
    async drop(record) {
      hub.forget(record);
      governor.forget(record);
      containers.forget(record);
      await partitions.dropAll(record);
    },
  };
}

/** Adds deadlines, counting and rate limiting for clients. The prober's operations get only deadlines. */
function measure(items: Items, options: SealedOptions & Pick<TimedItemsOptions, 'deadlines' | 'news'>) {
  const shared = { ...options, ranges: new MergedRanges(options) };
  const meter = new Meter();
  const sizeOf = ({ partitions }: ListedRange) => {
    const size = { bytes: 0, items: 0 };
    for (const { number } of partitions) {
      const applied = options.host.get(number)?.applied;
      size.bytes += applied?.itemBytes ?? 0;
      size.items += applied?.itemCount ?? 0;
    }
    return size;
  };
  const governor = new Governor({ ...options, sizeOf });
  const prober = new Prober({
    ...options,
    items: new TimedItems(items, { ...shared, meter: new Meter() }),
    intervalMs: (options.settings?.probeSeconds ?? 0) * 1000,
  });
  return { timed: new TimedItems(items, { ...shared, meter, governor }), meter, governor, prober };
}

function createScriptOperations(
  options: SealedOptions,
  containers: Containers,
  forwarder: Forwarder | undefined,
): ScriptOperations {
  const { host } = options;
  const backpressure = () => options.readyToWrite?.() ?? host.backpressure();
  return new ScriptOperations({
    ...options,
    containers,
    items: new ItemOperations({ ...options, containers, forwarder, backpressure }),
    openSource: openSourceOf(host),
  });
}

function openSourceOf(host: PartitionHost): ScriptTransactionOptions['openSource'] {
  return (partition, view) => host.openSource(partition, view);
}

function createItems(
  options: SealedOptions & { readonly news: RangeBarrier; readonly snapshots: SnapshotServer },
  containers: Containers,
  scripts: ScriptOperations,
  forwarder: Forwarder | undefined,
): LevelItems {
  const { host } = options;
  const { items } = scripts;
  const feeds = new Feeds({
    ...options,
    containers,
    items,
    openSource: (partition, view) => host.openSource(partition, view),
  });
  const shared = { ...options, containers, items };
  const changes = new ChangeFeed(shared);
  const reads = new ModelReads({ ...shared, forwarder });
  const inner: Items = {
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
    read: (target) => items.read(target),
    list: (scope) => feeds.list(scope),
    query: (request) => feeds.query(request),
    changes: (request) => changes.read(request),
    snapshot: (request) => options.snapshots.serve(request, items),
    batch: (request) => runBatch(shared, request),
    deletePartitionKey: (scope) => deletePartitionKey(shared, scope),
    modify: (target, change) => modifyBy((body) => transact(shared, target, body), target, change),
    transact: (scope, body) => transact(shared, scope, body),
    readMany: (request) => throughSplits(() => reads.readMany(request)),
    scan: (request) => throughSplits(() => reads.scan(request)),
  };
  return new LevelItems(inner, {
    ...options,
    forwarder,
    poll: (request, read) => pollChanges(shared, request, read),
    commitTimeoutMs: options.operationTimeoutMs,
  });
}
