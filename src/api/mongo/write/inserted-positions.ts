/**
 * Encodes which documents one commit of an ordered insert wrote, for its retry record. It is a bitmap over
 * the positions in the batch, starting at the commit's first document.
 */
import { Binary, type Doc, doc, encodeDocument } from '../bson/index.ts';
import type { AlreadyExecuted } from './retry.ts';

/** `positions` must be ascending. */
export function encodePositions(positions: readonly number[]): Buffer {
  const offsets = positions.map((position) => position - (positions[0] as number));
  const bits = Buffer.alloc(((offsets.at(-1) ?? 0) >> 3) + 1);
  for (const offset of offsets) bits[offset >> 3] = (bits[offset >> 3] as number) | (1 << (offset & 7));
  return encodeDocument(doc({ inserted: new Binary(bits, 0) }));
}

/**
 * The positions that an earlier attempt inserted. A record without a bitmap stands for consecutive documents
 * with one shard key value.
 */
export function decodePositions(first: number, { result, writeCount }: AlreadyExecuted): number[] {
  const inserted = result.get('inserted');
  if (!(inserted instanceof Binary)) return Array.from({ length: writeCount }, (_, offset) => first + offset);
  const { bytes } = inserted;
  return Array.from({ length: 8 * bytes.length }, (_, offset) => offset)
    .filter((offset) => (bytes[offset >> 3] as number) & (1 << (offset & 7)))
    .map((offset) => first + offset);
}

/** Whether the result in a retry record is that of an insert, and not of a transaction. */
export function isInsertResult(result: Doc): boolean {
  return result.has('inserted');
}
