/**
 * A binary form of JavaScript values that does not depend on the version of Node.js. Like a structured clone,
 * it keeps what JSON would lose: `undefined`, -0, NaN, bigints, lone surrogates, maps, sets and typed arrays.
 * An instance of any other class arrives as a plain object, and a value that occurs twice arrives twice.
 *
 * A value is a tag and its content. A property's name is written once; later uses give its number.
 */
import type { ByteReader, ByteWriter } from './byte-codec.ts';

const TAG = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  uint: 4,
  double: 5,
  bigint: 6,
  utf8: 7,
  utf16: 8,
  array: 9,
  object: 10,
  map: 11,
  set: 12,
  buffer: 13,
  typedArray: 14,
  date: 15,
  error: 16,
} as const;

/** A typed array is written as its place in this list and its bytes, so the list only grows at its end. */
const TYPED_ARRAYS = [
  Uint8Array,
  Int8Array,
  Uint16Array,
  Int16Array,
  Uint32Array,
  Int32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
] as const;

const LONE_SURROGATE = /\p{Surrogate}/u;

/** @throws TypeError for a function or a symbol, and RangeError for a value that contains itself. */
export function writeValue(writer: ByteWriter, value: unknown, names = new Map<string, number>()): void {
  if (typeof value === 'string') {
    if (LONE_SURROGATE.test(value)) writer.u8(TAG.utf16).bytes(Buffer.from(value, 'utf16le'));
    else writer.u8(TAG.utf8).string(value);
  } else if (typeof value === 'number') {
    if (Number.isSafeInteger(value) && (value > 0 || Object.is(value, 0))) writer.u8(TAG.uint).uint(value);
    else writer.u8(TAG.double).f64(value);
  } else if (value === undefined) writer.u8(TAG.undefined);
  else if (value === null) writer.u8(TAG.null);
  else if (typeof value === 'boolean') writer.u8(value ? TAG.true : TAG.false);
  else if (typeof value === 'bigint') writer.u8(TAG.bigint).string(String(value));
  else if (typeof value !== 'object') throw new TypeError(`a ${typeof value} cannot be encoded`);
  else if (Array.isArray(value)) {
    writer.u8(TAG.array).uint(value.length);
    for (const element of value) writeValue(writer, element, names);
  } else if (Object.getPrototypeOf(value) === Object.prototype || !writeBuiltIn(writer, value, names))
    writeProperties(writer, value as Record<string, unknown>, names);
}

function writeProperties(
  writer: ByteWriter,
  value: Record<string, unknown>,
  names: Map<string, number>,
): void {
  const keys = Object.keys(value);
  writer.u8(TAG.object).uint(keys.length);
  for (const key of keys) {
    const known = names.get(key);
    writer.uint(known ?? names.size);
    if (known === undefined) writeValue(writer, key, names.set(key, names.size));
    writeValue(writer, value[key], names);
  }
}

/** False if the value is of no built-in class that has a tag. */
function writeBuiltIn(writer: ByteWriter, value: object, names: Map<string, number>): boolean {
  if (Buffer.isBuffer(value)) writer.u8(TAG.buffer).bytes(value);
  else if (ArrayBuffer.isView(value)) {
    const kind = TYPED_ARRAYS.findIndex((type) => value instanceof type);
    if (kind < 0) throw new TypeError(`a ${value.constructor.name} cannot be encoded`);
    const bytes = new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
    writer.u8(TAG.typedArray).u8(kind).bytes(bytes);
  } else if (value instanceof Map) writeValue(writer.u8(TAG.map), [...value], names);
  else if (value instanceof Set) writeValue(writer.u8(TAG.set), [...value], names);
  else if (value instanceof Date) writer.u8(TAG.date).f64(value.getTime());
  else if (value instanceof Error) writeValue(writer.u8(TAG.error), value.message, names);
  else if (value instanceof RegExp || value instanceof ArrayBuffer || value instanceof Promise)
    throw new TypeError(`a ${value.constructor.name} cannot be encoded`);
  else return false;
  return true;
}

/** Buffers in the result are views of the reader's bytes. Throws if `writeValue` did not write them. */
export function readValue(reader: ByteReader, names: string[] = []): unknown {
  const tag = reader.u8();
  switch (tag) {
    case TAG.undefined:
      return undefined;
    case TAG.null:
      return null;
    case TAG.false:
    case TAG.true:
      return tag === TAG.true;
    case TAG.uint:
      return reader.uint();
    case TAG.double:
      return reader.f64();
    case TAG.bigint:
      return BigInt(reader.string());
    case TAG.utf8:
      return reader.string();
    case TAG.utf16:
      return reader.bytes().toString('utf16le');
    case TAG.array: {
      // The array grows as its elements are read, so a false length allocates nothing.
      const elements: unknown[] = [];
      for (let left = reader.uint(); left > 0; left--) elements.push(readValue(reader, names));
      return elements;
    }
    case TAG.object:
      return readProperties(reader, names);
    case TAG.map:
      return new Map(readValue(reader, names) as [unknown, unknown][]);
    case TAG.set:
      return new Set(readValue(reader, names) as unknown[]);
    case TAG.buffer:
      return reader.bytes();
    case TAG.typedArray:
      return readTypedArray(reader);
    case TAG.date:
      return new Date(reader.f64());
    case TAG.error:
      return new Error(String(readValue(reader, names)));
    default:
      throw new RangeError(`a value has the unknown tag ${tag}`);
  }
}

function readProperties(reader: ByteReader, names: string[]): Record<string, unknown> {
  const object: Record<string, unknown> = {};
  for (let left = reader.uint(); left > 0; left--) {
    const number = reader.uint();
    if (number === names.length) names.push(readValue(reader, names) as string);
    const name = names[number];
    if (typeof name !== 'string') throw new RangeError('a property has no name');
    const value = readValue(reader, names);
    if (name !== '__proto__') object[name] = value;
    else Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
  }
  return object;
}

function readTypedArray(reader: ByteReader): ArrayBufferView {
  const type = TYPED_ARRAYS[reader.u8()];
  if (type === undefined) throw new RangeError('a typed array has an unknown kind');
  // The copy aligns the elements.
  return new type(new Uint8Array(reader.bytes()).buffer);
}
