const WINDOW_MS = 1000;
/** Burst capacity, as published: five minutes of unused throughput, spent at up to 3,000 RU/s. */
const BURST_SECONDS = 300;
const BURST_RATE_MAX = 3000;
/** `peak` looks this far back, which covers the interval between two samples of the monitor. */
const PEAK_SECONDS = 11;

/**
 * A fixed-window rate limiter. A charge is known only after its operation, so the last operation of a window
 * may overdraw it; the debt carries over to the following windows.
 */
export class Budget {
  /** Request units per second. */
  rate = 0;
  /** The number of operations refused so far. */
  throttled = 0;
  #startMs: number;
  #isEnforced = false;
  #allowsBurst = false;
  #used = 0;
  #debt = 0;
  #burstCredit = 0;
  #usedByHigh = 0;
  #usedByHighBefore = 0;
  /** The consumption of the latest complete windows. */
  #recent: number[] = [];

  constructor(nowMs: number) {
    this.#startMs = nowMs;
  }

  /** Takes effect in the current window. Consumption under more generous terms does not become debt. */
  provision(nowMs: number, terms: { rate: number; isEnforced: boolean; allowsBurst: boolean }): void {
    this.#advance(nowMs);
    const limitBefore = this.#isEnforced ? this.#limit : Number.POSITIVE_INFINITY;
    this.rate = terms.rate;
    this.#isEnforced = terms.isEnforced;
    this.#allowsBurst = terms.allowsBurst;
    if (terms.isEnforced && this.#limit < limitBefore)
      this.#debt = Math.min(this.#debt, this.#limit - this.#used);
  }

  /** 0 if an operation may start now; otherwise the time until a window has room, in milliseconds. */
  waitMs(nowMs: number, isLowPriority: boolean): number {
    this.#advance(nowMs);
    if (!this.#isEnforced) return 0;
    const spent = this.#debt + this.#used;
    // High-priority operations are expected to need as much as in the previous window.
    const reserved = isLowPriority ? Math.max(0, this.#usedByHighBefore - this.#usedByHigh) : 0;
    const excess = spent + reserved - this.#limit;
    if (excess < 0) return 0;
    // Once high-priority operations are refused, the whole next window is reserved for them.
    if (!isLowPriority) this.#usedByHigh = Math.max(this.#usedByHigh, this.#limit);
    const windows = 1 + Math.max(0, Math.floor((spent - this.#limit) / this.rate));
    return Math.ceil(this.#startMs + windows * WINDOW_MS - nowMs);
  }

  /** Negative `units` refund part of an estimate. */
  spend(nowMs: number, units: number, isLowPriority: boolean): void {
    this.#advance(nowMs);
    this.#used += units;
    if (!isLowPriority) this.#usedByHigh += units;
  }

  /** The highest consumption of any recent second. */
  peak(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(0, this.#used, ...this.#recent);
  }

  get #limit(): number {
    if (!this.#allowsBurst) return this.rate;
    return Math.max(this.rate, Math.min(BURST_RATE_MAX, this.rate + this.#burstCredit));
  }

  #advance(nowMs: number): void {
    if (nowMs - this.#startMs < WINDOW_MS) return;
    const windows = Math.floor((nowMs - this.#startMs) / WINDOW_MS);
    const spent = this.#isEnforced ? this.#debt + this.#used : 0;
    const burst = Math.max(0, Math.min(spent, this.#limit) - this.rate);
    const balance = windows * this.rate + burst - spent;
    this.#debt = Math.max(0, -balance);
    this.#burstCredit = Math.min(BURST_SECONDS * this.rate, this.#burstCredit - burst + Math.max(0, balance));
    const idle = new Array<number>(Math.min(windows - 1, PEAK_SECONDS)).fill(0);
    this.#recent = [...this.#recent, this.#used, ...idle].slice(-PEAK_SECONDS);
    this.#usedByHighBefore = windows === 1 ? this.#usedByHigh : 0;
    this.#usedByHigh = 0;
    this.#used = 0;
    this.#startMs += windows * WINDOW_MS;
  }
}
