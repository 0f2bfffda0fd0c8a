/**
 * The shape of a store, as immutable values.
 *
 * A store is a list of *sorted runs*, and a key's value is that of the newest run that has the key. A run is
 * a list of disjoint *file extents*, each the part of one file within a key range. So removing a range from a
 * run rewrites no file. Both a range deletion and a step of a compaction do just that.
 */
import { assert, compareBytes } from '../base/index.ts';
import type { RunFile } from './files/run-file.ts';

export interface KeyRange {
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
}

export interface Extent extends KeyRange {
  readonly file: RunFile;
  /** The file's size if the extent is the whole file, and otherwise a smaller estimate. */
  readonly bytes: number;
}

export interface SortedRun {
  /** The number of the oldest batch in it. */
  readonly id: number;
  /** In key order; never empty. */
  readonly extents: readonly Extent[];
  readonly bytes: number;
  /** The `prefixOf` each extent's `from` and `to`, in turn. They decide most comparisons of a lookup. */
  readonly prefixes: readonly number[];
}

/** Newest first. */
export type Runs = readonly SortedRun[];

export const ALL_KEYS: KeyRange = { from: Buffer.alloc(0), to: Buffer.alloc(8, 0xff) };

export function totalBytes(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function runOf(id: number, extents: readonly Extent[]): SortedRun {
  const prefixes: number[] = [];
  for (const { from, to } of extents) prefixes.push(prefixOf(from), prefixOf(to));
  return { id, extents, bytes: totalBytes(extents), prefixes };
}

/** The first six bytes as a number. Keys with different prefixes are ordered as their prefixes are. */
export function prefixOf(key: Uint8Array): number {
  let prefix = 0;
  for (let at = 0; at < 6; at++) prefix = 256 * prefix + (at < key.length ? (key[at] as number) : 0);
  return prefix;
}

/** The file of the extent that covers `key`, whose `prefixOf` is `prefix`. */
export function fileFor(
  { extents, prefixes }: SortedRun,
  key: Uint8Array,
  prefix: number,
): RunFile | undefined {
  let low = 0;
  let high = prefixes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    let order = (prefixes[middle] as number) - prefix;
    if (order === 0) {
      const { from, to } = extents[middle >>> 1] as Extent;
      order = compareBytes(middle % 2 === 0 ? from : to, key);
    }
    if (order <= 0) low = middle + 1;
    else high = middle;
  }
  return low % 2 === 1 ? extents[low >>> 1]?.file : undefined;
}

export function wholeFile(file: RunFile): Extent {
  const { from, to } = file.bounds();
  return { from, to, file, bytes: file.size };
}

/** The place of the first extent that ends after `key`. */
function seekExtent(extents: readonly Extent[], key: Uint8Array): number {
  let low = 0;
  let high = extents.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes((extents[middle] as Extent).to, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The places [first, end) of the extents that overlap a range. */
export function placesOf(extents: readonly Extent[], { from, to }: KeyRange): [first: number, end: number] {
  const first = seekExtent(extents, from);
  if (compareBytes(from, to) >= 0) return [first, first];
  const last = seekExtent(extents, to);
  return [first, compareBytes(extents[last]?.from ?? to, to) < 0 ? last + 1 : last];
}

export function intersection(a: KeyRange, b: KeyRange): KeyRange {
  return {
    from: compareBytes(a.from, b.from) >= 0 ? a.from : b.from,
    to: compareBytes(a.to, b.to) <= 0 ? a.to : b.to,
  };
}

export function overlaps(a: KeyRange, b: KeyRange): boolean {
  return compareBytes(a.from, b.to) < 0 && compareBytes(b.from, a.to) < 0;
}

/** The parts of `extents` within a range. Reads only index blocks, of the files at its two ends. */
export function within(extents: readonly Extent[], range: KeyRange): Extent[] {
  const found = extents.slice(...placesOf(extents, range));
  for (const place of found.length === 0 ? [] : [0, found.length - 1]) {
    const extent = found[place] as Extent;
    const { from, to } = intersection(extent, range);
    if (from !== extent.from || to !== extent.to)
      found[place] = { from, to, file: extent.file, bytes: extent.file.bytesIn(from, to) };
  }
  return found;
}

/** `extents` with `inner` in place of what they hold of `range`. */
export function spliced(
  extents: readonly Extent[],
  range: KeyRange,
  inner: readonly Extent[] = [],
): Extent[] {
  assert(compareBytes(range.from, range.to) < 0, 'a replaced range is not empty');
  return [
    ...within(extents, { from: ALL_KEYS.from, to: range.from }),
    ...inner,
    ...within(extents, { from: range.to, to: ALL_KEYS.to }),
  ];
}

/** A key range of the adjacent runs whose ids lie from `oldest` to `newest`. */
export interface Selection extends KeyRange {
  readonly oldest: number;
  readonly newest: number;
}

export function isSelected({ id }: SortedRun, { oldest, newest }: Selection): boolean {
  return id >= oldest && id <= newest;
}

/** Selects a range of `runs`, which must be adjacent. */
export function select(runs: Runs, { from, to }: KeyRange = ALL_KEYS): Selection {
  return { from, to, oldest: runs.at(-1)?.id ?? 0, newest: runs[0]?.id ?? 0 };
}

/** Removes the selection from its runs, and gives the oldest of them `output` in its place. */
export function replaced(runs: Runs, selection: Selection, output: readonly Extent[]): Runs {
  const heir = runs.findLast((run) => isSelected(run, selection));
  return runs.flatMap((run) => {
    if (!isSelected(run, selection)) return run;
    const extents = spliced(run.extents, selection, run === heir ? output : []);
    return extents.length === 0 ? [] : runOf(run.id, extents);
  });
}

export function filesOf(runs: Runs): Set<RunFile> {
  const files = new Set<RunFile>();
  for (const { extents } of runs) for (const { file } of extents) files.add(file);
  return files;
}
