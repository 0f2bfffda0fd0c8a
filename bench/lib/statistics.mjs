/** The value below which `share` of the values lie; NaN of nothing. */
export function percentile(values, share) {
  const sorted = Float64Array.from(values).sort();
  return sorted.length === 0
    ? Number.NaN
    : sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
}

export function median(values) {
  return percentile(values, 0.5);
}

/** How often the servers of a comparison take their turns. */
export const ROUNDS = 5;

export function spreadOf(values) {
  return { median: median(values), low: Math.min(...values), high: Math.max(...values) };
}
