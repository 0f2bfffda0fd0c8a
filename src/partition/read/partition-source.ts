/**
 * The `QuerySource` of a partition: a store snapshot, overlaid with the items that were dirty at that moment.
 * A dirty item hides the stored version under its old number, and appears under its new number.
 */
import type { Sieve } from '../../base/index.ts';
import { ARRAY_ELEMENT, type Indexer } from '../../index/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { EpkRange, Filter, FilterPath } from '../../resource/index.ts';
import type {
  Estimate,
  IndexScan,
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
} from '../../scan/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import type { DirtyItem } from '../cache/dirty-item.ts';
import { impliedValues } from '../cache/dirty-lookup.ts';
import { LazyTerms } from '../cache/lazy-terms.ts';
import { documentKey, kindEnd, trailingNumber } from '../codec/store-key.ts';
import { StoredDocument } from '../codec/stored-document.ts';
import { endedBy } from '../deletion/key-deletions.ts';
import { type KeyListing, listNumbers } from '../deletion/key-numbers.ts';
import { commonCoverage } from '../indexing/index-conversion.ts';
import type { BlockCache } from '../indexing/index-reader.ts';
import { ALL_RANGE, ALL_TERM, keyBound, unindexedBound } from '../indexing/index-runs.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { TransactionOverlay } from '../write/transaction.ts';
import { DocumentLoader } from './document-loader.ts';
import { FullScan } from './full-scan.ts';
import { compareNumbers, SnapshotIndex, termRange } from './snapshot-index.ts';
import { SnapshotVectors } from './snapshot-vectors.ts';
import {
  ConvertedCursor,
  HiddenNumbers,
  inRange,
  KeyedNumbers,
  MergedCursor,
  type Passing,
  StoredNumbers,
} from './source-cursors.ts';
import { UnstoredItem } from './unstored-item.ts';

/** The most items that a scan of numbers keeps for the load that is likely to follow. */
const MET_MAX = 1024;
/** Dirty items visited between two chances to yield: a fraction of a millisecond if all are packed. */
const ITEMS_PER_TURN = 192;

/** Options for what a source shows, in addition to the committed and indexed items. */
export interface SourceView {
  /** A transaction's own writes, for a query inside it. */
  readonly overlay?: TransactionOverlay;
  /**
   * Like `overlay`, for one that is valid for a single state: it is called in the step that takes the
   * snapshot.
   */
  readonly overlayNow?: () => TransactionOverlay;
  /** Called in the step that takes the snapshot. */
  readonly onSnapshot?: () => void;
  /** Includes unindexed items, for listings of all items. Only scans of numbers return them. */
  readonly withUnindexed?: boolean;
  /** Includes items that have expired or whose key is being deleted, for callers that remove them. */
  readonly withExpired?: boolean;
  /** The caller wants only the items that match. The source may show others in an outdated state. */
  readonly matching?: Filter;
  /** Awaited first if the source has to visit every dirty item. */
  readonly backpressure?: () => Promise<void> | undefined;
  /** Called after each step of computing dirty items' terms. It may throw to end the read. */
  readonly onIndexing?: () => void;
}

/** What all sources of a host share. */
export interface SourceDependencies {
  readonly blocks: BlockCache;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
}

/**
 * Opens a source on the newest state. Resolves once all of that state is durable.
 * @throws DatabaseError the reason why the partition has ended, if it has.
 */
export async function openSource(
  partition: PartitionReader,
  store: Store,
  dependencies: SourceDependencies,
  view: SourceView,
): Promise<QuerySource> {
  if (partition.expiry.building !== undefined) await partition.expiry.building;
  if (partition.expiry.hides) await partition.stored.due.reach();
  if (partition.applied.isUnfinished) await partition.applied.unfinished;
  const isIndexed = (path: FilterPath): boolean =>
    partition.indexes.indexer.coverage(path.map((step) => step ?? ARRAY_ELEMENT)).indexed;
  const conditions = view.matching === undefined ? [] : impliedValues(view.matching, isIndexed);
  while (conditions.length > 0 && !partition.items.dirty.updateLookup(conditions)) {
    await dependencies.turn();
    if (partition.applied.isUnfinished) await partition.applied.unfinished;
  }
  const found = conditions.length > 0 ? partition.items.dirty.listWith(conditions) : undefined;
  const wait = found === undefined ? view.backpressure?.() : undefined;
  if (wait !== undefined) {
    const { matching: _, backpressure: __, ...whole } = view;
    return wait.then(() => openSource(partition, store, dependencies, whole));
  }
  const deletions = view.withExpired === true ? [] : partition.deletions.inForce;
  const unlisted = deletions.find(({ isListed }) => !isListed);
  if (unlisted !== undefined) {
    await listNumbers(keyListing(partition, store, dependencies), unlisted);
    return openSource(partition, store, dependencies, view);
  }
  // The views of an ended partition may be deleted at any time, and its expiry index may be incomplete.
  partition.demandOpen();
  partition.applied.finish();
  const overlay = view.overlayNow?.() ?? view.overlay;
  view.onSnapshot?.();
  // Capture the whole state in this synchronous step. `correct` then processes it with yields.
  const source = new PartitionSource(partition, store, dependencies, view);
  const unstored = found ?? partition.items.dirty.list();
  if (unstored.length < partition.items.dirty.size) source.allowOutdated(partition.items.dirty);
  const shown = view.withExpired === true ? (put?: StoredPut) => put : partition.expiry.asOfNow();
  const isShown = (key: string, put: StoredPut) => !!shown(put) && !endedBy(deletions, key, put.incarnation);
  const { indexer } = partition.indexes;
  const { lsn } = partition.applied;
  try {
    await source.correct(unstored, isShown, indexer);
    if (overlay !== undefined) source.lay(overlay, indexer);
    await partition.settled(lsn);
    return source;
  } catch (error) {
    await source.close();
    throw error;
  }
}

export function keyListing(partition: PartitionReader, store: Store, shared: SourceDependencies): KeyListing {
  const view = { withUnindexed: true, withExpired: true };
  return { open: () => openSource(partition, store, shared, view), turn: shared.turn };
}

class PartitionSource implements QuerySource {
  /** Some dirty items are not hidden (see `SourceView.matching`), so a full scan must not fill the cache. */
  #mayShowOutdated = false;
  readonly #number: PartitionNumber;
  readonly #snapshot: StoreSnapshot;
  readonly #documents: DocumentLoader;
  readonly lsn: Lsn;
  readonly meanItemBytes: number;
  readonly state: string;
  readonly indexer: ReturnType<typeof commonCoverage>;
  readonly #index: SnapshotIndex;
  readonly #vectors: SnapshotVectors;
  /** Dirty items that are visible, by number. */
  readonly #dirty = new Map<ItemNumber, UnstoredItem>();
  /** Dirty items that would be visible if they had not expired. */
  readonly #expired = new Map<ItemNumber, UnstoredItem>();
  /** The numbers whose stored version is outdated or expired. */
  readonly #hidden: HiddenNumbers;
  readonly #passing: Passing;
  /**
   * Items that a scan of numbers has read, kept for the `load` that follows. It is replaced, never cleared: a
   * cleared map's old table keeps the new one and its contents alive until a major collection (see Slots).
   */
  #met = new Map<ItemNumber, SourceItem>();
  readonly #withUnindexed: boolean;

  constructor(
    partition: PartitionReader,
    store: Store,
    { blocks, turn }: SourceDependencies,
    view: SourceView,
  ) {
    this.#withUnindexed = view.withUnindexed === true;
    this.#number = partition.number;
    const { committed, pending } = partition.stored.index;
    const manifests = pending === undefined ? ([committed] as const) : ([committed, pending] as const);
    this.#snapshot = store.snapshot();
    this.#documents = new DocumentLoader(partition, this.#snapshot);
    this.lsn = partition.applied.lsn;
    this.meanItemBytes = partition.applied.itemBytes / Math.max(1, partition.applied.itemCount);
    // A rollback changes items without changing the LSN.
    const { fenceGeneration } = partition.applied;
    this.state = `${this.#number} ${fenceGeneration} ${this.lsn}${this.#withUnindexed ? ' all' : ''}`;
    const expired = partition.deletions.inForce.map(({ numbers }) => numbers);
    if (partition.expiry.hides) expired.push(partition.stored.due.copy());
    this.#hidden = new HiddenNumbers(view.withExpired === true ? [] : expired);
    this.#passing = { hidden: this.#hidden, turn };
    const [number, snapshot, dirty, hidden] = [this.#number, this.#snapshot, this.#dirty, this.#hidden];
    const { indexer, uses } = partition.indexes;
    this.#index = new SnapshotIndex({
      number,
      snapshot,
      manifests,
      blocks,
      dirty,
      passing: this.#passing,
      onIndexing: view.onIndexing,
      uses,
    });
    const parts = { number, lsn: this.lsn, snapshot, hidden, unstored: [dirty, this.#expired] };
    this.#vectors = new SnapshotVectors(partition.indexes.vectors, uses, parts);
    this.indexer = commonCoverage(manifests, indexer);
  }

  /** A later flush evicts the outdated versions that `load` caches, but one that has begun does not. */
  allowOutdated({ isFeeding }: { readonly isFeeding: boolean }): void {
    this.#mayShowOutdated = true;
    this.#vectors.forgo();
    this.#documents.fillsCache = !isFeeding;
  }

  /** Overlays the snapshot with the items that were dirty when it was taken. */
  async correct(
    unstored: readonly DirtyItem[],
    isShown: (key: string, visible: StoredPut) => boolean,
    indexer: Indexer,
  ): Promise<void> {
    for (let place = 0; place < unstored.length; place++) {
      if ((place + 1) % ITEMS_PER_TURN === 0) await this.#passing.turn();
      const dirty = unstored[place] as DirtyItem;
      const { stored, feeding } = dirty;
      const item = dirty.hold();
      // The snapshot may hold either the last flushed version or the one being flushed, so hide both.
      if (stored?.visible !== undefined) this.#hidden.add(stored.visible.incarnation);
      if (feeding?.number !== undefined) this.#hidden.add(feeding.number);
      const { visible } = item;
      if (visible === undefined || this.#isLeftOut(visible)) continue;
      if (dirty.terms?.indexer !== indexer) dirty.terms = new LazyTerms(visible, indexer);
      const items = isShown(item.key, visible) ? this.#dirty : this.#expired;
      items.set(visible.incarnation, new UnstoredItem(item.key, visible, dirty.terms));
    }
  }

  lay({ hidden, shown }: TransactionOverlay, indexer: Indexer): void {
    // Vector views are shared, so they lack a transaction's writes and must not receive them.
    if (hidden.length > 0 || shown.length > 0) this.#vectors.forgo();
    for (const number of hidden) {
      this.#hidden.add(number);
      this.#dirty.delete(number);
    }
    for (const { key, put } of shown) {
      if (this.#isLeftOut(put)) continue;
      const terms = overlaidTermsOf(put, indexer);
      this.#dirty.set(put.incarnation, new UnstoredItem(key, put, terms));
    }
  }

  #isLeftOut({ isUnindexed }: { readonly isUnindexed?: boolean | undefined }): boolean {
    return isUnindexed === true && !this.#withUnindexed;
  }

  scanIndex(scan: IndexScan): PostingCursor {
    return this.#index.scan(scan);
  }

  scanIndexNumbers(scan: IndexScope & { after?: Posting }): NumberCursor {
    return this.#index.scanNumbers(scan);
  }

  scanValues(scan: IndexScope): ValueCursor {
    return this.#index.scanValues(scan);
  }

  count(scope?: IndexScope): Promise<number> {
    return this.#index.count(scope);
  }

  estimate(scope: IndexScope | { readonly epkRange: EpkRange } | undefined): Estimate {
    let range = ALL_RANGE;
    if (scope !== undefined) {
      range =
        'epkRange' in scope
          ? { from: keyBound(scope.epkRange.min), to: keyBound(scope.epkRange.max) }
          : termRange(scope);
    }
    return this.#index.reader.estimate(range.from, range.to);
  }

  scanNumbers(scan: { epkRange?: EpkRange; after?: ItemNumber; isBare?: boolean }): NumberCursor {
    const after = scan.after ?? -1;
    const added: ItemNumber[] = [];
    for (const item of this.#dirty.values()) {
      if (item.number > after && inRange(item.epk, scan.epkRange)) added.push(item.number);
    }
    added.sort(compareNumbers);
    return new MergedCursor(this.#storedNumbers(scan, after), () => added, compareNumbers);
  }

  #storedNumbers({ epkRange, isBare }: { epkRange?: EpkRange; isBare?: boolean }, after: ItemNumber) {
    if (epkRange !== undefined) {
      const bounds = this.#withUnindexed ? [keyBound, unindexedBound] : [keyBound];
      const scans = bounds.map((bound) =>
        this.#index.reader.scan({ from: bound(epkRange.min), to: bound(epkRange.max) }),
      );
      return new KeyedNumbers(scans, epkRange, after, this.#passing);
    }
    if (this.#withUnindexed || (isBare !== true && this.#mayShowOutdated)) return this.#allNumbers(after);
    const parts = this.#index.reader.scan({ ...ALL_RANGE, after: { term: ALL_TERM, number: after } });
    const listed = new StoredNumbers(parts, this.#passing);
    if (isBare === true) return listed;
    const areCached = (numbers: readonly ItemNumber[]) => this.#documents.areCached(numbers);
    return new FullScan({ listed, areCached, readAfter: (number) => this.#allNumbers(number) });
  }

  #allNumbers(after: ItemNumber): NumberCursor {
    const cursor = this.#snapshot.scan({
      from: documentKey(this.#number, after + 1),
      to: kindEnd(this.#number, 'd'),
    });
    return new ConvertedCursor(cursor, (key, value) => this.#meet(key, value));
  }

  #meet(key: Buffer, value: Buffer): ItemNumber | undefined {
    const number = trailingNumber(key);
    if (this.#hidden.has(number)) return undefined;
    const item = this.#unlessLeftOut(StoredDocument.of(number, value));
    if (item === undefined) return undefined;
    if (!this.#withUnindexed && !this.#mayShowOutdated) this.#documents.offer(item);
    // A caller that scans without loading must not fill the memory with the items that it passes.
    if (this.#met.size >= MET_MAX) this.#met = new Map();
    this.#met.set(number, item);
    return number;
  }

  nearest(request: NearestRequest): Promise<Nearest | undefined> {
    return this.#vectors.nearest(this.indexer.vectors ?? [], request);
  }

  sift(numbers: readonly ItemNumber[], sieve: Sieve): number[] {
    return sieve.sift(numbers, (number, span) => {
      const isStored = !this.#hidden.has(number) && !this.#dirty.has(number);
      return isStored && this.#documents.locate(number, span, this.#met.get(number));
    });
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    const known = numbers.map((number) => this.#dirty.get(number) ?? this.#met.get(number));
    if (this.#met.size > 0) this.#met = new Map();
    const stored = await this.#documents.load(
      numbers.map((number, place) => (known[place] || this.#hidden.has(number) ? undefined : number)),
    );
    return stored.map((document, place) => (document ? this.#unlessLeftOut(document) : known[place]));
  }

  #unlessLeftOut(document: StoredDocument): StoredDocument | undefined {
    return this.#isLeftOut(document.layout) ? undefined : document;
  }

  close(): Promise<void> {
    return this.#vectors.closeSnapshot();
  }
}

/** Caches terms, because every query of a transaction overlays the same versions again. */
const overlaidTerms = new WeakMap<StoredPut, LazyTerms>();

function overlaidTermsOf(put: StoredPut, indexer: Indexer): LazyTerms {
  const known = overlaidTerms.get(put);
  if (known?.indexer === indexer) return known;
  const terms = new LazyTerms(put, indexer);
  overlaidTerms.set(put, terms);
  return terms;
}
