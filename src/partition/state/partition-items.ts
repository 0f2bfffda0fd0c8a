import { assert, finish, forEachSteps, type Steps } from '../../base/index.ts';
import { type Dot, sameDot, type VersionVector } from '../../causality/index.ts';
import {
  acquiredBy,
  collect,
  derive,
  EMPTY_ITEM,
  etagOf,
  type Fence,
  followsCancelled,
  type Incarnation,
  type ItemOperation,
  type ItemState,
  isFenced,
  isHistoryFull,
  isOlderItem,
  isRace,
  reportAllWrites,
  reportDiscards,
  type StoredPut,
  splitKeyedUpdates,
  visiblePut,
} from '../../merge/index.ts';
import type { PartitionCache } from '../cache/item-cache.ts';
import { Losses } from '../cache/losses.ts';
import { PinnedItems, type Pins } from '../cache/pinned-items.ts';
import { StoredKeys } from '../cache/stored-keys.ts';
import type { Change } from '../codec/entry.ts';
import { candidateOf, type HeldItem, isSuppressed } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument, settledNumber } from '../codec/record.ts';
import { documentKey, linkKey } from '../codec/store-key.ts';
import { type DirtyItem, DirtyItems } from '../dirty/dirty-item.ts';
import type { PartitionOptions } from '../partition-options.ts';
import { inheritedNumber } from '../stored/inherited-links.ts';
import { itemOf, stateRecord } from '../stored/item-loader.ts';
import { UnsettledItems } from '../stored/unsettled-items.ts';
import { duplicatesOf, hiddenDuplicatesOf } from '../unique/duplicates.ts';
import { reversalOf } from '../unique/lost-values.ts';
import { loadUniqueIndex, UniqueIndex } from '../unique/unique-index.ts';
import type { AppliedPosition } from './applied-position.ts';
import { applyChange } from './apply-change.ts';
import { isContestedAfter, withContested } from './contested-items.ts';

const NOTICES_IN_ENTRY = 1000;
const VERDICT_WORK = 1_024;

/** The fields of a partition's position that change with its items. */
type Counts = Pick<AppliedPosition, 'itemCount' | 'itemBytes' | 'unsettled' | 'applyingLsn' | 'finish'>;

/** An item as a writer has looked it up. */
export interface KnownItem {
  readonly before: HeldItem | undefined;
  /** Set once the item has changed within `whileKnown`. */
  isOutdated: boolean;
}

export interface PartitionItemsOptions
  extends Pick<
    PartitionOptions,
    'number' | 'origin' | 'store' | 'cache' | 'uniqueKeys' | 'interpreters' | 'onLoss'
  > {
  /** The in-memory position. This class updates the counts in it. */
  readonly applied: Counts;
  readonly fences: () => readonly Fence[];
  /** See `OpenRepeats.involves`. */
  readonly isRepeated: (key: ItemKey) => boolean;
  /** Called for each change of an item. `isNew` is true unless the item was already waiting for a flush. */
  readonly onReplaced: (
    key: ItemKey,
    old: StoredPut | undefined,
    now: StoredPut | undefined,
    isNew: boolean,
  ) => void;
}

/**
 * Holds and changes the newest state of one partition's items. A lookup tries the dirty items, then the
 * cache, then the store.
 *
 * An item is *dirty* while its newest state is only in memory. The merge module computes each new state; this
 * class stores it, keeps the partition's counts, and decides which items a unique key hides (*suppresses*). A
 * *notice* is a log entry without effect, which makes the all-versions change feed report such an item.
 */
export class PartitionItems {
  readonly #options: PartitionItemsOptions;
  readonly #dirty: DirtyItems;
  readonly #storedKeys: StoredKeys;
  readonly #pinned = new PinnedItems();
  readonly cache: PartitionCache;
  /** The items that have merge state besides their visible version. */
  readonly unsettled: UnsettledItems;
  readonly losses: Losses;
  /** Whether entries record the versions that they replace, for the container's all-versions feed. */
  keepsHistory = false;
  /** Items that have changed without a write, and that the feeds have yet to report. */
  readonly #unreported = new Set<ItemKey>();
  /** The hidden items that have changed since the last `judge`. */
  readonly #wereHidden = new Set<ItemKey>();
  #unique: UniqueIndex | undefined;
  /** Whether the store has no records of the partition. */
  #isStoreEmpty: boolean;
  /** During `inBatch`: the newest states of the items whose visible versions have yet to be derived. */
  #stale: Map<ItemKey, ItemState> | undefined;
  /** Set during `whileKnown`. */
  #known: ReadonlyMap<ItemKey, KnownItem> | undefined;
  #changeCount = 0;

  constructor(options: PartitionItemsOptions) {
    const { uniqueKeys, store, number, applied } = options;
    this.#options = options;
    this.cache = options.cache;
    this.#dirty = new DirtyItems(options.cache);
    this.#unique = loadUniqueIndex(uniqueKeys, store, number, this.#candidateOf);
    this.#storedKeys = new StoredKeys({ store, number, count: () => applied.itemCount + applied.unsettled });
    this.unsettled = new UnsettledItems(applied.unsettled);
    this.losses = new Losses(number, options.onLoss);
    this.#isStoreEmpty = applied.applyingLsn === 0;
  }

  get dirty(): DirtyItems {
    this.#options.applied.finish();
    return this.#dirty;
  }

  /** Undefined when the container has no unique keys. */
  get unique(): UniqueIndex | undefined {
    this.#options.applied.finish();
    return this.#unique;
  }

  /** The unique index, which is created with a model's first unique key. */
  openUnique(): UniqueIndex {
    this.#unique ??= new UniqueIndex([], this.#options.store, this.#options.number, this.#candidateOf);
    return this.#unique;
  }

  readonly #candidateOf = (key: ItemKey): StoredPut | undefined => candidateOf(this.lookup(key));

  pin(): Pins {
    return this.#pinned.open((key) => this.lookup(key));
  }

  /** While this stays the same, every item is as `lookup` has returned it. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /**
   * Runs synchronous `work`, whose lookups return the `known` items. They must be current. A commit looks up
   * each of its items several times, and would copy and decode it each time.
   */
  whileKnown<T>(known: ReadonlyMap<ItemKey, KnownItem>, work: () => T): T {
    assert(this.#known === undefined, 'commits do not nest');
    this.#known = known;
    try {
      return work();
    } finally {
      this.#known = undefined;
    }
  }

  lookup(key: ItemKey): HeldItem | undefined {
    this.#options.applied.finish();
    const known = this.#known?.get(key);
    if (known?.isOutdated === false) return known.before;
    const pinned = this.#pinned.get(key);
    if (pinned !== undefined) return pinned ?? undefined;
    const dirty = this.#dirty.get(key);
    if (dirty !== undefined) return dirty;
    if (this.#isStoreEmpty || this.#storedKeys.lacks(key)) return undefined;
    return this.cache.get(key, this.#readDocument) ?? this.#load(key);
  }

  #load(key: ItemKey): HeldItem | undefined {
    const { cache, store, number: partition } = this.#options;
    const record = stateRecord(store, partition, key);
    if (record === undefined) {
      this.#storedKeys.noteMiss(key);
      return undefined;
    }
    const number = settledNumber(record);
    // A query may have cached the document.
    if (number !== undefined) cache.setNumber(key, number);
    const settled = cache.get(key, this.#readDocument);
    if (settled !== undefined) return settled;
    const item = itemOf(record, store, partition, key);
    cache.set(item);
    return item;
  }

  readonly #readDocument = (number: Incarnation): Buffer | undefined =>
    this.#options.store.get(documentKey(this.#options.number, number));

  /** The key of the visible item with this number, or with it in its `_self`. Not for hot paths. */
  keyOf(number: Incarnation): ItemKey | undefined {
    const own = this.#keyOfOwn(number);
    if (own !== undefined && this.lookup(own)?.visible?.incarnation === number) return own;
    const inherits = (item: HeldItem | undefined) => inheritedNumber(item?.visible) === number;
    const { store, number: partition } = this.#options;
    const stored = store.get(linkKey(partition, number))?.toString();
    if (stored !== undefined && inherits(this.lookup(stored))) return stored;
    return this.#dirty.keysWhere((dirty) => inherits(dirty.view()))[0];
  }

  #keyOfOwn(number: Incarnation): ItemKey | undefined {
    const [unstored] = this.dirty.keysWhere((dirty) => dirty.number === number);
    if (unstored !== undefined) return unstored;
    const document = this.#readDocument(number);
    return document && decodeDocument(document, number).key;
  }

  /** Applies one change of the entry at the applied LSN. Returns the write if it is a sibling afterwards. */
  apply(key: ItemKey, before: HeldItem | undefined, operation: ItemOperation): StoredPut | undefined {
    // A notice (a settle without conflicts) changes nothing, and judging its item would cause another notice.
    if (operation.kind === 'settle' && operation.conflicts.length === 0) return undefined;
    const fences = this.#options.fences();
    const change = { itemKey: key, operation };
    const stale = this.#stale?.get(key);
    const old = stale ?? before?.state ?? EMPTY_ITEM;
    let state = applyChange(old, change, fences);
    this.#reportDiscards(old, change, state);
    if (this.#stale !== undefined && state.history?.isStale) {
      this.#stale.set(key, state);
      return undefined;
    }
    // This write needs no replay, but only replay finds the earlier steps that have lost.
    if (stale !== undefined) state = applyChange(this.#derive(key, stale), change, fences);
    this.#stale?.delete(key);
    state = this.#derive(key, state);
    state = withContested(state, this.keepsHistory && isContestedAfter(old, operation, state));
    const { dot } = operation;
    let put: StoredPut | undefined;
    if (operation.kind === 'put')
      put = state.siblings.find((sibling) => sibling.dot.origin === dot.origin && sibling.dot.n === dot.n);
    if (dot.origin === this.#options.origin && isHistoryFull(state)) this.unsettled.overgrown.add(key);
    this.#setState(key, before, state);
    return put;
  }

  /** Does the merges of `inBatch` for these changes of one item, without any effect. */
  previewChanges(before: ItemState, changes: readonly Change[]): void {
    const { fences, interpreters } = this.#options;
    let state = before;
    for (const change of changes) {
      const next = applyChange(state, change, fences());
      state = next.history?.isStale ? next : applyChange(derive(state, interpreters), change, fences());
      visiblePut(state);
    }
    derive(state, interpreters);
  }

  /** Calls `apply` for each entry, and replays a contended item only once for the whole batch. */
  inBatch<T>(entries: readonly T[], apply: (entry: T) => void): void {
    const stale = new Map<ItemKey, ItemState>();
    this.#stale = stale;
    try {
      for (const entry of entries) apply(entry);
    } finally {
      this.#stale = undefined;
    }
    if (stale.size > 0) this.restore(stale);
  }

  #derive(key: ItemKey, state: ItemState): ItemState {
    return derive(state, this.#options.interpreters, (cause, dot) => this.losses.report(cause, key, dot));
  }

  #reportDiscards(before: ItemState, { itemKey, operation }: Change, after: ItemState): void {
    const isReceived = operation.dot.origin !== this.#options.origin;
    const fences = this.#options.fences();
    const isCancelled = isFenced(fences, itemKey, operation);
    if (
      isReceived &&
      !isCancelled &&
      (isRace(operation, before) || followsCancelled(fences, before, operation))
    )
      this.losses.races++;
    if (isCancelled && operation.isDecided) this.noteCancelled([itemKey]);
    if (!isCancelled)
      reportDiscards(before, operation, after, (cause, dot) => this.losses.report(cause, itemKey, dot));
    else if (operation.kind === 'put' || operation.kind === 'delete')
      this.losses.report('failover', itemKey, operation.dot);
  }

  /** Replaces the states of items without a log entry; see rollback.ts. */
  restore(states: ReadonlyMap<ItemKey, ItemState>): void {
    for (const [key, state] of states)
      this.#setState(key, this.lookup(key), withContested(this.#derive(key, state), this.keepsHistory));
    this.judge();
  }

  /** A feed may have shown cancelled writes of these items, so each gets a notice. */
  noteCancelled(keys: Iterable<ItemKey>): void {
    for (const key of keys) this.#unreported.add(key);
  }

  #setState(key: ItemKey, before: HeldItem | undefined, state: ItemState): void {
    const visible = visiblePut(state);
    if (this.#unique !== undefined) this.#unique.note(key, candidateOf(before), visible);
    if (before !== undefined && isSuppressed(before)) this.#wereHidden.add(key);
    this.#replace(before, { key, state, visible, lsn: this.#options.applied.applyingLsn });
  }

  /** Call it after each whole entry: shows the items that hold their unique values, and hides the losers. */
  judge(suspects?: readonly ItemKey[]): void {
    if (this.unique !== undefined) finish(this.judgeSteps(suspects));
  }

  *judgeSteps(suspects?: readonly ItemKey[]): Steps<void> {
    if (this.#unique === undefined) return;
    const lsn = this.#options.applied.applyingLsn;
    const losers: HeldItem[] = [];
    const { judged, losing } = yield* this.#unique.judge(suspects);
    yield* forEachSteps(judged, VERDICT_WORK, (key) => {
      const [item, isLosing] = [this.lookup(key), losing.has(key)];
      assert(item !== undefined, 'the claimant of a unique value exists');
      if (isSuppressed(item) === isLosing) return;
      const visible = isLosing ? undefined : visiblePut(item.state);
      const keepsHistory = this.keepsHistory;
      this.#replace(item, { key, state: withContested(item.state, keepsHistory), visible, lsn });
      if (keepsHistory) this.#unreported.add(key);
      if (isLosing) losers.push(item);
    });
    yield* forEachSteps(losers, VERDICT_WORK, (item) => this.#reportHidden(item));
    if (this.#wereHidden.size > 0) this.#wereHidden.clear();
  }

  /** An older item loses only the write that took the value, and a duplicate upsert is absorbed. */
  #reportHidden(item: HeldItem): void {
    const { key, visible } = item;
    if (visible === undefined || duplicatesOf(item, this.#unique).length > 0) return;
    const report = (dot: Dot) => this.losses.report('uniqueKey', key, dot);
    const isAbsorbed = duplicatesOf({ ...item, visible: undefined }, this.#unique).length > 0;
    const lost = isAbsorbed ? splitKeyedUpdates(item.state).rest : item.state;
    if (this.#wereHidden.has(key)) {
      if (isAbsorbed) reportAllWrites(lost, (dot) => sameDot(dot, visible.dot) && report(dot));
      else if (!isOlderItem(visible)) report(visible.dot);
    } else if (isOlderItem(visible)) report(reversalOf(item, this)?.lost ?? acquiredBy(visible));
    else reportAllWrites(lost, report);
  }

  /** Whether a correction will need the item's merge state; see gc/corrector.ts. */
  #awaitsCorrection(item: HeldItem): boolean {
    if (this.#options.isRepeated(item.key)) return true;
    if (this.#unique === undefined) return false;
    return duplicatesOf(item, this.#unique).length > 0 || hiddenDuplicatesOf(item, this).length > 0;
  }

  get owesNotices(): boolean {
    return this.#unreported.size > 0;
  }

  /** Takes a batch of the items that need a notice; undefined if none do. Takes none if `admit` throws. */
  takeUnreported(admit: () => void): ItemKey[] | undefined {
    this.#options.applied.finish();
    if (this.#unreported.size === 0) return undefined;
    admit();
    const keys = [...this.#unreported].slice(0, NOTICES_IN_ENTRY);
    for (const key of keys) this.#unreported.delete(key);
    return keys;
  }

  #replace(before: HeldItem | undefined, after: HeldItem): void {
    const { applied, onReplaced } = this.#options;
    this.#changeCount++;
    const known = this.#known?.get(after.key);
    if (known !== undefined) known.isOutdated = true;
    // Packing would lengthen the atomic step of a large write.
    const mayPack = !this.#pinned.forget(after.key);
    const old = before?.visible;
    const now = after.visible;
    applied.itemCount += (now === undefined ? 0 : 1) - (old === undefined ? 0 : 1);
    applied.itemBytes += (now?.body.length ?? 0) - (old?.body.length ?? 0);
    this.unsettled.note(before, after);
    applied.unsettled = this.unsettled.size;
    this.cache.keyLists.note(after.key, now !== undefined);
    onReplaced(after.key, old, now, this.#dirty.replace(before, after, mayPack));
  }

  /** Reports that the store now holds this version of the item. */
  flushed(item: DirtyItem): void {
    this.#isStoreEmpty = false;
    this.#storedKeys.add(item.key);
    this.#dirty.flushed(item);
  }

  /** Stops the background work. */
  close(): void {
    this.#storedKeys.close();
  }

  /** Loads from the store which items still await garbage collection. */
  async loadUnsettled(): Promise<void> {
    const { applied, store, number } = this.#options;
    if (applied.unsettled > 0) await this.unsettled.load(store, number);
  }

  /** What `collect` would leave of a state. */
  collected(state: ItemState, stable: VersionVector): ItemState {
    const isStable = (dot: Dot) => stable.covers(dot);
    return collect(state, isStable, this.#unique !== undefined, this.#options.interpreters) ?? EMPTY_ITEM;
  }

  /**
   * Drops the item's merge state that no region needs once all have applied `stable`, and returns whether
   * there was any. The result is derived from the log, so it is not logged.
   */
  collect(key: ItemKey, stable: VersionVector, before = this.lookup(key)): boolean {
    if (before === undefined || this.#awaitsCorrection(before)) return false;
    const left = this.collected(before.state, stable);
    if (left === before.state) return false;
    const state = withContested(left, before.state.isContested === true);
    const [was, is] = [candidateOf(before), visiblePut(state)];
    assert((was && etagOf(was)) === (is && etagOf(is)), 'collection never changes what is visible');
    const visible = isSuppressed(before) ? undefined : is;
    this.#replace(before, { key, state, visible, lsn: before.lsn });
    return true;
  }
}
