/**
 * The `QuerySource` of a partition: a store snapshot, overlaid with the items that were dirty at that moment.
 * A dirty item hides the stored version under its old number, and appears under its new number.
 */
import { type Sieve, WorkBudget } from '../../base/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { CooperativeScheduler } from '../../runtime/index.ts';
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
import { documentKey, kindEnd, trailingNumber } from '../codec/store-key.ts';
import { StoredDocument } from '../codec/stored-document.ts';
import type { UnstoredItem } from '../dirty/unstored-item.ts';
import type { BlockCache } from '../indexing/index-reader.ts';
import { ALL_RANGE, keyBound } from '../indexing/index-runs.ts';
import { commonCoverage } from '../indexing/mixed-rules.ts';
import { ConvertedCursor } from '../indexing/source-cursors.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { endedBy } from '../state/key-deletions.ts';
import { DocumentLoader } from './document-loader.ts';
import { FullScan } from './full-scan.ts';
import { type KeyListing, listNumbers } from './key-numbers.ts';
import { SnapshotIndex, termRange } from './snapshot-index.ts';
import { SnapshotOverlays } from './snapshot-overlays.ts';
import { SnapshotVectors } from './snapshot-vectors.ts';
import { type TransactionOverlay, transactionOverlays } from './transaction-overlays.ts';

/** The most items that a scan of numbers keeps for the load that is likely to follow. */
const MET_MAX = 1024;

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
  /** Called after each step of computing dirty items' terms. It may throw to end the read. */
  readonly onIndexing?: (() => void) | undefined;
  /** Asked wherever the source yields. A promise takes the place of the source's own turn. */
  readonly lateTurn?: () => Promise<void> | undefined;
}

/** What all sources of a host share. */
export interface SourceDependencies {
  readonly blocks: BlockCache;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  readonly scheduler: Pick<CooperativeScheduler, 'begin'>;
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
  // This synchronous step captures the whole state. The overlays then enter their new versions with yields.
  const overlays = overlaysOf(partition, dependencies, view, overlay);
  const turn = () => view.lateTurn?.() ?? dependencies.turn();
  const source = new PartitionSource(partition, store, { blocks: dependencies.blocks, turn }, view, overlays);
  try {
    while (!overlays.enter()) await turn();
    await partition.settled(source.lsn);
    return source;
  } catch (error) {
    await source.close();
    throw error;
  }
}

function overlaysOf(
  partition: PartitionReader,
  { scheduler }: SourceDependencies,
  { withExpired = false, withUnindexed = false, onIndexing, lateTurn }: SourceView,
  transaction: TransactionOverlay | undefined,
): SnapshotOverlays {
  const { indexer } = partition.indexes;
  const deletions = withExpired ? [] : partition.deletions.inForce;
  const shown = !withExpired && partition.expiry.hides ? partition.expiry.asOfNow() : undefined;
  const expired = deletions.map(({ numbers }) => numbers);
  if (shown !== undefined) expired.push(partition.stored.due.copy());
  const hasExpired = (item: UnstoredItem): boolean =>
    endedBy(deletions, item.key, item.number) || (shown !== undefined && shown(item.view()) === undefined);
  // With the shared `turn`, a query would wait for a slice before it has indexed a few new items.
  const budget = new WorkBudget(scheduler);
  return new SnapshotOverlays({
    dirty: partition.items.dirty.snapshot(indexer),
    own: transaction === undefined ? [] : transactionOverlays(transaction, indexer),
    holds: ({ key }) => partition.holds(key),
    withUnindexed,
    expired,
    hasExpired: expired.length === 0 ? undefined : hasExpired,
    turn: () => lateTurn?.() ?? budget.turn(),
    onIndexing,
  });
}

export function keyListing(partition: PartitionReader, store: Store, shared: SourceDependencies): KeyListing {
  const view = { withUnindexed: true, withExpired: true };
  return { open: () => openSource(partition, store, shared, view), turn: shared.turn };
}

class PartitionSource implements QuerySource {
  readonly #number: PartitionNumber;
  readonly #snapshot: StoreSnapshot;
  readonly #documents: DocumentLoader;
  readonly lsn: Lsn;
  readonly meanItemBytes: number;
  readonly state: string;
  readonly indexer: ReturnType<typeof commonCoverage>;
  readonly #index: SnapshotIndex;
  readonly #vectors: SnapshotVectors;
  readonly #overlays: SnapshotOverlays;
  /**
   * Items that a scan of numbers has read, kept for the `load` that follows. It is replaced, never cleared: a
   * cleared map's old table keeps the new one and its contents alive until a major collection (see Slots).
   */
  #met = new Map<ItemNumber, SourceItem>();
  readonly #withUnindexed: boolean;

  constructor(
    partition: PartitionReader,
    store: Store,
    { blocks, turn }: Pick<SourceDependencies, 'blocks' | 'turn'>,
    view: SourceView,
    overlays: SnapshotOverlays,
  ) {
    this.#overlays = overlays;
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
    const [number, snapshot] = [this.#number, this.#snapshot];
    const { indexer, uses, vectors } = partition.indexes;
    const passing = { hidden: overlays, turn };
    this.#index = new SnapshotIndex({ number, snapshot, manifests, blocks, overlays, passing, uses });
    // Vector views are shared, so they lack a transaction's writes and must not receive them.
    const views = overlays.hasOwn ? undefined : vectors;
    this.#vectors = new SnapshotVectors(views, uses, { number, lsn: this.lsn, snapshot, overlays });
    this.indexer = commonCoverage(manifests, indexer);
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
    const { epkRange, after = -1, isBare } = scan;
    if (epkRange !== undefined) return this.#index.scanKeyed({ range: epkRange, after }, this.#withUnindexed);
    return this.#index.withUnstoredItems(this.#storedNumbers(after, isBare), after);
  }

  #storedNumbers(after: ItemNumber, isBare: boolean | undefined): NumberCursor {
    if (this.#withUnindexed) return this.#allNumbers(after);
    const listed = this.#index.storedItems(after);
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
    if (this.#overlays.has(number)) return undefined;
    const item = this.#unlessLeftOut(StoredDocument.of(number, value));
    if (item === undefined) return undefined;
    if (!this.#withUnindexed) this.#documents.offer(item);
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
      const isStored = !this.#overlays.has(number) && this.#overlays.find(number) === undefined;
      return isStored && this.#documents.locate(number, span, this.#met.get(number));
    });
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    const known = numbers.map((number) => this.#overlays.find(number) ?? this.#met.get(number));
    if (this.#met.size > 0) this.#met = new Map();
    const stored = await this.#documents.load(
      numbers.map((number, place) => (known[place] || this.#overlays.has(number) ? undefined : number)),
    );
    return stored.map((document, place) => (document ? this.#unlessLeftOut(document) : known[place]));
  }

  #unlessLeftOut(document: StoredDocument): StoredDocument | undefined {
    return document.layout.isUnindexed === true && !this.#withUnindexed ? undefined : document;
  }

  close(): Promise<void> {
    return this.#vectors.closeSnapshot();
  }
}
