/** Sets of sort keys, as ascending lists of disjoint half-open intervals. */
import type { KeyInterval } from '../../resource/index.ts';

export type KeyIntervals = readonly KeyInterval[];

export const ALL_KEYS: KeyIntervals = [['\x10', '\x21']];

/** Keys have no zero byte, so this interval holds exactly one. */
export const pointOf = (key: string): KeyInterval => [key, `${key}\0`];
export const isPoint = ([from, to]: KeyInterval): boolean => to === `${from}\0`;

/** The first text after all that start with `prefix`, which has a byte below FF. */
export function textAfter(prefix: string): string {
  let end = prefix.length - 1;
  while (prefix[end] === '\xff') end--;
  return prefix.slice(0, end) + String.fromCharCode(prefix.charCodeAt(end) + 1);
}

export function unionOf(intervals: KeyIntervals): KeyIntervals {
  const merged: KeyInterval[] = [];
  for (const [from, to] of intervals.toSorted((a, b) => (a[0] < b[0] ? -1 : Number(a[0] !== b[0])))) {
    const last = merged.at(-1);
    if (from >= to || (last !== undefined && to <= last[1])) continue;
    if (last !== undefined && from <= last[1]) merged[merged.length - 1] = [last[0], to];
    else merged.push([from, to]);
  }
  return merged;
}

export function intersectionOf(left: KeyIntervals, right: KeyIntervals): KeyIntervals {
  const common: KeyInterval[] = [];
  for (let l = 0, r = 0; l < left.length && r < right.length;) {
    const [a, b] = [left[l] as KeyInterval, right[r] as KeyInterval];
    const [from, to] = [a[0] > b[0] ? a[0] : b[0], a[1] < b[1] ? a[1] : b[1]];
    if (from < to) common.push([from, to]);
    if (a[1] < b[1]) l++;
    else r++;
  }
  return common;
}

export function complementOf(intervals: KeyIntervals): KeyIntervals {
  const [from, to] = ALL_KEYS[0] as KeyInterval;
  const edges = [from, ...intervals.flat(), to];
  const gaps = Array.from({ length: edges.length / 2 }, (_, at) => edges.slice(2 * at, 2 * at + 2));
  return (gaps as [string, string][]).filter(([low, high]) => low < high);
}

/** The index of the first interval that ends after `key`. */
export function placeOfKey(intervals: KeyIntervals, key: string): number {
  let low = 0;
  for (let high = intervals.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((intervals[middle] as KeyInterval)[1] <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function holdsKey(intervals: KeyIntervals, key: string): boolean {
  const interval = intervals[placeOfKey(intervals, key)];
  return interval !== undefined && interval[0] <= key;
}
