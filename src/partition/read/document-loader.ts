import type { TextSpan } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import type { StoreSnapshot } from '../../store/index.ts';
import type { PartitionCache } from '../cache/item-cache.ts';
import { documentKey } from '../codec/store-key.ts';
import { StoredDocument } from '../codec/stored-document.ts';
import type { PartitionReader } from '../partition-reader.ts';

/** Up to this many reads cost less on this thread than a hop to the thread pool does. */
const SYNC_READS_MAX = 4;

/** `areCached` samples this many numbers of a batch. */
const SAMPLE_SIZE = 16;
/** A lookup in the store costs about as much as this many records from a cursor. */
const RECORDS_PER_LOOKUP = 3;

/** Reads a snapshot's documents through the cache. Create it in the same step as the snapshot. */
export class DocumentLoader {
  readonly #partition: PartitionNumber;
  readonly #cache: PartitionCache;
  readonly #snapshot: StoreSnapshot;
  readonly #flushes: number;

  constructor(
    { number, items: { cache } }: Pick<PartitionReader, 'number' | 'items'>,
    snapshot: StoreSnapshot,
  ) {
    this.#partition = number;
    this.#cache = cache;
    this.#snapshot = snapshot;
    this.#flushes = cache.flushes;
  }

  /** Whether `load` is cheaper than a cursor over these documents, which are neighbours in the store. */
  areCached(numbers: readonly Incarnation[]): boolean {
    const stride = Math.ceil(numbers.length / SAMPLE_SIZE);
    let misses = 0;
    for (let place = 0; place < numbers.length; place += stride)
      if (!this.#cache.has(numbers[place] as Incarnation, this.#flushes)) misses += stride;
    return misses <= Math.max(SYNC_READS_MAX, numbers.length / RECORDS_PER_LOOKUP);
  }

  /** May cache a document that a cursor of the snapshot has read. As for `load`, it must not be dirty. */
  offer(document: StoredDocument): void {
    if (!this.#cache.has(document.number, this.#flushes)) this.#cache.offer(document, this.#flushes);
  }

  /** Points `span` at the text of a cached document, or of one that a cursor has `read`; false if none. */
  locate(number: Incarnation, span: TextSpan, read: Pick<SourceItem, 'text'> | undefined): boolean {
    if (read === undefined) return this.#cache.locate(number, this.#flushes, span);
    span.bytes = read.text;
    span.from = 0;
    span.to = read.text.length;
    return true;
  }

  /**
   * A document for each number that is given and stored. Misses are read in one batch, in key order.
   * Never ask for an item that was dirty when the snapshot was taken: its old version would be cached.
   */
  async load(numbers: readonly (Incarnation | undefined)[]): Promise<(StoredDocument | undefined)[]> {
    const misses: { number: Incarnation; place: number }[] = [];
    // A view keeps its slab's holes from being filled, but copies of several documents slow a query down.
    const as = numbers.length > 1 ? 'view' : 'copy';
    const documents = numbers.map((number, place) => {
      if (number === undefined) return undefined;
      const cached = this.#cache.document(number, this.#flushes, as);
      if (cached === undefined) misses.push({ number, place });
      return cached;
    });
    misses.sort((a, b) => a.number - b.number);
    const keys = misses.map(({ number }) => documentKey(this.#partition, number));
    const snapshot = this.#snapshot;
    const records =
      keys.length > SYNC_READS_MAX ? await snapshot.getMany(keys) : keys.map((key) => snapshot.get(key));
    misses.forEach(({ number, place }, index) => {
      const record = records[index];
      if (record === undefined) return;
      const document = StoredDocument.of(number, record);
      documents[place] = document;
      this.#cache.offer(document, this.#flushes);
    });
    return documents;
  }
}
