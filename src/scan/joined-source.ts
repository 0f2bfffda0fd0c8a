import type { Sieve } from '../base/index.ts';
import type { CompositeIndex, Coverage, Indexer, PathSegment } from '../index/index.ts';
import { ShiftedSource } from './shifted-source.ts';
import type {
  Cursor,
  Estimate,
  IndexScope,
  ItemNumber,
  Nearest,
  NearestRequest,
  NumberCursor,
  Posting,
  PostingCursor,
  QuerySource,
  SourceItem,
  ValueCursor,
} from './source.ts';

/**
 * Reads the children of a split as the one partition that they came from. Their item numbers are disjoint, so
 * a query finds the same rows in the same order as in the parent, and can resume from the parent's position.
 */
export class JoinedSource implements QuerySource {
  readonly state: string;
  readonly indexer: Pick<Indexer, 'coverage' | 'composites'>;
  readonly meanItemBytes: number;
  readonly #sources: readonly QuerySource[];
  readonly #isConcurrent: boolean;

  /**
   * Closing it closes the sources. `isConcurrent` reads them in parallel, for when each read is a round trip.
   */
  constructor(sources: readonly QuerySource[], isConcurrent = false) {
    this.#sources = sources;
    this.#isConcurrent = isConcurrent;
    this.state = sources.map(({ state }) => state).join(' ');
    this.indexer = commonIndexer(sources.map(({ indexer }) => indexer));
    this.meanItemBytes = sources.reduce((most, { meanItemBytes = 0 }) => Math.max(most, meanItemBytes), 0);
  }

  scanIndex(scan: Parameters<QuerySource['scanIndex']>[0]): PostingCursor {
    const sign = scan.reverse === true ? -1 : 1;
    const cursors = this.#sources.map((source) => source.scanIndex(scan));
    return new MergedCursor(cursors, (a, b) => sign * comparePostings(a, b), this.#isConcurrent);
  }

  scanIndexNumbers(scan: Parameters<QuerySource['scanIndexNumbers']>[0]): NumberCursor {
    return new MergedCursor(
      this.#sources.map((source) => source.scanIndexNumbers(scan)),
      (a, b) => a - b,
      this.#isConcurrent,
    );
  }

  scanValues(scan: IndexScope): ValueCursor {
    const cursors = this.#sources.map((source) => source.scanValues(scan));
    let at = 0;
    return {
      async next(count) {
        for (; at < cursors.length; at++) {
          const block = await cursors[at]?.next(count);
          if (block !== undefined) return block;
        }
        return undefined;
      },
      async close() {
        await Promise.all(cursors.map((cursor) => cursor.close()));
      },
    };
  }

  scanNumbers(scan: Parameters<QuerySource['scanNumbers']>[0]): NumberCursor {
    return new MergedCursor(
      this.#sources.map((source) => source.scanNumbers(scan)),
      (a, b) => a - b,
      this.#isConcurrent,
    );
  }

  async count(scope?: IndexScope): Promise<number> {
    const counts = await Promise.all(this.#sources.map((source) => source.count(scope)));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  estimate(scope: Parameters<QuerySource['estimate']>[0]): Estimate {
    let [atLeast, atMost] = [0, 0];
    for (const source of this.#sources) {
      const estimate = source.estimate(scope);
      atLeast += estimate.atLeast;
      atMost += estimate.atMost;
    }
    return { atLeast, atMost };
  }

  /** Interleaves the nearest items of every source, so it may return more than were asked for. */
  async nearest(request: NearestRequest): Promise<Nearest | undefined> {
    const found = await Promise.all(this.#sources.map((source) => source.nearest?.(request)));
    const all = found.filter((one) => one !== undefined);
    if (all.length < found.length) return undefined;
    const pending = all.find(({ isPending }) => isPending);
    if (pending !== undefined) return pending;
    const numbers: ItemNumber[] = [];
    const longest = Math.max(...all.map((one) => one.numbers.length));
    for (let place = 0; place < longest; place++) {
      for (const one of all) if (place < one.numbers.length) numbers.push(one.numbers[place] as ItemNumber);
    }
    const vectorCount = all.reduce((sum, one) => sum + (one.vectorCount ?? 0), 0);
    return { numbers, vectorCount, isComplete: all.every(({ isComplete }) => isComplete) };
  }

  sift(numbers: readonly ItemNumber[], sieve: Sieve): number[] {
    let all: number[] = [];
    for (const source of this.#sources) {
      const own = source.sift?.(numbers, sieve) ?? [];
      if (own.length > 0)
        all = all.length === 0 ? own : all.map((bytes, place) => bytes || (own[place] ?? 0));
    }
    return all;
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    const loaded = await Promise.all(this.#sources.map((source) => source.load(numbers)));
    return numbers.map((_, place) => loaded.find((items) => items[place] !== undefined)?.[place]);
  }

  async close(): Promise<void> {
    await Promise.all(this.#sources.map((source) => source.close()));
  }
}

/**
 * Joins unrelated partitions, whose item numbers may collide. Each gets its own band of numbers, in the order
 * of their key ranges, which is also the order of their rids.
 */
export class SourcesApart extends JoinedSource {
  readonly apart: readonly QuerySource[];

  /** As `JoinedSource`. */
  constructor(sources: readonly QuerySource[], isConcurrent = false) {
    const size = bandSize(sources.length);
    const shifted = sources.map((source, place) => new ShiftedSource(source, { first: place * size, size }));
    super(shifted, isConcurrent);
    this.apart = shifted;
  }
}

/** How many item numbers each of `count` sources gets in a `SourcesApart`. */
export function bandSize(count: number): number {
  return 2 ** (53 - Math.ceil(Math.log2(count)));
}

function comparePostings(a: Posting, b: Posting): number {
  return Buffer.compare(a.value, b.value) || a.number - b.number;
}

/** The indexes that are complete in all the sources. */
function commonIndexer(indexers: readonly QuerySource['indexer'][]): QuerySource['indexer'] {
  const isEverywhere = ({ id }: CompositeIndex) =>
    indexers.every(({ composites }) => composites.some((one) => one.id.equals(id) && one.isComing !== true));
  return {
    composites: (indexers[0]?.composites ?? []).map((composite) =>
      isEverywhere(composite) ? composite : { ...composite, isComing: true },
    ),
    coverage(segments: readonly PathSegment[]): Coverage {
      const all = indexers.map((indexer) => indexer.coverage(segments));
      const least = all.find(({ indexed }) => !indexed) ?? all.find(({ explicit }) => !explicit) ?? all[0];
      return least ?? { indexed: false, explicit: false };
    },
  };
}

interface Lane<T> {
  readonly cursor: Cursor<T>;
  /** The latest batch; the elements from `at` on are unconsumed. */
  read: readonly T[];
  at: number;
  isAtEnd: boolean;
}

/** A k-way merge of sorted cursors. */
export class MergedCursor<T> implements Cursor<T> {
  readonly #lanes: readonly Lane<T>[];
  readonly #compare: (a: T, b: T) => number;
  readonly #isConcurrent: boolean;

  constructor(cursors: readonly Cursor<T>[], compare: (a: T, b: T) => number, isConcurrent: boolean) {
    this.#isConcurrent = isConcurrent;
    this.#lanes = cursors.map((cursor) => ({ cursor, read: [], at: 0, isAtEnd: false }));
    this.#compare = compare;
  }

  async next(count: number): Promise<T[]> {
    const merged: T[] = [];
    while (merged.length < count) {
      if (this.#isConcurrent) await refillAll(this.#lanes, count);
      else for (const lane of this.#lanes) if (lane.at === lane.read.length) await refill(lane, count);
      if (!this.#take(merged, count)) break;
    }
    return merged;
  }

  /** Moves the least elements to `merged` until a lane needs a refill. Returns false when all have ended. */
  #take(merged: T[], count: number): boolean {
    while (merged.length < count) {
      let least: Lane<T> | undefined;
      for (const lane of this.#lanes) {
        if (lane.at === lane.read.length) {
          if (!lane.isAtEnd) return true;
        } else if (least === undefined || this.#compare(headOf(lane), headOf(least)) < 0) least = lane;
      }
      if (least === undefined) return false;
      merged.push(headOf(least));
      least.at += 1;
    }
    return true;
  }

  async close(): Promise<void> {
    await Promise.all(this.#lanes.map(({ cursor }) => cursor.close()));
  }
}

async function refill<T>(lane: Lane<T>, count: number): Promise<void> {
  if (lane.isAtEnd) return;
  lane.read = await lane.cursor.next(count);
  lane.at = 0;
  lane.isAtEnd = lane.read.length === 0;
}

/** Rejects only after all reads have ended, so that no cursor is closed during one. */
async function refillAll<T>(lanes: readonly Lane<T>[], count: number): Promise<void> {
  const reads = lanes.filter(({ at, read }) => at === read.length).map((lane) => refill(lane, count));
  await Promise.allSettled(reads);
  await Promise.all(reads);
}

function headOf<T>({ read, at }: Lane<T>): T {
  return read[at] as T;
}
