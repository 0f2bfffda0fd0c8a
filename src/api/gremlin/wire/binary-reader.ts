/** Reads requests in GraphBinary 1.0. */

import { numberOfInteger } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import {
  type Argument,
  type Call,
  createPredicate,
  fromBytecode,
  isEnumType,
  literal,
  Strategy,
  token,
} from '../language/syntax.ts';
import { bigNumber, NANOS_PER_MS, timeOfNanos, typed } from '../language/typed-number.ts';
import { setOf, textOf, type Value, ValueMap } from '../language/values.ts';
import { TYPE, type TypeName, VERSION } from './binary-types.ts';
import { checkDepth, plain, type Request } from './format.ts';
import { NANOS_PER_SECOND } from './iso-times.ts';

const TYPE_NAMES = new Map<number, TypeName>(
  Object.entries(TYPE).map(([name, code]) => [code, name as TypeName]),
);

/** Values that cost about as much memory as they have bytes. */
const SCALAR = /^(Int\d+|Date|Timestamp|Double|Float|Byte|Short|Boolean|\w+DateTime|Char|String|Class|UUID)$/;
const SCALAR_CODES = new Set([...TYPE_NAMES].filter(([, name]) => SCALAR.test(name)).map(([code]) => code));

/** Reads the request's id and operation. Returns a reader that is positioned at the arguments. */
export function decodeBinaryHead(body: Buffer, request: Request): BinaryReader {
  const reader = new BinaryReader(body, request);
  if (reader.byte() !== VERSION) fail('malformed', 'Unknown GraphBinary version.');
  request.id = reader.uuid();
  request.op = reader.string();
  reader.string(); // The processor follows from the op.
  return reader;
}

export function decodeBinary(body: Buffer, request: Request): void {
  request.args = decodeBinaryHead(body, request).map();
}

const READERS: Partial<Record<TypeName, (reader: BinaryReader) => Argument>> = {
  Int32: (reader) => reader.int(),
  Int64: (reader) => typed('Int64', numberOfInteger(reader.int64())),
  Date: (reader) => reader.long(),
  Timestamp: (reader) => reader.long(),
  Double: (reader) => typed('Double', reader.take(8).readDoubleBE()),
  Float: (reader) => typed('Float', shortestDecimal(reader.take(4).readFloatBE())),
  Byte: (reader) => typed('Byte', reader.take(1).readInt8()),
  Short: (reader) => typed('Short', reader.take(2).readInt16BE()),
  Boolean: (reader) => reader.byte() !== 0,
  BigInteger: (reader) => bigNumber('BigInteger', { scale: 0, unscaled: reader.bigInteger() }),
  BigDecimal: (reader) => bigNumber('BigDecimal', { scale: reader.int(), unscaled: reader.bigInteger() }),
  OffsetDateTime: epochMs,
  ZonedDateTime: epochMs,
  Instant: (reader) => timeOfNanos('Instant', reader.int64() * NANOS_PER_SECOND + BigInt(reader.int())),
  Duration: (reader) => timeOfNanos('Duration', reader.int64() * NANOS_PER_SECOND + BigInt(reader.int())),
  LocalDate: (reader) => timeOfNanos('LocalDate', BigInt(dayMs(reader)) * NANOS_PER_MS),
  LocalDateTime: (reader) =>
    timeOfNanos('LocalDateTime', BigInt(dayMs(reader)) * NANOS_PER_MS + reader.int64()),
  LocalTime: (reader) => timeOfNanos('LocalTime', reader.int64()),
  Char: (reader) => reader.character(),
  String: (reader) => reader.string(),
  Class: (reader) => reader.string(),
  UUID: (reader) => reader.uuid(),
  List: (reader) => reader.arguments().map(literal),
  Set: (reader) => setOf(reader.arguments().map(literal)),
  Map: (reader) => reader.map(),
  P: (reader) => createPredicate(reader.call()),
  TextP: (reader) => createPredicate(reader.call()),
  Strategy: (reader) => new Strategy(reader.string(), reader.map()),
  Bytecode(reader) {
    const steps = reader.repeated(() => reader.call());
    return fromBytecode([...reader.repeated(() => reader.call()), ...steps]);
  },
  Binding: (reader) => reader.fields('sv')[0] ?? null,
  Vertex: (reader) => reader.request.reference(false, reader.fields('vsv')[0] ?? null),
  Edge: (reader) => reader.request.reference(true, reader.fields('vsvsvsvv')[0] ?? null),
  // Properties arrive inside the elements that a client sends back.
  VertexProperty: (reader) => reader.fields('vsvvv')[0] ?? null,
  Property: (reader) => reader.fields('svv')[0] ?? null,
  Lambda: () => fail('malformed', 'Lambdas are not supported.'),
};

/** Reads a year, a month and a day. */
function dayMs(reader: BinaryReader): number {
  const ms = new Date(0).setUTCFullYear(reader.int(), reader.byte() - 1, reader.byte());
  return Number.isNaN(ms) ? fail('malformed', 'The date is out of range.') : ms;
}

/** Reads a day, its nanoseconds, and the seconds of a zone's offset. */
function epochMs(reader: BinaryReader): number {
  return dayMs(reader) + Math.floor(reader.long() / 1e6) - 1_000 * reader.int();
}

/** The float 0.4 is stored as 0.4, not as 0.4000000059604645. */
function shortestDecimal(float: number): number {
  if (Number.isInteger(float)) return float;
  return (
    [6, 7, 8]
      .map((digits) => Number(float.toPrecision(digits)))
      .find((short) => Math.fround(short) === float) ?? float
  );
}

class BinaryReader {
  readonly request: Request;
  readonly #bytes: Buffer;
  #position = 0;
  #depth = 0;

  constructor(bytes: Buffer, request: Request) {
    this.#bytes = bytes;
    this.request = request;
  }

  #skip(length: number): number {
    const start = this.#position;
    if (length < 0 || start + length > this.#bytes.length) fail('malformed', 'The request is truncated.');
    this.#position += length;
    return start;
  }

  take(length: number): Buffer {
    return this.#bytes.subarray(this.#skip(length), this.#position);
  }

  byte(): number {
    return this.#bytes.readUInt8(this.#skip(1));
  }

  int(): number {
    return this.#bytes.readInt32BE(this.#skip(4));
  }

  int64(): bigint {
    return this.take(8).readBigInt64BE();
  }

  long(): number {
    return Number(this.int64());
  }

  /** One character in UTF-8, whose first byte begins with as many ones as it has bytes. */
  character(): string {
    const start = this.#position;
    const ones = Math.clz32(~this.byte() << 24);
    this.#skip(Math.min(3, Math.max(0, ones - 1)));
    return this.#bytes.toString('utf8', start, this.#position);
  }

  bigInteger(): bigint {
    const bytes = this.take(this.int());
    if (bytes.length > 128) fail('malformed', 'The number is too large.');
    return BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`));
  }

  string(): string {
    return this.#bytes.toString('utf8', this.#skip(this.int()), this.#position);
  }

  uuid(): string {
    const hex = this.#bytes.toString('hex', this.#skip(16), this.#position);
    return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-');
  }

  repeated<T>(read: () => T): T[] {
    const members: T[] = [];
    for (let count = this.int(); count > 0; count--) members.push(read());
    return members;
  }

  arguments(): Argument[] {
    return this.repeated(() => plain(this.#value()));
  }

  call(): Call {
    this.request.addContainers(1);
    return { name: this.string(), args: this.arguments() };
  }

  map(): ValueMap {
    return new ValueMap(
      this.repeated(() => [literal(plain(this.#value())), this.#value() as Value] as const),
    );
  }

  /** Reads a record of bare strings (`s`) and typed values (`v`), and returns the typed values. */
  fields(shape: string): Argument[] {
    const values: Argument[] = [];
    for (const kind of shape) {
      if (kind === 's') this.string();
      else values.push(plain(this.#value()));
    }
    return values;
  }

  #value(): Argument {
    const code = this.byte();
    if (this.byte() & 1) return null;
    const type = TYPE_NAMES.get(code) ?? 'Null';
    if (!SCALAR_CODES.has(code)) this.request.addContainers(1);
    checkDepth(++this.#depth);
    const value = isEnumType(type)
      ? token(`${type}.${textOf(literal(plain(this.#value())))}`)
      : READERS[type]?.(this);
    this.#depth--;
    return value === undefined
      ? fail('malformed', `Unsupported GraphBinary type 0x${code.toString(16)}.`)
      : value;
  }
}
