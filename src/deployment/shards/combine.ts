/** The status and metrics of a region from those of its shards. */
import type {
  LogDatabaseStatus,
  PeerMetrics,
  RegionMetrics,
  RegionStatus,
  StorageStatus,
} from '../../api/management/index.ts';
import { addCounts, type HistogramSnapshot } from '../../base/index.ts';
import type { ContainerConsumption, RegionUsage } from '../../engine/index.ts';

/** Undefined unless every shard answers, because a partial status would not describe the region. */
export function combineStatus(shards: readonly (RegionStatus | undefined)[]): RegionStatus | undefined {
  return shards.reduce((a, b) => a && b && addStatus(a, b));
}

function addStatus(a: RegionStatus, b: RegionStatus): RegionStatus {
  return {
    ...a,
    role: a.role === 'readWrite' ? a.role : b.role,
    revision: Math.min(a.revision, b.revision),
    isServing: a.isServing && b.isServing,
    isSettled: a.isSettled && b.isSettled,
    ...(b.isAnswering && { isAnswering: true }),
    ...(b.hasLongRequests && { hasLongRequests: true }),
    isIdle: a.isIdle && b.isIdle,
    partitions: [...a.partitions, ...b.partitions],
    clockSkews: [...(a.clockSkews ?? []), ...(b.clockSkews ?? [])],
    storage: either(a.storage, b.storage, addStorage),
  };
}

/** Lists keep the order of `a`, followed by what only `b` has. */
export function addMetrics(a: RegionMetrics, b: RegionMetrics): RegionMetrics {
  return {
    ...a,
    peers: byKey([...a.peers, ...b.peers], (one) => one.region, addPeers),
    progress: a.progress && b.progress && [...a.progress, ...b.progress],
    exposure: [...(a.exposure ?? []), ...(b.exposure ?? [])],
    usage: addUsage(a.usage, b.usage),
    lease: a.lease?.held === false ? a.lease : b.lease,
    quorum: either(a.quorum, b.quorum, (one, other) => (one.size <= other.size ? one : other)),
    clockRefusals: a.clockRefusals + b.clockRefusals,
    pacedWrites: a.pacedWrites + b.pacedWrites,
    cachedBytes: a.cachedBytes + b.cachedBytes,
    dirtyBytes: a.dirtyBytes + b.dirtyBytes,
    log: addFields(a.log, b.log),
    storage: either(a.storage, b.storage, addStorage),
  };
}

function addUsage(a: RegionUsage, b: RegionUsage): RegionUsage {
  return {
    startedMs: Math.max(a.startedMs, b.startedMs),
    containers: byKey([...a.containers, ...b.containers], ({ rid }) => rid, addConsumption),
    probes: byKey([...a.probes, ...b.probes], ({ target }) => target, addFields),
  };
}

/** A shard may list a range of another shard too, with what it has counted for it. */
function addConsumption(a: ContainerConsumption, b: ContainerConsumption): ContainerConsumption {
  return {
    rid: a.rid,
    ranges: byKey(
      [...a.ranges, ...b.ranges],
      ({ id }) => id,
      (one, other) => ({ ...addFields(one, other), provisioned: one.provisioned }),
    ),
  };
}

function addPeers(a: PeerMetrics, b: PeerMetrics): PeerMetrics {
  return {
    region: a.region,
    // The link is down if any shard's is, and a shard that repairs a path has more links than the others.
    isConnected: [a, b].every((one) => one.isConnected || one.isRelayed) && (a.isConnected || b.isConnected),
    isRelayed: a.isRelayed === true && b.isRelayed === true,
    lag: { operations: a.lag.operations + b.lag.operations, ms: Math.max(a.lag.ms, b.lag.ms) },
    roundTripMs: either(a.roundTripMs, b.roundTripMs, Math.max),
    unacknowledgedBytes: a.unacknowledgedBytes + b.unacknowledgedBytes,
    visibility: either(a.visibility, b.visibility, addHistograms),
    missing: addHistograms(a.missing, b.missing),
  };
}

function addStorage(a: StorageStatus, b: StorageStatus): StorageStatus {
  const holders = [...a.logHolders, ...b.logHolders];
  return {
    checkpointBytes: a.checkpointBytes + b.checkpointBytes,
    trimHeldBy: [...new Set([...a.trimHeldBy, ...b.trimHeldBy])],
    logHolders: [...new Map(holders.map((one) => [one.kind + one.name, one])).values()],
    fullRanges: [...a.fullRanges, ...b.fullRanges],
    incompleteRanges: [...a.incompleteRanges, ...b.incompleteRanges],
    damagedRanges: [...(a.damagedRanges ?? []), ...(b.damagedRanges ?? [])],
    hasBackup: a.hasBackup || b.hasBackup,
    isDiskFull: a.isDiskFull || b.isDiskFull,
    seeding: either(a.seeding, b.seeding, addFields),
    logDatabase: either(a.logDatabase, b.logDatabase, worseOf),
    objects: either(a.objects, b.objects, (one, other) => ({
      ...(one.outageMs >= other.outageMs ? one : other),
      waitingBytes: one.waitingBytes + other.waitingBytes,
    })),
  };
}

/** The shards may have their logs in different groups. */
function worseOf(a: LogDatabaseStatus, b: LogDatabaseStatus): LogDatabaseStatus {
  const streamingStandbys = either(a.streamingStandbys, b.streamingStandbys, Math.min);
  const snapshotAge = either(a.snapshotAge, b.snapshotAge, Math.max);
  return {
    ...(streamingStandbys !== undefined && { streamingStandbys }),
    ...(snapshotAge !== undefined && { snapshotAge }),
    warnings: [...new Set([...a.warnings, ...b.warnings])],
  };
}

function addHistograms(a: HistogramSnapshot, b: HistogramSnapshot): HistogramSnapshot {
  return {
    ...addFields(a, b),
    counts: addCounts(a.counts, b.counts),
    fine: a.fine && b.fine && addCounts(a.fine, b.fine),
  };
}

/** Adds the fields that are numbers, and takes the others from `a`. */
export function addFields<T extends object>(a: T, b: T): T {
  const numbers = Object.entries(a).filter(([, value]) => typeof value === 'number');
  return {
    ...a,
    ...Object.fromEntries(numbers.map(([name, value]) => [name, value + (b[name as keyof T] ?? 0)])),
  };
}

function either<T>(a: T | undefined, b: T | undefined, add: (a: T, b: T) => T): T | undefined {
  return a === undefined || b === undefined ? (a ?? b) : add(a, b);
}

function byKey<T>(rows: readonly T[], keyOf: (row: T) => string, add: (a: T, b: T) => T): T[] {
  const sums = new Map<string, T>();
  for (const row of rows) sums.set(keyOf(row), either(sums.get(keyOf(row)), row, add) ?? row);
  return [...sums.values()];
}
