import { writeShortAscii } from '../../base/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';

/**
 * The keys of a partition's views in the node's single store. Every key starts with the partition's number (4
 * bytes, big-endian), so that one partition can be scanned or cleared alone. One letter follows:
 *
 *   m                      the position: see `Position` in record.ts
 *   c <lsn>                the version vector at a sampled LSN: see positions.ts
 *   h                      the garbage collection horizon: see horizon.ts
 *   o                      the writes that all regions were last reported to have: see horizon.ts
 *   d <number>             the visible item: its key, the metadata of its write, its JSON text
 *   a <number>             the key of a renamed item, by the number in its link: see inherited-links.ts
 *   k <item key>           the item's number, or its merge state without the visible body
 *   u <item key>           a summary of the merge state that awaits garbage collection: see leftovers.ts
 *   q <value>              the items that claim a unique value: see unique-index.ts
 *   s <session>            the retry records of the session's last command: see retry-table.ts
 *   e <own> <ms> <number>  the expiry index, which orders items by deadline: see expiry.ts
 *   e 2                    marks the expiry index as complete
 *   r                      the manifest, which lists the index runs, oldest first: see index-runs.ts
 *   f <run>                the fences of a run that has several blocks
 *   x <run> <place>        a block of postings
 *   v <index> <number>     the code of an item's vector: see stored-vectors.ts
 *   g <index> <place>      a piece of the saved graph of a vector index
 *   w <index> <place>      a record of that graph's directory: see graph-directory.ts
 *   z …                    the last writes to each item: see change-index.ts
 *
 * Numbers and LSNs take 8 bytes, runs and places 4. All are big-endian, so that keys sort numerically.
 */
export type KeyKind =
  'a' | 'm' | 'c' | 'h' | 'o' | 'd' | 'e' | 'k' | 'u' | 'q' | 'r' | 's' | 'f' | 'x' | 'v' | 'g' | 'w' | 'z';

/**
 * The formats added: 3, packed postings; 4, patches and time to live; 5, unique keys and other pending edits;
 * 6, the incarnations that deletes end; 7, the garbage collection horizon; 8, patches that are conflicts; 9,
 * lineages; 10, no duplicate postings, and a chain of marks; 11, record checksums.
 *
 * A store of an older format is rebuilt. Checkpoints outlive the store, so all kinds of record except `c`,
 * `e`, `f`, `r`, `v`, `w` and `x` must stay readable.
 */
export const STORE_FORMAT = 11;

const PREFIX_BYTES = 5;

export function kindOf(key: Uint8Array): KeyKind {
  return String.fromCharCode(key[PREFIX_BYTES - 1] as number) as KeyKind;
}

/** The kinds whose keys hold text from users: ids, partition keys, unique values and sessions. */
const TEXT_KINDS: readonly KeyKind[] = ['k', 'u', 'q', 's', 'z'];

/** A key's partition and kind, and what follows. Undefined unless that may hold text from users. */
export function splitTextKey(key: Uint8Array): { prefix: Uint8Array; text: Uint8Array } | undefined {
  if (key.length <= PREFIX_BYTES || !TEXT_KINDS.includes(kindOf(key))) return undefined;
  return { prefix: key.subarray(0, PREFIX_BYTES), text: key.subarray(PREFIX_BYTES) };
}

function begin(partition: PartitionNumber, kind: KeyKind, bodyBytes: number): Buffer {
  const key = Buffer.allocUnsafe(PREFIX_BYTES + bodyBytes);
  key.writeUInt32BE(partition, 0);
  key[4] = kind.charCodeAt(0);
  return key;
}

function writeNumber(key: Buffer, value: number, offset: number): void {
  key.writeUInt32BE(Math.floor(value / 0x1_0000_0000), offset);
  key.writeUInt32BE(value >>> 0, offset + 4);
}

export function positionKey(partition: PartitionNumber): Buffer {
  return begin(partition, 'm', 0);
}

export function horizonKey(partition: PartitionNumber): Buffer {
  return begin(partition, 'h', 0);
}

export function heardKey(partition: PartitionNumber): Buffer {
  return begin(partition, 'o', 0);
}

export function checkpointKey(partition: PartitionNumber, lsn: Lsn): Buffer {
  return numberKey(partition, 'c', lsn);
}

export function documentKey(partition: PartitionNumber, number: number): Buffer {
  return numberKey(partition, 'd', number);
}

export function linkKey(partition: PartitionNumber, number: number): Buffer {
  return numberKey(partition, 'a', number);
}

function numberKey(partition: PartitionNumber, kind: KeyKind, value: number): Buffer {
  const key = begin(partition, kind, 8);
  writeNumber(key, value, PREFIX_BYTES);
  return key;
}

/** With `isOwn`, `ms` is the item's own deadline; otherwise the start of its time to live. In Unix time. */
export function expiryKey(
  partition: PartitionNumber,
  place: { readonly isOwn: boolean; readonly ms: number },
  number: number,
): Buffer {
  const key = begin(partition, 'e', 17);
  key[PREFIX_BYTES] = place.isOwn ? 1 : 0;
  writeNumber(key, place.ms, PREFIX_BYTES + 1);
  writeNumber(key, number, PREFIX_BYTES + 9);
  return key;
}

/** The first key of this kind from `ms` on. */
export function expiryBound(partition: PartitionNumber, isOwn: boolean, ms: number): Buffer {
  return expiryKey(partition, { isOwn, ms }, 0);
}

export function expiryMarkKey(partition: PartitionNumber): Buffer {
  return boundKey(partition, 'e', Uint8Array.of(2));
}

export function expiryBounds(partition: PartitionNumber): { from: Buffer; to: Buffer } {
  return { from: boundKey(partition, 'e'), to: kindEnd(partition, 'e') };
}

export function stateKey(partition: PartitionNumber, itemKey: string): Buffer {
  return textKey(partition, 'k', itemKey);
}

export function unsettledKey(partition: PartitionNumber, itemKey: string): Buffer {
  return textKey(partition, 'u', itemKey);
}

export function claimsKey(partition: PartitionNumber, value: string): Buffer {
  return textKey(partition, 'q', value);
}

export function textKey(partition: PartitionNumber, kind: KeyKind, text: string): Buffer {
  const short = begin(partition, kind, text.length);
  if (writeShortAscii(short, PREFIX_BYTES, text)) return short;
  const key = begin(partition, kind, Buffer.byteLength(text));
  key.write(text, PREFIX_BYTES, 'utf8');
  return key;
}

/** What follows the letter in a `k` or `u` key. */
export function keyText(key: Buffer): string {
  return key.toString('utf8', PREFIX_BYTES);
}

export function manifestKey(partition: PartitionNumber): Buffer {
  return begin(partition, 'r', 0);
}

export function fencesKey(partition: PartitionNumber, run: number): Buffer {
  const key = begin(partition, 'f', 4);
  key.writeUInt32BE(run, PREFIX_BYTES);
  return key;
}

/** A run's blocks are adjacent: they lie from place 0 of this run to before place 0 of the next. */
export function blockKey(partition: PartitionNumber, run: number, place: number): Buffer {
  const key = begin(partition, 'x', 8);
  key.writeUInt32BE(run, PREFIX_BYTES);
  key.writeUInt32BE(place, PREFIX_BYTES + 4);
  return key;
}

/** `index` is the id of a vector index. */
export function codeKey(partition: PartitionNumber, index: Uint8Array, number: number): Buffer {
  return vectorKey(partition, 'v', index, number);
}

/** First key after the codes of a vector index. */
export function codesEnd(partition: PartitionNumber, index: Uint8Array): Buffer {
  return boundKey(partition, 'v', index, Uint8Array.of(0xff));
}

export function graphKey(partition: PartitionNumber, index: Uint8Array, place: number): Buffer {
  return vectorKey(partition, 'g', index, place);
}

export function directoryKey(partition: PartitionNumber, index: Uint8Array, place: number): Buffer {
  return vectorKey(partition, 'w', index, place);
}

function vectorKey(partition: PartitionNumber, kind: KeyKind, index: Uint8Array, number: number): Buffer {
  const key = begin(partition, kind, index.length + 8);
  key.set(index, PREFIX_BYTES);
  writeNumber(key, number, PREFIX_BYTES + index.length);
  return key;
}

/** A bound for scans: partition, letter, then raw bytes. */
export function boundKey(partition: PartitionNumber, kind: KeyKind, ...parts: readonly Uint8Array[]): Buffer {
  let bytes = 0;
  for (const part of parts) bytes += part.length;
  const key = begin(partition, kind, bytes);
  let offset = PREFIX_BYTES;
  for (const part of parts) {
    key.set(part, offset);
    offset += part.length;
  }
  return key;
}

/** First key after all keys of this kind. */
export function kindEnd(partition: PartitionNumber, kind: KeyKind): Buffer {
  const key = begin(partition, kind, 0);
  key[4] = kind.charCodeAt(0) + 1;
  return key;
}

/** The number (or LSN) that ends a `c`, `d` or `v` key. */
export function trailingNumber(key: Buffer): number {
  const offset = key.length - 8;
  return key.readUInt32BE(offset) * 0x1_0000_0000 + key.readUInt32BE(offset + 4);
}

/** All keys of a partition lie in [from, to). */
export function partitionBounds(partition: PartitionNumber): { from: Buffer; to: Buffer } {
  const from = Buffer.allocUnsafe(4);
  from.writeUInt32BE(partition, 0);
  const to = Buffer.alloc(5, 0xff);
  to.writeUInt32BE(partition, 0);
  return { from, to };
}
