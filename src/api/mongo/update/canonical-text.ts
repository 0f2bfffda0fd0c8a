/**
 * Tells whether members of a stored item are *canonical*: decoding and encoding them gives the same bytes.
 *
 * What this API has written is canonical. What a NoSQL client or a merge by path has written may not be: it
 * may have white space, other spellings, repeated names, or annotations that fit no value. The reader accepts
 * the common forms by their bytes, and asks the mapping itself (bson/item-mapping.ts) about rare ones.
 */
import {
  endOfPrintedNumber,
  endOfString,
  endOfValue,
  NAME_HASH_SEED,
  NameStack,
  nextNameHash,
  spells,
  valueIn,
} from '../../../base/index.ts';
import { ANNOTATION, fieldName, fromProperties, isInt32, itemName, toProperties } from '../bson/index.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const AT = 0x40;
const BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const LETTER_A = 0x61;
const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;
const BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const TILDE = 0x7e;

const SUFFIX = Buffer.from(`${ANNOTATION}":`);
const PROTO = Buffer.from('"__proto__"');
const [OID, DATE, DOUBLE, LONG] = ['oid', 'date', 'double', 'long'].map((type) =>
  Buffer.from(`"${type}"`),
) as [Buffer, Buffer, Buffer, Buffer];
const SHORT_ESCAPES = Buffer.from('"\\bfnrt');
const OID_DIGITS = 24;
/** Every whole number of this many characters is an int, or a safe integer. */
const INT_LENGTH = 9;
const SAFE_LENGTH = 15;
/** Times on the days that every month has. */
const COMMON_TIME = /^"\d{4}-(0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])T([01]\d|2[0-3])(:[0-5]\d){2}\.\d{3}Z"$/;

/** Stands for the end of a text that is not canonical, or that the reader cannot vouch for. */
const NOT_CANONICAL = -1;

const isDigit = (byte: number): boolean => byte >= ZERO && byte <= NINE;

/** Reads the top-level members of one item, in their order. */
export class CanonicalReader {
  readonly #text: Buffer;
  readonly #names = new NameStack();
  /** The first backslash that may lie in a string which is yet to be read. */
  #backslash = -1;
  /** Whether the value that is being read has a whole number which decodes as a long, outside any object. */
  #hasLong = false;

  constructor(text: Buffer) {
    this.#text = text;
  }

  /**
   * The end of the top-level member that begins at `from`, and of its annotation; -1 unless it is
   * canonical. The caller has to check that it is no system property. With `isValueSkipped`, the value and
   * the annotation need not be canonical.
   */
  endOfMember(from: number, isValueSkipped: boolean): number {
    return this.#member(from, 0, isValueSkipped);
  }

  /** `firstName` is the size of `#names` when the member's object began. */
  #member(from: number, firstName: number, isSkipped: boolean): number {
    const text = this.#text;
    const colon = text[from] === QUOTE ? this.#string(from) : NOT_CANONICAL;
    if (colon < 0 || text[colon] !== COLON || !this.#isNewName(from, colon, firstName)) return NOT_CANONICAL;
    const value = colon + 1;
    this.#hasLong = false;
    const end = isSkipped ? endOfValue(text, value) : this.#value(value);
    const hasLong: boolean = this.#hasLong;
    const note = end < 0 ? -1 : this.#annotationAfter(from, colon, end);
    if (note < 0) return hasLong ? NOT_CANONICAL : end;
    if (isSkipped) return endOfValue(text, note);
    const noteEnd = this.#value(note);
    return noteEnd >= 0 && fits(text, value, note, hasLong) ? noteEnd : NOT_CANONICAL;
  }

  #isNewName(from: number, to: number, firstName: number): boolean {
    const text = this.#text;
    let hash = NAME_HASH_SEED;
    for (let at = from + 1; at < to - 1; at++) hash = nextNameHash(hash, text[at] as number);
    if (!this.#names.add(firstName, hash)) return false;
    const first = text[from + 1] as number;
    const mayBeEscaped =
      isDigit(first) ||
      first === TILDE ||
      text[to - 2] === TILDE ||
      text[to - 1 - ANNOTATION.length] === AT ||
      (to - from === PROTO.length && spells(text, from, PROTO));
    if (!mayBeEscaped) return true;
    const name = valueIn(text, from, to) as string;
    return itemName(fieldName(name), firstName === 0) === name;
  }

  /** Where the annotation of a member begins, if that follows its value at once; otherwise -1. */
  #annotationAfter(from: number, colon: number, end: number): number {
    const text = this.#text;
    const suffix = end + colon - from;
    if (text[end] !== COMMA || !spells(text, suffix, SUFFIX)) return -1;
    for (let at = from; at < colon - 1; at++) if (text[at] !== text[at - from + end + 1]) return -1;
    return suffix + SUFFIX.length;
  }

  #value(from: number): number {
    const text = this.#text;
    const first = text[from] as number;
    if (first === QUOTE) return this.#string(from);
    if (first === BRACE) return this.#object(from);
    if (first === BRACKET) return this.#array(from);
    if (first === LETTER_N || first === LETTER_T) return from + 'null'.length;
    if (first === LETTER_F) return from + 'false'.length;
    if (first !== MINUS && !isDigit(first)) return NOT_CANONICAL;
    const end = endOfPrintedNumber(text, from);
    if (end - from > INT_LENGTH && isWhole(text, from, end)) {
      const number = valueIn(text, from, end) as number;
      this.#hasLong ||= Number.isSafeInteger(number) && !isInt32(number);
    }
    return end;
  }

  #object(from: number): number {
    const text = this.#text;
    if (text[from + 1] === CLOSING_BRACE) return from + 2;
    const [firstName, hadLong] = [this.#names.size, this.#hasLong];
    let at = from;
    do at = this.#member(at + 1, firstName, false);
    while (at >= 0 && text[at] === COMMA);
    this.#names.size = firstName;
    this.#hasLong = hadLong;
    return at >= 0 && text[at] === CLOSING_BRACE ? at + 1 : NOT_CANONICAL;
  }

  #array(from: number): number {
    const text = this.#text;
    if (text[from + 1] === CLOSING_BRACKET) return from + 2;
    let at = from;
    do at = this.#value(at + 1);
    while (at >= 0 && text[at] === COMMA);
    return at >= 0 && text[at] === CLOSING_BRACKET ? at + 1 : NOT_CANONICAL;
  }

  #string(from: number): number {
    const text = this.#text;
    const end = endOfString(text, from);
    if (this.#backslash < from) this.#seekBackslash(from);
    for (; this.#backslash < end; this.#seekBackslash(this.#backslash + 2)) {
      if (SHORT_ESCAPES.includes(text[this.#backslash + 1] as number)) continue;
      const given = text.toString('utf8', from, end);
      return JSON.stringify(JSON.parse(given)) === given ? end : NOT_CANONICAL;
    }
    return end;
  }

  #seekBackslash(from: number): void {
    const found = this.#text.indexOf(BACKSLASH, from);
    this.#backslash = found < 0 ? this.#text.length : found;
  }
}

function isWhole(text: Buffer, from: number, to: number): boolean {
  for (let at = text[from] === MINUS ? from + 1 : from; at < to; at++)
    if (!isDigit(text[at] as number)) return false;
  return true;
}

/** Whether the encoder gives the well-spelled value at `from` the annotation at `note`. */
function fits(text: Buffer, from: number, note: number, hasLong: boolean): boolean {
  if (text[note] === QUOTE) return fitsType(text, from, note) || survivesMapping(text, from, note);
  if (text[note] !== BRACKET || text[from] !== BRACKET) return false;
  if (text[note + 1] === CLOSING_BRACKET || text[from + 1] === CLOSING_BRACKET) return false;
  let isNeeded = false;
  for (let [at, own] = [from + 1, note + 1]; ; at++, own++) {
    if (text[own] === LETTER_N) {
      // The element may be the long, which needs an annotation.
      if (hasLong) return survivesMapping(text, from, note);
    } else if (fits(text, at, own, hasLong)) isNeeded = true;
    else return false;
    at = endOfValue(text, at);
    own = endOfValue(text, own);
    if (text[at] !== text[own]) return false;
    if (text[at] === CLOSING_BRACKET) return isNeeded;
  }
}

/** False if only the mapping can tell. */
function fitsType(text: Buffer, from: number, note: number): boolean {
  if (spells(text, note, OID)) {
    for (let at = from + 1; at <= from + OID_DIGITS; at++) {
      const byte = text[at] as number;
      if (!isDigit(byte) && !(byte >= LETTER_A && byte <= LETTER_F)) return false;
    }
    return text[from] === QUOTE && text[from + OID_DIGITS + 1] === QUOTE;
  }
  const to = endOfValue(text, from);
  if (spells(text, note, DATE)) return COMMON_TIME.test(text.toString('latin1', from, to));
  const isNumber = spells(text, note, DOUBLE) || spells(text, note, LONG);
  return isNumber && to - from <= SAFE_LENGTH && isWhole(text, from, to);
}

function survivesMapping(text: Buffer, from: number, note: number): boolean {
  const textAt = (at: number) => text.toString('utf8', at, endOfValue(text, at));
  const given = `{"v":${textAt(from)},"v${ANNOTATION}":${textAt(note)}}`;
  return JSON.stringify(toProperties(fromProperties(JSON.parse(given)))) === given;
}
