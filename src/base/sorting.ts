/** Merge sorts that yield, for lists that are too long to sort without blocking the event loop. */
import { finishInTurns, type Steps } from './work-budget.ts';

/** Elements sorted or merged between two chances to yield, if a comparison is cheap. */
const SLICE = 512;
/** The same limit for plain numbers, which are much cheaper to compare. */
const NUMBERS_SLICE = 4_096;

/** A stable sort that awaits `turn` between slices, to yield to the event loop. */
export function sortInTurns<T>(
  list: T[],
  compare: (a: T, b: T) => number,
  turn: () => Promise<void>,
  slice = SLICE,
): Promise<T[]> {
  return finishInTurns(sortSteps(list, compare, slice), turn);
}

/** The same sort as a generator of steps. */
export function* sortSteps<T>(list: T[], compare: (a: T, b: T) => number, slice = SLICE): Steps<T[]> {
  if (list.length <= slice) return list.sort(compare);
  let runs: T[][] = [];
  for (let from = 0; from < list.length; from += slice) {
    runs.push(list.slice(from, from + slice).sort(compare));
    yield;
  }
  while (runs.length > 1) {
    const merged: T[][] = [];
    for (let i = 0; i < runs.length; i += 2) {
      const [a, b] = [runs[i] as T[], runs[i + 1]];
      merged.push(b === undefined ? a : yield* mergeSteps(a, b, compare, slice));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergeSteps<T>(
  a: readonly T[],
  b: readonly T[],
  compare: (a: T, b: T) => number,
  slice: number,
): Steps<T[]> {
  if (compare(a.at(-1) as T, b[0] as T) <= 0) {
    yield;
    return a.concat(b);
  }
  const merged: T[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const takesFirst = j >= b.length || (i < a.length && compare(a[i] as T, b[j] as T) <= 0);
    merged.push(takesFirst ? (a[i++] as T) : (b[j++] as T));
    if (merged.length % slice === 0) yield;
  }
  return merged;
}

/** Sorts numbers, awaiting `turn` between slices. The result is the input array or a new one. */
export function sortNumbersInTurns(numbers: Float64Array, turn: () => Promise<void>): Promise<Float64Array> {
  return finishInTurns(sortNumberSteps(numbers), turn);
}

/** The same sort as a generator of steps. No number may be NaN. */
export function* sortNumberSteps(numbers: Float64Array): Steps<Float64Array> {
  if (numbers.length <= NUMBERS_SLICE) return numbers.sort();
  let from = numbers;
  for (let at = 0; at < from.length; at += NUMBERS_SLICE) {
    from.subarray(at, at + NUMBERS_SLICE).sort();
    yield;
  }
  let to: Float64Array = new Float64Array(from.length);
  for (let width = NUMBERS_SLICE; width < from.length; width *= 2) {
    for (let at = 0; at < from.length; at += 2 * width) {
      yield* mergeNumbers(from, to, at, width);
    }
    [from, to] = [to, from];
  }
  return from;
}

/** Merges the sorted halves of `[at, at + 2 * width)` of `from` into the same range of `to`. */
function* mergeNumbers(from: Float64Array, to: Float64Array, at: number, width: number): Steps<void> {
  const middle = Math.min(from.length, at + width);
  const end = Math.min(from.length, at + 2 * width);
  let [i, j] = [at, middle];
  for (let place = at; place < end;) {
    const stop = Math.min(end, place + NUMBERS_SLICE);
    for (; place < stop; place++) {
      const takesFirst = j >= end || (i < middle && (from[i] as number) <= (from[j] as number));
      to[place] = (takesFirst ? from[i++] : from[j++]) as number;
    }
    yield;
  }
}
