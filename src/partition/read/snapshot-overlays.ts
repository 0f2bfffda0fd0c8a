/**
 * What one query sees of the overlays above its store snapshot. The lowest has the dirty items, and a
 * transaction adds its own. Each hides the outdated numbers in the store and in the overlays below it.
 */
import type { ItemNumber } from '../../scan/index.ts';
import type { PostingsReader, PostingsScan } from '../dirty/memory-postings.ts';
import type { OverlaySnapshot } from '../dirty/overlay.ts';
import type { UnstoredItem } from '../dirty/unstored-item.ts';
import type { NumberSet } from '../indexing/number-set.ts';
import {
  type Cursor,
  compareNumbers,
  comparePostings,
  type HiddenNumbers,
  MergedCursor,
  NO_VALUES,
  type TermPosting,
} from '../indexing/source-cursors.ts';

export interface OverlayParts extends Pick<PostingsReader, 'turn' | 'onIndexing'> {
  readonly dirty: OverlaySnapshot;
  /** A transaction's overlays, the lowest first. */
  readonly own: readonly OverlaySnapshot[];
  /** Whether the partition holds an item of `own`: a transaction's overlay outlasts a split. */
  readonly holds: (item: UnstoredItem) => boolean;
  readonly withUnindexed: boolean;
  /** The stored items that have expired, or whose logical partition is being deleted. */
  readonly expired: readonly NumberSet[];
  /** The same test for a dirty item; undefined if none can fail it. */
  readonly hasExpired: ((item: UnstoredItem) => boolean) | undefined;
}

type Layer = OverlaySnapshot & PostingsReader;

export class SnapshotOverlays implements HiddenNumbers {
  readonly #parts: OverlayParts;
  /** The overlays that are not empty, the lowest first. */
  readonly #layers: Layer[] = [];
  readonly #expired: readonly NumberSet[];
  /** The results of `hasExpired`, which may parse the item. An item can have many postings. */
  #verdicts: Map<UnstoredItem, boolean> | undefined;

  constructor(parts: OverlayParts) {
    const { dirty, own, holds } = parts;
    this.#parts = parts;
    this.#expired = parts.expired.filter(({ isEmpty }) => !isEmpty);
    this.#addLayer(dirty, (item) => !this.#hasExpired(item));
    for (const snapshot of own) this.#addLayer(snapshot, holds);
  }

  #addLayer({ generation, length }: OverlaySnapshot, isShown: (item: UnstoredItem) => boolean): void {
    if (length === 0) return;
    const { turn, onIndexing } = this.#parts;
    const above = this.#layers.length + 1;
    const shows = (item: UnstoredItem) =>
      !this.#isLeftOut(item) && !this.#isCovered(item.number, above) && isShown(item);
    this.#layers.push({ generation, length, shows, turn, onIndexing });
  }

  get dirty(): OverlaySnapshot {
    return this.#parts.dirty;
  }

  /** Whether a transaction changes what the query sees. */
  get hasOwn(): boolean {
    return this.#parts.own.some(({ length }) => length > 0);
  }

  /** Does one turn's share of the work that must precede the first read. True if none is left. */
  enter(): boolean {
    return this.#layers.every(({ generation, length }) => generation.enter(length));
  }

  /** Whether no stored item is hidden. */
  get isEmpty(): boolean {
    if (this.#expired.length > 0) return false;
    for (const { generation, length } of this.#layers) if (generation.hidesAny(length)) return false;
    return true;
  }

  /** Whether the query must skip the stored item with this number. */
  has(number: ItemNumber): boolean {
    if (this.isOutdated(number)) return true;
    for (const numbers of this.#expired) if (numbers.has(number)) return true;
    return false;
  }

  /** Like `has`, but false for an item that has only expired. */
  isOutdated(number: ItemNumber): boolean {
    for (const { generation, length } of this.#layers) if (generation.hides(number, length)) return true;
    return false;
  }

  /** The item that the query sees in an overlay under this number. */
  find(number: ItemNumber): UnstoredItem | undefined {
    for (const { generation, length, shows } of this.#layers) {
      const item = generation.find(number, length);
      if (item !== undefined && shows(item)) return item;
    }
    return undefined;
  }

  /** The dirty item with this number, also if it has expired. */
  findDirty(number: ItemNumber): UnstoredItem | undefined {
    const item = this.dirty.generation.find(number, this.dirty.length);
    return item === undefined || this.#isLeftOut(item) ? undefined : item;
  }

  /** The numbers that `findDirty` finds. */
  dirtyNumbers(): ItemNumber[] {
    const { generation, length } = this.dirty;
    const isFound = (item: UnstoredItem | undefined): item is UnstoredItem =>
      item?.isCurrentAt(length) === true && !this.#isLeftOut(item);
    return generation.items.filter(isFound).map(({ number }) => number);
  }

  /** Merges `stored` with the overlays' postings in the scan. */
  withPostings(stored: Cursor<TermPosting>, scan: PostingsScan): Cursor<TermPosting> {
    return this.#merge(stored, scan, itself, comparePostings);
  }

  /** Like `withPostings`, in the order of the numbers alone. */
  withNumbers(stored: Cursor<ItemNumber>, scan: PostingsScan): Cursor<ItemNumber> {
    return this.#merge(stored, scan, numberOf, compareNumbers);
  }

  #merge<T>(
    stored: Cursor<T>,
    scan: PostingsScan,
    convert: (posting: TermPosting) => T,
    compare: (a: T, b: T) => number,
  ): Cursor<T> {
    const inOrder = scan.reverse === true ? (a: T, b: T) => compare(b, a) : compare;
    let cursor = stored;
    for (const layer of this.#layers) {
      const added = layer.generation.postings.scan(layer, scan, convert);
      cursor = cursor === NO_VALUES ? added : new MergedCursor(cursor, added, inOrder);
    }
    return cursor;
  }

  #isLeftOut({ isUnindexed }: UnstoredItem): boolean {
    return isUnindexed && !this.#parts.withUnindexed;
  }

  /** Whether one of the layers from `first` upwards hides or replaces the number. */
  #isCovered(number: ItemNumber, first: number): boolean {
    for (let level = first; level < this.#layers.length; level++) {
      const { generation, length } = this.#layers[level] as Layer;
      if (generation.hides(number, length) || generation.find(number, length) !== undefined) return true;
    }
    return false;
  }

  #hasExpired(item: UnstoredItem): boolean {
    const { hasExpired } = this.#parts;
    if (hasExpired === undefined) return false;
    this.#verdicts ??= new Map();
    const verdict = this.#verdicts.get(item) ?? hasExpired(item);
    this.#verdicts.set(item, verdict);
    return verdict;
  }
}

const itself = (posting: TermPosting): TermPosting => posting;
const numberOf = ({ number }: TermPosting): ItemNumber => number;
