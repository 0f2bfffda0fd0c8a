import { sortNumbersInTurns } from '../base/index.ts';
import type { ScanAccess } from './access.ts';
import type { ItemNumber, NumberCursor, QuerySource } from './source.ts';

/** The sorted numbers processed between two yields. */
const NUMBERS_PER_TURN = 16_384;

/** Item numbers in rising order, each once. Always close it. */
export type NumberStream = NumberCursor;

export const NO_NUMBERS: NumberStream = {
  next: () => Promise.resolve([]),
  close: () => Promise.resolve(),
};

/** A list that was gathered and sorted before. */
export class GatheredNumbers implements NumberStream {
  readonly #numbers: Float64Array;
  #place = 0;

  constructor(numbers: Float64Array) {
    this.#numbers = numbers;
  }

  next(count: number): Promise<ItemNumber[]> {
    const page = Array.from(this.#numbers.subarray(this.#place, this.#place + count));
    this.#place += page.length;
    return Promise.resolve(page);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** The numbers above `after` (-1 for all) that have one value. The index already stores them in order. */
export function pointNumbers(
  source: QuerySource,
  { pathId, range }: ScanAccess,
  after: ItemNumber,
): NumberStream {
  const seek = after < 0 ? {} : { after: { value: range.from, number: after } };
  return source.scanIndexNumbers({ pathId, range, ...seek });
}

/** Merges a few streams into one. */
export class MergedNumbers implements NumberStream {
  readonly #streams: readonly NumberStream[];
  readonly #heads: ItemNumber[][];
  readonly #places: number[];

  constructor(streams: readonly NumberStream[]) {
    this.#streams = streams;
    this.#heads = streams.map(() => []);
    this.#places = streams.map(() => 0);
  }

  async next(count: number): Promise<ItemNumber[]> {
    const merged: ItemNumber[] = [];
    while (merged.length < count) {
      let least = Number.POSITIVE_INFINITY;
      for (let i = 0; i < this.#streams.length; i++) {
        if (this.#head(i) === undefined) await this.#refill(i, count);
        least = Math.min(least, this.#head(i) ?? Number.POSITIVE_INFINITY);
      }
      if (least === Number.POSITIVE_INFINITY) break;
      merged.push(least);
      // Advance every stream that has this number, so that it appears only once.
      for (let i = 0; i < this.#streams.length; i++) {
        if (this.#head(i) === least) this.#places[i] = (this.#places[i] ?? 0) + 1;
      }
    }
    return merged;
  }

  #head(stream: number): ItemNumber | undefined {
    return this.#heads[stream]?.[this.#places[stream] ?? 0];
  }

  async #refill(stream: number, count: number): Promise<void> {
    // -1 marks a stream that has ended; asking it again would cost a needless read.
    if (this.#places[stream] === -1) return;
    const fetched = (await this.#streams[stream]?.next(count)) ?? [];
    this.#heads[stream] = fetched;
    this.#places[stream] = fetched.length === 0 ? -1 : 0;
  }

  async close(): Promise<void> {
    for (const stream of this.#streams) await stream.close();
  }
}

function isAscending(numbers: readonly ItemNumber[]): boolean {
  for (let at = 1; at < numbers.length; at++)
    if ((numbers[at - 1] as number) >= (numbers[at] as number)) return false;
  return true;
}

/** Sorts and removes duplicates. It awaits `turn` between steps. */
export async function sortDistinct(
  numbers: readonly ItemNumber[],
  turn: () => Promise<void>,
): Promise<Float64Array> {
  if (isAscending(numbers)) return new Float64Array(numbers);
  const sorted = await sortNumbersInTurns(new Float64Array(numbers), turn);
  let length = 0;
  for (let place = 0; place < sorted.length; place++) {
    const number = sorted[place] as number;
    if (length === 0 || sorted[length - 1] !== number) sorted[length++] = number;
    if (place % NUMBERS_PER_TURN === NUMBERS_PER_TURN - 1) await turn();
  }
  return sorted.subarray(0, length);
}

/** The numbers that both sorted lists have. */
export async function intersectSorted(
  a: Float64Array,
  b: Float64Array,
  turn: () => Promise<void>,
): Promise<Float64Array> {
  const common = new Float64Array(Math.min(a.length, b.length));
  let length = 0;
  let steps = 0;
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    const x = a[i] as number;
    const y = b[j] as number;
    if (x === y) common[length++] = x;
    if (x <= y) i++;
    if (y <= x) j++;
    if (++steps % NUMBERS_PER_TURN === 0) await turn();
  }
  return common.subarray(0, length);
}

/** The index of the first element at or after `from` that is not less than `number`. */
export function rankOf(numbers: Float64Array, number: ItemNumber, from: number): number {
  let low = from;
  let high = numbers.length;
  if (from > 0) {
    // Gallop: the numbers of a common value lie close together.
    let step = 1;
    for (; low + step < high && (numbers[low + step] as number) < number; step *= 2) low += step;
    high = Math.min(high, low + step + 1);
  }
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((numbers[middle] as number) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}
