import { assert } from '../../base/index.ts';
import { type ChunkIndex, type Log, type Lsn, type PartitionNumber, readEntries } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { withoutOthers } from '../codec/entry-filter.ts';
import { ChunkSharing, type DecodedEntries } from './chunk-sharing.ts';
import { holds } from './split-lineage.ts';

const SCAN_BYTES = 256 << 10;
/**
 * In one turn of the event loop every client can append a large entry, while one read returns only a few.
 * A scan therefore reads large entries concurrently, or checkpoints would fall ever further behind.
 */
const WIDE_SCAN = { entryBytesMin: 8 << 10, entriesMax: 128, bytesMax: 16 << 20 };

/**
 * The log of one partition. For a split child, it is the parent's whole log followed by the child's own.
 * Nothing is copied: a parent's log ends at its split, and is kept until its descendants trim it. So an
 * inherited entry has the same LSN and content in all descendants.
 *
 * While the parent is still open, this log grows with the parent's. The child appends only after that.
 */
export class PartitionLog {
  /** The ancestors, oldest first, and then the partition itself. */
  readonly lineage: readonly PartitionNumber[];
  /** Bytes appended through this object. */
  appendedBytes = 0;
  readonly chunks: ChunkSharing;
  readonly #log: Log;
  readonly #number: PartitionNumber;
  /** Oldest first. */
  readonly #ancestors: readonly PartitionNumber[];
  /** The number of entries that the ancestors wrote; undefined while it may still grow. */
  #inherited: Lsn | undefined;
  /** What `appendedBytes` was at some LSNs, oldest first. */
  readonly #marks: { readonly lsn: Lsn; readonly appendedBytes: number }[] = [];
  readonly #onAppend: ((bytes: number) => void) | undefined;
  #lastAppend: Promise<unknown> | undefined;

  constructor(
    log: Log,
    number: PartitionNumber,
    ancestors: readonly PartitionNumber[] = [],
    onAppend?: (bytes: number) => void,
    chunkIndex?: ChunkIndex,
  ) {
    this.chunks = new ChunkSharing(number, chunkIndex);
    this.#onAppend = onAppend;
    this.#log = log;
    this.#number = number;
    this.#ancestors = ancestors;
    this.lineage = [...ancestors, number];
    if (ancestors.length === 0) this.#inherited = 0;
  }

  /** Fixes the length of the inherited part. Call it once the ancestors have stopped writing. */
  settle(): void {
    this.#inherited = this.#sumOfTails();
  }

  #sumOfTails(): Lsn {
    let sum = 0;
    for (const ancestor of this.#ancestors) sum += this.#log.tail(ancestor);
    return sum;
  }

  /** LSN of the last durable entry. */
  tail(): Lsn {
    return (this.#inherited ?? this.#sumOfTails()) + this.#log.tail(this.#number);
  }

  /** The oldest LSN from which all entries are retained; tail + 1 if none is. */
  head(): Lsn {
    let head = 1;
    let before = 0;
    for (const number of this.lineage) {
      const kept = this.#log.head(number);
      if (kept > 1) head = before + kept;
      before += this.#log.tail(number);
    }
    return head;
  }

  /** Remembers the tail as a place to which the log may be trimmed, for `keptBytes`. */
  markTail(): void {
    if (this.#inherited === undefined) return;
    this.#marks.splice(0, Math.max(0, this.#markBeforeHead()));
    this.#marks.push({ lsn: this.tail(), appendedBytes: this.appendedBytes });
  }

  /**
   * The bytes appended since the last mark before the head. Undefined if the head is older than this object.
   */
  keptBytes(): number | undefined {
    const mark = this.#marks[this.#markBeforeHead()];
    return mark && this.appendedBytes - mark.appendedBytes;
  }

  #markBeforeHead(): number {
    const head = this.head();
    return this.#marks.findLastIndex(({ lsn }) => lsn < head);
  }

  /** See Log.read. One read does not cross the end of an ancestor's part. */
  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    // An ancestor keeps its entries for the siblings. After a seed, they are no longer this partition's.
    if (this.#ancestors.length > 0 && fromLsn < this.head())
      return Promise.reject(new RangeError(`the log of partition ${this.#number} begins after ${fromLsn}`));
    let before = 0;
    for (const ancestor of this.#ancestors) {
      const length = this.#log.tail(ancestor);
      if (fromLsn <= before + length) return readEntries(this.#log, ancestor, fromLsn - before, bytesMax);
      before += length;
    }
    return readEntries(this.#log, this.#number, fromLsn - before, bytesMax);
  }

  /**
   * Like `read`, but inherited entries that touch no item in `range` become no-ops. Otherwise a region that
   * starts from the split children would store the ancestors' whole log once for each child.
   */
  async readWithin(range: EpkRange | undefined, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    const entries = await this.read(fromLsn, bytesMax);
    if (range === undefined || fromLsn > (this.#inherited ?? Number.POSITIVE_INFINITY)) return entries;
    return entries.map((bytes) => withoutOthers(bytes, (key) => holds(range, key)));
  }

  /** The entries from `first` to `last`, in batches. @throws RangeError when some are trimmed or dropped. */
  async *scan(first: Lsn, last: Lsn): AsyncGenerator<Uint8Array[]> {
    let meanBytes = 0;
    for (let lsn = first; lsn <= last;) {
      const entries = await this.#readBatch(lsn, last - lsn + 1, meanBytes);
      meanBytes = entries.reduce((sum, { length }) => sum + length, 0) / entries.length;
      lsn += entries.length;
      yield entries;
    }
  }

  /** `meanBytes` is the expected size of an entry. */
  async #readBatch(first: Lsn, countMax: number, meanBytes: number): Promise<Uint8Array[]> {
    if (meanBytes < WIDE_SCAN.entryBytesMin || !this.#log.hasRandomAccess)
      return this.#readSome(first, countMax, SCAN_BYTES);
    const length = Math.min(countMax, WIDE_SCAN.entriesMax, Math.ceil(WIDE_SCAN.bytesMax / meanBytes));
    return (await Promise.all(Array.from({ length }, (_, at) => this.#readSome(first + at, 1, 1)))).flat();
  }

  async #readSome(first: Lsn, countMax: number, bytesMax: number): Promise<Uint8Array[]> {
    const entries = await this.read(first, bytesMax);
    if (entries.length === 0)
      throw new RangeError(`the log of partition ${this.#number} ends before ${first}`);
    return entries.slice(0, countMax);
  }

  /** The log of one member of the lineage. */
  upTo(number: PartitionNumber): PartitionLog {
    return new PartitionLog(this.#log, number, this.lineage.slice(0, this.lineage.indexOf(number)));
  }

  /** See Log.trim. Trims only the partition's own part, since siblings share the rest. */
  trim(lsn: Lsn): Promise<void> {
    return this.#log.trim(this.#number, Math.max(0, lsn - this.#sumOfTails()));
  }

  /** See Log.startAt. */
  startAt(lsn: Lsn): Promise<void> {
    return this.#log.startAt(this.#number, lsn - this.#sumOfTails());
  }

  /** See Log.atomically. It covers the logs of all partitions of the shard. */
  atomically<T>(work: () => T, mayWait?: () => boolean): T {
    return this.#log.atomically(work, mayWait);
  }

  /** See Log.append, except that the result is unspecified. Call it only after `settle`. */
  append(expectedTail: Lsn, entries: readonly Uint8Array[], decoded?: DecodedEntries): Promise<unknown> {
    assert(this.#inherited !== undefined, 'a split child appends only after its ancestors are sealed');
    if (this.#marks.length === 0) this.#marks.push({ lsn: expectedTail, appendedBytes: 0 });
    const tail = expectedTail - this.#inherited;
    const stored = this.chunks.encode(tail, entries, decoded);
    let bytes = 0;
    for (const entry of stored) bytes += entry.length;
    this.appendedBytes += bytes;
    this.#onAppend?.(bytes);
    this.#lastAppend = this.#log.append(this.#number, tail, stored);
    return this.#lastAppend;
  }

  /** Resolves when the appends so far are durable or have failed. */
  async appended(): Promise<void> {
    await this.#lastAppend?.catch(() => undefined);
  }
}
