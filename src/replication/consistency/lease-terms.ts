/**
 * The terms of read leases. A write region waits for each lease holder: on every write at Strong, and at the
 * staleness bound at BoundedStaleness. So a lease must expire for its holder before the giver stops waiting,
 * whatever the two clocks do.
 *
 * The holder counts from when it asked, and the giver from the later time when it answered, each on its own
 * monotonic clock. No clock reading is ever compared with another machine's.
 */

/** Length of a Strong lease, by the holder's clock. */
export const STRONG_LEASE_MS = 2_000;

/** The assumed maximum drift between the monotonic clocks of two machines, as a fraction. */
const DRIFT_MAX = 0.02;

/** For how long the giver of a lease must assume that it is held, by its own clock. */
export function assumedMs(leaseMs: number): number {
  return (leaseMs * (1 + DRIFT_MAX)) / (1 - DRIFT_MAX);
}

/**
 * The length of a lease for a region whose oldest missing write has the age `ageMs` (0 if it lacks none), if
 * it must never lack one older than `boundMs` while it reads. At most half the bound, so that removing the
 * region from the account need not wait for the whole bound.
 */
export function boundedLeaseMs(ageMs: number, boundMs: number): number {
  return Math.max(0, Math.min(boundMs / 2, (boundMs - ageMs) * (1 - 2 * DRIFT_MAX)));
}
