/**
 * Operation times. The increment of a timestamp holds milliseconds (10 bits), a counter (10 bits) and the
 * origin of the region (11 bits), so a causally consistent read knows which region has the session's writes.
 */
import { Timestamp } from '../bson/index.ts';

const ORIGINS = 2 ** 11;
const STEPS_PER_MS = 2 ** 21;

export function timestampAt(unixMs: number, origin = 0): Timestamp {
  return new Timestamp(Math.floor(unixMs / 1000), Math.floor(unixMs % 1000) * STEPS_PER_MS + origin);
}

export function unixMsOf({ t, i }: Timestamp): number {
  return t * 1000 + Math.floor(i / STEPS_PER_MS);
}

export function originOf({ i }: Timestamp): number {
  return i % ORIGINS;
}

/**
 * The time for a reply. Drivers keep only the highest time, so it must exceed `seen` even if this clock is
 * behind.
 */
export function timestampAfter(seen: Timestamp | undefined, unixMs: number, origin: number): Timestamp {
  if (seen === undefined || unixMsOf(seen) < Math.floor(unixMs)) return timestampAt(unixMs, origin);
  const increment = seen.i - originOf(seen) + ORIGINS + origin;
  return increment < 1000 * STEPS_PER_MS
    ? new Timestamp(seen.t, increment)
    : new Timestamp((seen.t + 1) >>> 0, origin);
}
