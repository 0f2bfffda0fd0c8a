/** Turns the listeners' counts and the regions' cumulative counters into samples of the metrics. */
import { type AccountState, rangesOf, servingRegions, userContainers } from '../account/index.ts';
import type { HistogramSnapshot } from '../base/index.ts';
import { type ContainerConsumption, DISCARD_CAUSES, type RegionUsage } from '../engine/index.ts';
import { EMPTY, type MetricName } from './catalogue.ts';
import type { Lag, PairLag, ProgressReading } from './replication-lags.ts';
import { outcomeOf } from './requests/ended-request.ts';
import type { RequestCounts, RequestRow } from './requests/request-counter.ts';
import { highestLowerBound, histogramSummary, type Summary, summaryOf, valuesAbove } from './summary.ts';
import type { Row, Samples } from './tier.ts';

/** What the monitor reads of a region. */
export interface RegionReading extends ProgressReading {
  readonly usage: RegionUsage;
  readonly peers: readonly {
    readonly region: string;
    readonly isConnected: boolean;
    readonly isRelayed?: boolean;
    readonly lag: Lag;
    readonly roundTripMs: number | undefined;
    readonly visibility: HistogramSnapshot | undefined;
    readonly missing: HistogramSnapshot;
  }[];
}

/** Autoscale never falls below this share of its maximum. */
const AUTOSCALE_FLOOR = 0.1;

/** The database and container names of a rid of either; undefined once the resource is deleted. */
export function namesOf({ databases, containers }: AccountState, rid: string): [string, string] | undefined {
  const container = containers[rid];
  const database = databases[container?.databaseRid ?? rid]?.id;
  return database === undefined ? undefined : [database, container?.definition.id ?? EMPTY];
}

/** The writes that a peer region has been missing for longer than a round trip, by their current age. */
export function overdueWrites(readings: readonly RegionReading[]): Samples {
  const rows = readings.flatMap(({ region, peers }) =>
    peers.map(
      ({ region: target, missing, roundTripMs = 0 }): Row => [
        [region, target],
        valuesAbove(histogramSummary(missing), roundTripMs),
      ],
    ),
  );
  return new Map([['ReplicationLatency', rows.filter(([, { count }]) => count > 0)]]);
}

/** Collects the samples of one moment. */
export class Sampler {
  readonly #state: AccountState;
  readonly #before: AccountState;
  #names: ReadonlySet<string | undefined> | undefined;
  readonly #samples = new Map<MetricName, Row[]>();
  /** The highest use of any budget, from 0 to 1, by the rid of the resource that has the offer. */
  readonly #utilization = new Map<string, number>();
  readonly #withOffer: ReadonlySet<string>;

  /** `before` is the account's state at the previous sample. */
  constructor(state: AccountState, before: AccountState) {
    this.#state = state;
    this.#before = before;
    this.#withOffer = new Set(Object.values(state.offers).map(({ resourceRid }) => resourceRid));
  }

  addHealth(answering: readonly RegionReading[]): void {
    for (const { name } of servingRegions(this.#state)) {
      const isUp = answering.some(({ region }) => region === name);
      this.#addRatio('RegionUp', [name], 1, isUp ? 0 : 1);
    }
  }

  /** Adds what one process has counted. */
  addRequests(region: string, { rows, latencies: { read, write, query } }: RequestCounts): void {
    for (const row of rows) this.#addRow(region, row);
    this.#add('LatencyP99', [region, 'read'], histogramSummary(read));
    this.#add('LatencyP99', [region, 'write'], histogramSummary(write));
    this.#add('QueryLatencyP99', [region], histogramSummary(query));
  }

  /** Adds what happened since `before`, or since the region opened. */
  addRegion(now: RegionReading, before: RegionReading | undefined): void {
    const { region, usage } = now;
    for (const { target, reads, violations, skipped } of usage.probes) {
      const old = before?.usage.probes.find((probe) => probe.target === target) ?? {
        reads: 0,
        violations: 0,
        skipped: 0,
      };
      this.#addRatio('ConsistencyCompliance', [target], reads - old.reads, violations - old.violations);
      const added = skipped - old.skipped;
      this.#add('SkippedProbes', [target], summaryOf(added, added));
    }
    for (const { region: target, visibility } of now.peers) {
      const old = before?.peers.find((peer) => peer.region === target)?.visibility;
      if (visibility) this.#add('ReplicationLatency', [region, target], histogramSummary(visibility, old));
    }
    const known = new Map(before?.usage.containers.map((container) => [container.rid, container]));
    for (const container of usage.containers) this.#addContainer(region, container, known.get(container.rid));
  }

  /** Call it after `addRegion`. */
  addLags(lags: readonly PairLag[]): void {
    const arrivals = this.#samples.get('ReplicationLatency') ?? [];
    for (const { region, peer, ms } of lags) {
      // An outage can begin and end between two samples. Its writes then show only in their arrival.
      const arrived = arrivals.find(([[source, target]]) => source === peer && target === region)?.[1];
      const reachedMs = arrived === undefined ? 0 : highestLowerBound(arrived);
      this.#add('ReplicationLag', [peer, region], summaryOf(Math.round(Math.max(ms, reachedMs))));
    }
  }

  /** Adds the metrics of the account as a whole. */
  finish(): Samples {
    const [state, before] = [this.#state, this.#before];
    if (before.regions[0]?.name !== state.regions[0]?.name) this.#add('RegionFailover', [], summaryOf(1));
    for (const container of userContainers(state)) {
      const names = namesOf(state, container.rid) ?? [];
      this.#add('PhysicalPartitionCount', names, summaryOf(rangesOf(container).length));
    }
    for (const { resourceRid, throughput } of Object.values(state.offers)) {
      const names = namesOf(state, resourceRid) ?? [];
      if (throughput.kind === 'manual') {
        this.#add('ProvisionedThroughput', names, summaryOf(throughput.throughput));
        continue;
      }
      const share = Math.max(AUTOSCALE_FLOOR, this.#utilization.get(resourceRid) ?? 0);
      this.#add('ProvisionedThroughput', names, summaryOf(Math.round(share * throughput.maxThroughput)));
      this.#add('AutoscaleMaxThroughput', names, summaryOf(throughput.maxThroughput));
    }
    return this.#samples;
  }

  #addRow(region: string, row: RequestRow): void {
    const { operation, kind, status, count, charge } = row;
    const outcome = outcomeOf(row);
    const failed = outcome === 'failed' || outcome === 'timedOut' ? count : 0;
    if (outcome !== 'throttled')
      this.#addRatio('ServiceAvailability', [region, kind === 'query' ? 'read' : kind], count, failed);
    if (kind === 'connection') return;
    const unduly = outcome === 'throttled' && !row.isOwnLimit ? count : 0;
    this.#addRatio('ThroughputCompliance', [region], count, unduly);
    const place = [region, ...this.#placeOf(row)];
    const labels = [...place, operation, String(status)];
    this.#add('TotalRequests', labels, summaryOf(count, count));
    this.#add('TotalRequestUnits', labels, summaryOf(charge, count));
    if (outcome === 'throttled') this.#add('ThrottledRequests', place, summaryOf(count, count));
  }

  /** A dropped container keeps its last requests, but a name that a client has made up gets no series. */
  #placeOf({ database, container, status, charge }: RequestRow): [string, string] {
    const byRid = namesOf(this.#state, container) ?? namesOf(this.#before, container);
    if (byRid !== undefined) return byRid;
    const hasServed = status < 400 && charge > 0 && container !== '';
    if (hasServed) return [database, container];
    this.#names ??= new Set(
      [this.#state, this.#before].flatMap((state) =>
        userContainers(state).map(({ rid }) => namesOf(state, rid)?.join('/')),
      ),
    );
    return this.#names.has(`${database}/${container}`) ? [database, container] : [EMPTY, EMPTY];
  }

  #addContainer(region: string, now: ContainerConsumption, before: ContainerConsumption | undefined): void {
    const record = this.#state.containers[now.rid];
    if (record === undefined) return;
    const place = [region, ...(namesOf(this.#state, now.rid) ?? [])];
    const rangesBefore = new Map(before?.ranges.map((range) => [range.id, range]));
    for (const range of now.ranges) {
      const old = rangesBefore.get(range.id);
      for (const cause of DISCARD_CAUSES) {
        const added = (range[cause] ?? 0) - (old?.[cause] ?? 0);
        this.#add('DiscardedWrites', [...place, cause], summaryOf(added, added));
      }
    }
    const owner = this.#withOffer.has(record.rid) ? record.rid : record.databaseRid;
    for (const { id, provisioned, peak, throttled, bytes, items } of now.ranges) {
      const labels = [...place, id];
      const utilization = Math.min(1, peak / provisioned);
      this.#utilization.set(owner, Math.max(utilization, this.#utilization.get(owner) ?? 0));
      this.#add('NormalizedRUConsumption', labels, summaryOf(100 * utilization));
      this.#add('MaxRUsPerSecond', labels, summaryOf(peak));
      const added = throttled - (rangesBefore.get(id)?.throttled ?? 0);
      this.#add('PartitionThrottledRequests', labels, summaryOf(added, added));
      this.#add('DataUsage', labels, summaryOf(bytes));
      this.#add('DocumentCount', labels, summaryOf(items));
    }
  }

  #addRatio(name: MetricName, labels: readonly string[], count: number, bad: number): void {
    this.#add(name, labels, summaryOf(100 * (count - Math.min(count, Math.max(0, bad))), count));
  }

  #add(name: MetricName, labels: readonly string[], summary: Summary): void {
    if (summary.count <= 0) return;
    const rows = this.#samples.get(name) ?? [];
    rows.push([labels, summary]);
    this.#samples.set(name, rows);
  }
}
