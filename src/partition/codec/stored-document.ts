import { ByteReader, ByteSlabs, ByteWriter } from '../../base/index.ts';
import type { Lsn } from '../../log/index.ts';
import { decodePutHead, type Incarnation, type StoredPut } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import { epkOf, type ItemKey } from './item-key.ts';
import { readPut, writePut } from './put-record.ts';

const documents = new ByteSlabs();
const scratch = new ByteWriter();
/** The scratch buffer never shrinks, so larger documents get buffers of their own. */
const LENT_BYTES_MAX = 256 << 10;

/** Encodes the `d` record of a visible item: its key, the metadata of its write, and its text. */
export function encodeDocument(key: ItemKey, put: StoredPut): Buffer {
  const writer = new ByteWriter(documents.take(key.length + put.body.length + 48));
  return writePut(writer.string(key), put).take();
}

/** The same record for a caller that copies it at once. The next call may overwrite it. */
export function lendDocument(key: ItemKey, put: StoredPut): Buffer {
  if (put.body.length > LENT_BYTES_MAX) return encodeDocument(key, put);
  return writePut(scratch.clear().string(key), put).take();
}

/** Where a document record lies, and what a query needs to know of its head. */
export interface DocumentLayout {
  readonly bytes: Buffer;
  readonly start: number;
  readonly textStart: number;
  readonly end: number;
  readonly isUnindexed: boolean;
}

/** A view of a record that `encodeDocument` wrote. Its key and its metadata are decoded only on demand. */
export class StoredDocument implements SourceItem {
  readonly number: Incarnation;
  readonly text: Buffer;
  readonly layout: DocumentLayout;
  /** As in HeldItem. */
  readonly lsn: Lsn;

  constructor(number: Incarnation, layout: DocumentLayout, lsn: Lsn) {
    this.number = number;
    this.text = layout.bytes.subarray(layout.textStart, layout.end);
    this.layout = layout;
    this.lsn = lsn;
  }

  static of(number: Incarnation, record: Buffer, lsn: Lsn = 0): StoredDocument {
    const head = afterKey(record);
    const isUnindexed = decodePutHead(head).isUnindexed === true;
    const layout = { bytes: record, start: 0, textStart: head.position, end: record.length, isUnindexed };
    return new StoredDocument(number, layout, lsn);
  }

  get epk(): EffectivePartitionKey {
    return epkOf(this.key);
  }

  get record(): Buffer {
    const { bytes, start, end } = this.layout;
    return end - start === bytes.length ? bytes : bytes.subarray(start, end);
  }

  get key(): ItemKey {
    return new ByteReader(this.layout.bytes, this.layout.start).string();
  }

  get put(): StoredPut {
    return readPut(afterKey(this.layout.bytes, this.layout.start), this.number, this.text);
  }
}

function afterKey(bytes: Buffer, start = 0): ByteReader {
  const reader = new ByteReader(bytes, start);
  const keyBytes = reader.uint();
  return new ByteReader(bytes, reader.position + keyBytes);
}
