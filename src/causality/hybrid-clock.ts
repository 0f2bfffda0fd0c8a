import type { Runtime } from '../runtime/index.ts';
import { type OnClockAhead, SKEW_MS_MIN } from './clock-skews.ts';
import { SPREAD_MS_MAX } from './peer-clocks.ts';

/**
 * Hybrid logical time (Kulkarni et al., OPODIS 2014) in one exact number: milliseconds since 2020-01-01
 * times 4096, plus a counter. It respects causality, stays near wall time, and fits until the year 2089.
 */
export type HybridTime = number;

const EPOCH_MS = Date.UTC(2020, 0, 1);
const COUNTS_PER_MS = 4096;

/** Wall-clock milliseconds (Unix) of a hybrid time. */
export function unixMs(time: HybridTime): number {
  return Math.floor(time / COUNTS_PER_MS) + EPOCH_MS;
}

/** The lowest hybrid time of a wall-clock millisecond. */
export function hybridTime(ms: number): HybridTime {
  return Math.max(0, Math.floor(ms) - EPOCH_MS) * COUNTS_PER_MS;
}

/**
 * The time of an entry's change number `place`. An entry takes one tick of the clock for each change, so that
 * change streams can tell its changes apart. The ticks of an entry span less than a millisecond.
 */
export function tickOf(entryTime: HybridTime, place: number): HybridTime {
  return entryTime + Math.min(place, COUNTS_PER_MS - 1);
}

/** One region's hybrid clock. Every reading is later than all earlier ones and than all times observed. */
export class HybridClock {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly #driftMsMax: number;
  readonly #onAhead: OnClockAhead | undefined;
  #last: HybridTime = 0;
  #refused = 0;

  /** `driftMsMax` is how far ahead of the local wall clock another region's time may pull this clock. */
  constructor(runtime: Pick<Runtime, 'nowMs'>, driftMsMax = SPREAD_MS_MAX, onAhead?: OnClockAhead) {
    this.#onAhead = onAhead;
    this.#runtime = runtime;
    this.#driftMsMax = driftMsMax;
  }

  now(): HybridTime {
    const nowMs = this.#runtime.nowMs();
    this.#last = Math.max(this.#last + 1, hybridTime(nowMs));
    this.#reportIfAhead(this.#last, nowMs);
    return this.#last;
  }

  #reportIfAhead(time: HybridTime, nowMs: number): void {
    const aheadMs = unixMs(time) - nowMs;
    if (aheadMs > SKEW_MS_MIN) this.#onAhead?.({ nowMs, aheadMs });
  }

  /**
   * Advances the clock past the time of another region's write. A time beyond the drift limit is ignored, so
   * that one region's wrong clock does not spread to all. Returns whether the time was within the limit.
   */
  observe(time: HybridTime): boolean {
    const nowMs = this.#runtime.nowMs();
    this.#reportIfAhead(time, nowMs);
    if (unixMs(time) > nowMs + this.#driftMsMax) {
      this.#refused++;
      return false;
    }
    this.#last = Math.max(this.#last, time);
    return true;
  }

  /** How many timestamps `observe` has ignored because they were too far ahead. */
  get refused(): number {
    return this.#refused;
  }

  /** Makes all later readings exceed `time`, which must be a time in the local log. */
  resumeAfter(time: HybridTime): void {
    this.#last = Math.max(this.#last, time);
  }
}
