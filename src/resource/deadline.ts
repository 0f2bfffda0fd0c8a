/**
 * A stored time to live can be a fixed deadline, as for the rows of a global secondary index, which end with
 * their items. Such values lie above every number of seconds that a client can set.
 */
const DEADLINES_FROM = 2 ** 31;
/** The start of the year 10000. */
const SECONDS_MAX = 253_402_300_800;

/** The time to live that ends at this whole Unix second. */
export function ttlUntil(seconds: number): number {
  return DEADLINES_FROM + Math.min(SECONDS_MAX, Math.max(0, seconds));
}

/** In Unix milliseconds; undefined unless the time to live comes from `ttlUntil`. */
export function deadlineMsOf(ttl: number): number | undefined {
  return ttl < DEADLINES_FROM ? undefined : (ttl - DEADLINES_FROM) * 1000;
}
