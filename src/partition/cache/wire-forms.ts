/**
 * Keeps what an API has made of a large item in order to send it, for items that are read again (decision
 * 126). An entry lies among the cached documents, and is evicted as they are.
 *
 * An entry has a copy of the item's text, and counts only for the same bytes. So no write, merge, snapshot or
 * transaction has to invalidate it.
 */
import { beforeCopying, murmur3x86Hash32 } from '../../base/index.ts';
import { systemTailOf } from '../../resource/index.ts';
import { StoredDocument } from '../codec/stored-document.ts';
import type { DocumentCache } from './document-cache.ts';
import { HintTable } from './hint-table.ts';

/** Converting a smaller item costs little beside finding it. */
const TEXT_BYTES_MIN = 4 << 10;
/** No partition has this number in the document cache. */
const OWNER = 0;
/** The system properties begin with this many bytes, which hold the item's rid. */
const RID_MEMBER_BYTES = 32;
/** The table of recent reads, over the window. It has room for twice the smallest items that fit there. */
export const READS_SHARE: number = 1 / 128;

export class WireForms {
  readonly #documents: DocumentCache;
  readonly #windowBytes: number;
  /** By the hash of an item's version: `#readBytes` at its last read. Most regions never need it. */
  #reads: HintTable | undefined;
  #readBytes = 0;

  /**
   * A form is kept if its item is read twice within `windowBytes` of read text. So repeated scans of more
   * than that, and reads that each precede a write, evict no document.
   */
  constructor(documents: DocumentCache, windowBytes: number) {
    this.#documents = documents;
    this.#windowBytes = windowBytes;
  }

  /** The form of this stored item. The caller must not change it. */
  get(text: Buffer): Buffer | undefined {
    const tail = tailOf(text);
    if (tail < 0) return undefined;
    this.#readBytes += text.length;
    const number = numberOf(text, tail);
    const entry = this.#documents.get(OWNER, number, 0, 'view');
    if (entry === undefined) return undefined;
    const { bytes, start, textStart } = entry.layout;
    if (entry.text.equals(text)) return bytes.subarray(start, textStart);
    this.#documents.delete(OWNER, number);
    return undefined;
  }

  /** May keep a copy of `form`, which the caller has made from `text` alone after `get` found none. */
  offer(text: Buffer, form: Buffer): void {
    const tail = tailOf(text);
    const end = form.length + text.length;
    if (tail < 0 || !this.#documents.fits(end)) return;
    this.#reads ??= new HintTable(this.#windowBytes * READS_SHARE);
    const version = murmur3x86Hash32(text.subarray(tail)) | 0;
    const distance = this.#readBytes - (this.#reads.get(version) ?? -Infinity);
    this.#reads.set(version, this.#readBytes);
    if (distance > this.#windowBytes || !this.#documents.admits(end)) return;
    beforeCopying(end);
    const bytes = Buffer.concat([form, text]);
    const layout = { bytes, start: 0, textStart: form.length, end, isUnindexed: false };
    this.#documents.set(OWNER, new StoredDocument(numberOf(text, tail), layout, 0), 0);
  }
}

/** Where the system properties start; -1 for an item whose form is never kept. */
const tailOf = (text: Buffer): number => (text.length < TEXT_BYTES_MIN ? -1 : systemTailOf(text));

const numberOf = (text: Buffer, tail: number): number =>
  murmur3x86Hash32(text.subarray(tail, tail + RID_MEMBER_BYTES));
