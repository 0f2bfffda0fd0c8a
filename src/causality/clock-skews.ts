/** A time span in which write timestamps cannot be trusted, because two clocks differed. */
export interface ClockSkew {
  /** Unix milliseconds: the first reading of the slower clock, and the last of the faster one. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The largest difference that was seen. Readings arrive late, so the true one may be larger. */
  readonly differenceMs: number;
}

/** Called when another clock is `aheadMs` ahead of the local wall clock, which shows `nowMs`. */
export type OnClockAhead = (reading: { readonly nowMs: number; readonly aheadMs: number }) => void;

/** Synchronized clocks differ by less than this. */
export const SKEW_MS_MIN = 250;
const SKEWS_MAX = 100;

/** Disjoint spans, oldest first, that cover the given ones. The oldest are joined if there are too many. */
export function joinSkews(skews: readonly ClockSkew[]): ClockSkew[] {
  const joined: ClockSkew[] = [];
  for (const skew of skews.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    if (last === undefined || last.untilMs < skew.fromMs) joined.push(skew);
    else joined[joined.length - 1] = spanning(last, skew);
  }
  if (joined.length <= SKEWS_MAX) return joined;
  return [joined.slice(0, 1 - SKEWS_MAX).reduce(spanning), ...joined.slice(1 - SKEWS_MAX)];
}

function spanning(earlier: ClockSkew, later: ClockSkew): ClockSkew {
  return {
    fromMs: earlier.fromMs,
    untilMs: Math.max(earlier.untilMs, later.untilMs),
    differenceMs: Math.max(earlier.differenceMs, later.differenceMs),
  };
}
