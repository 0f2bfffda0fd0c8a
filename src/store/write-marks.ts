/**
 * Proof that no write was lost in the middle.
 *
 * LevelDB recovers from what it can read: a damaged record of its write-ahead log, or a manifest whose end
 * is cut off, costs single batches without a word, while later ones (and a position kept in them) survive.
 * So each batch sets a mark with its number and deletes that of the batch before. One that is lost leaves
 * that mark behind for ever, however many follow: on opening there must be no more than one. The first batch
 * has none before it, but holds the format version, which is missed as well.
 */

/** Every key of the engine's own starts with this; keys of callers sort below it. */
export const RESERVED = Buffer.alloc(8, 0xff);

/** Not 'm', where earlier versions have a ring of marks: their stores are to be told by their format. */
const MARK = Buffer.concat([RESERVED, Buffer.from('n')]);
const NUMBER_BYTES = 6;

/** Any will do, but for an empty one (stored-value.ts). */
export const MARK_VALUE = Buffer.of(1);

/** The mark of batch `n` (from 1). */
export function markKey(n: number): Buffer {
  const key = Buffer.allocUnsafe(MARK.length + NUMBER_BYTES);
  MARK.copy(key);
  key.writeUIntBE(n, MARK.length, NUMBER_BYTES);
  return key;
}

/**
 * The number of the last batch, 0 when there was none, given all pairs whose keys start with RESERVED;
 * undefined when an earlier batch is missing.
 */
export function lastMark(pairs: readonly (readonly [key: Buffer, value: Buffer])[]): number | undefined {
  const marks = pairs.map(([key]) => key).filter((key) => key.subarray(0, MARK.length).equals(MARK));
  const [mark] = marks;
  if (mark === undefined) return 0;
  if (marks.length > 1 || mark.length !== MARK.length + NUMBER_BYTES) return undefined;
  return mark.readUIntBE(MARK.length, NUMBER_BYTES);
}
