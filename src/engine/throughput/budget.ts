import type { ThroughputBucket } from '../../resource/index.ts';

const WINDOW_MS = 1000;
/** Burst capacity, as published: five minutes of unused throughput, spent at up to 3,000 RU/s. */
const BURST_SECONDS = 300;
const BURST_RATE_MAX = 3000;
/** Debt beyond this is forgiven: the SDKs retry a throttled request for 30 s, and must outlast it. */
const DEBT_SECONDS_MAX = 20;
/** `peak` looks this far back, which covers the interval between two samples of the monitor. */
const PEAK_SECONDS = 11;

interface Terms {
  readonly rate: number;
  readonly isEnforced: boolean;
  readonly allowsBurst: boolean;
  readonly buckets?: readonly ThroughputBucket[] | undefined;
}

/**
 * A fixed-window rate limiter. A charge is known only after its operation, so the last operation of a window
 * may overdraw it; the debt carries over to the following windows.
 */
export class Budget {
  /** Request units per second, of which this shard may spend its `share`. */
  rate = 0;
  /** The number of operations refused so far. */
  throttled = 0;
  /** What the other shards that share the rate have spent in their last window. It counts only in `peak`. */
  usedElsewhere = 0;
  /** Called while over half of a partial share is spent, so that the share can grow in time. */
  onScarce: (() => void) | undefined;
  #share = 1;
  #startMs: number;
  #isEnforced = false;
  #allowsBurst = false;
  #used = 0;
  #usedBefore = 0;
  /** The start of the latest window that refused an operation. */
  #refusedInMs = Number.NEGATIVE_INFINITY;
  #debt = 0;
  #burstCredit = 0;
  #usedByHigh = 0;
  #usedByHighBefore = 0;
  /** The consumption of the latest complete windows. */
  #recent: number[] = [];
  /** By id, and the default one also under `undefined`. */
  #buckets: ReadonlyMap<number | undefined, Budget> | undefined;

  constructor(nowMs: number) {
    this.#startMs = nowMs;
  }

  /** Takes effect in the current window. Consumption under more generous terms does not become debt. */
  provision(nowMs: number, terms: Terms): void {
    this.#advance(nowMs);
    const limitBefore = this.#isEnforced ? this.#limit() : Number.POSITIVE_INFINITY;
    this.rate = terms.rate;
    this.#isEnforced = terms.isEnforced;
    this.#allowsBurst = terms.allowsBurst;
    if (terms.isEnforced && this.#limit() < limitBefore)
      this.#debt = Math.min(this.#debt, this.#limit() - this.#used);
    this.#buckets = terms.buckets?.length ? this.#provisionBuckets(nowMs, terms) : undefined;
  }

  #provisionBuckets(
    nowMs: number,
    { rate, isEnforced, buckets = [] }: Terms,
  ): Map<number | undefined, Budget> {
    const budgets = new Map<number | undefined, Budget>();
    for (const { id, maxThroughputPercentage, isDefaultBucket } of buckets) {
      const budget = this.bucket(id) ?? new Budget(this.#startMs);
      budget.provision(nowMs, {
        rate: (rate * maxThroughputPercentage) / 100,
        isEnforced,
        allowsBurst: false,
      });
      budgets.set(id, budget);
      if (isDefaultBucket) budgets.set(undefined, budget);
    }
    return budgets;
  }

  /** The part of this budget for the requests that name this throughput bucket, or none. */
  bucket(id: number | undefined): Budget | undefined {
    return this.#buckets?.get(id);
  }

  /** Above 0, and at most 1. */
  get share(): number {
    return this.#share;
  }

  /** Consumption beyond a lowered share becomes debt, since another shard now has that part of the rate. */
  resize(nowMs: number, share: number): void {
    this.#advance(nowMs);
    this.#share = share;
  }

  /** The last window's consumption, and the share that this and the last window called for. */
  demand(nowMs: number): { readonly used: number; readonly need: number } {
    this.#advance(nowMs);
    const units = Math.max(this.#usedBefore, this.#debt + this.#used);
    const wasRefused = this.#startMs - this.#refusedInMs < 2 * WINDOW_MS;
    return { used: this.#usedBefore, need: wasRefused ? 1 : units > 0 ? Math.min(1, units / this.rate) : 0 };
  }

  /** 0 if an operation may start now; otherwise the time until a window has room, in milliseconds. */
  waitMs(nowMs: number, isLowPriority: boolean): number {
    this.#advance(nowMs);
    if (!this.#isEnforced) return 0;
    const spent = this.#debt + this.#used;
    // High-priority operations are expected to need as much as in the previous window.
    const reserved = isLowPriority ? Math.max(0, this.#usedByHighBefore - this.#usedByHigh) : 0;
    const excess = spent + reserved - this.#limit();
    if (excess < 0) return 0;
    this.#refusedInMs = this.#startMs;
    if (this.#share < 1) this.onScarce?.();
    // Once high-priority operations are refused, the whole next window is reserved for them.
    if (!isLowPriority) this.#usedByHigh = Math.max(this.#usedByHigh, this.#limit());
    // By the whole rate, because a share grows while its shard is in debt.
    const windows = 1 + Math.max(0, Math.floor((spent - this.#limit()) / this.rate));
    return Math.ceil(this.#startMs + windows * WINDOW_MS - nowMs);
  }

  /** Negative `units` refund part of an estimate. */
  spend(nowMs: number, units: number, isLowPriority: boolean): void {
    this.#advance(nowMs);
    this.#used += units;
    if (this.#isEnforced)
      this.#debt = Math.min(this.#debt, this.#limit() + DEBT_SECONDS_MAX * this.rate - this.#used);
    if (!isLowPriority) this.#usedByHigh += units;
    if (this.#share < 1 && this.#isEnforced && this.#used > this.#limit() / 2) this.onScarce?.();
  }

  /** The highest consumption of any recent second. */
  peak(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(0, this.#used, ...this.#recent);
  }

  #limit(): number {
    const rate = this.rate * this.#share;
    if (!this.#allowsBurst) return rate;
    return Math.max(rate, Math.min(BURST_RATE_MAX * this.#share, rate + this.#burstCredit));
  }

  #advance(nowMs: number): void {
    if (nowMs - this.#startMs < WINDOW_MS) return;
    const windows = Math.floor((nowMs - this.#startMs) / WINDOW_MS);
    const rate = this.rate * this.#share;
    const spent = this.#isEnforced ? this.#debt + this.#used : 0;
    const burst = Math.max(0, Math.min(spent, this.#limit()) - rate);
    const balance = windows * rate + burst - spent;
    this.#debt = Math.max(0, -balance);
    this.#burstCredit = Math.min(BURST_SECONDS * rate, this.#burstCredit - burst + Math.max(0, balance));
    const idle = new Array<number>(Math.min(windows - 1, PEAK_SECONDS)).fill(0);
    this.#recent = [...this.#recent, this.#used + this.usedElsewhere, ...idle].slice(-PEAK_SECONDS);
    this.#usedBefore = windows === 1 ? this.#used : 0;
    this.#usedByHighBefore = windows === 1 ? this.#usedByHigh : 0;
    this.#usedByHigh = 0;
    this.#used = 0;
    this.#startMs += windows * WINDOW_MS;
  }
}
