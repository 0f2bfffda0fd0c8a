/**
 * A BSON string may have stray bytes, which are not UTF-8. In memory and in an item, each gets a spelling
 * that no regular text has. Sort keys and the BSON encoder turn it back into the byte.
 */
import { isUtf8 } from 'node:buffer';

/** A stray byte becomes two low surrogates. One alone can be left by a NoSQL client that cuts a string. */
const STRAY_MARK = '\udfff';
const STRAY_BASE = 0xdc00;
const STRAY = /\udfff([\udc80-\udcff])/;

/** The text of bytes that may not all be UTF-8. */
export function textWithStrays(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  const pieces: string[] = [];
  let start = 0;
  for (let at = 0; at < bytes.length;) {
    const byte = bytes[at] as number;
    const length = byte < 0xc0 ? 1 : Math.clz32(~byte << 24);
    if (byte < 0x80 || (length > 1 && isUtf8(bytes.subarray(at, at + length)))) at += length;
    else {
      pieces.push(bytes.toString('utf8', start, at), STRAY_MARK + String.fromCharCode(STRAY_BASE + byte));
      start = ++at;
    }
  }
  return pieces.join('') + bytes.toString('utf8', start);
}

export function hasStrays(text: string): boolean {
  return text.includes(STRAY_MARK) && STRAY.test(text);
}

/** The bytes of a string in BSON. */
export function bytesOfText(text: string): Buffer {
  // Splitting by a pattern with a group puts the stray bytes at the odd places.
  const pieceOf = (piece: string, place: number) => Buffer.from(piece, place % 2 === 0 ? 'utf8' : 'latin1');
  return hasStrays(text) ? Buffer.concat(text.split(STRAY).map(pieceOf)) : Buffer.from(text);
}

export function byteLengthOf(text: string): number {
  const length = Buffer.byteLength(text);
  return length > text.length && hasStrays(text) ? bytesOfText(text).length : length;
}
