const BACKSLASH = 0x5c;
const ASCII_END = 0x80;
/** A longer string is seldom repeated, and comparing it costs as much as decoding it. */
const LENGTH_MAX = 16;
const SLOTS = 1_024;

/** The string that was last decoded for each hash. */
const recent: string[] = new Array(SLOTS).fill('');

/**
 * The string with these bytes; undefined unless they are short, plain ASCII. Filters and groups mostly read
 * the same few values repeatedly. Finding one in the cache saves a native call, and V8 already knows its
 * hash.
 */
export function shortStringIn(text: Buffer, from: number, to: number): string | undefined {
  const length = to - from;
  if (length > LENGTH_MAX) return undefined;
  let hash = 0;
  for (let at = from; at < to; at++) {
    const byte = text[at] as number;
    if (byte === BACKSLASH || byte >= ASCII_END) return undefined;
    hash = (31 * hash + byte) & (SLOTS - 1);
  }
  const known = recent[hash] as string;
  let same = 0;
  if (known.length === length) while (same < length && known.charCodeAt(same) === text[from + same]) same++;
  if (same === length && known.length === length) return known;
  const value = text.toString('latin1', from, to);
  recent[hash] = value;
  return value;
}
