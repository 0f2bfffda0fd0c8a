/**
 * Upper bounds for percentiles: 0, then 0.001 to almost 10^10 in steps of at most 10 %. They include 1, 2 and
 * 5 times each power of ten. Stored metrics refer to them by index, so they must not change.
 */
export const FINE_BOUNDS: readonly number[] = fineBounds();

function fineBounds(): number[] {
  const bounds = [0];
  for (let exponent = -4; exponent <= 8; exponent++) {
    for (let digits = 10; digits < 100; digits += digits < 20 ? 1 : digits < 50 ? 2 : 5)
      bounds.push(Number(`${digits}e${exponent}`));
  }
  return bounds;
}

function fineIndexOf(value: number): number {
  let low = 0;
  let high = FINE_BOUNDS.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (value > (FINE_BOUNDS[middle] ?? 0)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** `a + factor * b` for each bucket. The shorter list continues with zeros. */
export function addCounts(a: readonly number[], b: readonly number[], factor = 1): number[] {
  const sums: number[] = [];
  for (let index = 0; index < a.length || index < b.length; index++)
    sums.push((a[index] ?? 0) + factor * (b[index] ?? 0));
  return sums;
}

/** Counts values in buckets with given upper bounds. A last bucket takes the values above all bounds. */
export class Histogram {
  readonly bounds: readonly number[];
  readonly #counts: number[];
  readonly #fine: number[] | undefined;
  #sum = 0;
  #count = 0;

  /** `bounds` must ascend. A value belongs to the first bound that it does not exceed. */
  constructor(bounds: readonly number[], { isFine = false }: { readonly isFine?: boolean } = {}) {
    this.#fine = isFine ? [] : undefined;
    this.bounds = bounds;
    this.#counts = new Array<number>(bounds.length + 1).fill(0);
  }

  /** Records `count` occurrences of the value. */
  add(value: number, count = 1): void {
    const { bounds } = this;
    let place = 0;
    while (place < bounds.length && value > (bounds[place] ?? 0)) place++;
    this.#counts[place] = (this.#counts[place] ?? 0) + count;
    this.#sum += value * count;
    this.#count += count;
    if (this.#fine === undefined) return;
    const index = fineIndexOf(value);
    while (this.#fine.length <= index) this.#fine.push(0);
    this.#fine[index] = (this.#fine[index] ?? 0) + count;
  }

  get count(): number {
    return this.#count;
  }

  /** Plain data, for other processes. */
  snapshot(): HistogramSnapshot {
    return { bounds: this.bounds, counts: [...this.#counts], sum: this.#sum, fine: this.#fine?.slice() };
  }
}

export interface HistogramSnapshot {
  readonly bounds: readonly number[];
  /** One count for each bound, and a last one for larger values. The counts are not cumulative. */
  readonly counts: readonly number[];
  readonly sum: number;
  /** The same values by `FINE_BOUNDS`, up to the highest. Absent without `isFine`. */
  readonly fine?: readonly number[] | undefined;
}
