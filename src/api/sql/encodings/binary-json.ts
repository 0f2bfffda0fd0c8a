/**
 * Transcodes the binary JSON of the .NET client to JSON text. Each value starts with a marker byte that gives
 * its type and layout. Responses stay text: the client detects the encoding from the first byte.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { NESTING_MAX } from '../../../resource/index.ts';
import { readString } from './binary-strings.ts';
import { BodyReader } from './body-reader.ts';

const FORMAT_MARKER = 0x80;
/** The limit of a request in text. String references let a small body expand far beyond it. */
export const TEXT_LENGTH_MAX = 4 << 20;

/** Markers below this one are the integer itself. */
const SMALL_INTEGERS_END = 0x20;
/** The first of eight markers each: empty, one entry, three with a byte length, three that add a count. */
const ARRAY = 0xe0;
const OBJECT = 0xe8;
/** The first of two markers each, for counts of one byte and of two. */
const NUMBER_ARRAY = 0xf0;
const NUMBER_MATRIX = 0xf2;
const LITERALS = new Map([
  [0xd0, 'null'],
  [0xd1, 'false'],
  [0xd2, 'true'],
]);

/** JSON text for a body in either encoding. @throws DatabaseError `BadRequest`, `RequestEntityTooLarge` */
export function toJsonText(body: Buffer, lengthMax = TEXT_LENGTH_MAX): Buffer {
  return body[0] === FORMAT_MARKER ? new Transcoder(body, lengthMax).run() : body;
}

class Transcoder {
  readonly #reader: BodyReader;
  readonly #lengthMax: number;
  #text = '';

  constructor(body: Buffer, lengthMax: number) {
    this.#reader = new BodyReader(body, 'binary JSON');
    this.#lengthMax = lengthMax;
  }

  run(): Buffer {
    this.#reader.position = 1;
    this.#value(0);
    if (!this.#reader.isAtEnd) throw this.#reader.malformed('bytes follow the value');
    return Buffer.from(this.#text);
  }

  #write(text: string): void {
    this.#text += text;
    if (this.#text.length > this.#lengthMax)
      throw new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
  }

  #value(depth: number): void {
    const reader = this.#reader;
    if (depth > NESTING_MAX) throw reader.malformed(`it is nested deeper than ${NESTING_MAX} levels`);
    const marker = reader.uint(1);
    if (marker < ARRAY || marker > NUMBER_MATRIX + 1) this.#write(scalarText(reader, marker));
    else if (marker < NUMBER_ARRAY) this.#collection(marker, depth + 1);
    else this.#uniformArray(marker);
  }

  #collection(marker: number, depth: number): void {
    const reader = this.#reader;
    const isObject = marker >= OBJECT;
    const layout = marker - (isObject ? OBJECT : ARRAY);
    const entry = () => (isObject ? this.#member(depth) : this.#value(depth));
    this.#write(isObject ? '{' : '[');
    if (layout === 1) entry();
    else if (layout > 1) {
      const width = 2 ** ((layout - 2) % 3);
      const length = reader.uint(width);
      // The count is redundant.
      if (layout >= 5) reader.uint(width);
      this.#entries(reader.position + length, entry);
    }
    this.#write(isObject ? '}' : ']');
  }

  #entries(end: number, entry: () => void): void {
    const reader = this.#reader;
    while (reader.position < end) {
      entry();
      if (reader.position < end) this.#write(',');
    }
    if (reader.position > end) throw reader.malformed('a value overruns its array or object');
  }

  #member(depth: number): void {
    const name = readString(this.#reader, this.#reader.uint(1));
    if (name === undefined) throw this.#reader.malformed('a property name is not a string');
    this.#write(`${JSON.stringify(name)}:`);
    this.#value(depth);
  }

  /** Numbers that share one marker, or equally long arrays of them. */
  #uniformArray(marker: number): void {
    const reader = this.#reader;
    const width = 1 + (marker % 2);
    const isMatrix = marker >= NUMBER_MATRIX;
    // The marker of the rows, which that of the matrix implies.
    if (isMatrix) reader.uint(1);
    const numberMarker = reader.uint(1);
    const columns = reader.uint(width);
    const row = () => this.#repeat(columns, () => this.#write(numberText(reader, numberMarker)));
    if (isMatrix) this.#repeat(reader.uint(width), row);
    else row();
  }

  #repeat(count: number, element: () => void): void {
    this.#write('[');
    for (let place = 0; place < count; place++) {
      if (place > 0) this.#write(',');
      element();
    }
    this.#write(']');
  }
}

function scalarText(reader: BodyReader, marker: number): string {
  if (marker < SMALL_INTEGERS_END) return String(marker);
  const text = readString(reader, marker);
  if (text !== undefined) return JSON.stringify(text);
  return LITERALS.get(marker) ?? numberText(reader, marker);
}

function numberText(reader: BodyReader, marker: number): string {
  const value = readNumber(reader, marker);
  if (!Number.isFinite(Number(value))) throw reader.malformed('a number is not finite');
  return Object.is(value, -0) ? '-0' : String(value);
}

function readNumber(reader: BodyReader, marker: number): number | bigint {
  switch (marker) {
    case 0xc8:
    case 0xd7:
      return reader.uint(1);
    case 0xdc:
      return reader.uint(4);
    case 0xc7:
      return reader.bytes(8).readBigUInt64LE();
    case 0xd8:
      return reader.bytes(1).readInt8();
    case 0xc9:
    case 0xd9:
      return reader.bytes(2).readInt16LE();
    case 0xca:
    case 0xda:
      return reader.bytes(4).readInt32LE();
    case 0xcb:
    case 0xdb:
      return reader.bytes(8).readBigInt64LE();
    case 0xcd:
      return reader.bytes(4).readFloatLE();
    case 0xcc:
    case 0xce:
      return reader.bytes(8).readDoubleLE();
    default:
      throw reader.malformed(`the type marker 0x${marker.toString(16)} is not supported`);
  }
}
