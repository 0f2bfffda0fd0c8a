/** The regions' metrics as families of samples, and in Prometheus's text format. */

import { finishInTurns, type HistogramSnapshot, type Steps } from '../../base/index.ts';
import { DISCARD_CAUSES } from '../../engine/index.ts';
import {
  aggregate,
  type Labels,
  METRICS,
  type MetricFamily,
  type MetricName,
  type Monitor,
  namesOf,
  type PairLag,
} from '../../monitor/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import type { PeerMetrics, RegionMetrics } from './deployment.ts';
import { type MetricsSource, readRegions } from './readings.ts';
import type { SeedingFigures, SeedingRow } from './seeding-watch.ts';
import type { ObjectsStatus } from './storage-protocol.ts';

/** The delays after a write's acknowledgement for which `orrery_visible_probability` is published. */
const PUBLISHED_MS = [0, 10, 50, 100, 500, 1_000, 5_000];
/**
 * The probability that a read within a region reaches a replica that has the region's latest write. With N
 * replicas, W of them written and R read, it is 1 - C(N-W,R)/C(N,R). Here each partition has one replica.
 */
const IN_REGION_CHANCE = 1;

const SLA_WINDOW_MS = 300_000;
const SLA_FAMILIES: readonly (readonly [string, MetricName])[] = [
  ['orrery_sla_availability_ratio', 'ServiceAvailability'],
  ['orrery_sla_latency_p99_seconds', 'LatencyP99'],
  ['orrery_sla_query_latency_p99_seconds', 'QueryLatencyP99'],
  ['orrery_sla_throughput_ratio', 'ThroughputCompliance'],
  ['orrery_sla_consistency_ratio', 'ConsistencyCompliance'],
  ['orrery_replication_p99_seconds', 'ReplicationLatency'],
  ['orrery_throughput_utilization_ratio', 'NormalizedRUConsumption'],
];
const LABEL_OF_DIMENSION: Readonly<Record<string, string>> = {
  Region: 'region',
  OperationKind: 'kind',
  SourceRegion: 'from',
  TargetRegion: 'to',
  DatabaseName: 'database',
  CollectionName: 'container',
  PartitionKeyRangeId: 'range',
};

interface MetricsOptions {
  readonly monitor?: Monitor | undefined;
  readonly lags?: readonly PairLag[];
  readonly seeding?: readonly SeedingRow[] | undefined;
}

/** The account's metrics now, for `/metrics` and for OTLP. */
export async function readMetrics(source: MetricsSource): Promise<MetricFamily[]> {
  const { runtime, deployment, monitor } = source;
  const [{ found, lags }, seeding] = await Promise.all([
    readRegions(source.deployment),
    deployment.seeding?.rows(),
    monitor?.refresh(),
  ]);
  const families = metricFamilies(deployment.regions, found, { monitor, seeding, lags });
  return finishInTurns(families, new CooperativeScheduler(runtime).begin());
}

/** `regions` lists all regions of the account. Those without metrics in `found` are down. */
export function* metricFamilies(
  regions: readonly string[],
  found: readonly RegionMetrics[],
  { monitor, lags = [], seeding = [] }: MetricsOptions = {},
): Steps<MetricFamily[]> {
  const page = new Page();
  page.family('orrery_region_up', 'gauge', 'Whether the region runs and answers.');
  for (const region of regions) {
    page.sample({ region }, found.some((metrics) => metrics.region === region) ? 1 : 0);
  }
  if (monitor !== undefined) addRequests(page, regions, monitor);
  for (const add of [addReplication, addVisibility, addLevels, addLogs]) {
    yield;
    add(page, found);
  }
  addLags(page, lags);
  addSeeding(page, seeding);
  addMemory(page, found);
  if (monitor !== undefined) addDiscards(page, found, monitor);
  if (monitor !== undefined) addRaces(page, found, monitor);
  if (monitor !== undefined) addBackups(page, monitor);
  if (monitor !== undefined) yield* addSlas(page, monitor);
  return page.families;
}

/** A series appears with its first discarded write, because an account may have thousands of ranges. */
function addDiscards(page: Page, found: readonly RegionMetrics[], { state }: Monitor): void {
  page.family('orrery_discarded_writes_total', 'counter', 'Acknowledged writes that lost to other writes.');
  page.each(found, ({ region, usage }) => {
    for (const { rid, ranges } of usage.containers) {
      const [database = '', container = ''] = namesOf(state, rid) ?? [];
      for (const range of ranges)
        for (const cause of DISCARD_CAUSES)
          if (range[cause])
            page.sample({ region, database, container, range: range.id, cause }, range[cause]);
    }
  });
}

/** A series appears with its first decided write, or its container's first race. */
function addRaces(page: Page, found: readonly RegionMetrics[], { state, decided }: Monitor): void {
  page.family('orrery_decided_writes_total', 'counter', 'Requests that the region decided for all regions.');
  for (const { region, api, count } of decided.list()) page.sample({ region, api }, count);
  page.family('orrery_condition_races_total', 'counter', 'Conditional writes that met a concurrent write.');
  page.each(found, ({ region, usage }) => {
    for (const { rid, ranges } of usage.containers) {
      const races = ranges.reduce((sum, { conditionRaces = 0 }) => sum + conditionRaces, 0);
      const [database = '', container = ''] = namesOf(state, rid) ?? [];
      if (races > 0) page.sample({ region, database, container }, races);
    }
  });
}

function addBackups(page: Page, { backups: { status } }: Monitor): void {
  page.family('orrery_backup_age_seconds', 'gauge', 'The time since the end of the newest backup.');
  if (status !== undefined) page.sample({}, status.ageMs / 1000);
  page.family('orrery_backup_age_limit_seconds', 'gauge', 'The age from which the backup is overdue.');
  if (status !== undefined) page.sample({}, status.ageLimitMs / 1000);
}

function* addSlas(page: Page, { history, alerts }: Monitor): Steps<void> {
  for (const [family, metric] of SLA_FAMILIES) {
    const { dimensions, description, unit } = METRICS[metric];
    page.family(family, 'gauge', `${description} Over the last five minutes.`);
    const series = yield* history.querySteps(metric, { ...history.last(SLA_WINDOW_MS), splitBy: dimensions });
    for (const { labels, whole } of series) {
      const named = dimensions.map((dimension, index) => [LABEL_OF_DIMENSION[dimension], labels[index]]);
      const value = aggregate(metric, whole) ?? Number.NaN;
      page.sample(Object.fromEntries(named), value / (unit === 'Percent' ? 100 : 1000));
    }
  }
  page.family('orrery_alert_firing', 'gauge', 'Whether the alert rule is firing.');
  for (const { name, state } of alerts.rules) page.sample({ rule: name }, state === 'firing' ? 1 : 0);
}

function addRequests(page: Page, regions: readonly string[], { requests }: Monitor): void {
  const totals = regions.flatMap((region) => requests.operationsIn(region));
  page.family('orrery_requests_total', 'counter', "Clients' requests on items by how they ended.");
  for (const { region, operation, outcomes } of totals)
    for (const [outcome, count] of Object.entries(outcomes))
      page.sample({ region, operation, outcome }, count);
  page.family('orrery_availability', 'gauge', 'Share of requests that neither timed out nor failed.');
  for (const region of regions)
    for (const kind of ['read', 'write'] as const)
      page.sample({ region, kind }, requests.availability(region, kind));
  page.family('orrery_request_units_total', 'counter', 'Request units that clients were charged.');
  for (const { region, operation, charge } of totals) page.sample({ region, operation }, charge);
  page.family(
    'orrery_request_duration_seconds',
    'histogram',
    'Time from the arrival of a request to its reply.',
  );
  for (const { region, operation, durationMs } of totals)
    if (durationMs !== undefined) page.histogram({ region, operation }, durationMs);
}

function addLags(page: Page, lags: readonly PairLag[]): void {
  page.family('orrery_replication_lag_operations', 'gauge', "The other region's own writes that it lacks.");
  for (const { region, peer, operations } of lags) page.sample({ region, peer }, operations);
  page.family('orrery_replication_lag_seconds', 'gauge', 'The age of the oldest of them.');
  for (const { region, peer, ms } of lags) page.sample({ region, peer }, ms / 1000);
}

function addReplication(page: Page, found: readonly RegionMetrics[]): void {
  page.family('orrery_link_up', 'gauge', "Whether the region pulls over the topology's link to the other.");
  page.eachPeer(found, (labels, peer) => {
    if (peer.isRelayed !== true) page.sample(labels, peer.isConnected ? 1 : 0);
  });
  page.family('orrery_paced_writes_total', 'counter', 'Writes that waited for a lagging region.');
  page.each(found, ({ region, pacedWrites }) => page.sample({ region }, pacedWrites));
  page.family('orrery_unacknowledged_bytes', 'gauge', 'Sent to the other region and not durable there yet.');
  page.eachPeer(found, (labels, peer) => page.sample(labels, peer.unacknowledgedBytes));
  page.family('orrery_round_trip_seconds', 'gauge', 'Of the last question and its answer.');
  page.eachPeer(found, (labels, peer) => {
    if (peer.roundTripMs !== undefined) page.sample(labels, peer.roundTripMs / 1000);
  });
}

function addVisibility(page: Page, found: readonly RegionMetrics[]): void {
  page.family('orrery_visibility_seconds', 'histogram', "From a write's being durable here to there.");
  page.eachPeer(found, ({ region, peer: to }, { visibility }) => {
    if (visibility !== undefined) page.histogram({ from: region, to }, visibility);
  });
  page.family(
    'orrery_visible_probability',
    'gauge',
    'Measured chance that a read there, so long after the acknowledgement here, sees the write.',
  );
  page.eachPeer(found, ({ region, peer: to }, { visibility, missing }) => {
    for (const ms of PUBLISHED_MS) {
      const [soon, late] = visibility === undefined ? [0, 0] : split(visibility, ms);
      // A write that has been missing for less than `ms` may still arrive in time, so it does not count.
      const [, missed] = split(missing, ms);
      // Without any measurement, no sample is published.
      if (soon + late + missed === 0) continue;
      page.sample({ from: region, to, ms }, (IN_REGION_CHANCE * soon) / (soon + late + missed));
    }
  });
}

/** How many values are at most `limit`, which must be a bucket bound, and how many exceed it. */
function split({ bounds, counts }: HistogramSnapshot, limit: number): [number, number] {
  let [below, above] = [0, 0];
  for (const [place, count] of counts.entries()) {
    if ((bounds[place] ?? Number.POSITIVE_INFINITY) <= limit) below += count;
    else above += count;
  }
  return [below, above];
}

function addLevels(page: Page, found: readonly RegionMetrics[]): void {
  page.family('orrery_lease_held', 'gauge', "Whether reads of the account's level are answered here.");
  page.each(found, ({ region, lease }) => {
    if (lease !== undefined) page.sample({ region }, lease.held ? 1 : 0);
  });
  page.family('orrery_quorum_regions', 'gauge', 'Regions that a Strong write waits for.');
  page.each(found, ({ region, quorum }) => {
    if (quorum !== undefined) page.sample({ region }, quorum.size);
  });
  page.family('orrery_quorum_epoch_total', 'counter', 'Rises with each change of that set.');
  page.each(found, ({ region, quorum }) => {
    if (quorum !== undefined) page.sample({ region }, quorum.epoch);
  });
  page.family('orrery_clock_correction_seconds', 'gauge', 'How far the wall clock is too far ahead.');
  page.each(found, ({ region, clockCorrectionMs }) => page.sample({ region }, clockCorrectionMs / 1000));
  page.family('orrery_clock_refusals_total', 'counter', 'Times of other regions too far ahead to follow.');
  page.each(found, ({ region, clockRefusals }) => page.sample({ region }, clockRefusals));
}

function addLogs(page: Page, found: readonly RegionMetrics[]): void {
  page.family('orrery_log_bytes', 'gauge', 'What the log takes on disk.');
  page.each(found, ({ region, log }) => page.sample({ region }, log.sizeBytes));
  page.family('orrery_log_damaged_segments', 'gauge', 'Segments in which the last scrub found damage.');
  page.each(found, ({ region, log }) => page.sample({ region }, log.damagedSegments));
  page.family('orrery_checkpoint_bytes', 'gauge', 'What checkpoints take on disk.');
  page.each(found, ({ region, storage }) => page.sample({ region }, storage?.checkpointBytes ?? 0));
  page.family('orrery_trim_held', 'gauge', 'Whether the peer keeps the region from trimming its log.');
  page.each(found, ({ region, peers, storage }) => {
    const holders = storage?.trimHeldBy ?? [];
    for (const peer of new Set([...peers.map((one) => one.region), ...holders]))
      page.sample({ region, peer }, holders.includes(peer) ? 1 : 0);
  });
  page.family('orrery_disk_full', 'gauge', 'Whether the region refuses writes for lack of space.');
  page.each(found, ({ region, storage }) => page.sample({ region }, storage?.isDiskFull ? 1 : 0));
  addLogDatabases(page, found);
  addObjects(page, found);
}

function addObjects(page: Page, found: readonly RegionMetrics[]): void {
  const add = (name: string, help: string, valueIn: (objects: ObjectsStatus) => number) => {
    page.family(name, 'gauge', help);
    page.each(found, ({ region, storage }) => {
      if (storage?.objects !== undefined) page.sample({ region }, valueIn(storage.objects));
    });
  };
  add('orrery_objects_waiting_bytes', 'Log and checkpoints in PostgreSQL.', (one) => one.waitingBytes);
  add('orrery_objects_outage_seconds', "Age of the object store's outage.", (one) => one.outageMs / 1000);
}

function addLogDatabases(page: Page, found: readonly RegionMetrics[]): void {
  const add = (name: string, field: 'streamingStandbys' | 'snapshotAge', help: string) => {
    page.family(name, 'gauge', help);
    page.each(found, ({ region, storage }) => {
      const value = storage?.logDatabase?.[field];
      if (value !== undefined) page.sample({ region }, value);
    });
  };
  add('orrery_postgres_streaming_standbys', 'streamingStandbys', "Standbys that follow the log's primary.");
  add('orrery_postgres_snapshot_age', 'snapshotAge', "Transactions since the primary's oldest snapshot.");
}

function addSeeding(page: Page, rows: readonly SeedingRow[]): void {
  const add = (name: string, field: keyof SeedingFigures, help: string) => {
    page.family(name, 'gauge', help);
    for (const { region, shards } of rows)
      for (const one of shards) page.sample({ region, shard: one.shard }, one[field]);
  };
  add('orrery_seeding_target_bytes', 'totalBytes', 'Items that the shard of a new region has to get.');
  add('orrery_seeding_copied_bytes', 'copiedBytes', 'Items that have reached the shard of a new region.');
  add('orrery_seeding_loaded_bytes', 'loadedBytes', 'Items that the shard of a new region has in its store.');
}

function addMemory(page: Page, found: readonly RegionMetrics[]): void {
  page.family('orrery_cached_bytes', 'gauge', 'Items kept in memory for reading.');
  page.each(found, ({ region, cachedBytes }) => page.sample({ region }, cachedBytes));
  page.family('orrery_dirty_bytes', 'gauge', 'Items in memory that the store does not have yet.');
  page.each(found, ({ region, dirtyBytes }) => page.sample({ region }, dirtyBytes));
  const processes = [...new Map(found.map((metrics) => [metrics.process.id, metrics.process])).values()];
  page.family('orrery_process_resident_bytes', 'gauge', 'Memory of a process with regions.');
  for (const { id, residentBytes } of processes) page.sample({ process: id }, residentBytes);
  page.family('orrery_process_heap_bytes', 'gauge', 'JavaScript objects of a process with regions.');
  for (const { id, heapBytes } of processes) page.sample({ process: id }, heapBytes);
}

/**
 * Collects metric families. A sample belongs to the family that was named last. Names follow Prometheus's
 * conventions: times are in seconds, and every counter ends in `_total`.
 */
class Page {
  readonly families: MetricFamily[] = [];

  family(name: string, type: 'counter' | 'gauge' | 'histogram', help: string): void {
    this.families.push({ name, type, help, samples: [] });
  }

  each(found: readonly RegionMetrics[], add: (metrics: RegionMetrics) => void): void {
    for (const metrics of found) add(metrics);
  }

  eachPeer(
    found: readonly RegionMetrics[],
    add: (labels: { readonly region: string; readonly peer: string }, peer: PeerMetrics) => void,
  ): void {
    for (const { region, peers } of found) {
      for (const peer of peers) add({ region, peer: peer.region }, peer);
    }
  }

  sample(labels: Labels, value: number): void {
    this.families.at(-1)?.samples.push({ labels, value });
  }

  /** Takes milliseconds, and publishes seconds. */
  histogram(labels: Labels, { bounds, counts, sum }: HistogramSnapshot): void {
    const value = { bounds: bounds.map((bound) => bound / 1000), counts, sum: sum / 1000 };
    this.families.at(-1)?.samples.push({ labels, value });
  }
}

export function* metricsText(families: readonly MetricFamily[]): Steps<string> {
  let text = '';
  for (const { name, type, help, samples } of families) {
    text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    for (const { labels, value } of samples) {
      const lines =
        typeof value === 'number' ? [line(name, labels, value)] : histogramLines(name, labels, value);
      text += `${lines.join('\n')}\n`;
      yield;
    }
  }
  return text;
}

function histogramLines(name: string, labels: Labels, { bounds, counts, sum }: HistogramSnapshot): string[] {
  let below = 0;
  const buckets = counts.map((count, place) => {
    below += count;
    return line(`${name}_bucket`, { ...labels, le: bounds[place] ?? '+Inf' }, below);
  });
  return [...buckets, line(`${name}_sum`, labels, sum), line(`${name}_count`, labels, below)];
}

function line(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([key, label]) => `${key}="${escaped(String(label))}"`);
  return `${name}{${pairs.join(',')}} ${value}`;
}

function escaped(label: string): string {
  return label.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
