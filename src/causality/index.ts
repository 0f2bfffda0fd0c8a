/**
 * Causality tracking: version vectors, hybrid logical clocks, session tokens and causal stability.
 *
 * Regions share neither a log nor a reliable clock, yet they must agree on which write came after which. So
 * each write has a *dot*: its region's origin id, and a counter without gaps. A *version vector* holds the
 * highest counter of each origin, and thereby names a set of writes. Each write carries the vector that its
 * origin had applied, so any region can tell whether two writes are ordered or concurrent.
 *
 * - `hybrid-clock.ts` gives the timestamps that order concurrent writes. They respect causality and stay
 *   close to wall time. `peer-clocks.ts` corrects a wall clock that disagrees with most other regions.
 * - `session-token.ts` puts a version vector into the token format of Cosmos DB clients.
 * - `stability-tracker.ts` finds the writes that every future write will have seen, so that their merge state
 *   can be garbage-collected.
 *
 * Read `version-vector.ts` first, then `stability-tracker.ts`.
 */

export { type ClockSkew, joinSkews, type OnClockAhead, SKEW_MS_MIN } from './clock-skews.ts';
export { coveringToken } from './covering-token.ts';
export { HybridClock, type HybridTime, hybridTime, tickOf, unixMs } from './hybrid-clock.ts';
export { formatMergedToken, withoutLanes } from './merged-token.ts';
export { type ClockReading, PeerClocks, READING_MS_MAX, SPREAD_MS_MAX } from './peer-clocks.ts';
export {
  excessLsns,
  formatSessionToken,
  joinSessionTokens,
  parseSessionTokens,
  tokenVersion,
  withoutEarlierGenerations,
} from './session-token.ts';
export { type Membership, type StabilityReport, StabilityTracker } from './stability-tracker.ts';
export { compareDots, type Dot, ORIGIN_MAX, type Origin, sameDot, VersionVector } from './version-vector.ts';
