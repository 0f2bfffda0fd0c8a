/** From the text of an item straight to BSON, for documents that the server only sends. */
import { endOfScalar, endOfString, endOfValue, type JsonObject, spells } from '../../../base/index.ts';
import { encodeDocument } from './encode.ts';
import { ANNOTATION, fromItemText, fromProperties, STORED_DEPTH_MAX, SYSTEM_NAMES } from './item-mapping.ts';
import { isInt32, TYPE_CODES, type Value } from './values.ts';

const code = (character: string): number => character.charCodeAt(0);
const [QUOTE, BACKSLASH, COMMA, COLON] = [code('"'), code('\\'), code(','), code(':')];
const [BRACE, BRACKET, AT, TILDE, UNDERSCORE] = [code('{'), code('['), code('@'), code('~'), code('_')];
const [POINT, LETTER_A] = [code('.'), code('a')];
const [ZERO, NINE, MINUS, TRUE, FALSE, NULL] = [
  code('0'),
  code('9'),
  code('-'),
  code('t'),
  code('f'),
  code('n'),
];
/** From an opening brace or bracket to the closing one. */
const CLOSING = 2;

const ITEM_BYTES_MAX = 32 << 10;
/** Up to this length, a loop copies faster than a native call. */
const SHORT_BYTES = 48;
/** An array of digits grows most, from 2 to 11 bytes an element. */
const out = Buffer.allocUnsafeSlow(8 * ITEM_BYTES_MAX);
const view = new DataView(out.buffer);
const SUFFIX = Buffer.from(`${ANNOTATION}":`);
const quoted = (name: string): Buffer => Buffer.from(`"${name}"`);
const [ID, DOUBLE, LONG, OID, DATE] = [
  quoted('_id'),
  quoted('double'),
  quoted('long'),
  quoted('oid'),
  quoted('date'),
];
const SYSTEM = [...SYSTEM_NAMES].map(quoted);
const TIME_FORM = Buffer.from('0000-00-00T00:00:00.000Z');
const POWERS_OF_TEN = Array.from({ length: 16 }, (_, power) => Number(`1e${power}`));
/** The type of a value that only the general way can read. */
const UNUSUAL = -1;

/** A stored document on its way to a cursor. As a `Doc` it is empty: only its bytes have the fields. */
export class EncodedDocument extends Map<string, Value> {
  readonly bytes: Buffer;

  constructor(item: Buffer) {
    super();
    this.bytes = encodeItem(item);
  }
}

/** The same bytes as `encodeDocument(fromItemText(text))`. */
function encodeItem(text: Buffer): Buffer {
  const transcoder = new Transcoder(text);
  const isDone = text.length <= ITEM_BYTES_MAX && transcoder.object(0) !== UNUSUAL;
  return isDone ? Buffer.from(out.subarray(0, transcoder.to)) : encodeDocument(fromItemText(text.toString()));
}

function isSystemName(text: Buffer, from: number, length: number): boolean {
  for (const name of SYSTEM) if (name.length === length + 2 && spells(text, from, name)) return true;
  return false;
}

/** Like `hexAt` and `timeAt`, gives NaN for any other text. */
function digitsAt(text: Buffer, from: number, to: number): number {
  let number = 0;
  for (let at = from; at < to; at++) {
    const digit = (text[at] as number) - ZERO;
    if (!(digit >= 0 && digit <= 9)) return NaN;
    number = 10 * number + digit;
  }
  return number;
}

function hexAt(text: Buffer, at: number): number {
  const letter = (text[at] as number) - LETTER_A;
  return letter >= 0 && letter < 6 ? 10 + letter : digitsAt(text, at, at + 1);
}

function timeAt(text: Buffer, at: number): number {
  for (let place = 4; place < TIME_FORM.length; place++)
    if (TIME_FORM[place] !== ZERO && text[at + place] !== TIME_FORM[place]) return NaN;
  const part = (from: number, length: number, least: number, most: number): number => {
    const number = digitsAt(text, at + from, at + from + length);
    return number >= least && number <= most ? number : NaN;
  };
  // `Date.UTC` takes the years below 100 for those of the 20th century.
  const day = Date.UTC(part(0, 4, 100, 9999), part(5, 2, 1, 12) - 1, part(8, 2, 1, 31));
  return (
    day +
    ((part(11, 2, 0, 23) * 60 + part(14, 2, 0, 59)) * 60 + part(17, 2, 0, 59)) * 1000 +
    part(20, 3, 0, 999)
  );
}

/** Up to 15 digits are an exact integer, and one division of exact numbers rounds correctly. */
function numberAt(text: Buffer, from: number, end: number): number {
  let point = from;
  while (point < end && text[point] !== POINT) point++;
  const scale = POWERS_OF_TEN[Math.max(0, end - point - 1)] as number;
  const number =
    end - from > 15 ? NaN : (digitsAt(text, from, point) * scale + digitsAt(text, point + 1, end)) / scale;
  return Number.isNaN(number) ? Number(text.toString('latin1', from, end)) : number;
}

/** Reads items as this API writes them: without spaces, `_id` first, each annotation behind its value. */
class Transcoder {
  /** The next byte to write. */
  to = 0;
  #at = 0;
  readonly #text: Buffer;
  /** The place of the first backslash that may lie ahead; -1 if there is none. */
  #backslash: number;

  constructor(text: Buffer) {
    this.#text = text;
    this.#backslash = text.indexOf(BACKSLASH);
  }

  /** Like the other methods that write a value, returns its type code. */
  object(depth: number): number {
    const [text, start] = [this.#text, this.to];
    this.to += 4;
    if (text[this.#at + 1] === BRACE + CLOSING) this.#at++;
    else {
      do {
        this.#at++;
        if (!this.#member(depth, this.to === 4)) return UNUSUAL;
      } while (text[this.#at] === COMMA);
    }
    return this.to === 4 || text[this.#at] !== BRACE + CLOSING
      ? UNUSUAL
      : this.#end(start, TYPE_CODES.object);
  }

  #array(depth: number): number {
    const [text, start] = [this.#text, this.to];
    this.to += 4;
    if (text[this.#at + 1] === BRACKET + CLOSING) this.#at++;
    for (let index = 0; text[this.#at] !== BRACKET + CLOSING; index++) {
      if (index > 0 && text[this.#at] !== COMMA) return UNUSUAL;
      this.#at++;
      const head = this.to++;
      if (index < 10) out[this.to++] = ZERO + index;
      else this.to += out.write(`${index}`, this.to, 'latin1');
      out[this.to++] = 0;
      const type = this.#value(depth);
      if (type === UNUSUAL) return UNUSUAL;
      out[head] = type;
    }
    return this.#end(start, TYPE_CODES.array);
  }

  #end(start: number, type: number): number {
    this.#at++;
    out[this.to++] = 0;
    view.setInt32(start, this.to - start, true);
    return type;
  }

  #member(depth: number, isFirst: boolean): boolean {
    const [text, from, head] = [this.#text, this.#at, this.to];
    const initial = text[from + 1] as number;
    // JavaScript moves the names that are numerals to the front.
    if (text[from] !== QUOTE || (initial >= ZERO && initial <= NINE)) return false;
    let [at, to] = [from + 1, head + 1];
    for (let byte = initial; byte !== QUOTE; byte = text[++at] as number) {
      if (byte === BACKSLASH || at >= text.length) return false;
      out[to++] = byte;
    }
    out[to++] = 0;
    const [length, start] = [at - from - 1, at + 2];
    if (text[at + 1] !== COLON || (length >= ANNOTATION.length && text[at - ANNOTATION.length] === AT))
      return false;
    if (depth === 0 && (isFirst || initial === UNDERSCORE || length <= 3)) {
      if (isSystemName(text, from, length)) {
        this.#at = endOfValue(text, start);
        return true;
      }
      if (isFirst !== spells(text, from, ID)) return false;
    }
    [this.#at, this.to] = [start, to];
    let type = this.#value(depth);
    if (type === UNUSUAL) return false;
    const [end, note] = [this.#at, this.#annotationAt(from, length)];
    if (note >= 0) {
      this.#at = endOfValue(text, note);
      type = this.#retyped(type, to, note, start, end);
    }
    if (type !== UNUSUAL && initial !== TILDE) out[head] = type;
    else {
      const member = JSON.parse(`{${text.toString('utf8', from, this.#at)}}`) as JsonObject;
      const field = encodeDocument(fromProperties(member));
      this.to = head + field.copy(out, head, 4, field.length - 1);
    }
    return true;
  }

  /** Where the annotation starts, if the next member is that of the name at `from`; else -1. */
  #annotationAt(from: number, length: number): number {
    const [text, next] = [this.#text, this.#at + 1];
    const suffix = next + 1 + length;
    if (text[suffix] !== AT || text[this.#at] !== COMMA) return -1;
    for (let at = 0; at <= length; at++) if (text[next + at] !== text[from + at]) return -1;
    for (let at = 1; at < SUFFIX.length; at++) if (text[suffix + at] !== SUFFIX[at]) return -1;
    const start = suffix + SUFFIX.length;
    return text[start] === QUOTE || text[start] === BRACKET ? start : -1;
  }

  /** Rewrites the value at `to` if the annotation at `note` is a common one. Its text starts at `start`. */
  #retyped(type: number, to: number, note: number, start: number, end: number): number {
    const text = this.#text;
    if (type === TYPE_CODES.int && spells(text, note, DOUBLE))
      return this.#double(to, view.getInt32(to, true));
    if (type === TYPE_CODES.int && spells(text, note, LONG)) return this.#long(to, view.getInt32(to, true));
    // An ObjectId and a date both have 24 characters.
    if (type !== TYPE_CODES.string || end - start !== 26) return UNUSUAL;
    if (spells(text, note, OID)) {
      for (let at = 0; at < 12; at++) {
        const byte = 16 * hexAt(text, start + 1 + 2 * at) + hexAt(text, start + 2 + 2 * at);
        if (Number.isNaN(byte)) return UNUSUAL;
        out[to + at] = byte;
      }
      this.to = to + 12;
      return TYPE_CODES.objectId;
    }
    const ms = spells(text, note, DATE) ? timeAt(text, start + 1) : NaN;
    if (Number.isNaN(ms)) return UNUSUAL;
    this.#long(to, ms);
    return TYPE_CODES.date;
  }

  #value(depth: number): number {
    const [text, from] = [this.#text, this.#at];
    const initial = text[from] as number;
    if (initial === QUOTE) return this.#string();
    if (initial === BRACE || initial === BRACKET) {
      if (depth >= STORED_DEPTH_MAX) return UNUSUAL;
      return initial === BRACE ? this.object(depth + 1) : this.#array(depth + 1);
    }
    if (initial === MINUS || (initial >= ZERO && initial <= NINE)) return this.#number();
    if (initial !== TRUE && initial !== FALSE && initial !== NULL) return UNUSUAL;
    this.#at += initial === FALSE ? 5 : 4;
    if (initial === NULL) return TYPE_CODES.null;
    out[this.to++] = Number(initial === TRUE);
    return TYPE_CODES.bool;
  }

  #string(): number {
    const [text, from, start] = [this.#text, this.#at + 1, this.to];
    this.#at = endOfString(text, this.#at);
    const end = this.#at - 1;
    let to = start + 4;
    if (this.#backslash >= 0 && this.#backslash < end) {
      to += out.write(JSON.parse(text.toString('utf8', from - 1, end + 1)) as string, to);
      this.#backslash = text.indexOf(BACKSLASH, end);
    } else if (end - from > SHORT_BYTES) to += text.copy(out, to, from, end);
    else for (let at = from; at < end; at++) out[to++] = text[at] as number;
    out[to++] = 0;
    view.setInt32(start, to - start - 4, true);
    this.to = to;
    return TYPE_CODES.string;
  }

  #number(): number {
    const [text, from] = [this.#text, this.#at];
    const end = endOfScalar(text, from);
    this.#at = end;
    const number = numberAt(text, from, end);
    if (!isInt32(number))
      return Number.isSafeInteger(number) && number !== 0
        ? this.#long(this.to, number)
        : this.#double(this.to, number);
    view.setInt32(this.to, number, true);
    this.to += 4;
    return TYPE_CODES.int;
  }

  #double(to: number, number: number): number {
    view.setFloat64(to, number, true);
    this.to = to + 8;
    return TYPE_CODES.double;
  }

  #long(to: number, number: number): number {
    view.setUint32(to, number >>> 0, true);
    view.setInt32(to + 4, Math.floor(number / 2 ** 32), true);
    this.to = to + 8;
    return TYPE_CODES.long;
  }
}
