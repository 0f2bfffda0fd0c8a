/**
 * Decodes the parts of LevelDB's file formats that are needed to verify every table block.
 *
 * LevelDB keeps its records in immutable sorted files (*sorted tables*). A table consists of checksummed
 * *store blocks*, and ends with index blocks and a footer that locate them. The *store manifest* is a log of
 * *manifest edits*, each of which adds or deletes tables. LevelDB does not verify block checksums on reads,
 * so this program does.
 */
import { maskedCrc32c } from '../../base/index.ts';
import { StoreDamagedError } from '../store.ts';

export const FOOTER_BYTES = 48;
const TABLE_MAGIC = 0xdb4775248b80fb57n;
/** After each block: one byte that names its compression, and four of checksum. */
const TRAILER_BYTES = 5;
const UNCOMPRESSED = 0;
/** LevelDB ends each key of a table with a sequence number and a type. */
const SEQUENCE_BYTES = 8;

const MANIFEST_PAGE_BYTES = 32 << 10;
/** Checksum (4), length (2), fragment type (1). */
const FRAGMENT_HEADER_BYTES = 7;
const FRAGMENT = { whole: 1, last: 4 } as const;
/** Fields of a manifest record. Each of the others holds one number. */
const FIELD = { comparator: 1, compactionPointer: 5, deletedTable: 6, newTable: 7 } as const;

/** Where a block lies in its table, trailer included. */
export interface BlockHandle {
  readonly offset: number;
  readonly length: number;
}

class Decoder {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length;
  }

  skip(length: number): number {
    if (!(this.#at + length <= this.#bytes.length)) throw new StoreDamagedError('a field is cut short');
    this.#at += length;
    return this.#at - length;
  }

  byte(): number {
    return this.#bytes[this.skip(1)] as number;
  }

  fixed(length: number): number {
    return this.#bytes.readUIntLE(this.skip(length), length);
  }

  varint(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }

  key(): Buffer {
    const length = this.varint();
    const start = this.skip(length);
    return this.#bytes.subarray(start, start + length - SEQUENCE_BYTES);
  }

  handle(): BlockHandle {
    return { offset: this.varint(), length: this.varint() + TRAILER_BYTES };
  }
}

/** The file name of a table. */
function tableName(number: number): string {
  return `${String(number).padStart(6, '0')}.ldb`;
}

/** The first and the last key of a table, or bounds of those of a block. */
export interface KeySpan {
  readonly first: Buffer;
  readonly last: Buffer;
}

/** The tables in use, by file name. Other tables are obsolete, or unfinished after a crash. */
export function liveTables(manifest: Buffer): Map<string, KeySpan> {
  const tables = new Map<string, KeySpan>();
  for (const edit of manifestEdits(manifest)) applyEdit(edit, tables);
  return tables;
}

/** Stops at a torn or damaged record: LevelDB verifies the manifest itself when it opens. */
function* manifestEdits(bytes: Buffer): Generator<Buffer> {
  const fragments: Buffer[] = [];
  for (let at = 0; ;) {
    const restOfPage = MANIFEST_PAGE_BYTES - (at % MANIFEST_PAGE_BYTES);
    if (restOfPage < FRAGMENT_HEADER_BYTES) at += restOfPage;
    const start = at + FRAGMENT_HEADER_BYTES;
    if (start > bytes.length) return;
    const end = start + bytes.readUInt16LE(at + 4);
    if (maskedCrc32c(bytes.subarray(start - 1, end)) !== bytes.readUInt32LE(at)) return;
    fragments.push(bytes.subarray(start, end));
    const type = bytes[start - 1];
    if (type === FRAGMENT.whole || type === FRAGMENT.last) yield Buffer.concat(fragments.splice(0));
    at = end;
  }
}

/** An edit lists its deletions first. */
function applyEdit(record: Buffer, tables: Map<string, KeySpan>): void {
  for (const fields = new Decoder(record); fields.hasMore;) {
    const field = fields.varint();
    // A level, the length of the comparator's name, or the field's only number.
    const number = fields.varint();
    if (field === FIELD.comparator) fields.skip(number);
    if (field === FIELD.compactionPointer) fields.key();
    if (field === FIELD.deletedTable) tables.delete(tableName(fields.varint()));
    if (field !== FIELD.newTable) continue;
    const name = tableName(fields.varint());
    fields.varint(); // Its size.
    tables.set(name, { first: fields.key(), last: fields.key() });
  }
}

/** A table's two index blocks: one lists the filter block, the other the data blocks. */
export function indexHandles(footer: Buffer): [BlockHandle, BlockHandle] {
  if (footer.length !== FOOTER_BYTES || footer.readBigUInt64LE(FOOTER_BYTES - 8) !== TABLE_MAGIC)
    throw new StoreDamagedError('the footer is wrong');
  const fields = new Decoder(footer);
  return [fields.handle(), fields.handle()];
}

/** Whether a block, given with its trailer, matches its checksum. */
export function isIntact(block: Buffer): boolean {
  return maskedCrc32c(block.subarray(0, -4)) === block.readUInt32LE(block.length - 4);
}

/** An intact block without its trailer, decompressed. */
function contentOf(block: Buffer): Buffer {
  const stored = block.subarray(0, -TRAILER_BYTES);
  return block[stored.length] === UNCOMPRESSED ? stored : decompressSnappy(stored);
}

/** The length of `contentOf(block)`. */
export function contentBytes(block: Buffer): number {
  const stored = block.length - TRAILER_BYTES;
  return block[stored] === UNCOMPRESSED ? stored : new Decoder(block).varint();
}

/** The blocks that an intact index block lists, in file order. No key of a block sorts after its `last`. */
export function listedHandles(block: Buffer): (BlockHandle & { readonly last: Buffer })[] {
  const content = contentOf(block);
  const restartPoints = content.readUInt32LE(content.length - 4);
  const entries = new Decoder(content.subarray(0, -4 * (restartPoints + 1)));
  const handles = [];
  for (let key = Buffer.alloc(0); entries.hasMore;) {
    const shared = key.subarray(0, entries.varint());
    const keyBytes = entries.varint();
    entries.varint(); // Length of the handle.
    const start = entries.skip(keyBytes);
    key = Buffer.concat([shared, content.subarray(start, start + keyBytes)]);
    handles.push({ ...entries.handle(), last: key.subarray(0, -SEQUENCE_BYTES) });
  }
  return handles;
}

function decompressSnappy(compressed: Buffer): Buffer {
  const input = new Decoder(compressed);
  const output = Buffer.alloc(input.varint());
  for (let at = 0; input.hasMore;) {
    const tag = input.byte();
    const kind = tag & 3;
    const argument = tag >> 2;
    if (kind === 0) {
      const literalBytes = 1 + (argument < 60 ? argument : input.fixed(argument - 59));
      // Literals of an index block are a few bytes long, for which a view and a copy cost more.
      const start = input.skip(literalBytes);
      for (let from = start; from < start + literalBytes; from++) output[at++] = compressed[from] as number;
      continue;
    }
    const end = at + (kind === 1 ? 4 + (argument & 7) : 1 + argument);
    const distance = kind === 1 ? ((tag >> 5) << 8) | input.byte() : input.fixed(kind === 2 ? 2 : 4);
    // Byte by byte, since a copy may overlap its own output.
    for (; at < end; at++) output[at] = output[at - distance] as number;
  }
  return output;
}
