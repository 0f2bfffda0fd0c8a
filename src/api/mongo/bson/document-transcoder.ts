/**
 * Fast path for inserts: converts a document's BSON straight to the JSON text of the item that stores it,
 * without building the document in memory (decision 126). item-mapping.ts defines the item format.
 */
import { isUtf8 } from 'node:buffer';
import {
  NAME_HASH_SEED,
  NameStack,
  nextNameHash,
  ScratchBuffer,
  type Steps,
  spells,
  writeDigits,
  writeIsoTime,
} from '../../../base/index.ts';
import { type DecodeBudget, decodeField, decodeValue, endOfElement } from './decode.ts';
import { ISO_MS_MAX } from './extended-json.ts';
import {
  ANNOTATION,
  annotationOf,
  ISO_MS_MIN,
  isSystemNameAt,
  itemIdOf,
  itemName,
  jsonOf,
  STORED_DEPTH_MAX,
} from './item-mapping.ts';
import { MongoError } from './mongo-error.ts';
import { ReceivedDocument } from './received-document.ts';
import { writeBase64 } from './text-values.ts';
import { type Frame, NEVER, pausingSteps } from './transcoder-pauses.ts';
import { TYPE_CODES } from './values.ts';

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const AT = 0x40;
const LETTER_Z = 0x5a;
const BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const TILDE = 0x7e;
const ASCII_END = 0x80;

const ID = Buffer.from('_id');
const ID_NAME = Buffer.from('_id\0');
const PROTO_NAME = Buffer.from('__proto__\0');
const OPENING = Buffer.from('{"id":');
const SUFFIX = Buffer.from(`${ANNOTATION}":`);
const HEX_DIGITS = Buffer.from('0123456789abcdef');
/** By ASCII code: how JSON spells the characters that it escapes. */
const ESCAPES = Array.from({ length: BACKSLASH + 1 }, (_, code) =>
  JSON.stringify(String.fromCharCode(code)).slice(1, -1),
);
const NO_NOTE = '';

const out = new ScratchBuffer();
const names = new NameStack();

/**
 * Thrown to abandon the fast path. A symbol, not an Error: ordinary input may cause it, so it takes no stack
 * trace.
 */
const UNUSUAL = Symbol('only the general decoder can read the document');

/**
 * Returns the document at `offset`, with its encoded item. Returns undefined, so that the caller uses the
 * general decoder, if the document is invalid, is too deep, lacks an `_id`, or has code with scope, a
 * duplicate field name or very many field names.
 */
export function receiveDocument(
  bytes: Buffer,
  offset: number,
  budget: DecodeBudget,
): ReceivedDocument | undefined {
  out.clear();
  names.size = 0;
  return transcode(new Transcoder(bytes), bytes, offset, budget);
}

/** `receiveDocument` in steps. */
export function receiveSteps(
  bytes: Buffer,
  offset: number,
  budget: DecodeBudget,
): Steps<ReceivedDocument | undefined> {
  const transcoder = new Transcoder(bytes);
  const input = { from: offset, length: Math.min(bytes.length, bytes.readInt32LE(offset)) };
  return pausingSteps(transcoder, { out, names }, input, () => transcode(transcoder, bytes, offset, budget));
}

function transcode(
  transcoder: Transcoder,
  bytes: Buffer,
  offset: number,
  budget: DecodeBudget,
): ReceivedDocument | undefined {
  try {
    const id = decodeField(bytes, offset, ID, { containers: budget.containers });
    if (id === undefined) return undefined;
    out.copy(OPENING);
    out.text(JSON.stringify(itemIdOf(id)));
    transcoder.root(offset);
    if (transcoder.frames.length > 0 || transcoder.containers > budget.containers) return undefined;
    budget.containers -= transcoder.containers;
    return new ReceivedDocument(bytes, offset, id, out.take());
  } catch (error) {
    transcoder.frames.length = 0;
    if (error === UNUSUAL || error instanceof MongoError) return undefined;
    throw error;
  }
}

function writeNumber(number: number): void {
  if (number !== (number | 0) || number === -(2 ** 31)) {
    out.text(`${number}`);
    return;
  }
  if (number < 0) out.byte(MINUS);
  const size = Math.abs(number);
  out.byte(ZERO);
  for (let power = 10; power <= size; power *= 10) out.byte(ZERO);
  writeDigits(out.bytes, out.length, size);
}

/** The methods that write a value return its annotation as JSON text, or NO_NOTE. */
class Transcoder {
  /** The number of documents and arrays read so far. */
  containers = 0;
  pauseAt = NEVER;
  readonly frames: Frame<string>[] = [];
  /** Where the top-level `_id` begins and ends. */
  #id = -1;
  #idEnd = -1;
  #at = 0;
  readonly #bytes: Buffer;
  readonly #view: DataView;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Writes the top-level fields, with `_id` first wherever it is in the BSON. */
  root(offset: number): void {
    const bytes = this.#bytes;
    this.#at = offset;
    const last = this.#open(bytes.length, 1);
    if (this.frames.length === 0) {
      const { pauseAt } = this;
      while (!spells(bytes, this.#at + 1, ID_NAME)) this.#at = endOfElement(bytes, this.#at);
      this.#id = this.#at;
      this.pauseAt = NEVER;
      out.byte(COMMA);
      this.#member(last, 1, 0);
      this.pauseAt = pauseAt;
      this.#idEnd = this.#at;
      this.#at = offset + 4;
    }
    this.#members(last, 1, 0);
  }

  /** Writes the rest of a document, unless it pauses. */
  #members(last: number, depth: number, firstName: number): void {
    if (this.frames.length > 0) names.size = this.#resume().count;
    for (let at = this.#at; at < last; at = this.#at) {
      if (at === this.#id) {
        this.#at = this.#idEnd;
        continue;
      }
      const { length } = out;
      const count = names.size;
      if (count > firstName) out.byte(COMMA);
      if (at <= this.pauseAt) this.#member(last, depth, firstName);
      if (at > this.pauseAt || this.frames.length > 0) {
        this.frames.push({ at, length, count, notes: NO_NOTE });
        return;
      }
    }
    out.byte(CLOSING_BRACE);
    names.size = firstName;
    this.#at++;
  }

  #resume(): Frame<string> {
    const frame = this.frames.pop() as Frame<string>;
    this.#at = frame.at;
    out.length = frame.length;
    return frame;
  }

  /** Consumes bytes that lie before `limit`, and returns where they start. */
  #take(length: number, limit: number): number {
    const start = this.#at;
    if (length < 0 || start + length > limit) throw UNUSUAL;
    this.#at += length;
    return start;
  }

  /** Enters a document or array, and returns the offset of its terminator. */
  #open(limit: number, depth: number): number {
    const start = this.#take(4, limit);
    const last = start + this.#view.getInt32(start, true) - 1;
    if (last < this.#at || last >= limit || this.#bytes[last] !== 0 || depth > STORED_DEPTH_MAX)
      throw UNUSUAL;
    if (this.frames.length === 0) this.containers++;
    return last;
  }

  #object(limit: number, depth: number): string {
    const last = this.#open(limit, depth);
    out.byte(BRACE);
    this.#members(last, depth, names.size);
    return NO_NOTE;
  }

  #array(limit: number, depth: number): string {
    const bytes = this.#bytes;
    const last = this.#open(limit, depth);
    let notes = NO_NOTE;
    out.byte(BRACKET);
    let index = 0;
    if (this.frames.length > 0) ({ count: index, notes } = this.#resume());
    for (; this.#at < last; index++) {
      const from = this.#at;
      const { length } = out;
      const type = bytes[this.#at] as number;
      let at = this.#at + 1;
      while (bytes[at] !== 0) if ((bytes[at++] as number) >= ASCII_END) throw UNUSUAL;
      this.#take(at + 1 - this.#at, last);
      if (index > 0) out.byte(COMMA);
      const note = from > this.pauseAt ? NO_NOTE : this.#value(type, last, depth);
      if (from > this.pauseAt || this.frames.length > 0) {
        this.frames.push({ at: from, length, count: index, notes });
        return NO_NOTE;
      }
      if (notes !== NO_NOTE) notes += `,${note || 'null'}`;
      else if (note !== NO_NOTE) notes = `[${'null,'.repeat(index)}${note}`;
    }
    out.byte(CLOSING_BRACKET);
    this.#at++;
    return notes === NO_NOTE ? NO_NOTE : `${notes}]`;
  }

  #member(last: number, depth: number, firstName: number): void {
    const bytes = this.#bytes;
    const type = bytes[this.#at] as number;
    const from = this.#at + 1;
    let to = from;
    let hash = NAME_HASH_SEED;
    let isPlain = true;
    // The terminator of the document ends the loop at the latest.
    for (let byte = bytes[to] as number; byte !== 0; byte = bytes[++to] as number) {
      hash = nextNameHash(hash, byte);
      if (byte < SPACE || byte >= TILDE || byte === QUOTE || byte === BACKSLASH || byte === AT)
        isPlain = false;
    }
    this.#take(to + 1 - this.#at, last);
    if (!names.add(firstName, hash)) throw UNUSUAL;
    const initial = bytes[from] as number;
    const mayBeReserved =
      (initial >= ZERO && initial <= NINE) ||
      spells(bytes, from, PROTO_NAME) ||
      (depth === 1 && isSystemNameAt(bytes, from, to));
    const nameFrom = out.length;
    if (isPlain && !mayBeReserved) {
      out.byte(QUOTE);
      out.copy(bytes, from, to);
      out.byte(QUOTE);
    } else if (!isUtf8(bytes.subarray(from, to))) throw UNUSUAL;
    else out.text(JSON.stringify(itemName(bytes.toString('utf8', from, to), depth === 1)));
    const closingQuote = out.length - 1;
    out.byte(COLON);
    const note = this.#value(type, last, depth);
    if (note === NO_NOTE) return;
    out.byte(COMMA);
    out.copy(out.bytes, nameFrom, closingQuote);
    out.copy(SUFFIX);
    out.text(note);
  }

  /** `last` and `depth` are those of the document or array that has the value. */
  #value(type: number, last: number, depth: number): string {
    const view = this.#view;
    switch (type) {
      case TYPE_CODES.string:
        return this.#string(last);
      case TYPE_CODES.object:
        return this.#object(last, depth + 1);
      case TYPE_CODES.array:
        return this.#array(last, depth + 1);
      case TYPE_CODES.int:
        writeNumber(view.getInt32(this.#take(4, last), true));
        return NO_NOTE;
      case TYPE_CODES.double: {
        const start = this.#take(8, last);
        const number = view.getFloat64(start, true);
        if (!Number.isFinite(number) || Object.is(number, -0)) return this.#rare(type, start, last);
        writeNumber(number);
        return Number.isSafeInteger(number) ? '"double"' : NO_NOTE;
      }
      case TYPE_CODES.long:
      case TYPE_CODES.date:
        return this.#long(type, last);
      case TYPE_CODES.objectId:
        return this.#objectId(last);
      case TYPE_CODES.binData: {
        const length = view.getInt32(this.#take(4, last), true);
        const subtype = this.#bytes[this.#take(1, last)];
        out.byte(QUOTE);
        writeBase64(out, this.#bytes, this.#take(length, last), this.#at);
        out.byte(QUOTE);
        return `"binary:${subtype}"`;
      }
      case TYPE_CODES.bool: {
        const byte = this.#bytes[this.#take(1, last)] as number;
        if (byte > 1) throw UNUSUAL;
        out.text(byte === 1 ? 'true' : 'false');
        return NO_NOTE;
      }
      case TYPE_CODES.null:
        out.text('null');
        return NO_NOTE;
      case TYPE_CODES.timestamp: {
        const start = this.#take(8, last);
        // An insert replaces an empty timestamp in a top-level field.
        if (depth === 1 && view.getBigUint64(start) === 0n) throw UNUSUAL;
        return this.#rare(type, start, last);
      }
      case TYPE_CODES.javascriptWithScope:
        throw UNUSUAL;
      default:
        return this.#rare(type, this.#at, last);
    }
  }

  /** Writes the scalar at `start` by way of the general decoder. */
  #rare(type: number, start: number, last: number): string {
    const { value, end } = decodeValue(this.#bytes, start, type);
    this.#at = start;
    this.#take(end - start, last);
    out.text(JSON.stringify(jsonOf(value)));
    return JSON.stringify(annotationOf(value));
  }

  #long(type: number, last: number): string {
    const start = this.#take(8, last);
    const number = this.#view.getInt32(start + 4, true) * 2 ** 32 + this.#view.getUint32(start, true);
    if (type === TYPE_CODES.long) {
      if (!Number.isSafeInteger(number)) return this.#rare(type, start, last);
      writeNumber(number);
      return '"long"';
    }
    if (number < ISO_MS_MIN || number > ISO_MS_MAX) return this.#rare(type, start, last);
    out.byte(QUOTE);
    writeIsoTime(out, number);
    out.byte(LETTER_Z);
    out.byte(QUOTE);
    return '"date"';
  }

  #objectId(last: number): string {
    const start = this.#take(12, last);
    out.byte(QUOTE);
    out.reserve(24);
    const { bytes, length } = out;
    for (let at = 0; at < 12; at++) {
      const byte = this.#bytes[start + at] as number;
      bytes[length + 2 * at] = HEX_DIGITS[byte >> 4] as number;
      bytes[length + 2 * at + 1] = HEX_DIGITS[byte & 15] as number;
    }
    out.length += 24;
    out.byte(QUOTE);
    return '"oid"';
  }

  /** Escapes are what makes a string slow, so it pauses only before one. */
  #string(last: number): string {
    const bytes = this.#bytes;
    const view = this.#view;
    const length = view.getInt32(this.#take(4, last), true);
    const start = this.#take(length, last);
    const end = this.#at - 1;
    if (length < 1 || bytes[end] !== 0) throw UNUSUAL;
    let copied = start;
    let allBits = 0;
    out.byte(QUOTE);
    if (this.frames.length > 0) {
      ({ at: copied, count: allBits } = this.#resume());
      this.#at = end + 1;
    }
    for (let at = copied; at < end; at++) {
      // Skips four bytes at a time while none needs an escape, as `checkJson` does.
      for (; at + 4 <= end; at += 4) {
        const word = view.getInt32(at, true);
        const borrows = ((word ^ 0x0202_0202) - 0x2121_2121) | ((word ^ 0x5c5c_5c5c) - 0x0101_0101);
        if ((borrows & ~word & 0x8080_8080) !== 0) break;
        allBits |= word;
      }
      const byte = bytes[at] as number;
      allBits |= byte;
      if (at === end || (byte >= SPACE && byte !== QUOTE && byte !== BACKSLASH)) continue;
      out.copy(bytes, copied, at);
      if (at > this.pauseAt) {
        this.frames.push({ at, length: out.length, count: allBits, notes: NO_NOTE });
        return NO_NOTE;
      }
      out.text(ESCAPES[byte] as string);
      copied = at + 1;
    }
    if ((allBits & 0x8080_8080) !== 0 && !isUtf8(bytes.subarray(start, end))) throw UNUSUAL;
    out.copy(bytes, copied, end);
    out.byte(QUOTE);
    return NO_NOTE;
  }
}
