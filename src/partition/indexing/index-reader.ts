/**
 * Reads a partition's inverted index. The index is a list of immutable runs of posting blocks, and a later
 * run can remove postings that an earlier one added, so every read merges all runs.
 *
 * A *posting* pairs an *index term* (a path and a value) with the number of an item that has it. The *index
 * manifest* lists the runs. A run's *block fences* are a small index of its blocks, with a term and a count
 * of postings for each, so that a read fetches only the blocks that it needs.
 */

import { assert, unsharedBytes, type WeightedCache } from '../../base/index.ts';
import {
  blocksWithin,
  decodeFences,
  estimateWithin,
  type Fences,
  numberIn,
  PostingBlock,
  PostingMerge,
  type PostingRange,
  RunCursor,
  RunMerger,
  type TermPart,
  type TermRange,
  type TermText,
  type ValueBlockBuilder,
} from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import { blockKey, fencesKey } from '../codec/store-key.ts';
import type { IndexRun, Manifest } from './index-runs.ts';

/**
 * The recently read index blocks of all partitions of a node. Blocks are immutable, so none is ever stale.
 */
export type BlockCache = WeightedCache<string, Buffer>;

type Reader = Pick<Store | StoreSnapshot, 'get' | 'getMany'>;

/** The most blocks that a cursor reads ahead. */
const AHEAD_MAX = 16;
/** Merging a whole block with those of other runs costs about as much as this many seeks. */
const SEEKS_PER_BLOCK = 8;
/** Charged to the cache for the key and the objects of an entry, which may be almost empty. */
const ENTRY_OVERHEAD_BYTES = 512;

/** Appends the item numbers that one run adds to, and removes from, the terms of a range. */
export type RunPostings = (
  range: TermRange,
  lists: { readonly added: number[]; readonly removed: number[] },
  turn: () => Promise<void>,
) => Promise<void>;

const cacheIds = new WeakMap<IndexRun, number>();
let lastCacheId = 0;

/** A run's own id would not do: a partition that is rebuilt from a checkpoint gives it to another run. */
function cacheIdOf(run: IndexRun): number {
  const known = cacheIds.get(run);
  if (known === undefined) cacheIds.set(run, ++lastCacheId);
  return known ?? lastCacheId;
}

/** Reads the runs of one manifest from a store or a snapshot. */
export class IndexReader {
  readonly #partition: PartitionNumber;
  readonly #store: Reader;
  readonly #runs: readonly IndexRun[];
  readonly #cache: BlockCache;

  constructor(
    partition: PartitionNumber,
    store: Reader,
    { runs }: Pick<Manifest, 'runs'>,
    cache: BlockCache,
  ) {
    this.#partition = partition;
    this.#store = store;
    this.#runs = runs;
    this.#cache = cache;
  }

  /** Scans the merged postings of all runs in the range. */
  scan(range: PostingRange): PostingScan {
    const cursors = new Map<RunCursor, IndexRun>();
    for (const run of this.#runs) {
      run.seeks++;
      const cursor = new RunCursor(this.#fencesOf(run), range);
      if (cursor.wanted !== undefined) cursors.set(cursor, run);
    }
    return new PostingScan(cursors, range.reverse === true, (wanted) => this.#supply(wanted));
  }

  /** Like `scan`, but merges whole blocks into `builder`. */
  scanBlocks(range: TermRange, builder: ValueBlockBuilder): BlockScan {
    const spans = this.#runs
      .map(
        (run): RunSpan => ({ run, fetched: [], ...blocksWithin(this.#fencesOf(run), range.from, range.to) }),
      )
      .filter(({ first, end }) => first < end);
    const merger = new RunMerger(
      spans.map(({ first, end }) => end - first),
      builder,
      true,
    );
    return async (postings) => {
      while (merger.lacks !== undefined) {
        const span = spans[merger.lacks] as RunSpan;
        const block = span.fetched.shift() ?? this.#cache.get(this.#nameOf(span.run, span.first));
        merger.supply(block ?? (await this.#readAhead(span)), range);
        span.first++;
        span.run.seeks += span.first < span.end ? SEEKS_PER_BLOCK : 1;
      }
      merger.work(postings);
      return !merger.isDone;
    };
  }

  /** Returns the first block of the span, and keeps the following ones in it. */
  async #readAhead(span: RunSpan): Promise<Buffer> {
    const { run, first, end } = span;
    const length = Math.min(AHEAD_MAX, end - first);
    span.fetched = await this.#load(Array.from({ length }, (_, at) => ({ run, place: first + at })));
    return span.fetched.shift() as Buffer;
  }

  /** Counts the postings in [from, to). Reads only the blocks at the two edges in each run. */
  async count(from: TermText, to: TermText): Promise<number> {
    let count = 0;
    const edges: { readonly run: IndexRun; readonly place: number }[] = [];
    for (const run of this.#runs) {
      run.seeks++;
      const { first, end } = blocksWithin(this.#fencesOf(run), from, to);
      for (let place = first; place < end; place++) {
        if (place === first || place === end - 1) edges.push({ run, place });
        else count += this.#fencesOf(run).sums[place] as number;
      }
    }
    const missing = edges.filter(({ run, place }) => this.#cache.get(this.#nameOf(run, place)) === undefined);
    if (missing.length > 0) await this.#load(missing);
    for (const { run, place } of edges) {
      const block = this.#cache.get(this.#nameOf(run, place)) ?? this.#read(run, place);
      count += new PostingBlock(block).sumBetween(from, to);
    }
    return count;
  }

  /** Bounds for the count of postings in [from, to), computed without reading a block. */
  estimate(from: TermText, to: TermText): { atLeast: number; atMost: number } {
    let atLeast = 0;
    let atMost = 0;
    for (const run of this.#runs) {
      const part = estimateWithin(this.#fencesOf(run), from, to);
      atLeast += part.atLeast;
      atMost += part.atMost;
    }
    // A sum can be negative: one run may remove postings that another added in an uncounted edge block.
    return { atLeast: Math.max(0, atLeast), atMost: Math.max(0, atMost) };
  }

  /** The result of `compute` for each run, cached beside the run's blocks under `name`. */
  async derive(name: string, compute: (postings: RunPostings) => Promise<Buffer>): Promise<Buffer[]> {
    const results: Buffer[] = [];
    for (const run of this.#runs) {
      const key = this.#nameOf(run, name);
      let result = this.#cache.get(key);
      if (result === undefined) {
        result = await compute(this.#postingsOf(run));
        this.#keep(key, result);
      }
      results.push(result);
    }
    return results;
  }

  #postingsOf(run: IndexRun): RunPostings {
    return async (range, { added, removed }, turn) => {
      const cursor = new RunCursor(this.#fencesOf(run), range);
      while (cursor.wanted !== undefined) {
        await this.#supply([{ run, cursor, ahead: AHEAD_MAX }]);
        for (; cursor.term !== undefined; cursor.advance())
          for (const signed of cursor.numbers) (signed < 0 ? removed : added).push(numberIn(signed));
        await turn();
      }
    };
  }

  /** Reads a block from the store, for when the cache has already evicted one that was just loaded. */
  #read(run: IndexRun, place: number): Buffer {
    const block = this.#store.get(blockKey(this.#partition, run.id, place));
    assert(block !== undefined, 'a run has all blocks that its manifest lists');
    return block;
  }

  #fencesOf(run: IndexRun): Fences {
    if (run.fences === undefined) {
      const bytes = this.#store.get(fencesKey(this.#partition, run.id));
      assert(bytes !== undefined, 'a run and its fences are written in one batch');
      run.fences = decodeFences(bytes);
    }
    return run.fences;
  }

  /** Gives each cursor the block that it needs. Returns undefined if all were cached. */
  #supply(wanted: readonly WantedBlocks[]): Promise<void> | undefined {
    const missing: WantedBlocks[] = [];
    for (const want of wanted) {
      const block = this.#cache.get(this.#nameOf(want.run, want.cursor.wanted as number));
      if (block === undefined) missing.push(want);
      else want.cursor.supply(block);
    }
    return missing.length === 0 ? undefined : this.#fetch(missing);
  }

  async #fetch(wanted: readonly WantedBlocks[]): Promise<void> {
    const places: { readonly run: IndexRun; readonly place: number }[] = [];
    const firsts: number[] = [];
    for (const { run, cursor, ahead } of wanted) {
      firsts.push(places.length);
      for (const place of cursor.upcoming(ahead)) places.push({ run, place });
    }
    const blocks = await this.#load(places);
    for (let i = 0; i < wanted.length; i++) wanted[i]?.cursor.supply(blocks[firsts[i] as number] as Buffer);
  }

  async #load(places: readonly { readonly run: IndexRun; readonly place: number }[]): Promise<Buffer[]> {
    const keys = places.map(({ run, place }) => blockKey(this.#partition, run.id, place));
    const blocks = await this.#store.getMany(keys);
    return blocks.map((block, i) => {
      assert(block !== undefined, 'a run has all blocks that its manifest lists');
      const { run, place } = places[i] as (typeof places)[number];
      this.#keep(this.#nameOf(run, place), block);
      return block;
    });
  }

  #keep(name: string, bytes: Buffer): void {
    this.#cache.set(name, unsharedBytes(bytes), ENTRY_OVERHEAD_BYTES + bytes.length);
  }

  #nameOf(run: IndexRun, place: number | string): string {
    return `${cacheIdOf(run)}/${place}`;
  }
}

/** Merges about this many further postings. Resolves to false at the end. */
export type BlockScan = (postings: number) => Promise<boolean>;

/** The blocks of a run that a scan has yet to read. */
interface RunSpan {
  readonly run: IndexRun;
  first: number;
  readonly end: number;
  fetched: Buffer[];
}

interface WantedBlocks {
  readonly run: IndexRun;
  readonly cursor: RunCursor;
  /** How many blocks to fetch. */
  readonly ahead: number;
}

/** Postings in term order, one part of a term at a time. */
export interface TermParts {
  /**
   * Set while blocks are being fetched: call `next` again when it resolves. If `next` returns undefined and
   * this is undefined too, the scan has ended.
   */
  readonly pending: Promise<void> | undefined;
  next(): TermPart | undefined;
}

/** Iterates over the merged postings of several runs. */
class PostingScan implements TermParts {
  pending: Promise<void> | undefined;
  readonly #cursors: ReadonlyMap<RunCursor, IndexRun>;
  readonly #merge: PostingMerge;
  readonly #supply: (wanted: readonly WantedBlocks[]) => Promise<void> | undefined;
  #ahead = 1;

  constructor(
    cursors: ReadonlyMap<RunCursor, IndexRun>,
    reverse: boolean,
    supply: (wanted: readonly WantedBlocks[]) => Promise<void> | undefined,
  ) {
    this.#cursors = cursors;
    this.#merge = new PostingMerge([...cursors.keys()], reverse);
    this.#supply = supply;
  }

  /** See PostingMerge. */
  get cancelledCount(): number {
    return this.#merge.cancelledCount;
  }

  /** See PostingMerge. Also returns undefined while blocks are being fetched (see `pending`). */
  next(): TermPart | undefined {
    this.pending = undefined;
    for (;;) {
      const part = this.#merge.next();
      if (part !== undefined || this.#merge.lacking.length === 0) return part;
      const ahead = this.#ahead;
      this.#ahead = Math.min(AHEAD_MAX, ahead * 2);
      const wanted: WantedBlocks[] = [];
      for (const cursor of this.#merge.lacking) {
        wanted.push({ cursor, run: this.#cursors.get(cursor) as IndexRun, ahead });
      }
      const fetching = this.#supply(wanted);
      if (fetching !== undefined) {
        this.pending = fetching.then(() => this.#merge.supplied());
        return undefined;
      }
      this.#merge.supplied();
    }
  }
}
