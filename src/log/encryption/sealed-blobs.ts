/**
 * Encrypts blobs, and keeps their offsets and sizes as the caller knows them. A stored blob is a sequence of
 * pages of 4 KiB, each filled with records:
 *
 *   offset of the content u48 | length of the content u16 | sealed content
 *
 * No record crosses a page, so a reader can begin at any page and see where it is. An append adds records and
 * rewrites none, so a crash cannot harm synced bytes. A blob reads as if it ended at a torn or altered
 * record, which the checksummed blocks above report as damage.
 */
import { assert, WeightedCache } from '../../base/index.ts';
import { BlobDamagedError } from '../blob-blocks.ts';
import type { BlobStore } from '../blob-store.ts';
import { type Cipher, SEAL_BYTES } from './keyring.ts';

/** Two pages fit the tail that object storage leaves in the database, so a checkpoint opens in an outage. */
const PAGE_BYTES = 4096;
const OFFSET_BYTES = 6;
const HEADER_BYTES = OFFSET_BYTES + 2;
const OVERHEAD_BYTES = HEADER_BYTES + SEAL_BYTES;
const PAGES_PER_READ_MAX = 1024;
const CACHED_PAGES = 64;

/** A boundary of records: its offset in the content, and its position in the stored blob. */
interface Boundary {
  readonly offset: number;
  readonly position: number;
}

/** The intact records at the start of a page. */
interface Page {
  readonly number: number;
  readonly start: number;
  readonly stop: number;
  readonly content: Buffer;
  /** Before and after each record. */
  readonly boundaries: readonly Boundary[];
  readonly isFull: boolean;
}

const stemOf = (name: string) => name.split('.')[0];
const contextOf = (name: string, { offset, position }: Boundary) => `${stemOf(name)} ${offset} ${position}`;
/** The most content that a record at this position can hold. */
const roomAt = (position: number) => PAGE_BYTES - (position % PAGE_BYTES) - OVERHEAD_BYTES;

/** A record is bound to its blob's name up to the first dot, which a rename must keep. */
export class SealedBlobs implements BlobStore {
  readonly #stored: BlobStore;
  readonly #cipher: Cipher;
  /** The page of each blob that was read last. A search begins there. */
  readonly #recent = new WeightedCache<string, Page>(CACHED_PAGES);
  /** Where the last write to each blob has ended. */
  readonly #ends = new Map<string, Boundary>();

  constructor(stored: BlobStore, cipher: Cipher) {
    this.#stored = stored;
    this.#cipher = cipher;
  }

  list(): Promise<string[]> {
    return this.#stored.list();
  }

  async size(name: string): Promise<number> {
    const pages = Math.ceil((await this.#stored.size(name)) / PAGE_BYTES);
    const last = await this.#lastIntact(name, pages - 1);
    if (last !== undefined) this.#recent.set(name, last, 1);
    return last?.stop ?? 0;
  }

  async read(name: string, offset: number, length: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    const stop = offset + length;
    let at = offset;
    let pages = [await this.#find(name, offset, stop)];
    for (;;) {
      let next = 0;
      for (const page of pages) {
        if (page === undefined || page.start > at || page.stop <= at) return Buffer.concat(parts);
        parts.push(page.content.subarray(at - page.start, stop - page.start));
        this.#recent.set(name, page, 1);
        [at, next] = [page.stop, page.number + 1];
      }
      if (at >= stop) return Buffer.concat(parts);
      pages = await this.#load(name, next, Math.min(Math.ceil((stop - at) / roomAt(0)), PAGES_PER_READ_MAX));
    }
  }

  async write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    const end = this.#ends.get(name);
    this.#forget(name);
    const { from, kept } =
      end?.offset === offset ? { from: end, kept: undefined } : await this.#cut(name, offset);
    const content = kept === undefined ? bytes : Buffer.concat([kept, bytes]);
    const records: Buffer[] = [];
    let { position } = from;
    for (let done = 0; done < content.length;) {
      const padding = roomAt(position) > 0 ? 0 : PAGE_BYTES - (position % PAGE_BYTES);
      const boundary = { offset: from.offset + done, position: position + padding };
      const part = content.subarray(done, done + roomAt(boundary.position));
      const header = Buffer.alloc(padding + HEADER_BYTES);
      header.writeUIntBE(boundary.offset, padding, OFFSET_BYTES);
      header.writeUInt16BE(part.length, padding + OFFSET_BYTES);
      records.push(header, this.#cipher.seal(part, contextOf(name, boundary)));
      position = boundary.position + OVERHEAD_BYTES + part.length;
      done += part.length;
    }
    await this.#stored.write(name, from.position, Buffer.concat(records));
    this.#recent.delete(name);
    this.#ends.set(name, { offset: offset + bytes.length, position });
  }

  async sync(name: string): Promise<void> {
    try {
      await this.#stored.sync(name);
    } catch (error) {
      // A store may have dropped the unsynced bytes.
      this.#forget(name);
      throw error;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    assert(stemOf(from) === stemOf(to), 'a rename keeps the part of the name that records are bound to');
    await this.#stored.rename(from, to).finally(() => this.#forget(from, to));
  }

  async remove(name: string): Promise<void> {
    await this.#stored.remove(name).finally(() => this.#forget(name));
  }

  #forget(...names: string[]): void {
    for (const name of names) {
      this.#recent.delete(name);
      this.#ends.delete(name);
    }
  }

  /** Where a write at `offset` begins, and the content before `offset` of the record that it cuts. */
  async #cut(name: string, offset: number): Promise<{ from: Boundary; kept: Buffer | undefined }> {
    if (offset === 0) return { from: { offset, position: 0 }, kept: undefined };
    const page = await this.#find(name, offset - 1, offset);
    const from = page?.boundaries.findLast((boundary) => boundary.offset <= offset);
    if (page === undefined || from === undefined)
      throw new BlobDamagedError(`${name} is damaged before byte ${offset}`);
    return { from, kept: page.content.subarray(from.offset - page.start, offset - page.start) };
  }

  /**
   * The page with the byte at `offset`, for a read up to `stop`. A page holds less content than its size, so
   * no step passes the target.
   */
  async #find(name: string, offset: number, stop: number): Promise<Page | undefined> {
    let page = this.#recent.get(name);
    if (page === undefined || 2 * offset < page.start)
      [page] = await this.#load(name, Math.floor(offset / PAGE_BYTES));
    else if (!page.isFull && stop > page.stop) [page] = await this.#load(name, page.number);
    while (page !== undefined && offset < page.start)
      page = await this.#lastIntact(name, page.number - Math.ceil((page.start - offset) / PAGE_BYTES));
    while (page !== undefined && offset >= page.stop) {
      const step = Math.max(1, Math.floor((offset - page.start) / PAGE_BYTES));
      [page] = await this.#load(name, page.number + step);
    }
    return page !== undefined && offset >= page.start ? page : undefined;
  }

  async #lastIntact(name: string, numberMax: number): Promise<Page | undefined> {
    for (let number = numberMax; number >= 0; number--) {
      const [page] = await this.#load(name, number);
      if (page !== undefined) return page;
    }
    return undefined;
  }

  /** Undefined stands for a page that is missing, or whose first record is damaged. */
  async #load(name: string, first: number, count = 1): Promise<(Page | undefined)[]> {
    const bytes = await this.#stored.read(name, first * PAGE_BYTES, count * PAGE_BYTES);
    return Array.from({ length: count }, (_, index) =>
      this.#decode(name, first + index, bytes.subarray(index * PAGE_BYTES, (index + 1) * PAGE_BYTES)),
    );
  }

  #decode(name: string, number: number, bytes: Buffer): Page | undefined {
    if (bytes.length <= OVERHEAD_BYTES) return undefined;
    const start = bytes.readUIntBE(0, OFFSET_BYTES);
    let boundary = { offset: start, position: number * PAGE_BYTES };
    const boundaries = [boundary];
    const parts: Buffer[] = [];
    let at = 0;
    while (at + OVERHEAD_BYTES < bytes.length && bytes.readUIntBE(at, OFFSET_BYTES) === boundary.offset) {
      const end = at + OVERHEAD_BYTES + bytes.readUInt16BE(at + OFFSET_BYTES);
      if (end > bytes.length) break;
      const part = this.#cipher.open(bytes.subarray(at + HEADER_BYTES, end), contextOf(name, boundary));
      if (part === undefined) break;
      parts.push(part);
      at = end;
      boundary = { offset: boundary.offset + part.length, position: number * PAGE_BYTES + at };
      boundaries.push(boundary);
    }
    if (parts.length === 0) return undefined;
    const isFull = at + OVERHEAD_BYTES >= PAGE_BYTES;
    return { number, start, stop: boundary.offset, content: Buffer.concat(parts), boundaries, isFull };
  }
}
