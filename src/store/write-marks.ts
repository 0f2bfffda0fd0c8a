/**
 * Detects a batch that was lost while later ones survived.
 *
 * LevelDB recovers whatever it can read. A damaged record in its write-ahead log, or a truncated manifest,
 * silently loses single batches, while later ones, and the log position stored in them, survive. So each
 * batch writes a mark with its number and deletes the previous batch's mark. A lost batch leaves that
 * previous mark behind for ever, so on opening there must be at most one. The first batch has no predecessor,
 * but it holds the format version, whose absence is detected too.
 */

/** The prefix of the store's internal keys. Callers' keys sort below it. */
export const RESERVED = Buffer.alloc(8, 0xff);

/**
 * Not 'm', under which earlier versions kept a ring of marks: the format version must identify their stores.
 */
const MARK = Buffer.concat([RESERVED, Buffer.from('n')]);
const NUMBER_BYTES = 6;

/** Any value works, except an empty one (stored-value.ts). */
export const MARK_VALUE = Buffer.of(1);

/** The mark of batch `n` (from 1). */
export function markKey(n: number): Buffer {
  const key = Buffer.allocUnsafe(MARK.length + NUMBER_BYTES);
  MARK.copy(key);
  key.writeUIntBE(n, MARK.length, NUMBER_BYTES);
  return key;
}

/**
 * The number of the last batch, or 0 if there was none; undefined if an earlier batch is missing. `pairs` are
 * all records whose keys start with RESERVED.
 */
export function lastMark(pairs: readonly (readonly [key: Buffer, value: Buffer])[]): number | undefined {
  const marks = pairs.map(([key]) => key).filter((key) => key.subarray(0, MARK.length).equals(MARK));
  const [mark] = marks;
  if (mark === undefined) return 0;
  if (marks.length > 1 || mark.length !== MARK.length + NUMBER_BYTES) return undefined;
  return mark.readUIntBE(MARK.length, NUMBER_BYTES);
}
