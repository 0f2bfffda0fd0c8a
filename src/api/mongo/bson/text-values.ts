/** Reads and writes scalars directly in an item's JSON bytes, in the forms that `jsonOf` produces. */
import { type ScratchBuffer, spells, unixMsOfDay } from '../../../base/index.ts';

const QUOTE = 0x22;
const ZERO = 0x30;
const EQUALS = 0x3d;
const TIME_FORM = Buffer.from('0000-00-00T00:00:00.000Z');
const BINARY = Buffer.from('"binary:');
/**
 * Base64 is converted in pieces: V8 maps fresh pages for each long string, which costs several times as much
 * as the conversion.
 */
const PIECE_CHARS = 32 << 10;

/** By byte: the value of a digit of this alphabet, or -1. */
function digitValues(alphabet: string): Int8Array {
  return Int8Array.from({ length: 256 }, (_, byte) => alphabet.indexOf(String.fromCharCode(byte)));
}

const HEX = digitValues('0123456789abcdef');
const BASE64 = digitValues('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/');

/** The byte that two lower-case hex digits spell; negative for any other text. */
export function hexByteAt(text: Buffer, at: number): number {
  return ((HEX[text[at] as number] as number) << 4) | (HEX[text[at + 1] as number] as number);
}

/** NaN unless the text is digits, and their number is from `least` to `most`. */
function digitsAt(text: Buffer, from: number, length: number, least: number, most: number): number {
  let number = 0;
  for (let at = from; at < from + length; at++) {
    const digit = (text[at] as number) - ZERO;
    if (!(digit >= 0 && digit <= 9)) return NaN;
    number = 10 * number + digit;
  }
  return number >= least && number <= most ? number : NaN;
}

/** The milliseconds of an ISO 8601 time from the year 1 on; NaN for any other text. */
export function timeAt(text: Buffer, at: number): number {
  for (let place = 4; place < TIME_FORM.length; place++)
    if (TIME_FORM[place] !== ZERO && text[at + place] !== TIME_FORM[place]) return NaN;
  const day = unixMsOfDay(
    digitsAt(text, at, 4, 1, 9999),
    digitsAt(text, at + 5, 2, 1, 12),
    digitsAt(text, at + 8, 2, 1, 31),
  );
  const minutes = digitsAt(text, at + 11, 2, 0, 23) * 60 + digitsAt(text, at + 14, 2, 0, 59);
  return day + (minutes * 60 + digitsAt(text, at + 17, 2, 0, 59)) * 1000 + digitsAt(text, at + 20, 3, 0, 999);
}

/** The subtype in the quoted annotation of binary data; -1 for any other text. */
export function subtypeAt(text: Buffer, note: number): number {
  if (!spells(text, note, BINARY)) return -1;
  const from = note + BINARY.length;
  let length = 1;
  while (length < 4 && text[from + length] !== QUOTE) length++;
  const subtype = length < 4 ? digitsAt(text, from, length, 0, 255) : NaN;
  return Number.isNaN(subtype) ? -1 : subtype;
}

/** Decodes base64 into `out`. False unless encoding the result again would give the same text. */
export function base64At(text: Buffer, from: number, to: number, out: ScratchBuffer): boolean {
  if ((to - from) % 4 !== 0) return false;
  if (to === from) return true;
  const padding = text[to - 1] !== EQUALS ? 0 : text[to - 2] === EQUALS ? 2 : 1;
  const spareBits = (BASE64[text[to - padding - 1] as number] as number) & ((1 << (2 * padding)) - 1);
  if (spareBits !== 0) return false;
  out.reserve(3 * ((to - from) / 4));
  for (let at = from; at < to; at += PIECE_CHARS) {
    const end = Math.min(to, at + PIECE_CHARS);
    const piece = text.toString('latin1', at, end);
    const length = 3 * ((end - at) / 4) - (end === to ? padding : 0);
    // Node's decoder also accepts base64url, so refuse that here. It skips any other invalid character, which
    // the length check below detects.
    if (piece.includes('-') || piece.includes('_')) return false;
    if (out.bytes.write(piece, out.length, length, 'base64') !== length) return false;
    out.length += length;
  }
  return true;
}

/** Writes part of `bytes` as base64. */
export function writeBase64(out: ScratchBuffer, bytes: Buffer, from: number, to: number): void {
  const step = 3 * (PIECE_CHARS / 4);
  out.reserve(4 * Math.ceil((to - from) / 3));
  for (let at = from; at < to; at += step)
    out.length += out.bytes.write(
      bytes.toString('base64', at, Math.min(to, at + step)),
      out.length,
      'latin1',
    );
}
