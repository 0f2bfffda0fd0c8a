import { foldedRegionName } from '../account/index.ts';
import { finish, type Steps } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { METRICS, type MetricName, oneOf } from './catalogue.ts';
import type { Documents } from './files.ts';
import { merge, type Summary, stack } from './summary.ts';
import { type Samples, Tier } from './tier.ts';

export const SAMPLE_MS = 10_000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
export const RETENTION_MS = 35 * DAY_MS;
const POINTS_MAX = 50_000;

/** Values by dimension name. Case is ignored, and so are spaces in regions; `*` matches every value. */
export type Dimensions = Readonly<Record<string, readonly string[]>>;

/** In Unix milliseconds; `toMs` is exclusive. */
export interface TimeSpan {
  readonly fromMs: number;
  readonly toMs: number;
  /** The width of a point; absent if only the whole span matters. */
  readonly stepMs?: number;
}

export interface MetricQuery extends TimeSpan {
  readonly dimensions?: Dimensions | undefined;
  readonly excluded?: Dimensions | undefined;
  /** Gives one series for each combination of values of these dimensions. */
  readonly splitBy?: readonly string[];
  /** Leaves out the provisional values; see `History.add`. */
  readonly isFinalOnly?: boolean;
}

export interface Series {
  /** The values of `splitBy`. */
  readonly labels: readonly string[];
  readonly whole: Summary;
  /** By start time; only points with data. */
  readonly points: Map<number, Summary>;
}

/** The bounded history of an account's metrics, at three resolutions. */
export class History {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly #coarsest = new Tier(HOUR_MS, RETENTION_MS);
  /** Each keeps a little more than an hour or a day, so that a query for the last hour or day fits. */
  readonly #tiers = [
    new Tier(SAMPLE_MS, HOUR_MS + MINUTE_MS),
    new Tier(MINUTE_MS, DAY_MS + HOUR_MS),
    this.#coarsest,
  ];
  #provisional: { readonly atMs: number; readonly samples: Samples } = { atMs: 0, samples: new Map() };

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime;
  }

  /** `provisional` values are still growing. They are not stored, and count only until the next call. */
  *add(samples: Samples, provisional: Samples = new Map(), atMs = this.#runtime.nowMs()): Steps<void> {
    this.#provisional = { atMs, samples: provisional };
    for (const tier of this.#tiers) yield* tier.add(atMs, samples);
  }

  /** The span from `lengthMs` ago up to and including now. */
  last(lengthMs: number): TimeSpan {
    const toMs = this.#runtime.nowMs() + 1;
    return { fromMs: toMs - lengthMs, toMs };
  }

  /**
   * The two spans of `lengthMs`, rounded to whole intervals, that are nearest to now: the one that has
   * ended, and the one that ends with the running interval.
   */
  windows(lengthMs: number): [ended: TimeSpan, running: TimeSpan] {
    const endedMs = Math.floor(this.#runtime.nowMs() / SAMPLE_MS) * SAMPLE_MS;
    const until = (toMs: number) => ({ fromMs: toMs - Math.round(lengthMs / SAMPLE_MS) * SAMPLE_MS, toMs });
    return [until(endedMs), until(endedMs + SAMPLE_MS)];
  }

  /** The start of the oldest interval at the resolution of a query from `fromMs`; infinite without any. */
  firstMs(name: MetricName, fromMs: number): number {
    return this.#tierFor(name, fromMs).firstMs;
  }

  #tierFor(name: MetricName, fromMs: number): Tier {
    return this.#tiers.find((one) => one.covers(name, fromMs, this.#runtime.nowMs())) ?? this.#coarsest;
  }

  /** Uses the finest resolution that covers the span. @throws DatabaseError for an unknown dimension. */
  query(name: MetricName, query: MetricQuery): Series[] {
    return finish(this.querySteps(name, query));
  }

  /** Like `query`, but yields after each interval. */
  *querySteps(name: MetricName, query: MetricQuery): Steps<Series[]> {
    const { fromMs, toMs, stepMs } = query;
    const tier = this.#tierFor(name, fromMs);
    const included = matchers(name, query.dimensions);
    const excluded = matchers(name, query.excluded);
    const columns = (query.splitBy ?? []).map((dimension) => columnOf(name, dimension));
    const combine = METRICS[name].kind === 'size' ? stack : merge;
    const found = new Map<string, Series>();
    const { atMs, samples } = this.#provisional;
    for (const [startMs, rows] of tier.read(name, fromMs, toMs)) {
      if (startMs === atMs - (atMs % tier.stepMs) && !query.isFinalOnly)
        rows.push(...(samples.get(name) ?? []));
      const groups = new Map<string, Summary>();
      for (const [labels, summary] of rows) {
        if (!included.every((matches) => matches(labels)) || excluded.some((matches) => matches(labels)))
          continue;
        const key = JSON.stringify(columns.map((column) => labels[column]));
        groups.set(key, combine(groups.get(key), summary));
      }
      for (const [key, summary] of groups) {
        const { labels = JSON.parse(key), whole, points = new Map() } = found.get(key) ?? {};
        if (stepMs !== undefined) {
          const pointMs = Math.floor(Math.max(startMs, fromMs) / stepMs) * stepMs;
          points.set(pointMs, merge(points.get(pointMs), summary));
        }
        found.set(key, { labels, whole: merge(whole, summary), points });
      }
      yield;
    }
    return [...found.values()];
  }

  async load(files: Documents): Promise<void> {
    for (const tier of this.#tiers) await tier.load(files);
  }

  async save(files: Documents): Promise<void> {
    for (const tier of this.#tiers) await tier.save(files);
  }
}

/** The start times of the span's points. @throws DatabaseError `BadRequest` for too many. */
export function pointTimes({ fromMs, toMs, stepMs }: Required<TimeSpan>, seriesCount = 1): number[] {
  const firstMs = Math.floor(fromMs / stepMs) * stepMs;
  const length = Math.ceil((toMs - firstMs) / stepMs);
  if (length * Math.max(1, seriesCount) <= POINTS_MAX)
    return Array.from({ length }, (_, index) => firstMs + index * stepMs);
  throw new DatabaseError('BadRequest', `A metric has at most ${POINTS_MAX} points; use a longer interval.`);
}

function columnOf(name: MetricName, dimension: string): number {
  const { dimensions } = METRICS[name];
  return dimensions.indexOf(oneOf(dimensions, dimension, `dimension of ${name}`));
}

function matchers(name: MetricName, dimensions: Dimensions = {}) {
  return Object.entries(dimensions).map(([dimension, values]) => {
    const column = columnOf(name, dimension);
    const fold = /region$/i.test(dimension) ? foldedRegionName : (value: string) => value.toLowerCase();
    const wanted = new Set(values.map(fold));
    return (labels: readonly string[]) => wanted.has('*') || wanted.has(fold(labels[column] ?? ''));
  });
}
