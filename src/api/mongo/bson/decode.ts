import { isUtf8 } from 'node:buffer';
import { asBuffer, LARGE_TEXT_BYTES, type Steps, shortAsciiIn, spells } from '../../../base/index.ts';
import { textWithStrays } from '../../../index/index.ts';
import { Decimal128 } from './decimal128.ts';
import { fail } from './mongo-error.ts';
import { repeatedName } from './repeated-fields.ts';
import {
  Binary,
  BsonSymbol,
  Code,
  DateTime,
  DbPointer,
  type Doc,
  double,
  MAX_KEY,
  type MaybeValue,
  MIN_KEY,
  ObjectId,
  Regex,
  ScopedCode,
  Timestamp,
  TYPE_CODES,
  UNDEFINED,
  type Value,
} from './values.ts';

/** The deepest nesting allowed in a message. */
export const DEPTH_MAX = 200;
const DOLLAR = 0x24;
/** Decoding this many bytes of a batch takes about a tenth of a millisecond. */
export const STEP_BYTES = 4 << 10;

const invalid = (why: string): never => fail('InvalidBSON', `Invalid BSON: ${why}`);

/** How many more documents and arrays may be decoded. Each takes far more memory than its BSON. */
export interface DecodeBudget {
  containers: number;
}

/** Decodes the document at `offset`. A field that repeats a name gets a key of its own. */
export function decodeDocument(
  bytes: Uint8Array,
  offset = 0,
  budget: DecodeBudget = { containers: Infinity },
): Doc {
  return new Decoder(asBuffer(bytes), offset, budget).fields<Doc>(new Map(), 0);
}

/** An alternative decoder for the document at `offset`. It returns undefined to use the general decoder. */
interface Receive {
  atOnce(bytes: Buffer, offset: number, budget: DecodeBudget): Doc | undefined;
  inSteps(bytes: Buffer, offset: number, budget: DecodeBudget): Steps<Doc | undefined>;
}

/**
 * Decodes a command, and yields within its long values. Each element of its array `documents` is first
 * offered to `receive`. Of two fields with one name the last counts, except in an inserted or replacing
 * document.
 */
export function decodeCommand(bytes: Buffer, budget: DecodeBudget, receive: Receive): Steps<Doc> {
  return new Decoder(bytes, 0, budget, receive, false).fieldSteps<Doc>(new Map(), 0);
}

/** Decodes one statement of a command, by the same rule for repeated names. */
export function decodeStatement(bytes: Buffer, budget: DecodeBudget): Doc {
  return new Decoder(bytes, 0, budget, undefined, false).fields<Doc>(new Map(), 0);
}

/** `decodeDocument` or `decodeStatement` in steps. */
export function decodeSteps(bytes: Buffer, budget: DecodeBudget, kind: 'document' | 'statement'): Steps<Doc> {
  return new Decoder(bytes, 0, budget, undefined, kind === 'document').fieldSteps<Doc>(new Map(), 0);
}

/** Decodes only the first top-level field of this name, of the document at `offset`. */
export function decodeField(
  bytes: Buffer,
  offset: number,
  name: Buffer,
  budget: DecodeBudget = { containers: Infinity },
): MaybeValue {
  const last = offset + lengthAt(bytes, offset) - 1;
  for (let at = offset + 4; at < last; at = endOfElement(bytes, at)) {
    const nameEnd = at + 1 + name.length;
    if (nameEnd < last && bytes[nameEnd] === 0 && spells(bytes, at + 1, name))
      return new Decoder(bytes, nameEnd + 1, budget).value(bytes[at] as number, 1);
  }
  return undefined;
}

/** Decodes the value of this type at `offset`, and tells where it ends. */
export function decodeValue(bytes: Buffer, offset: number, type: number): { value: Value; end: number } {
  const decoder = new Decoder(bytes, offset, { containers: Infinity });
  return { value: decoder.value(type, 1), end: decoder.position };
}

/** The offset where the element at `at` ends. A length-prefixed value is skipped without being decoded. */
export function endOfElement(bytes: Buffer, at: number): number {
  const type = bytes[at] as number;
  let start = at + 1;
  while (bytes[start++]);
  switch (type) {
    case TYPE_CODES.string:
      return start + 4 + lengthAt(bytes, start);
    case TYPE_CODES.binData:
      return start + 5 + lengthAt(bytes, start);
    case TYPE_CODES.object:
    case TYPE_CODES.array:
    case TYPE_CODES.javascriptWithScope:
      return start + lengthAt(bytes, start);
    case TYPE_CODES.int:
      return start + 4;
    case TYPE_CODES.double:
    case TYPE_CODES.long:
    case TYPE_CODES.date:
      return start + 8;
    case TYPE_CODES.objectId:
      return start + 12;
    default:
      return decodeValue(bytes, start, type).end;
  }
}

function lengthAt(bytes: Buffer, at: number): number {
  const length = at + 4 <= bytes.length ? bytes.readInt32LE(at) : -1;
  return length < 0 ? invalid('a value runs past the end') : length;
}

class Decoder {
  readonly #bytes: Buffer;
  readonly #budget: DecodeBudget;
  readonly #receive: Receive | undefined;
  #at: number;
  /** Whether the decoder is within the top-level array `documents`. */
  #isReceiving = false;
  #keepsRepeats: boolean;

  constructor(bytes: Buffer, at: number, budget: DecodeBudget, receive?: Receive, keepsRepeats = true) {
    this.#keepsRepeats = keepsRepeats;
    this.#receive = receive;
    this.#budget = budget;
    this.#bytes = bytes;
    this.#at = at;
  }

  get position(): number {
    return this.#at;
  }

  fields<T extends Doc | Value[]>(into: T, depth: number): T {
    const last = this.#open(depth);
    while (this.#at < last) this.#field(into, depth);
    this.#close(last);
    return into;
  }

  *fieldSteps<T extends Doc | Value[]>(into: T, depth: number): Steps<T> {
    const last = this.#open(depth);
    for (let stepEnd = this.#at + STEP_BYTES; this.#at < last;) {
      if (this.#at >= stepEnd) {
        stepEnd = this.#at + STEP_BYTES;
        yield;
      }
      const type = this.#bytes[this.#at++] as number;
      const name = this.#nameIn(into);
      const isArray = type === TYPE_CODES.array;
      const isOutside = !this.#keepsRepeats;
      if (isOutside && depth <= 2) this.#keepsRepeats = this.#holdsDocuments(type, name);
      if (depth === 0) this.#isReceiving = isArray && name === 'documents' && this.#receive !== undefined;
      const isNested = (isArray || type === TYPE_CODES.object) && this.#at + 4 <= last;
      const length = isNested ? this.#bytes.readInt32LE(this.#at) : 0;
      const isReceived = !isArray && this.#isReceiving && depth === 1;
      let value: MaybeValue;
      if (length <= (isReceived ? LARGE_TEXT_BYTES : STEP_BYTES)) value = this.value(type, depth + 1);
      else {
        if (isReceived)
          value = yield* (this.#receive as Receive).inSteps(this.#bytes, this.#at, this.#budget);
        if (value !== undefined) this.#at += length;
        else value = yield* this.fieldSteps<Doc | Value[]>(isArray ? [] : new Map(), depth + 1);
      }
      this.#add(into, name, value, isOutside);
    }
    this.#close(last);
    return into;
  }

  /** Enters a document or array, and returns the offset of its terminator. */
  #open(depth: number): number {
    if (depth > DEPTH_MAX) fail('Overflow', `BSON is nested deeper than ${DEPTH_MAX} levels`);
    if (this.#budget.containers-- === 0) fail('Overflow', 'A message has too many documents and arrays');
    const last = this.#at + this.#int32() - 1;
    if (this.#bytes[last] !== 0) invalid('a document has no terminator');
    return last;
  }

  #close(last: number): void {
    if (this.#at++ !== last) invalid('a document has the wrong length');
  }

  #field(into: Doc | Value[], depth: number): void {
    const type = this.#bytes[this.#at++] as number;
    const name = this.#nameIn(into);
    const isOutside = !this.#keepsRepeats;
    if (isOutside && depth <= 2) this.#keepsRepeats = this.#holdsDocuments(type, name);
    this.#add(into, name, this.value(type, depth + 1), isOutside);
  }

  #add(into: Doc | Value[], name: string, value: Value, isOutside: boolean): void {
    this.#keepsRepeats = !isOutside;
    if (Array.isArray(into)) into.push(value);
    else if (isOutside || !into.has(name) || name === '_id') into.set(name, value);
    else into.set(repeatedName(name, into.size), value);
  }

  /** Whether the next value is the documents of an insert, or a replacement. */
  #holdsDocuments(type: number, name: string): boolean {
    if (type === TYPE_CODES.array) return name === 'documents';
    // The first name of a document follows its length and a type.
    return (
      type === TYPE_CODES.object &&
      (name === 'u' || name === 'update') &&
      this.#bytes[this.#at + 5] !== DOLLAR
    );
  }

  value(type: number, depth: number): Value {
    const bytes = this.#bytes;
    switch (type) {
      case 1:
        return double(bytes.readDoubleLE(this.#take(8)));
      case 2:
        return this.#string();
      case 3:
        return (this.#isReceiving && depth === 2 && this.#received()) || this.fields<Doc>(new Map(), depth);
      case 4:
        return this.fields<Value[]>([], depth);
      case 5: {
        const length = this.#int32();
        const subtype = bytes[this.#take(1)];
        return new Binary(Buffer.from(bytes.subarray(this.#take(length), this.#at)), subtype);
      }
      case 6:
        return UNDEFINED;
      case 7:
        return this.#objectId();
      case 8: {
        const byte = bytes[this.#take(1)] as number;
        return byte > 1 ? invalid('a boolean is neither 0 nor 1') : byte === 1;
      }
      case 9:
        return new DateTime(bytes.readBigInt64LE(this.#take(8)));
      case 10:
        return null;
      case 11:
        return new Regex(this.#cstring(), this.#cstring());
      case 12:
        return new DbPointer(this.#string(), this.#objectId());
      case 13:
        return new Code(this.#string());
      case 14:
        return new BsonSymbol(this.#string());
      case 15: {
        const end = this.#at + this.#int32();
        const code = new ScopedCode(this.#string(), this.fields<Doc>(new Map(), depth));
        return this.#at === end ? code : invalid('code with scope has the wrong length');
      }
      case 16:
        return this.#int32();
      case 17: {
        const ordinal = this.#int32() >>> 0;
        return new Timestamp(this.#int32() >>> 0, ordinal);
      }
      case 18:
        return bytes.readBigInt64LE(this.#take(8));
      case 19: {
        const at = this.#take(16);
        return Decimal128.fromBits(bytes.readBigUInt64LE(at) | (bytes.readBigUInt64LE(at + 8) << 64n));
      }
      case 127:
        return MAX_KEY;
      case 255:
        return MIN_KEY;
      default:
        return invalid(`unknown type ${type}`);
    }
  }

  #received(): Doc | undefined {
    const document = this.#receive?.atOnce(this.#bytes, this.#at, this.#budget);
    if (document !== undefined) this.#at += this.#bytes.readInt32LE(this.#at);
    return document;
  }

  /** Consumes bytes and returns where they start. */
  #take(length: number): number {
    const start = this.#at;
    if (length < 0 || start + length > this.#bytes.length) invalid('a value runs past the end');
    this.#at += length;
    return start;
  }

  #int32(): number {
    return this.#bytes.readInt32LE(this.#take(4));
  }

  #objectId(): ObjectId {
    return new ObjectId(this.#bytes.toString('hex', this.#take(12), this.#at));
  }

  /** The names of an array's elements mean nothing. */
  #nameIn(into: Doc | Value[]): string {
    if (!Array.isArray(into)) return this.#cstring();
    this.#skipCstring();
    return '';
  }

  #cstring(): string {
    return this.#text(this.#skipCstring(), this.#at - 1, false);
  }

  /** Returns where the text begins. */
  #skipCstring(): number {
    let end = this.#at;
    while (this.#bytes[end]) end++;
    return this.#take(end + 1 - this.#at);
  }

  #string(): string {
    const length = this.#int32();
    const start = this.#take(length);
    if (length < 1 || this.#bytes[this.#at - 1] !== 0) invalid('a string has no terminator');
    return this.#text(start, this.#at - 1, true);
  }

  #text(start: number, end: number, mayStray: boolean): string {
    const bytes = this.#bytes;
    const short = shortAsciiIn(bytes, start, end);
    if (short !== undefined) return short;
    const text = bytes.toString(undefined, start, end);
    if (!text.includes('\ufffd') || isUtf8(bytes.subarray(start, end))) return text;
    return mayStray ? textWithStrays(bytes.subarray(start, end)) : invalid('a name or pattern is not UTF-8');
  }
}
