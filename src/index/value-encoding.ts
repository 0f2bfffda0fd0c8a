/**
 * JSON values as bytes that sort as the values do: undefined < null < false < true < number < string < array
 * < object. No encoded value is a prefix of another, so its end can be found from its front, and what
 * follows it in a key never disturbs the order.
 *
 *   undefined 10, null 20, false 30, true 31, array 60, object 70 (members are not told apart)
 *   number 40, then 8 bytes: IEEE double, big-endian, sign bit flipped; of negative ones all bits flipped
 *   string 50, payload, 00: the payload is UTF-8 with 00 and 01 written as 01 01 and 01 02
 *   string 50, payload, FF: the payload is longer than PAYLOAD_MAX and cut there
 *
 * A long (an integer beyond 53 bits) is encoded as its nearest double, which it shares with its neighbours.
 *
 * Strings sort by code point. Lone surrogates, which JSON text may hold as escapes, are encoded like other
 * code points, so they sort correctly and survive decoding.
 */
import { asBuffer, assert, copyBytes, isLong, type Json, valueIn } from '../base/index.ts';

export const TAG_UNDEFINED = 0x10;
export const TAG_NULL = 0x20;
export const TAG_FALSE = 0x30;
export const TAG_TRUE = 0x31;
export const TAG_NUMBER = 0x40;
export const TAG_STRING = 0x50;
export const TAG_ARRAY = 0x60;
export const TAG_OBJECT = 0x70;
/** Above every encoded value. */
export const TAG_END = 0x80;

/** The bytes of a string that an index entry keeps. */
export const PAYLOAD_MAX = 200;
const STRING_END = 0x00;
export const STRING_CUT = 0xff;
const ESCAPE = 0x01;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const LOWER_U = 0x75;

/** The most space that writing a value needs: tag, payload, and the overrun of a truncated character. */
export const VALUE_BYTES_MAX = 1 + PAYLOAD_MAX + 4;
/** The bytes of a string that a sort position keeps: as many as a continuation has room for. */
const PLACE_PAYLOAD_MAX = 478;

/** An append-only buffer. The caller must reserve space before writing. */
export interface ByteSink {
  bytes: Buffer;
  length: number;
}

const view = new DataView(new ArrayBuffer(8));
const scratch: ByteSink = { bytes: Buffer.alloc(1 + PLACE_PAYLOAD_MAX + 4), length: 0 };

/** Encodes a value for an index. An array or object becomes its bare type, and a long string a prefix. */
export function encodeIndexValue(value: Json | undefined): Buffer {
  scratch.length = 0;
  writeIndexValue(scratch, value);
  return copyBytes(scratch.bytes, scratch.length);
}

/** Encodes a sort position (a place): like `encodeIndexValue`, but it keeps more of a long string. */
export function encodePlace(value: Json | undefined): Buffer {
  if (typeof value !== 'string') return encodeIndexValue(value);
  scratch.length = 0;
  writeString(scratch, value, PLACE_PAYLOAD_MAX);
  return copyBytes(scratch.bytes, scratch.length);
}

/** Truncates the result of `encodePlace` to that of `encodeIndexValue`. */
export function indexValueAt(place: Buffer): Buffer {
  if (place[0] !== TAG_STRING || place.length <= 1 + PAYLOAD_MAX + 1) return place;
  return Buffer.concat([place.subarray(0, 1 + PAYLOAD_MAX), Buffer.of(STRING_CUT)]);
}

/** Appends the encoded value; takes up to VALUE_BYTES_MAX bytes of room. */
export function writeIndexValue(sink: ByteSink, value: Json | undefined): void {
  if (typeof value === 'string') writeString(sink, value);
  else if (typeof value === 'number') writeNumber(sink, value);
  else if (isLong(value)) writeNumber(sink, Number(value));
  else sink.bytes[sink.length++] = bareTag(value);
}

/** Like `writeIndexValue`, for the scalar at `from` to `to` in a JSON text. */
export function writeIndexText(sink: ByteSink, text: Buffer, from: number, to: number): void {
  if (text[from] !== QUOTE) writeIndexValue(sink, valueIn(text, from, to));
  else if (!copyPayload(sink, text, from + 1, to - 1)) writeString(sink, beginningIn(text, from, to));
}

/** Decodes enough of a quoted string to fill its payload. A split character lies beyond the truncation. */
function beginningIn(text: Buffer, from: number, to: number): string {
  let at = from + 1;
  // Each byte or escape gives at least one byte of payload.
  for (let left = PAYLOAD_MAX + 4; left > 0 && at < to - 1; left--) {
    if (text[at] === BACKSLASH) at += text[at + 1] === LOWER_U ? 6 : 2;
    else at++;
  }
  return JSON.parse(`${text.toString('utf8', from, at)}"`) as string;
}

/** Copies a JSON string's bytes as its payload. If it has an escape, returns false and appends nothing. */
function copyPayload(sink: ByteSink, text: Buffer, from: number, to: number): boolean {
  const { bytes } = sink;
  const end = Math.min(to, from + PAYLOAD_MAX);
  let at = sink.length;
  bytes[at++] = TAG_STRING;
  if (end - from > BY_HAND_MAX) {
    const payload = text.subarray(from, end);
    if (payload.includes(BACKSLASH)) return false;
    bytes.set(payload, at);
    at += payload.length;
  } else {
    for (let place = from; place < end; place++) {
      const byte = text[place] as number;
      if (byte === BACKSLASH) return false;
      bytes[at++] = byte;
    }
  }
  bytes[at++] = end === to ? STRING_END : STRING_CUT;
  sink.length = at;
  return true;
}

function bareTag(value: Exclude<Json, number | string> | undefined): number {
  if (value === undefined) return TAG_UNDEFINED;
  if (value === null) return TAG_NULL;
  if (typeof value === 'boolean') return value ? TAG_TRUE : TAG_FALSE;
  return Array.isArray(value) ? TAG_ARRAY : TAG_OBJECT;
}

function writeNumber(sink: ByteSink, value: number): void {
  // Adding zero turns -0 into 0: they are equal, so they must have one encoding.
  view.setFloat64(0, value + 0);
  const high = view.getInt32(0);
  view.setInt32(0, high < 0 ? ~high : high ^ 0x8000_0000);
  if (high < 0) view.setInt32(4, ~view.getInt32(4));
  const { bytes } = sink;
  let at = sink.length;
  bytes[at++] = TAG_NUMBER;
  for (let i = 0; i < 8; i++) bytes[at++] = view.getUint8(i);
  sink.length = at;
}

function writeString(sink: ByteSink, text: string, payloadMax = PAYLOAD_MAX): void {
  sink.bytes[sink.length++] = TAG_STRING;
  const end = sink.length + payloadMax;
  const isWhole = writePayload(sink, text, end);
  if (!isWhole) sink.length = end;
  sink.bytes[sink.length++] = isWhole ? STRING_END : STRING_CUT;
}

/** A longer string that needs no escaping is copied faster natively. */
const BY_HAND_MAX = 100;
const PRINTABLE_ASCII = /^[ -~]*$/;

/** Returns whether all of `text` fits before `end`. If not, up to 3 bytes may have been written beyond it. */
function writePayload(sink: ByteSink, text: string, end: number): boolean {
  const { bytes } = sink;
  let at = sink.length;
  let i = 0;
  if (text.length > BY_HAND_MAX) {
    const start = text.slice(0, end - at);
    if (PRINTABLE_ASCII.test(start)) i = bytes.write(start, at, 'latin1');
    at += i;
  }
  for (; i < text.length && at < end; i++) {
    // By hand: for the short strings of most items, a call into the runtime costs more than the loop.
    const unit = text.charCodeAt(i);
    if (unit < 0x80) {
      if (unit <= ESCAPE) bytes[at++] = ESCAPE;
      bytes[at++] = unit <= ESCAPE ? unit + 1 : unit;
    } else if (unit < 0x800) {
      bytes[at++] = 0xc0 | (unit >> 6);
      bytes[at++] = 0x80 | (unit & 0x3f);
    } else {
      const point = text.codePointAt(i) as number;
      if (point > 0xffff) {
        bytes[at++] = 0xf0 | (point >> 18);
        bytes[at++] = 0x80 | ((point >> 12) & 0x3f);
        i += 1;
      } else {
        bytes[at++] = 0xe0 | (point >> 12);
      }
      bytes[at++] = 0x80 | ((point >> 6) & 0x3f);
      bytes[at++] = 0x80 | (point & 0x3f);
    }
  }
  sink.length = at;
  return i === text.length && at <= end;
}

/** The payload prefix of all strings that begin with `text`; undefined if it would be truncated. */
export function stringPayload(text: string): Buffer | undefined {
  scratch.length = 0;
  const isWhole = writePayload(scratch, text, PAYLOAD_MAX);
  return isWhole ? copyBytes(scratch.bytes, scratch.length) : undefined;
}

/** Bytes from `offset` to the end of the encoded value that starts there. */
export function encodedValueLength(bytes: Uint8Array, offset: number): number {
  const tag = bytes[offset];
  assert(tag !== undefined && tag >= TAG_UNDEFINED && tag < TAG_END, 'an encoded value starts with its type');
  if (tag === TAG_NUMBER) return 9;
  if (tag !== TAG_STRING) return 1;
  let end = offset + 1;
  // UTF-8 has no byte FF, and 00 is escaped: the first of either ends the payload.
  while (bytes[end] !== STRING_END && bytes[end] !== STRING_CUT) {
    end += 1;
    assert(end < bytes.length, 'an encoded string has an end');
  }
  return end + 1 - offset;
}

/** Whether the encoding is lossless: false for long strings, longs, arrays and objects. */
export function isExact(encoded: Uint8Array): boolean {
  const tag = encoded[0];
  if (tag === TAG_STRING) return encoded[encodedValueLength(encoded, 0) - 1] === STRING_END;
  if (tag === TAG_NUMBER) return !isSharedNumberAt(encoded, 0);
  return tag !== TAG_ARRAY && tag !== TAG_OBJECT;
}

/**
 * Whether the number whose tag is at `offset` has a magnitude from 2^53 to about 2^64, where several integers
 * share an encoding. Flipping all its bits does not change the answer.
 */
export function isSharedNumberAt(bytes: Uint8Array, offset: number): boolean {
  const high = ((bytes[offset + 1] as number) << 8) | (bytes[offset + 2] as number);
  const magnitude = (high >= 0x8000 ? high : ~high) & 0x7fff;
  return magnitude >= 0x4340 && magnitude <= 0x43f0;
}

/** Decodes the scalar at the start of the bytes. A long is rounded; any other lossy value gives undefined. */
export function decodeIndexValue(encoded: Uint8Array): Exclude<Json, object> | null | undefined {
  switch (encoded[0]) {
    case TAG_NULL:
      return null;
    case TAG_FALSE:
      return false;
    case TAG_TRUE:
      return true;
    case TAG_NUMBER:
      return decodeNumber(encoded, 0);
    case TAG_STRING:
      return isExact(encoded)
        ? decodePayload(encoded.subarray(1, encodedValueLength(encoded, 0) - 1))
        : undefined;
    default:
      return undefined;
  }
}

/** Whether the value in `bytes[from..to)` is a whole string with one byte for each character. */
export function isPlainAscii(bytes: Uint8Array, from: number, to: number): boolean {
  if (bytes[from] !== TAG_STRING || bytes[to - 1] !== STRING_END) return false;
  for (let at = from + 1; at < to - 1; at++) {
    const byte = bytes[at] as number;
    if (byte >= 0x80 || byte === ESCAPE) return false;
  }
  return true;
}

/** The number whose tag is at `offset`. */
export function decodeNumber(encoded: Uint8Array, offset: number): number {
  for (let i = 0; i < 8; i++) view.setUint8(i, encoded[offset + i + 1] as number);
  const high = view.getInt32(0);
  view.setInt32(0, high < 0 ? high ^ 0x8000_0000 : ~high);
  if (high >= 0) view.setInt32(4, ~view.getInt32(4));
  return view.getFloat64(0);
}

function decodePayload(payload: Uint8Array): string {
  let isPlain = true;
  for (let i = 0; i < payload.length && isPlain; i++) {
    const byte = payload[i] as number;
    isPlain = byte !== ESCAPE && !(byte === 0xed && (payload[i + 1] as number) >= 0xa0);
  }
  if (isPlain) return asBuffer(payload).toString('utf8');
  return decodeOddPayload(payload);
}

/** Decodes a payload with escapes, or with lone surrogates, which the native decoder would replace. */
function decodeOddPayload(payload: Uint8Array): string {
  let text = '';
  for (let i = 0; i < payload.length;) {
    const first = payload[i] as number;
    const size = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (first === ESCAPE) {
      text += String.fromCharCode((payload[i + 1] as number) - 1);
      i += 2;
      continue;
    }
    let point = size === 1 ? first : first & (0x7f >> size);
    for (let j = 1; j < size; j++) point = (point << 6) | ((payload[i + j] as number) & 0x3f);
    text += String.fromCodePoint(point);
    i += size;
  }
  return text;
}
