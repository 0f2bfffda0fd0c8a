import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';

/** A read lease as its holder receives it. */
export interface Lease {
  /** When the holder requested it, by the holder's monotonic clock. */
  readonly askedAtMs: number;
  readonly leaseMs: number;
  /** The account revision that the giver knew, which identifies the lease's terms. */
  readonly revision: number;
}

/**
 * The read leases that a region holds, one from each write region. Regions learn of an account change at
 * different times, so the giver's revision tells old terms from new ones. Pure.
 */
export class LeaseHolder {
  /** The expiry time of each giver's lease. */
  readonly #until = new Map<Origin, number>();
  #givers: readonly Origin[] = [];
  #revisionMin = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** Drops all leases after a change of terms, and refuses any granted under an earlier revision. */
  renounce(revision: number): void {
    this.#revisionMin = revision;
    this.#until.clear();
    this.#refresh();
  }

  /** Sets the regions from which leases are needed: all other write regions. With none, the lease is held. */
  need(givers: readonly Origin[], revision: number): void {
    const staying = this.#givers.filter((giver) => givers.includes(giver));
    if (staying.length < this.#givers.length) {
      // The remaining givers now vouch for the departed region's writes, which their earlier leases ignore.
      this.#revisionMin = revision;
      for (const giver of staying) this.#until.set(giver, this.#untilMs);
    }
    this.#givers = givers;
    for (const origin of this.#until.keys()) if (!givers.includes(origin)) this.#until.delete(origin);
    this.#refresh();
  }

  take(giver: Origin, { askedAtMs, leaseMs, revision }: Lease): void {
    if (!this.#givers.includes(giver) || revision < this.#revisionMin) return;
    // A delayed answer must not shorten the lease that a newer one granted.
    this.#until.set(giver, Math.max(this.#until.get(giver) ?? Number.NEGATIVE_INFINITY, askedAtMs + leaseMs));
    this.#refresh();
  }

  #refresh(): void {
    assert(this.#until.size <= this.#givers.length, 'leases are kept only from the current givers');
    let until = Number.POSITIVE_INFINITY;
    for (const giver of this.#givers) {
      until = Math.min(until, this.#until.get(giver) ?? Number.NEGATIVE_INFINITY);
    }
    this.#untilMs = until;
  }

  /** The time until which all needed leases are valid; infinite if none is needed. */
  get untilMs(): number {
    return this.#untilMs;
  }
}
