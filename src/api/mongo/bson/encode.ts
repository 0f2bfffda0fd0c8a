import { memberSteps, type Steps } from '../../../base/index.ts';
import { byteLengthOf, bytesOfText, hasStrays } from '../../../index/index.ts';
import { DEPTH_MAX } from './decode.ts';
import { fail } from './mongo-error.ts';
import { writtenName } from './repeated-fields.ts';
import {
  Binary,
  type Doc,
  doc,
  isDoc,
  isInt32,
  type MaybeValue,
  RawDocument,
  TYPE_CODES,
  type TypeName,
  typeName,
  type Value,
} from './values.ts';

const SCRATCH_BYTES = 256 * 1024;
/** Up to this length, a loop writes ASCII text faster than a native call. */
const SHORT_TEXT = 32;
/** Room kept free after each text: enough for any value of fixed size and for all open terminators. */
const SLACK = 32 + 2 * DEPTH_MAX;
const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);

/** Encodes a document into a buffer of its own, after `gap` uninitialized bytes that the caller may fill. */
export function encodeDocument(document: Doc, gap = 0): Buffer {
  const encoder = new Encoder();
  encoder.at = gap;
  encoder.fields(document, 0);
  const bytes = encoder.bytes.subarray(0, encoder.at);
  return encoder.bytes === scratch ? Buffer.from(bytes) : bytes;
}

/** `encodeDocument` in steps. */
export function* encodeSteps(document: Doc): Steps<Buffer> {
  const encoder = new Encoder();
  encoder.bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  yield* encoder.fieldSteps(document, 0);
  return encoder.bytes.subarray(0, encoder.at);
}

function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) fail('Overflow', `A value is nested deeper than ${DEPTH_MAX} levels`);
}

/** Room for the encoded documents of a reply and the fields behind them, so that its buffer grows once. */
function sizeOfBatch(batch: readonly Value[]): number {
  let size = 1024;
  for (const document of batch) if (document instanceof RawDocument) size += 10 + document.bytes.length;
  return size;
}

class Encoder {
  bytes: Buffer = scratch;
  at = 0;

  fields(fields: Doc | Value[], depth: number): void {
    checkDepth(depth);
    const start = this.at;
    this.at += 4;
    if (isDoc(fields)) for (const [name, value] of fields) this.#field(writtenName(name), value, depth);
    else {
      if (fields[0] instanceof RawDocument) this.#reserve(sizeOfBatch(fields));
      for (let index = 0; index < fields.length; index++)
        this.#field(`${index}`, fields[index] ?? null, depth);
    }
    this.bytes[this.at++] = 0;
    this.bytes.writeInt32LE(this.at - start, start);
  }

  *fieldSteps(fields: Doc | Value[], depth: number): Steps<void> {
    checkDepth(depth);
    const start = this.at;
    this.at += 4;
    let index = 0;
    const nameOf = (name: string): string => (isDoc(fields) ? writtenName(name) : `${index++}`);
    yield* memberSteps<Value>(
      fields,
      (value, name) => this.#field(nameOf(name), value, depth),
      (value, name) => {
        this.bytes[this.at++] = isDoc(value) ? TYPE_CODES.object : TYPE_CODES.array;
        this.#cstring(nameOf(name));
        return this.fieldSteps(value as Doc | Value[], depth + 1);
      },
    );
    this.bytes[this.at++] = 0;
    this.bytes.writeInt32LE(this.at - start, start);
  }

  #field(name: string, value: Value, depth: number): void {
    const start = this.at++;
    this.#cstring(name);
    const type = this.#value(value, depth + 1);
    this.bytes[start] = type;
  }

  /** Writes a value and returns the number of its type. */
  #value(value: Value, depth: number): number {
    switch (typeof value) {
      case 'string':
        this.#string(value);
        return TYPE_CODES.string;
      case 'number': {
        const isInt = isInt32(value);
        this.at = isInt ? this.bytes.writeInt32LE(value, this.at) : this.bytes.writeDoubleLE(value, this.at);
        return isInt ? TYPE_CODES.int : TYPE_CODES.double;
      }
      case 'boolean':
        this.bytes[this.at++] = Number(value);
        return TYPE_CODES.bool;
      case 'bigint':
        this.#int64(value);
        return TYPE_CODES.long;
    }
    if (value === null || value === undefined) return TYPE_CODES.null;
    if (isDoc(value) || Array.isArray(value)) {
      this.fields(value, depth);
      return isDoc(value) ? TYPE_CODES.object : TYPE_CODES.array;
    }
    this.#tagged(value, depth);
    return value.type === 'raw' ? TYPE_CODES.object : TYPE_CODES[value.type];
  }

  #tagged(value: Extract<Value, { type: string }>, depth: number): void {
    const start = this.at;
    switch (value.type) {
      case 'double':
        this.at = this.bytes.writeDoubleLE(value.value, start);
        break;
      case 'objectId':
        this.at += this.bytes.write(value.hex, start, 12, 'hex');
        break;
      case 'date':
        this.#int64(BigInt(value.exact));
        break;
      case 'timestamp':
        this.#int64((BigInt(value.t) << 32n) | BigInt(value.i));
        break;
      case 'decimal':
        this.#int64(value.toBits());
        this.#int64(value.toBits() >> 64n);
        break;
      case 'binData':
        this.at = this.bytes.writeInt32LE(value.bytes.length, start);
        this.bytes[this.at++] = value.subtype;
        this.#copy(value.bytes);
        break;
      case 'raw':
        this.#copy(value.bytes);
        break;
      case 'regex':
        this.#cstring(value.pattern);
        this.#cstring(value.flags);
        break;
      case 'symbol':
      case 'javascript':
        this.#string(value.text);
        break;
      case 'dbPointer':
        this.#string(value.namespace);
        this.#tagged(value.id, depth);
        break;
      case 'javascriptWithScope':
        this.at += 4;
        this.#string(value.text);
        this.fields(value.scope, depth);
        this.bytes.writeInt32LE(this.at - start, start);
    }
  }

  #reserve(length: number): void {
    const needed = this.at + length + SLACK;
    if (needed <= this.bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.bytes.length));
    this.bytes.copy(larger, 0, 0, this.at);
    this.bytes = larger;
  }

  #int64(value: bigint): void {
    this.at = this.bytes.writeBigInt64LE(BigInt.asIntN(64, value), this.at);
  }

  #copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.bytes.set(bytes, this.at);
    this.at += bytes.length;
  }

  #cstring(text: string): void {
    if (text.includes('\0')) fail('BadValue', 'A field name or pattern cannot contain a null byte');
    this.#text(text);
  }

  #string(text: string): void {
    const start = this.at;
    this.at += 4;
    this.#text(text);
    this.bytes.writeInt32LE(this.at - start - 4, start);
  }

  #text(text: string): void {
    this.#reserve(3 * text.length);
    const { bytes, at } = this;
    let count = 0;
    if (text.length <= SHORT_TEXT) {
      for (; count < text.length && text.charCodeAt(count) < 128; count++)
        bytes[at + count] = text.charCodeAt(count);
    }
    if (count === text.length) this.at += count;
    else this.at += hasStrays(text) ? bytesOfText(text).copy(bytes, at) : bytes.write(text, at);
    bytes[this.at++] = 0;
  }
}

const FIXED_SIZES: Partial<Record<TypeName, number>> = {
  missing: 0,
  null: 0,
  bool: 1,
  int: 4,
  double: 8,
  long: 8,
  date: 8,
  objectId: 12,
};
/** Length, type, empty name and terminator of a document with one field. */
const WRAPPER_BYTES = 7;

/** The encoded size of a value. Counting stops soon after `limit`. */
export function bsonSize(value: MaybeValue, limit = Infinity, depth = 0): number {
  if (typeof value === 'string') return 5 + byteLengthOf(value);
  if (value instanceof Binary) return 5 + value.bytes.length;
  if (!isDoc(value) && !Array.isArray(value))
    return FIXED_SIZES[typeName(value)] ?? encodeDocument(doc({ '': value })).length - WRAPPER_BYTES;
  checkDepth(depth);
  let size = 5;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && size <= limit; at++)
      size += 2 + `${at}`.length + bsonSize(value[at], limit - size, depth + 1);
    return size;
  }
  for (const [name, field] of value) {
    size += 2 + nameBytes(name) + bsonSize(field, limit - size, depth + 1);
    if (size > limit) break;
  }
  return size;
}

function nameBytes(name: string): number {
  let ascii = 0;
  while (ascii < name.length && name.charCodeAt(ascii) < 128) ascii++;
  return ascii === name.length ? ascii : Buffer.byteLength(writtenName(name));
}

/** `bsonSize` in steps, for a document of legal depth. */
export function* bsonSizeSteps(fields: Doc | Value[]): Steps<number> {
  let [size, index] = [5, 0];
  const add = (bytes: number, name: string): void => {
    size += 2 + bytes + (isDoc(fields) ? nameBytes(name) : `${index++}`.length);
  };
  yield* memberSteps<Value>(
    fields,
    (value, name) => add(bsonSize(value), name),
    function* (value, name) {
      add(yield* bsonSizeSteps(value as Doc | Value[]), name);
    },
  );
  return size;
}

/** Shorter arrays are measured faster than they are looked up. */
const NOTED_LENGTH_MIN = 64;
const notedSizes = new WeakMap<Value[], number>();

const scalarHeapSize = (value: MaybeValue): number => (typeof value === 'string' ? 16 + value.length : 16);

/** Spares `heapSize` the walk through an array that will not change. */
export function noteHeapSize<T extends Value[]>(array: T, bytes: number): T {
  if (array.length >= NOTED_LENGTH_MIN) notedSizes.set(array, bytes);
  return array;
}

/** An estimate of the heap that a value takes, for memory limits. Counting stops soon after `limit`. */
export function heapSize(value: MaybeValue, limit = Infinity, depth = 0): number {
  if (typeof value !== 'object' || value === null) return scalarHeapSize(value);
  if (!isDoc(value) && !Array.isArray(value)) return 32 + bsonSize(value);
  checkDepth(depth);
  const noted = Array.isArray(value) && value.length >= NOTED_LENGTH_MIN && notedSizes.get(value);
  if (noted) return noted;
  let size = isDoc(value) ? 64 + 16 * value.size : 32;
  for (const field of value.values()) {
    size += typeof field === 'object' ? heapSize(field, limit - size, depth + 1) : scalarHeapSize(field);
    if (size > limit) break;
  }
  return size;
}
