/**
 * Adds up the metrics of a region's shards. A shard's counters restart at zero when it gets a new leader,
 * which shows as a new `startedMs`. The sum must not fall then, so each shard has an *offset* that carries
 * its earlier counts.
 */
import type { RegionMetrics } from '../../api/management/index.ts';
import type { HistogramSnapshot } from '../../base/index.ts';
import { addFields, addMetrics } from './combine.ts';

interface ShardHistory {
  readonly last: RegionMetrics;
  /** What to add to the shard's counters: the final counts of its earlier leaders. */
  readonly offset: RegionMetrics | undefined;
}

/** The metrics of one region. Its counters neither vanish nor fall when a shard is silent or reopens. */
export class MetricsSum {
  readonly #shards = new Map<number, ShardHistory>();
  /** The final counts of the shards that were removed. */
  #retired: RegionMetrics | undefined;
  #first: { readonly atMs: number; readonly startedMs: number } | undefined;

  /** Takes a reading of each shard. A silent shard counts with its last one; undefined if all are silent. */
  update(readings: readonly (RegionMetrics | undefined)[], nowMs: number): RegionMetrics | undefined {
    const answers = readings.filter((one) => one !== undefined);
    if (answers.length === 0) return undefined;
    for (const [shard, last] of readings.entries())
      if (last !== undefined) this.#shards.set(shard, { last, offset: this.#offsetOf(shard, last) });
    for (const [shard, history] of this.#shards) {
      if (shard < readings.length) continue;
      const counters = countersOf(withOffset(history), 1);
      this.#retired = this.#retired === undefined ? counters : addMetrics(this.#retired, counters);
      this.#shards.delete(shard);
    }
    this.#first ??= { atMs: nowMs, startedMs: Math.min(...answers.map(({ usage }) => usage.startedMs)) };
    const last = [...this.#shards.values()].map(withOffset).reduce(addMetrics);
    const total = withOffset({ last, offset: this.#retired });
    const processes = new Map(answers.map(({ process }) => [process.id, process]));
    return {
      ...total,
      usage: { ...total.usage, startedMs: this.#first.startedMs },
      // Omit a partial exposure: a failover report would take it for the whole risk.
      ...(answers.length < readings.length && { exposure: [] }),
      process: [...processes.values()].reduce((a, b) => ({ ...addFields(a, b), id: a.id })),
    };
  }

  #offsetOf(shard: number, reading: RegionMetrics): RegionMetrics | undefined {
    const { startedMs } = reading.usage;
    const known = this.#shards.get(shard);
    // The earlier counts of a shard that first answers late would look like a spike.
    if (known === undefined)
      return startedMs < (this.#first?.atMs ?? 0) ? countersOf(reading, -1) : undefined;
    return known.last.usage.startedMs === startedMs ? known.offset : countersOf(withOffset(known), 1);
  }
}

/** Gauges, and the lists of containers, ranges and peers, are those of the last reading. */
function withOffset({ last, offset }: ShardHistory): RegionMetrics {
  if (offset === undefined) return last;
  const { usage, peers, clockRefusals, pacedWrites } = addMetrics(last, offset);
  return {
    ...last,
    clockRefusals,
    pacedWrites,
    peers: last.peers.map((peer, place) => ({ ...peer, visibility: peers[place]?.visibility })),
    usage: {
      ...usage,
      containers: last.usage.containers.map((own, place) => {
        const sum = usage.containers[place] ?? own;
        return { ...sum, ranges: sum.ranges.slice(0, own.ranges.length) };
      }),
    },
  };
}

/** The reading with its counters multiplied by `sign`, and without the gauges of ranges. */
function countersOf(metrics: RegionMetrics, sign: 1 | -1): RegionMetrics {
  const { peers, usage } = metrics;
  const signed = <T extends object>(fields: T): T =>
    Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [name, typeof value === 'number' ? sign * value : value]),
    ) as T;
  const histogram = (one: HistogramSnapshot) => ({
    ...signed(one),
    counts: one.counts.map((n) => sign * n),
    fine: one.fine?.map((n) => sign * n),
  });
  return {
    ...signed(metrics),
    peers: peers.map((peer) => ({ ...peer, visibility: peer.visibility && histogram(peer.visibility) })),
    usage: {
      ...signed(usage),
      containers: usage.containers.map(({ rid, ranges }) => ({
        rid,
        ranges: ranges.map((range) => ({ ...signed(range), peak: 0, bytes: 0, items: 0 })),
      })),
      probes: usage.probes.map(signed),
    },
  };
}
