import { assert } from '../base/index.ts';
import { type Origin, VersionVector } from './version-vector.ts';

/**
 * Causal stability: decides when a region may drop state that it keeps only for writes that have not arrived.
 *
 * A dot is *stable* at region R once every operation that can still reach R was made by a region that had
 * applied that dot (Wuu and Bernstein 1984; Baquero, Almeida and Shoker 2014). For each member m:
 *
 * 1. m has applied the dot. m's report says so; it is a row of the matrix clock.
 * 2. R has applied everything that was written before m made this report. Otherwise a write that m made
 *    *before* it applied the dot may still be in transit to R, since reports travel faster than logs.
 *
 * So a report takes effect only once R's own vector covers all of it. Covering m's own entry would be enough
 * for m's writes. Covering all of it also handles former members: whatever the members hold of a retired
 * origin, R then holds too. An effective report is replaced only by the next one that R covers, and newer
 * ones wait behind that. If R always waited for the newest, none would take effect under steady load.
 *
 * A report is valid only in the membership epoch in which it was made:
 * - When an origin retires, earlier reports may lack writes that arrived from it later. In the new epoch no
 *   region accepts operations from the retired origin itself, so new reports name all its surviving writes.
 * - When an origin is added, the others may already have collected whatever every earlier member covered. So
 *   the new region must not write until it covers what a member had in the new epoch, or its causal contexts
 *   could be too small. The code that admits a region to clients enforces that.
 */
export interface StabilityReport {
  readonly origin: Origin;
  /** The membership epoch in which `origin` made this report. */
  readonly epoch: number;
  /** The writes that are durable and applied at `origin`. Do not mutate it. */
  readonly applied: VersionVector;
}

/** The origins that replicate a partition. `epoch` rises with every change. */
export interface Membership {
  readonly epoch: number;
  readonly origins: readonly Origin[];
}

interface Row {
  /** The report in effect, which this region's own vector covers. */
  effective: StabilityReport | undefined;
  /** The next to become effective; kept until it does, so that steady load cannot starve it. */
  waiting: StabilityReport | undefined;
  newest: StabilityReport | undefined;
}

/** One region's knowledge of how far all replicas of one partition have advanced. */
export class StabilityTracker {
  readonly #self: Origin;
  #membership: Membership;
  readonly #rows = new Map<Origin, Row>();

  constructor(options: { self: Origin; membership: Membership }) {
    assert(options.membership.origins.includes(options.self), 'the tracking region is a member');
    this.#self = options.self;
    this.#membership = options.membership;
    this.#openRows();
  }

  /** Older or equal epochs are ignored. Stability starts anew: all members must report in the new epoch. */
  changeMembership(membership: Membership): void {
    if (membership.epoch <= this.#membership.epoch) return;
    this.#membership = membership;
    this.#rows.clear();
    this.#openRows();
  }

  /**
   * Takes a member's report, direct or relayed. Repeated and old reports are harmless. Those of other epochs
   * and of non-members are ignored.
   */
  observe(report: StabilityReport): void {
    const row = this.#rows.get(report.origin);
    if (row === undefined || report.epoch !== this.#membership.epoch) return;
    if (row.newest?.applied.coversAll(report.applied)) return;
    row.newest = report;
    row.waiting ??= report;
  }

  /**
   * The stable writes, given that this region has durably applied `applied`. Empty while some member has not
   * reported. Grows with `applied` within one epoch.
   */
  stable(applied: VersionVector): VersionVector {
    this.#promote(applied);
    let stable = applied.clone();
    for (const { effective } of this.#rows.values()) {
      if (effective === undefined) return new VersionVector();
      stable = stable.meet(effective.applied);
    }
    return stable;
  }

  /**
   * Whether every member has reported in this epoch, and `applied` covers those reports. It then also covers
   * all surviving writes of retired origins.
   */
  hasHeardAll(applied: VersionVector): boolean {
    this.#promote(applied);
    return [...this.#rows.values()].every(({ effective }) => effective !== undefined);
  }

  /** The reports to send to other regions: this region's own, and the newest known of every other member. */
  reports(applied: VersionVector): StabilityReport[] {
    const own = { origin: this.#self, epoch: this.#membership.epoch, applied: applied.clone() };
    return [...[...this.#rows.values()].flatMap(({ newest }) => newest ?? []), own];
  }

  #openRows(): void {
    for (const origin of this.#membership.origins) {
      if (origin === this.#self) continue;
      this.#rows.set(origin, { effective: undefined, waiting: undefined, newest: undefined });
    }
  }

  /** Puts into effect the waiting reports that `applied` covers. */
  #promote(applied: VersionVector): void {
    for (const row of this.#rows.values()) {
      while (row.waiting !== undefined && applied.coversAll(row.waiting.applied)) {
        row.effective = row.waiting;
        row.waiting = row.newest === row.effective ? undefined : row.newest;
      }
    }
  }
}
