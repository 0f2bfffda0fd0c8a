import { Histogram, type HistogramSnapshot } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { type DelaySample, ReturnDelay } from './return-delay.ts';

/** The histogram's bucket bounds in milliseconds. They include those that are published as probabilities. */
const BOUNDS_MS = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 60_000] as const;

/** A report that misses the round trip by more than this suggests that the link's delay has changed. */
const DEVIATION_MS_MAX = 50;
/** Such a report waits for the next delay sample, but no longer than this. */
const DEFERRAL_MS_MAX = 1_000;

/** The report of `count` writes arrived at `atMs`, which was `ms` after they became durable here. */
interface DeferredReport {
  readonly ms: number;
  readonly count: number;
  readonly atMs: number;
}

/**
 * How long after its acknowledgement here a write can be read in another region (t-visibility, Bailis et al.,
 * VLDB 2012): the time from its being durable here to the other region's report that it is durable there,
 * less the time that the report spent on links and in relaying regions.
 */
export class Visibility {
  readonly #nowMs: () => number;
  readonly #histograms = new Map<Origin, Histogram>();
  readonly #roundTripMs = new Map<Origin, number>();
  readonly #delays = new Map<Origin, ReturnDelay>();
  readonly #answeredAtMs = new Map<Origin, number>();
  readonly #deferred = new Map<Origin, DeferredReport[]>();

  /** `nowMs` reads the monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Records the timing of a heartbeat that `origin` has answered. */
  answered(origin: Origin, sample: DelaySample): void {
    const delay = this.#delays.get(origin) ?? new ReturnDelay();
    this.#delays.set(origin, delay);
    delay.add(sample);
    this.#answeredAtMs.set(origin, this.#nowMs());
    this.measured(origin, sample.roundTripMs);
    this.#addDeferred(origin);
  }

  /** Records the latest round trip to `origin`. */
  measured(origin: Origin, roundTripMs: number): void {
    this.#roundTripMs.set(origin, roundTripMs);
  }

  /** The estimated one-way delay of a direct message from `origin`. */
  wayMs(origin: Origin): number {
    return this.#delays.get(origin)?.ms ?? (this.#roundTripMs.get(origin) ?? 0) / 2;
  }

  /**
   * A report says that `origin` has `count` writes which became durable here `ms` ago. `relayedAgeMs` is the
   * age of a report that did not come directly.
   */
  note(origin: Origin, ms: number, count: number, relayedAgeMs?: number): void {
    const expectedMs = this.#delays.get(origin)?.roundTripMs ?? ms;
    const askedAtMs = (this.#answeredAtMs.get(origin) ?? 0) - expectedMs;
    const isSampledSince = askedAtMs > this.#nowMs() - ms;
    if (relayedAgeMs !== undefined || isSampledSince || Math.abs(ms - expectedMs) <= DEVIATION_MS_MAX) {
      this.#add(origin, ms - (relayedAgeMs ?? this.wayMs(origin)), count);
      return;
    }
    const deferred = this.#deferred.get(origin) ?? [];
    deferred.push({ ms, count, atMs: this.#nowMs() });
    this.#deferred.set(origin, deferred);
    this.#addDeferredIfLate(origin);
  }

  #addDeferredIfLate(origin: Origin): void {
    const oldest = this.#deferred.get(origin)?.[0];
    if (oldest !== undefined && this.#nowMs() - oldest.atMs > DEFERRAL_MS_MAX) this.#addDeferred(origin);
  }

  #addDeferred(origin: Origin): void {
    for (const { ms, count } of this.#deferred.get(origin) ?? [])
      this.#add(origin, ms - this.wayMs(origin), count);
    this.#deferred.delete(origin);
  }

  /** Whether every report has reached the histograms. */
  get isSettled(): boolean {
    for (const origin of this.#deferred.keys()) this.#addDeferredIfLate(origin);
    return this.#deferred.size === 0;
  }

  #add(origin: Origin, ms: number, count: number): void {
    let histogram = this.#histograms.get(origin);
    if (histogram === undefined) {
      histogram = new Histogram(BOUNDS_MS, { isFine: true });
      this.#histograms.set(origin, histogram);
    }
    histogram.add(Math.max(0, ms), count);
  }

  /**
   * A histogram of the writes that `origin` lacks, which `each` lists, by a lower bound of their visibility
   * delay. `relayMs` is how long relaying regions may hold back a report of `origin`.
   */
  missing(
    origin: Origin,
    relayMs: number,
    each: (tell: (ms: number, count: number) => void) => void,
  ): HistogramSnapshot {
    const histogram = new Histogram(BOUNDS_MS, { isFine: true });
    const reportDelayMs = this.wayMs(origin) + relayMs;
    const add = (ms: number, count: number): void => histogram.add(Math.max(0, ms - reportDelayMs), count);
    each(add);
    for (const { ms, count } of this.#deferred.get(origin) ?? []) add(ms, count);
    return histogram.snapshot();
  }

  roundTripMs(origin: Origin): number | undefined {
    return this.#roundTripMs.get(origin);
  }

  snapshot(origin: Origin): HistogramSnapshot | undefined {
    this.#addDeferredIfLate(origin);
    return this.#histograms.get(origin)?.snapshot();
  }
}
