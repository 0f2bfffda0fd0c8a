/**
 * The stored items that lack a path. The index has no postings for them, so they are the difference between
 * the list of all items and the postings of the path. The index is a sum of immutable runs, so that
 * difference is computed once per run and cached: after a flush, a query reads only the new run.
 */
import { sortNumbersInTurns } from '../../base/index.ts';
import type { TermRange } from '../../index/index.ts';
import { type ItemNumber, type NumberCursor, rankOf } from '../../scan/index.ts';
import type { IndexReader, RunPostings } from './index-reader.ts';
import { ALL_RANGE } from './index-runs.ts';
import type { Passing } from './source-cursors.ts';

const NUMBERS_PER_TURN = 4_096;

/** Sorted numbers that a run adds to the missing items (`sign` 1) or removes from them (-1). */
interface Lane {
  readonly numbers: Float64Array;
  readonly sign: number;
  at: number;
}

export interface MissingScan {
  /** The terms of all defined values of the path. */
  readonly defined: TermRange;
  readonly reverse: boolean;
  readonly after: ItemNumber | undefined;
}

/** Item numbers in the direction of the scan. Reads nothing before the first call of `next`. */
export class MissingItems implements NumberCursor {
  readonly #reader: IndexReader;
  readonly #scan: MissingScan;
  readonly #passing: Passing;
  #lanes: Lane[] | undefined;

  constructor(reader: IndexReader, scan: MissingScan, passing: Passing) {
    this.#reader = reader;
    this.#scan = scan;
    this.#passing = passing;
  }

  async next(count: number): Promise<ItemNumber[]> {
    this.#lanes ??= await this.#open();
    const step = this.#scan.reverse ? -1 : 1;
    const found: ItemNumber[] = [];
    for (let passed = 1; found.length < count; passed++) {
      const number = firstOf(this.#lanes, step);
      if (number === undefined) break;
      let sum = 0;
      for (const lane of this.#lanes)
        for (; lane.numbers[lane.at] === number; lane.at += step) sum += lane.sign;
      if (sum > 0 && !this.#passing.hidden.has(number)) found.push(number);
      if (passed % NUMBERS_PER_TURN === 0) await this.#passing.turn();
    }
    return found;
  }

  async #open(): Promise<Lane[]> {
    const reader = this.#reader;
    const { defined, reverse, after = reverse ? Number.POSITIVE_INFINITY : -1 } = this.#scan;
    // Usually every item has the path, which the counts of the blocks prove.
    const itemCount = await reader.count(ALL_RANGE.from, ALL_RANGE.to);
    if (itemCount === (await reader.count(defined.from, defined.to))) return [];
    const differences = await reader.derive(`missing ${defined.from}`, (postings) =>
      differenceOf(postings, defined, this.#passing.turn),
    );
    const lane = (numbers: Float64Array, sign: number): Lane => {
      const at = reverse ? rankOf(numbers, after, 0) - 1 : rankOf(numbers, after + 1, 0);
      return { numbers, sign, at };
    };
    return differences.flatMap((bytes) => {
      const packed = new Float64Array(bytes.buffer);
      const end = 1 + (packed[0] as number);
      return [lane(packed.subarray(1, end), 1), lane(packed.subarray(end), -1)];
    });
  }

  async close(): Promise<void> {}
}

function firstOf(lanes: readonly Lane[], step: number): ItemNumber | undefined {
  let first: ItemNumber | undefined;
  for (const { numbers, at } of lanes) {
    const head = numbers[at];
    if (head !== undefined && (first === undefined || step * (head - first) < 0)) first = head;
  }
  return first;
}

/** One run's lanes as doubles: the count of added numbers, those numbers, and the removed ones. */
async function differenceOf(
  postings: RunPostings,
  defined: TermRange,
  turn: Passing['turn'],
): Promise<Buffer> {
  const plus: ItemNumber[] = [];
  const minus: ItemNumber[] = [];
  await postings(ALL_RANGE, { added: plus, removed: minus }, turn);
  await postings(defined, { added: minus, removed: plus }, turn);
  const added = await sortNumbersInTurns(new Float64Array(plus), turn);
  const removed = await sortNumbersInTurns(new Float64Array(minus), turn);
  let [addedCount, removedCount] = [0, 0];
  for (let i = 0, j = 0, passed = 1; i < added.length || j < removed.length; passed++) {
    const a = added[i] ?? Number.POSITIVE_INFINITY;
    const b = removed[j] ?? Number.POSITIVE_INFINITY;
    if (a < b) added[addedCount++] = a;
    if (b < a) removed[removedCount++] = b;
    if (a <= b) i++;
    if (b <= a) j++;
    if (passed % NUMBERS_PER_TURN === 0) await turn();
  }
  const packed = new Float64Array(1 + addedCount + removedCount);
  packed[0] = addedCount;
  packed.set(added.subarray(0, addedCount), 1);
  packed.set(removed.subarray(0, removedCount), 1 + addedCount);
  return Buffer.from(packed.buffer);
}
