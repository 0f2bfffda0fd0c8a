/** The string forms of binary JSON: dictionary entries, plain UTF-8, and packed ASCII. */
import type { BodyReader } from './body-reader.ts';

/** The fixed dictionary, from marker 0x20 on. */
const SYSTEM_STRINGS = `$s $t $v _attachments _etag _rid _self _ts attachments/ coordinates geometry
  GeometryCollection id url Value label LineString link MultiLineString MultiPoint MultiPolygon name Name Type
  Point Polygon properties type value Feature FeatureCollection _id`.split(/\s+/);

const HEX = '0123456789abcdef';
const DATE_TIME = ' 0123456789:-.TZ';

const FORMS: Readonly<Record<number, (reader: BodyReader) => string>> = Object.fromEntries<
  (reader: BodyReader) => string
>([
  [0x71, (reader) => base64(reader, 1, 'base64')],
  [0x72, (reader) => base64(reader, 2, 'base64')],
  [0x73, (reader) => base64(reader, 1, 'base64url')],
  [0x74, (reader) => base64(reader, 2, 'base64url')],
  [0x75, guid],
  [0x76, (reader) => guid(reader).toUpperCase()],
  [0x77, (reader) => `"${guid(reader)}"`],
  [0x78, (reader) => nibbles(reader, reader.uint(1), HEX)],
  [0x79, (reader) => nibbles(reader, reader.uint(1), HEX).toUpperCase()],
  [0x7a, (reader) => nibbles(reader, reader.uint(1), DATE_TIME)],
  [0x7b, (reader) => offsets(reader, 4)],
  [0x7c, (reader) => offsets(reader, 5)],
  [0x7d, (reader) => offsets(reader, 6)],
  [0x7e, (reader) => unpack(reader, reader.uint(1), 7, (code) => code)],
  [0x7f, (reader) => unpack(reader, reader.uint(2), 7, (code) => code)],
  [0xc0, (reader) => reader.text(reader.uint(1))],
  [0xc1, (reader) => reader.text(reader.uint(2))],
  [0xc2, (reader) => reader.text(reader.uint(4))],
]);

/** The string that `marker` introduces; undefined if the marker is of another type. */
export function readString(reader: BodyReader, marker: number): string | undefined {
  const isReference = marker >= 0xc3 && marker <= 0xc6;
  if (!isReference) return readInline(reader, marker);
  const target = reader.uint(marker - 0xc2);
  const { position } = reader;
  reader.position = target;
  const text = readInline(reader, reader.uint(1));
  if (text === undefined) throw reader.malformed('a reference does not point to a string');
  reader.position = position;
  return text;
}

function readInline(reader: BodyReader, marker: number): string | undefined {
  if (marker >= 0x80 && marker < 0xc0) return reader.text(marker - 0x80);
  return SYSTEM_STRINGS[marker - 0x20] ?? FORMS[marker]?.(reader);
}

function base64(reader: BodyReader, width: number, alphabet: 'base64' | 'base64url'): string {
  const length = 4 * reader.uint(width);
  const code = reader.uint(1);
  // Padding that the original text omitted is stored as its complement.
  const isOmitted = code > 2;
  const padding = isOmitted ? 0xff - code : code;
  if (padding > 2) throw reader.malformed('a base64 string has too much padding');
  const text = reader.bytes(Math.floor(((length - padding) * 3) / 4)).toString(alphabet);
  return isOmitted ? text.slice(0, length - padding) : text.padEnd(length, '=');
}

function guid(reader: BodyReader): string {
  return nibbles(reader, 32, HEX).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

function nibbles(reader: BodyReader, length: number, alphabet: string): string {
  return unpack(reader, length, 4, (code) => alphabet.charCodeAt(code));
}

/** Characters stored as distances from the lowest one. */
function offsets(reader: BodyReader, bits: number): string {
  const length = reader.uint(1);
  const lowest = reader.uint(1);
  return unpack(reader, length, bits, (code) => lowest + code);
}

/** Reads `length` codes of `bits` bits each, lowest bit first. */
function unpack(reader: BodyReader, length: number, bits: number, toAscii: (code: number) => number): string {
  const packed = reader.bytes(Math.ceil((length * bits) / 8));
  const text = Buffer.allocUnsafe(length);
  for (let place = 0; place < length; place++) {
    const bit = place * bits;
    const pair = (packed[bit >> 3] ?? 0) | ((packed[(bit >> 3) + 1] ?? 0) << 8);
    text[place] = toAscii((pair >> (bit & 7)) & ((1 << bits) - 1));
  }
  return text.toString('latin1');
}
