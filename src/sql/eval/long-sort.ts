/** A merge sort that can yield: pieces of a long list are sorted natively, then merged in pairs. */
import type { Steps } from '../../base/index.ts';

/** The elements processed between two yields; about ten times as many characters cost the same. */
export const PIECE = 4_096;

/** A sorted copy, in the default order of `sort`. */
export function* sortedTexts(texts: readonly string[]): Steps<readonly string[]> {
  const sorted: string[] = [];
  for (let at = 0; at < texts.length; at += PIECE) {
    for (const text of texts.slice(at, at + PIECE).sort()) sorted.push(text);
    yield;
  }
  return yield* mergedSteps(sorted, (length) => new Array<string>(length));
}

/** A copy in ascending order. No element may be NaN. */
export function* sortedNumbers(numbers: readonly number[]): Steps<Float64Array> {
  const sorted = Float64Array.from(numbers);
  for (let at = 0; at < sorted.length; at += PIECE) {
    sorted.subarray(at, at + PIECE).sort();
    yield;
  }
  return yield* mergedSteps(sorted, (length) => new Float64Array(length));
}

/** Sorts a list in which each `PIECE` of elements is already sorted. */
function* mergedSteps<List extends Float64Array | string[]>(
  pieces: List,
  make: (length: number) => List,
): Steps<List> {
  let from = pieces;
  for (let run = PIECE; run < from.length; run *= 2) {
    const merged = make(from.length);
    for (let at = 0; at < from.length; at += 2 * run) {
      let [a, b] = [at, Math.min(at + run, from.length)];
      const [middle, end] = [b, Math.min(at + 2 * run, from.length)];
      for (let to = at; to < end; to++) {
        const takesFirst = b >= end || (a < middle && isInOrder(from[a], from[b]));
        merged[to] = (takesFirst ? from[a++] : from[b++]) as string & number;
        if (to % PIECE === PIECE - 1) yield;
      }
    }
    from = merged;
  }
  return from;
}

function isInOrder(a: string | number | undefined, b: string | number | undefined): boolean {
  return (a as string) <= (b as string);
}
