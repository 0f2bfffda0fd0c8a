/** The inverted index of a query's snapshot: the stored runs, merged with the overlays' postings. */
import { asBuffer } from '../../base/index.ts';
import { definedRange, type PostingRange, type TermText, typeRange } from '../../index/index.ts';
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
import { type BlockCache, IndexReader, type TermParts } from '../indexing/index-reader.ts';
import {
  ALL_RANGE,
  ALL_TERM,
  decodeManifest,
  KEY_PATH,
  keyBound,
  type Manifest,
  unindexedBound,
} from '../indexing/index-runs.ts';
import type { IndexUses } from '../indexing/index-uses.ts';
import { MissingItems } from '../indexing/missing-items.ts';
import type { IndexState } from '../indexing/range-starts.ts';
import {
  compareNumbers,
  countOf,
  GatheredNumbers,
  IndexPostings,
  type KeyedScan,
  MergedCursor,
  NO_VALUES,
  type Passing,
  StoredNumbers,
  StoredPostings,
  StoredValues,
  storedKeyed,
  type TermPosting,
  unstoredKeyed,
} from '../indexing/source-cursors.ts';
import type { SnapshotOverlays } from './snapshot-overlays.ts';

const UNDEFINED = typeRange('undefined').from;
const ALL_ITEMS = { path: ALL_TERM, ...ALL_RANGE };

interface IndexParts {
  readonly number: PartitionNumber;
  readonly snapshot: StoreSnapshot;
  /** The manifests that the snapshot may hold: one, or two if a flush was running when it was taken. */
  readonly manifests: readonly [Manifest, ...Manifest[]];
  readonly blocks: BlockCache;
  readonly overlays: SnapshotOverlays;
  readonly passing: Passing;
  readonly uses: IndexUses;
}

export class SnapshotIndex {
  readonly #parts: IndexParts;
  #state: IndexState | undefined;
  #usedPaths: Set<TermText> | undefined;

  constructor(parts: IndexParts) {
    this.#parts = parts;
  }

  /** Reads the stored runs alone. */
  get reader(): IndexReader {
    return this.#open().reader;
  }

  #open(): IndexState {
    if (this.#state !== undefined) return this.#state;
    const { number, snapshot, blocks, overlays } = this.#parts;
    const manifest = this.#manifest();
    this.#state = {
      reader: new IndexReader(number, snapshot, manifest, blocks),
      manifest,
      dirty: overlays.dirty,
    };
    return this.#state;
  }

  #scanStored(range: PostingRange): TermParts {
    return this.#parts.overlays.dirty.generation.starts.scan(this.#open(), range);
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
    const { overlays, passing } = this.#parts;
    const stored = new MissingItems(this.reader, { defined, reverse, after }, passing);
    const scan = { lacking: defined, reverse, after: afterItem(after), ...ALL_ITEMS };
    const numbers = overlays.withNumbers(stored, scan);
    return {
      next: async (count) => (await numbers.next(count)).map((number) => ({ value: UNDEFINED, number })),
      close: () => numbers.close(),
    };
  }

  #scanPostings(scan: IndexScan): PostingCursor {
    const { overlays, passing } = this.#parts;
    const range = { reverse: scan.reverse === true, after: positionAfter(scan), ...this.#use(scan) };
    const stored = new StoredPostings(this.#scanStored(range), passing);
    return new IndexPostings(overlays.withPostings(stored, range), scan.pathId.length);
  }

  scanNumbers(scan: IndexScope & { after?: Posting }): NumberCursor {
    const { overlays, passing } = this.#parts;
    const range = { reverse: false, after: positionAfter(scan), ...this.#use(scan) };
    // The merge orders by number, which is also the order of the postings if the scan has a single value.
    return overlays.withNumbers(new StoredNumbers(this.#scanStored(range), passing), range);
  }

  /** The indexed items of the store above a number, without the hidden ones. */
  storedItems(after: ItemNumber): NumberCursor {
    const range = { after: after < 0 ? undefined : afterItem(after), ...ALL_RANGE };
    return new StoredNumbers(this.#scanStored(range), this.#parts.passing);
  }

  /** `stored`, merged with the overlays' items above a number. */
  withUnstoredItems(stored: NumberCursor, after: ItemNumber): NumberCursor {
    return this.#parts.overlays.withNumbers(stored, { after: afterItem(after), ...ALL_ITEMS });
  }

  scanKeyed(scan: KeyedScan, withUnindexed: boolean): NumberCursor {
    const { overlays, passing } = this.#parts;
    const { min, max } = scan.range;
    const keys = { path: KEY_PATH, from: keyBound(min), to: keyBound(max) };
    const scans = [this.#scanStored(keys)];
    if (withUnindexed) scans.push(this.#scanStored({ from: unindexedBound(min), to: unindexedBound(max) }));
    const stored = new GatheredNumbers(() => storedKeyed(scans, scan, passing));
    const added = overlays.withPostings(NO_VALUES, keys);
    if (added === NO_VALUES) return stored;
    return new MergedCursor(
      stored,
      new GatheredNumbers(() => unstoredKeyed(added, scan, passing)),
      compareNumbers,
    );
  }

  scanValues(scan: IndexScope): ValueCursor {
    const { overlays, passing } = this.#parts;
    const range = this.#use(scan);
    const added = overlays.withPostings(NO_VALUES, range);
    return new StoredValues((builder) => this.reader.scanBlocks(range, builder), passing, added);
  }

  async count(scope?: IndexScope): Promise<number> {
    const { overlays, passing } = this.#parts;
    const range = scope === undefined ? ALL_ITEMS : this.#use(scope);
    const stored = passing.hidden.isEmpty
      ? await this.reader.count(range.from, range.to)
      : await countOf(new StoredNumbers(this.#scanStored(range), passing), passing.turn);
    return stored + (await countOf(overlays.withNumbers(NO_VALUES, range), passing.turn));
  }
}

function afterItem(number: ItemNumber | undefined): TermPosting | undefined {
  return number === undefined ? undefined : { term: ALL_TERM, number };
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
