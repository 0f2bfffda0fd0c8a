import type { Steps } from '../base/index.ts';
import { METRIC_NAMES, METRICS, type MetricName } from './catalogue.ts';
import type { Documents } from './files.ts';
import { merge, type Summary } from './summary.ts';

/** `labels` follow the order of the metric's dimensions. */
export type Row = readonly [labels: readonly string[], summary: Summary];
export type Samples = ReadonlyMap<MetricName, readonly Row[]>;

/** Each metric's rows as JSON text, which takes a fraction of the memory of objects. */
type Interval = Partial<Record<MetricName, string>>;

const INTERVALS_PER_FILE = 60;
/** Beyond this size, the oldest intervals lose their per-container metrics. SLA metrics stay. */
const DETAIL_BYTES_MAX = 2 << 20;
const DETAILS = METRIC_NAMES.filter((name) => METRICS[name].dimensions.includes('CollectionName'));

/** The history at one resolution. */
export class Tier {
  readonly stepMs: number;
  readonly retentionMs: number;
  /** By start time in Unix milliseconds. */
  readonly #intervals = new Map<number, Interval>();
  readonly #dirtyFiles = new Set<string>();
  /** Per-container metrics before this time have been evicted. */
  #detailsFromMs = 0;

  constructor(stepMs: number, retentionMs: number) {
    this.stepMs = stepMs;
    this.retentionMs = retentionMs;
  }

  *add(nowMs: number, samples: Samples): Steps<void> {
    const startMs = nowMs - (nowMs % this.stepMs);
    if (!this.#intervals.has(startMs)) this.#evict(startMs);
    const interval = this.#intervals.get(startMs) ?? {};
    for (const [name, rows] of samples) {
      const merged = new Map<string, Row>();
      for (const [labels, summary] of [...rowsOf(interval, name), ...rows]) {
        const key = JSON.stringify(labels);
        merged.set(key, [labels, merge(merged.get(key)?.[1], summary)]);
      }
      interval[name] = JSON.stringify([...merged.values()]);
      yield;
    }
    this.#intervals.set(startMs, interval);
    this.#dirtyFiles.add(this.#fileOf(startMs));
  }

  get firstMs(): number {
    return Math.min(...this.#intervals.keys());
  }

  /** Whether nothing of the metric since `fromMs` has been evicted. */
  covers(name: MetricName, fromMs: number, nowMs: number): boolean {
    return nowMs - fromMs <= this.retentionMs && (fromMs >= this.#detailsFromMs || !DETAILS.includes(name));
  }

  /** The metric's rows in each interval that overlaps the span. */
  *read(name: MetricName, fromMs: number, toMs: number): Iterable<[startMs: number, rows: Row[]]> {
    for (const [startMs, interval] of this.#intervals) {
      if (startMs + this.stepMs > fromMs && startMs < toMs) yield [startMs, rowsOf(interval, name)];
    }
  }

  async load(files: Documents): Promise<void> {
    const pattern = new RegExp(`^history-${this.stepMs / 1000}s-\\d+$`);
    for (const name of (await files.list()).filter((one) => pattern.test(one))) {
      const stored = await files.read<{ detailsFromMs: number; intervals: [number, Interval][] }>(name);
      if (stored === undefined) this.#dirtyFiles.add(name);
      this.#detailsFromMs = Math.max(this.#detailsFromMs, stored?.detailsFromMs ?? 0);
      for (const [startMs, interval] of stored?.intervals ?? []) this.#intervals.set(startMs, interval);
    }
  }

  /** Must not overlap with `add`. */
  async save(files: Documents): Promise<void> {
    for (const name of this.#dirtyFiles) {
      const intervals = [...this.#intervals].filter(([startMs]) => this.#fileOf(startMs) === name);
      if (intervals.length === 0) await files.remove(name);
      else await files.write(name, { detailsFromMs: this.#detailsFromMs, intervals });
      this.#dirtyFiles.delete(name);
    }
  }

  #evict(nowMs: number): void {
    let detailBytes = 0;
    for (const [startMs, interval] of [...this.#intervals].sort(([a], [b]) => b - a)) {
      const bytes = DETAILS.reduce((sum, name) => sum + (interval[name]?.length ?? 0), 0);
      if (nowMs - startMs > this.retentionMs) {
        this.#intervals.delete(startMs);
        this.#dirtyFiles.add(this.#fileOf(startMs));
      } else if (bytes > 0 && detailBytes > DETAIL_BYTES_MAX) {
        for (const name of DETAILS) delete interval[name];
        this.#detailsFromMs = Math.max(this.#detailsFromMs, startMs + this.stepMs);
        this.#dirtyFiles.add(this.#fileOf(startMs));
      }
      detailBytes += bytes;
    }
  }

  #fileOf(startMs: number): string {
    return `history-${this.stepMs / 1000}s-${Math.floor(startMs / this.stepMs / INTERVALS_PER_FILE)}`;
  }
}

function rowsOf(interval: Interval, name: MetricName): Row[] {
  return JSON.parse(interval[name] ?? '[]');
}
