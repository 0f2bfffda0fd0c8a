/** Gives each export of a counter or histogram its start time, and under delta temporality its increase. */
import type { HistogramSnapshot } from '../../base/index.ts';

type Total = number | HistogramSnapshot;

interface Interval {
  readonly startMs: number;
  readonly value: Total;
}

export class SeriesIntervals {
  readonly #isDelta: boolean;
  readonly #last = new Map<string, Interval & { readonly endMs: number }>();
  #exportedMs: number;

  constructor(isDelta: boolean, startMs: number) {
    this.#isDelta = isDelta;
    this.#exportedMs = startMs;
  }

  /** A total that has fallen began again since its last export, as after the restart of a region. */
  next(series: string, value: Total, endMs: number): Interval {
    const last = this.#last.get(series);
    const increase = last && increaseOf(last.value, value);
    const sinceMs = last?.endMs ?? this.#exportedMs;
    const startMs = last === undefined || increase === undefined ? sinceMs : last.startMs;
    this.#last.set(series, { startMs, endMs, value });
    return this.#isDelta ? { startMs: sinceMs, value: increase ?? value } : { startMs, value };
  }

  /** Ends an export, and forgets the series that have long been absent. */
  end(endMs: number): void {
    this.#exportedMs = endMs;
    for (const [series, last] of this.#last) if (endMs - last.endMs > 86_400_000) this.#last.delete(series);
  }
}

function increaseOf(before: Total, now: Total): Total | undefined {
  if (typeof now === 'number') return typeof before === 'number' && now >= before ? now - before : undefined;
  if (typeof before === 'number') return undefined;
  const counts = now.counts.map((count, at) => count - (before.counts[at] ?? 0));
  return counts.some((count) => count < 0) ? undefined : { ...now, counts, sum: now.sum - before.sum };
}
