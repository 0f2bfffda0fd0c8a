/** The inverted index of a query's snapshot: the stored runs, merged with the dirty items' postings. */
import { asBuffer } from '../../base/index.ts';
import { definedRange, type TermText, typeRange } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type {
  IndexScan,
  IndexScope,
  ItemNumber,
  NumberCursor,
  Posting,
  PostingCursor,
  ValueCursor,
} from '../../scan/index.ts';
import type { StoreSnapshot } from '../../store/index.ts';
import { manifestKey } from '../codec/store-key.ts';
import { type BlockCache, IndexReader } from '../indexing/index-reader.ts';
import { ALL_RANGE, decodeManifest, type Manifest } from '../indexing/index-runs.ts';
import type { IndexUses } from '../indexing/index-uses.ts';
import { MemoryPostings } from '../indexing/memory-postings.ts';
import { MissingItems } from '../indexing/missing-items.ts';
import {
  comparePostings,
  countOf,
  IndexPostings,
  MergedCursor,
  type Passing,
  StoredNumbers,
  StoredPostings,
  StoredValues,
  type TermPosting,
} from './source-cursors.ts';
import type { UnstoredItem } from './unstored-item.ts';

const UNDEFINED = typeRange('undefined').from;

interface IndexParts {
  readonly number: PartitionNumber;
  readonly snapshot: StoreSnapshot;
  /** The manifests that the snapshot may hold: one, or two if a flush was running when it was taken. */
  readonly manifests: readonly [Manifest, ...Manifest[]];
  readonly blocks: BlockCache;
  /** The dirty items that are visible, by number. */
  readonly dirty: ReadonlyMap<ItemNumber, UnstoredItem>;
  readonly passing: Passing;
  readonly onIndexing: (() => void) | undefined;
  readonly uses: IndexUses;
}

export class SnapshotIndex {
  readonly #parts: IndexParts;
  readonly #postings: MemoryPostings;
  #reader: IndexReader | undefined;
  #usedPaths: Set<TermText> | undefined;

  constructor(parts: IndexParts) {
    this.#parts = parts;
    this.#postings = new MemoryPostings(parts.dirty, parts.passing.turn, parts.onIndexing);
  }

  /** Reads the stored runs alone. */
  get reader(): IndexReader {
    const { number, snapshot, blocks } = this.#parts;
    this.#reader ??= new IndexReader(number, snapshot, this.#manifest(), blocks);
    return this.#reader;
  }

  /** The manifest that the snapshot has. */
  #manifest(): Manifest {
    const { number, snapshot, manifests } = this.#parts;
    const [committed, pending] = manifests;
    if (pending === undefined) return committed;
    const stored = snapshot.get(manifestKey(number));
    return stored !== undefined && decodeManifest(stored).version === pending.version ? pending : committed;
  }

  /** The terms of a range that is about to be read. The snapshot counts as one use of each path. */
  #use(scope: IndexScope): ReturnType<typeof termRange> {
    const range = termRange(scope);
    this.#usedPaths ??= new Set();
    if (!this.#usedPaths.has(range.path)) this.#parts.uses.add(range.path);
    this.#usedPaths.add(range.path);
    return range;
  }

  scan(scan: IndexScan): PostingCursor {
    if (scan.withMissing !== true || UNDEFINED.compare(scan.range.from) < 0) return this.#scanPostings(scan);
    const { pathId, reverse = false, after } = scan;
    const defined = { pathId, reverse, range: { from: definedRange().from, to: scan.range.to } };
    if (after?.value.equals(UNDEFINED)) {
      const missing = this.#scanMissing(scan, after.number);
      return reverse ? missing : concatenated(missing, this.#scanPostings(defined));
    }
    const postings = this.#scanPostings({ ...scan, ...defined });
    if (reverse) return concatenated(postings, this.#scanMissing(scan));
    return after === undefined ? concatenated(this.#scanMissing(scan), postings) : postings;
  }

  #scanMissing({ pathId, reverse = false }: IndexScan, after?: ItemNumber): PostingCursor {
    const defined = this.#use({ pathId, range: definedRange() });
    const compare = (a: ItemNumber, b: ItemNumber) => (reverse ? b - a : a - b);
    const isAhead = (number: ItemNumber) => after === undefined || compare(number, after) > 0;
    const added = async () => (await this.#postings.missing(defined)).filter(isAhead).sort(compare);
    const stored = new MissingItems(this.reader, { defined, reverse, after }, this.#parts.passing);
    const numbers = new MergedCursor(stored, added, compare);
    return {
      next: async (count) => (await numbers.next(count)).map((number) => ({ value: UNDEFINED, number })),
      close: () => numbers.close(),
    };
  }

  #scanPostings(scan: IndexScan): PostingCursor {
    const reverse = scan.reverse === true;
    const range = this.#use(scan);
    const after = positionAfter(scan);
    const added = () => this.#postings.scan({ after, reverse, ...range });
    const parts = this.reader.scan({ reverse, ...range, ...(after === undefined ? {} : { after }) });
    const postings = new StoredPostings(parts, this.#parts.passing);
    const compare = reverse ? (a: TermPosting, b: TermPosting) => comparePostings(b, a) : comparePostings;
    return new IndexPostings(new MergedCursor(postings, added, compare), scan.pathId.length);
  }

  scanNumbers(scan: IndexScope & { after?: Posting }): NumberCursor {
    const range = this.#use(scan);
    const after = positionAfter(scan);
    const parts = this.reader.scan(after === undefined ? range : { after, ...range });
    const stored = new StoredNumbers(parts, this.#parts.passing);
    if (this.#parts.dirty.size === 0) return stored;
    // The merge orders by number, which is also the order of the postings if the scan has a single value.
    const added = async () => (await this.#postings.scan({ after, ...range })).map(({ number }) => number);
    return new MergedCursor(stored, added, compareNumbers);
  }

  scanValues(scan: IndexScope): ValueCursor {
    const range = this.#use(scan);
    const added = () => this.#postings.scan(range);
    return new StoredValues((builder) => this.reader.scanBlocks(range, builder), this.#parts.passing, added);
  }

  async count(scope?: IndexScope): Promise<number> {
    const range = scope === undefined ? ALL_RANGE : this.#use(scope);
    const stored = await countOf(this.reader, range, this.#parts.passing);
    if (scope === undefined) return stored + this.#parts.dirty.size;
    return stored + (await this.#postings.scan(termRange(scope))).length;
  }
}

/** Reads `second` only when `first` has ended. */
function concatenated(first: PostingCursor, second: PostingCursor): PostingCursor {
  let hasFirstEnded = false;
  return {
    async next(count) {
      const postings = hasFirstEnded ? [] : await first.next(count);
      hasFirstEnded ||= postings.length < count;
      return hasFirstEnded ? postings.concat(await second.next(count - postings.length)) : postings;
    },
    async close() {
      await first.close();
      await second.close();
    },
  };
}

export function termRange({ pathId, range }: IndexScope) {
  const path = textOf(pathId);
  return { path, from: path + textOf(range.from), to: path + textOf(range.to) };
}

function positionAfter({ pathId, after }: IndexScope & { after?: Posting }): TermPosting | undefined {
  return after && { term: textOf(pathId) + textOf(after.value), number: after.number };
}

function textOf(bytes: Uint8Array): TermText {
  return asBuffer(bytes).toString('latin1');
}

export function compareNumbers(a: number, b: number): number {
  return a - b;
}
