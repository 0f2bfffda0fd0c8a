/**
 * Reads the entries of a sorted index (MongoDB's kind) that lie within bounds, and seeks past the others.
 *
 * An entry is a section byte followed by one sort key for each indexed path (*key part*), held as a string of
 * bytes. `keyRangesOf` turns the bounds of the leading parts into ranges of entries: for an index on (a, b),
 * `a in (1, 2), b > 5` gives two ranges. Bounds after a part that is unbounded or a range cannot be expressed
 * so. `KeyWalk` checks those on each entry, and on a miss seeks to the next key that could match (an *edge*).
 * That is a skip scan.
 */
import { isPoint, type KeyIntervals, placeOfKey, type SortedIndex, textAfter } from '../index/index.ts';
import type { KeyInterval } from '../resource/index.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { IndexScope, ItemNumber, Posting, PostingCursor, QuerySource } from './source.ts';

export interface KeyEntry {
  readonly key: string;
  readonly number: ItemNumber;
}

/** Where a walk resumes: after an entry, or at a key boundary (an edge). `null` means that it has ended. */
export type WalkPosition = KeyEntry | string | null;

/** The index ranges that a walk reads. */
export interface KeyRanges {
  readonly pathId: Buffer;
  /** The intervals of stored entries, ascending. */
  readonly ranges: KeyIntervals;
  /** Set if the ranges also hold entries outside the bounds. */
  readonly check?:
    | { readonly index: SortedIndex; readonly stored: readonly (KeyIntervals | undefined)[] }
    | undefined;
}

/** The limit on the cross product of the parts' values. Further parts are matched by seeking instead. */
const RANGES_MAX = 1_024;
/**
 * A walk tries the open cursor's next entry in place of a seek. If that falls short, it seeks this often
 * first.
 */
const SEEKS_PER_STEP = 16;
/** Many ranges tend to lie close together, and a seek costs more than reading this many entries. */
const LONG_STEP = { rangesMin: 64, entries: 16 };
const BATCH_MAX = 1_024;
/**
 * In a walk of at least `min` ranges, a cursor spans up to `max` of them. The first entry in a gap then shows
 * where to seek to, so neither empty nor adjacent ranges need a cursor of their own.
 */
const SPANNED_RANGES = { min: 8, max: 1_024 };

/** The ranges of a section within `bounds`, which lists the sort keys of each part, or null for all. */
export function keyRangesOf(
  index: SortedIndex,
  section: string,
  bounds: readonly (KeyIntervals | null)[],
): KeyRanges {
  const stored = bounds.map((intervals, part) =>
    intervals ? index.storedIntervals(intervals, part) : undefined,
  );
  let prefixes = [section];
  let ranges: KeyInterval[] = [[section, textAfter(section)]];
  let part = 0;
  for (let intervals = bounds[0]; intervals; intervals = bounds[part]) {
    if (prefixes.length > 1 && prefixes.length * intervals.length > RANGES_MAX) break;
    const own = stored[part] as KeyIntervals;
    ranges = [];
    for (const prefix of prefixes) for (const [from, to] of own) ranges.push([prefix + from, prefix + to]);
    const points =
      bounds[part + 1] && intervals.every(isPoint)
        ? intervals.map(([key]) => index.stored(key, part)).sort()
        : [];
    stored[part++] = undefined;
    if (points.length === 0) break;
    prefixes = prefixes.flatMap((prefix) => points.map((point) => prefix + point));
  }
  return { pathId: index.id, ranges, check: stored.some(Boolean) ? { index, stored } : undefined };
}

export function scopeOfRange(pathId: Buffer, [from, to]: KeyInterval): IndexScope {
  return { pathId, range: { from: Buffer.from(from, 'latin1'), to: Buffer.from(to, 'latin1') } };
}

export interface WalkOptions extends KeyRanges {
  readonly source: QuerySource;
  readonly meter: PostingMeter;
  readonly reverse: boolean;
  readonly start: WalkPosition | undefined;
  /** Filters entries one by one. */
  readonly accepts?: ((key: string) => boolean) | undefined;
  /** For an unwanted entry, the edge to seek to; undefined for a wanted one. */
  readonly skips?: ((key: string) => string | undefined) | undefined;
  /** How many entries to read first; each further read doubles. */
  readonly firstBatch: number;
}

/** A skip scan over a sorted index. Always close it. */
export class KeyWalk {
  /** The next entry within bounds, once it has been read. */
  head: KeyEntry | undefined;
  /** Everything up to this position has been consumed. The head lies after it. */
  position: WalkPosition | undefined;
  readonly #options: WalkOptions;
  #cursor: PostingCursor | undefined;
  /** The edge at which the cursor ends. */
  #end = '';
  #isAtEnd = false;
  #postings: Posting[] = [];
  #place = 0;
  #batch: number;
  #seeksBeforeStep = 0;
  /** How many further ranges a cursor covers. */
  readonly #span: number;

  constructor(options: WalkOptions) {
    this.#options = options;
    this.position = options.start;
    this.#span = options.ranges.length < SPANNED_RANGES.min ? 0 : SPANNED_RANGES.max;
    this.#batch = (options.check ?? options.skips ?? this.#span > 0) ? 1 : options.firstBatch;
  }

  get isDone(): boolean {
    return this.position === null;
  }

  /** Reads up to `wanted` further entries. There may be no head afterwards. */
  async read(wanted: number): Promise<void> {
    const isSeeking = typeof this.position === 'string';
    // Where seeks have been short, the next entry of the open cursor costs less than a new cursor.
    const steps = isSeeking && this.#cursor !== undefined && this.#seeksBeforeStep-- <= 0;
    if (this.#isAtEnd || (isSeeking && !steps)) await this.close();
    const { position } = this;
    this.#cursor ??= this.#open();
    if (this.#cursor === undefined) return;
    const isLongStep = steps && this.#options.ranges.length >= LONG_STEP.rangesMin;
    const count = isLongStep ? LONG_STEP.entries : Math.max(1, Math.min(wanted, this.#batch));
    this.#batch = Math.min(BATCH_MAX, 2 * this.#batch);
    this.#postings = await this.#cursor.next(count);
    this.#place = 0;
    this.#isAtEnd = this.#postings.length < count;
    await this.#options.meter.read(this.#postings.length);
    this.#settle();
    if (steps && this.head === undefined && this.position === position)
      this.#seeksBeforeStep = SEEKS_PER_STEP;
  }

  /** Consumes the head; with `prefix`, also all entries that start with it. */
  advance(prefix?: string): void {
    this.position = this.head;
    if (prefix !== undefined) this.#seek(this.#options.reverse ? prefix : textAfter(prefix));
    this.#settle();
  }

  async close(): Promise<void> {
    const cursor = this.#cursor;
    this.#cursor = undefined;
    await cursor?.close();
  }

  #open(): PostingCursor | undefined {
    const { source, pathId, reverse } = this.#options;
    const { position } = this;
    const first = this.#rangeAhead();
    if (first === undefined) {
      this.position = null;
      return undefined;
    }
    const range = this.#span > 0 ? this.#spanFrom(first) : first;
    this.#end = range[reverse ? 0 : 1];
    const isInside =
      typeof position === 'object' && position && position.key >= range[0] && position.key < range[1];
    const after = isInside && {
      after: { value: Buffer.from(position.key, 'latin1'), number: position.number },
    };
    return source.scanIndex({ reverse, ...scopeOfRange(pathId, range), ...after });
  }

  #spanFrom([from, to]: KeyInterval): KeyInterval {
    const { ranges, reverse } = this.#options;
    const place = placeOfKey(ranges, from) + (reverse ? -this.#span : this.#span);
    const last = ranges[Math.max(0, Math.min(ranges.length - 1, place))] as KeyInterval;
    return reverse ? [last[0], to] : [from, last[1]];
  }

  /** Where the next range begins, if the entry lies in a gap between two. */
  #edgeOfGap(key: string): string | undefined {
    const { ranges, reverse } = this.#options;
    if (this.#span === 0) return undefined;
    const place = placeOfKey(ranges, key);
    const [from] = ranges[place] as KeyInterval;
    if (key >= from) return undefined;
    return reverse ? ranges[place - 1]?.[1] : from;
  }

  /** The unread part of the range in which the walk continues. */
  #rangeAhead(): KeyInterval | undefined {
    const { ranges, reverse } = this.#options;
    const { position } = this;
    if (position === null) return undefined;
    if (position === undefined) return ranges.at(reverse ? -1 : 0);
    const edge = typeof position === 'string' ? position : position.key + (reverse ? '\0' : '');
    const place = placeOfKey(ranges, edge);
    const range = ranges[place];
    if (!reverse) return range && [range[0] > edge ? range[0] : edge, range[1]];
    return range !== undefined && range[0] < edge ? [range[0], edge] : ranges[place - 1];
  }

  #seek(edge: string): void {
    this.position = edge;
    this.#batch = 1;
  }

  /** Finds the head among the entries that were read. */
  #settle(): void {
    const { reverse, accepts, skips } = this.#options;
    this.head = undefined;
    while (this.#place < this.#postings.length) {
      const { value, number } = this.#postings[this.#place++] as Posting;
      const key = value.toString('latin1');
      if (typeof this.position === 'string' && key < this.position !== reverse) continue;
      const edge = this.#edgeOfGap(key) ?? this.#edgeBeyond(key) ?? skips?.(key);
      if (edge !== undefined) this.#seek(edge);
      else if (accepts?.(key) === false) this.position = { key, number };
      else {
        this.head = { key, number };
        return;
      }
    }
    if (!this.#isAtEnd) return;
    if (typeof this.position !== 'string' || this.position < this.#end !== reverse) this.position = this.#end;
    if (this.#rangeAhead() === undefined) this.position = null;
  }

  /** Where the next entry within bounds may start; undefined if this one is within them. */
  #edgeBeyond(key: string): string | undefined {
    const { check, reverse } = this.#options;
    if (check === undefined) return undefined;
    let prefix = key.slice(0, 1);
    for (const [part, value] of check.index.split(key).entries()) {
      const intervals = check.stored[part];
      if (intervals !== undefined) {
        const place = placeOfKey(intervals, value);
        const next = intervals[place];
        if (next === undefined || value < next[0]) {
          if (reverse) return prefix + (intervals[place - 1]?.[1] ?? '');
          return next === undefined ? textAfter(prefix) : prefix + next[0];
        }
      }
      prefix += value;
    }
    return undefined;
  }
}
