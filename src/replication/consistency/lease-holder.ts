import type { Origin } from '../../causality/index.ts';

/** A lease as it comes. */
export interface Lease {
  /** By the holder's monotonic clock. */
  readonly askedAtMs: number;
  readonly leaseMs: number;
  /** Of the account, as its giver knew it: the terms on which it was given. */
  readonly revision: number;
}

/**
 * The read leases that a region holds, one from each region that takes writes. Regions hear of a change of
 * the account one after the other, so it is the giver's revision that tells old terms from new ones. Pure.
 */
export class LeaseHolder {
  /** Until when, by whoever gave it. */
  readonly #until = new Map<Origin, number>();
  #givers: readonly Origin[] = [];
  #revisionMin = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** The terms have changed: nothing counts that is given without knowing `revision`. */
  renounce(revision: number): void {
    this.#revisionMin = revision;
    this.#until.clear();
    this.#refresh();
  }

  /** From whom leases are needed: every other region that takes writes. None: always held. */
  need(givers: readonly Origin[], revision: number): void {
    const staying = this.#givers.filter((giver) => givers.includes(giver));
    if (staying.length < this.#givers.length) {
      // They answer for the writes of who has gone from now on; what they gave so far says nothing of those.
      this.#revisionMin = revision;
      for (const giver of staying) this.#until.set(giver, this.#untilMs);
    }
    this.#givers = givers;
    for (const origin of this.#until.keys()) if (!givers.includes(origin)) this.#until.delete(origin);
    this.#refresh();
  }

  take(giver: Origin, { askedAtMs, leaseMs, revision }: Lease): void {
    if (!this.#givers.includes(giver) || revision < this.#revisionMin) return;
    // An answer that was late must not shorten what a later one gave.
    this.#until.set(giver, Math.max(this.#until.get(giver) ?? Number.NEGATIVE_INFINITY, askedAtMs + leaseMs));
    this.#refresh();
  }

  #refresh(): void {
    let until = Number.POSITIVE_INFINITY;
    for (const giver of this.#givers) {
      until = Math.min(until, this.#until.get(giver) ?? Number.NEGATIVE_INFINITY);
    }
    this.#untilMs = until;
  }

  /** All leases are good until this moment; infinite when none is needed. */
  get untilMs(): number {
    return this.#untilMs;
  }
}
