/**
 * The deletion of a whole logical partition (decision 055). Its log entry is a delete of a reserved item key,
 * and a partition's position lists it until its items are gone.
 */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import type { Incarnation, TermMark } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { type ItemKey, itemKey } from './item-key.ts';

export interface KeyDeletionRecord extends TermMark {
  readonly epk: EffectivePartitionKey;
  /** The write that began the deletion. */
  readonly dot: Dot;
  /** At most one item number for each origin. The deletion ends that origin's items up to that number. */
  readonly bounds: readonly Incarnation[];
}

/** The key that stands for all items of a logical partition. No item has it, because no id has a slash. */
export function wholeKey(epk: EffectivePartitionKey): ItemKey {
  return itemKey(epk, '/');
}

export function isWholeKey(key: ItemKey): boolean {
  return key.endsWith('//') && key.indexOf('/') === key.length - 2;
}

/** Set in the origin field, above every origin, if the generation of a decided deletion follows the dot. */
const ORIGIN_DECIDED = 1024;

export function encodeKeyDeletions(writer: ByteWriter, records: readonly KeyDeletionRecord[]): void {
  writer.uint(records.length);
  for (const { epk, dot, bounds, isDecided, generation = 0 } of records) {
    writer.string(epk).uint(dot.origin | (isDecided ? ORIGIN_DECIDED : 0));
    writer.uint(dot.n);
    if (isDecided) writer.uint(generation);
    writer.uint(bounds.length);
    for (const bound of bounds) writer.uint(bound);
  }
}

export function decodeKeyDeletions(reader: ByteReader): KeyDeletionRecord[] {
  return Array.from({ length: reader.uint() }, (): KeyDeletionRecord => {
    const [epk, origin] = [reader.string(), reader.uint()];
    return {
      epk,
      dot: { origin: origin % ORIGIN_DECIDED, n: reader.uint() },
      ...(origin >= ORIGIN_DECIDED && { isDecided: true, generation: reader.uint() }),
      bounds: Array.from({ length: reader.uint() }, () => reader.uint()),
    };
  });
}
