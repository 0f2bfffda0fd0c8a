/** Causality tracking: version vectors, hybrid logical clocks and session tokens. */
export { type ClockSkew, joinSkews, type OnClockAhead, SKEW_MS_MIN } from './clock-skews.ts';
export { coveringToken } from './covering-token.ts';
export { HybridClock, type HybridTime, hybridTime, unixMs } from './hybrid-clock.ts';
export { formatMergedToken, withoutLanes } from './merged-token.ts';
export { type ClockReading, PeerClocks, READING_MS_MAX } from './peer-clocks.ts';
export {
  formatSessionToken,
  joinSessionTokens,
  parseSessionTokens,
  tokenVersion,
  withoutEarlierGenerations,
} from './session-token.ts';
export { type Membership, type StabilityReport, StabilityTracker } from './stability-tracker.ts';
export { compareDots, type Dot, ORIGIN_MAX, type Origin, sameDot, VersionVector } from './version-vector.ts';
