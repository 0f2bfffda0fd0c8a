/**
 * An item's etag looks like a GUID, but encodes the write that made this version: its region (`origin`), its
 * number `n` among that region's writes to the partition, and its time. So every region computes the same
 * etag for it. A version that was merged from concurrent patches has origin 0, and a hash in place of `n`.
 */

/** What makes a write's etag unique: its dot, and its hybrid time to tell apart writes of unrelated logs. */
export interface EtagSource {
  /** From 0 to 2^11 - 1; 0 for writes of the account directory. */
  readonly origin: number;
  /** Below 2^53. */
  readonly n: number;
  /** Hybrid time, below 2^53. */
  readonly time: number;
}

/** The etag of a write: a text in the form of a GUID, with quotes that are part of the value. */
export function formatEtag({ origin, n, time }: EtagSource): string {
  if (last.n === n && last.time === time && last.origin === origin) return last.text;
  const nHigh = Math.floor(n / 2 ** 32);
  let at = writeHex(n >>> 0, 8, 1);
  at = writeHex(nHigh & 0xffff, 4, at + 1);
  at = writeHex(((nHigh >>> 16) << 11) | origin, 4, at + 1);
  const timeHigh = Math.floor(time / 2 ** 32);
  at = writeHex(timeHigh >>> 16, 4, at + 1);
  at = writeHex(timeHigh & 0xffff, 4, at + 1);
  writeHex(time >>> 0, 8, at);
  last = { origin, n, time, text: etag.toString('latin1') };
  return last.text;
}

/** All items of a commit have the same etag. */
let last = { origin: -1, n: 0, time: 0, text: '' };

/** A reused buffer in which each etag is assembled, because every write formats two of them. */
const etag = Buffer.from('"00000000-0000-0000-0000-000000000000"');
const DIGITS = Buffer.from('0123456789abcdef');

/** Returns where the digits end. */
function writeHex(value: number, digits: number, start: number): number {
  const end = start + digits;
  for (let at = end - 1, rest = value; at >= start; at--, rest >>>= 4) etag[at] = DIGITS[rest & 15] as number;
  return end;
}

/** The hybrid time of the write that has this etag; of the newest one, where patches were merged. */
export function timeOfEtag(quoted: string): number {
  return Number.parseInt(quoted.slice(20, 24) + quoted.slice(25, 37), 16);
}

/** For a version that was merged from several writes: 32 bits of a hash of its text. */
export function hashOfEtag(quoted: string): number {
  return Number.parseInt(quoted.slice(1, 9), 16);
}

/** The origin of the write that has this etag; 0 where patches were merged. */
export function originOfEtag(quoted: string): number {
  return Number.parseInt(quoted.slice(15, 19), 16) & 0x7ff;
}

/** The origin and number of the write that has this etag; undefined where patches were merged. */
export function dotOfEtag(quoted: string): readonly [origin: number, n: number] | undefined {
  const origin = originOfEtag(quoted);
  const high = (Number.parseInt(quoted.slice(15, 19), 16) >>> 11).toString(16);
  return origin > 0
    ? [origin, Number.parseInt(high + quoted.slice(10, 14) + quoted.slice(1, 9), 16)]
    : undefined;
}
