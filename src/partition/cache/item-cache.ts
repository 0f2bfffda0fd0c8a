/**
 * The cache of stored items. Nearly every item is *settled*: its whole state is one visible write, which the
 * store keeps as a *document* under the item's number. A point read therefore goes from key to number
 * (`numbers`) and from number to document (`documents`), both outside the JavaScript heap. Only hot items and
 * those with further merge state are kept as objects (`decoded`).
 *
 * Queries read snapshots, so each cached document records how many flushes had begun when it was read.
 */
import { fmix32, hashText, type TextSpan, unsharedBytes, WeightedCache } from '../../base/index.ts';
import { bytesOfSteps, type Incarnation, isMerged, registerOf } from '../../merge/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { encodeDocument, lendDocument, StoredDocument } from '../codec/stored-document.ts';
import { DocumentCache } from './document-cache.ts';
import { HintTable } from './hint-table.ts';
import { KeyList } from './key-list.ts';
import { KeyLists } from './key-lists.ts';
import { PackedItems, settledItem, settledPut } from './packed-item.ts';
import { READS_SHARE, WireForms } from './wire-forms.ts';

/** The memory that a decoded item takes in addition to its bodies, in bytes. */
const OVERHEAD_BYTES = 400;
/** One in this many point reads of a cached document keeps it decoded, which selects the hot items. */
const HITS_PER_PROMOTION = 16;
const NUMBERS_SHARE = 1 / 32;
const DECODED_SHARE = 1 / 16;
/** The items whose wire forms are kept have about this share at most, and the forms two thirds of that. */
const WIRE_WINDOW_SHARE = 1 / 4;
/** Decoded items live on the JavaScript heap, whose limit does not grow with the cache size. */
const DECODED_BYTES_MAX = 128 << 20;

/** Caches the stored items of all partitions within one memory budget (decision 173). */
export class ItemCache {
  /** Memory for dirty items, which has a budget of its own. */
  readonly waiting: PackedItems;
  readonly documents: DocumentCache;
  /** Numbers of settled items by the hashes of their keys. They save a point read one of its two lookups. */
  readonly numbers: HintTable;
  /** Hot items, items whose document is not their whole state, and key lists, by the hashes of their keys. */
  readonly decoded: WeightedCache<number, HeldItem | KeyList>;
  readonly wireForms: WireForms;
  #owners = 0;

  constructor(bytesMax: number) {
    const decodedBytes = Math.min(DECODED_BYTES_MAX, bytesMax * DECODED_SHARE);
    this.waiting = new PackedItems(bytesMax);
    this.numbers = new HintTable(bytesMax * NUMBERS_SHARE);
    this.decoded = new WeightedCache(decodedBytes);
    const tablesShare = NUMBERS_SHARE + WIRE_WINDOW_SHARE * READS_SHARE;
    this.documents = new DocumentCache(bytesMax * (1 - tablesShare) - decodedBytes);
    this.wireForms = new WireForms(this.documents, bytesMax * WIRE_WINDOW_SHARE);
  }

  get bytes(): number {
    return this.documents.bytes + this.decoded.weight;
  }

  forPartition(): PartitionCache {
    return new PartitionCache(this, () => ++this.#owners);
  }
}

/**
 * One partition's view of the cache. A cached document is valid for snapshots that are not older than the one
 * it was read from, until a flush takes its item. Dirty items shadow the cache as they shadow the store.
 */
export class PartitionCache {
  readonly #shared: ItemCache;
  readonly #newOwner: () => number;
  #owner: number;
  #flushes = 0;
  #hits = 0;
  keyLists: KeyLists<HeldItem>;

  constructor(shared: ItemCache, newOwner: () => number) {
    this.#shared = shared;
    this.#newOwner = newOwner;
    this.#owner = newOwner();
    this.keyLists = new KeyLists(shared.decoded, this.#owner);
  }

  /** The slabs into which dirty items are packed. */
  get waiting(): PackedItems {
    return this.#shared.waiting;
  }

  /** How many flushes have begun. A snapshot records this count as its age. */
  get flushes(): number {
    return this.#flushes;
  }

  /** Looks up an item that is not dirty. Calls `readDocument` if only the item's number is cached. */
  get(key: ItemKey, readDocument?: (number: Incarnation) => Buffer | undefined): HeldItem | undefined {
    const { numbers, decoded, documents } = this.#shared;
    const hash = hashText(key, this.#owner);
    const known = decoded.get(hash);
    if (known?.key === key && !(known instanceof KeyList)) return known;
    const number = numbers.get(hash);
    if (number === undefined) return undefined;
    const cached = documents.get(this.#owner, number, this.#flushes, 'copy');
    const record = cached === undefined ? readDocument?.(number) : undefined;
    const document = record === undefined ? cached : StoredDocument.of(number, record);
    if (document?.key !== key) return undefined;
    const item = settledItem(key, document.put, document.lsn);
    if (cached === undefined) this.offer(document, this.#flushes);
    else if (fmix32(++this.#hits) % HITS_PER_PROMOTION === 0) decoded.set(hash, unshared(item), weigh(item));
    return item;
  }

  /** Notes that the store has a settled item under this number. */
  setNumber(key: ItemKey, number: Incarnation): void {
    const hash = hashText(key, this.#owner);
    this.#shared.decoded.delete(hash);
    this.#shared.numbers.set(hash, number);
  }

  /** Caches the stored state of an item that is not dirty, evicting other items if the cache is full. */
  set(item: HeldItem): void {
    const { numbers, decoded, documents } = this.#shared;
    const { key, lsn } = item;
    const put = settledPut(item);
    if (put === undefined) {
      const hash = hashText(key, this.#owner);
      numbers.delete(hash);
      decoded.set(hash, unshared(item), weigh(item));
      return;
    }
    this.setNumber(key, put.incarnation);
    const reused = documents.copies(put.body) && lendDocument(key, put);
    const record = reused && documents.copies(reused) ? reused : encodeDocument(key, put);
    documents.set(this.#owner, StoredDocument.of(put.incarnation, record, lsn), this.#flushes);
  }

  /** The cached document for a snapshot that was taken when `flushes` flushes had begun. */
  document(number: Incarnation, flushes: number, as: 'view' | 'copy' = 'view'): StoredDocument | undefined {
    return this.#shared.documents.get(this.#owner, number, flushes, as);
  }

  /** Points `span` at the text that `document` would give; false if it would give none. */
  locate(number: Incarnation, flushes: number, span: TextSpan): boolean {
    return this.#shared.documents.locate(this.#owner, number, flushes, span);
  }

  /** Whether `document` would find it. */
  has(number: Incarnation, flushes: number): boolean {
    return this.#shared.documents.has(this.#owner, number, flushes);
  }

  /** May cache a document read from such a snapshot, unless a later flush could have changed it. */
  offer(document: StoredDocument, flushes: number): void {
    const { documents } = this.#shared;
    if (flushes === this.#flushes && documents.admits(document.text.length))
      documents.set(this.#owner, document, flushes);
  }

  /** Counts a new flush, and evicts the documents that it is going to change. */
  beginFlush(changes: readonly { readonly storedNumber: Incarnation | undefined }[]): void {
    this.#flushes++;
    for (const { storedNumber } of changes)
      if (storedNumber !== undefined) this.#shared.documents.delete(this.#owner, storedNumber);
  }

  clear(): void {
    this.#shared.documents.retire(this.#owner);
    this.#owner = this.#newOwner();
    this.keyLists = new KeyLists(this.#shared.decoded, this.#owner);
  }
}

function weigh(item: HeldItem): number {
  let bytes = OVERHEAD_BYTES + item.key.length;
  const { visible, state } = item;
  const { siblings, conflicts = [], buried = [], withdrawn = [] } = registerOf(state);
  for (const { body } of [...siblings, ...conflicts, ...buried]) bytes += body.length;
  for (const { put } of withdrawn) bytes += put.body.length;
  bytes += bytesOfSteps(state.history?.steps ?? []);
  // The result of merging several patches is a separate body.
  if (visible !== undefined && visible !== siblings[0]) bytes += visible.body.length;
  return bytes;
}

/** The item with a body that keeps no larger buffer alive. */
function unshared(item: HeldItem): HeldItem {
  const visible = item.visible;
  if (visible === undefined || item.state.siblings.length !== 1 || isMerged(item.state)) return item;
  const body = unsharedBytes(visible.body);
  if (body === visible.body) return item;
  const copy = { ...visible, body };
  return { ...item, visible: copy, state: { ...item.state, siblings: [copy] } };
}
