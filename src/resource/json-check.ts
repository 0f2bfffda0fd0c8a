/**
 * Checks that bytes are JSON (RFC 8259) that the database can store. It builds no values: the write path
 * needs only two or three members of an item, and building all the others would take a tenth of a write.
 */
import { DatabaseError } from '../errors/index.ts';

/** Levels of objects and arrays, the outermost being the first. */
export const NESTING_MAX = 128;

/** Called for a member, with the start and exclusive end offsets of its quoted name and of its value. */
export type MemberVisitor = (nameFrom: number, nameTo: number, from: number, to: number) => void;

/** Follows the values below the outermost one. */
export interface JsonListener {
  /** Called before a value. An element's name is empty. False skips all further calls for that value. */
  enter(text: Buffer, nameFrom: number, nameTo: number): boolean;
  leave(text: Buffer, from: number, to: number): void;
}

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const OPENING_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const LOWER_E = 0x65;
const LOWER_U = 0x75;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const LOWER_CASE_BIT = 0x20;

const LITERALS = ['true', 'false', 'null'];
const ESCAPED = byteSet('"\\/bfnrt');
const HEX_DIGITS = byteSet('0123456789abcdefABCDEF');
/** This many bytes of a string are checked one by one, which costs as much as setting up the word loop. */
const NEAR_BYTES = 64;
/** A number of at most this many bytes, with an exponent below 100, is less than the largest double. */
const SAFE_NUMBER_BYTES = 200;

/**
 * Calls `visit` for each member of the outermost value, if that is an object. It does not validate UTF-8.
 * @throws DatabaseError `BadRequest` if the text is not JSON, has more levels than NESTING_MAX plus
 * `extraLevels`, or has a number outside the range of doubles, which would become null when it is serialized
 * again.
 */
export function checkJson(
  text: Buffer,
  visit?: MemberVisitor,
  extraLevels = 0,
  listener?: JsonListener,
): void {
  const at = behindSpace(text, 0);
  const level = -extraLevels;
  const end =
    text[at] === OPENING_BRACE
      ? checkObject(text, at, level + 1, listener, visit)
      : checkValue(text, at, level);
  if (behindSpace(text, end) < text.length) throw notJson(text, behindSpace(text, end));
}

/** The error for an invalid body; `reason` begins with "it". */
export function invalidContent(reason: string): DatabaseError {
  return new DatabaseError('BadRequest', `The input content is invalid: ${reason}.`);
}

function notJson(text: Buffer, at: number): DatabaseError {
  return invalidContent(`it is not JSON: ${causeAt(text, at)}`);
}

/** Names the common mistakes, and gives the position of any other. */
function causeAt(text: Buffer, at: number): string {
  if (at >= text.length)
    return behindSpace(text, 0) === text.length ? 'the body is empty' : `it ends early, at byte ${at}`;
  const near = text.toString('utf8', at, at + 16);
  const place = `at byte ${at}, near '${near}'`;
  if (near.startsWith('\ufeff')) return `a byte order mark (BOM) stands at byte ${at}`;
  if (/^\/[/*]/.test(near)) return `comments are not allowed, ${place}`;
  const followsComma = text.toString('latin1', 0, at).trimEnd().endsWith(',');
  return followsComma && /^[\]}]/.test(near) ? `trailing comma ${place}` : `unexpected text ${place}`;
}

/** Like the other checks below, returns the offset after the token that begins at `from`. */
function checkValue(text: Buffer, from: number, level: number, listener?: JsonListener): number {
  const first = text[from];
  if (first === QUOTE) return checkString(text, from);
  if (first === MINUS || isDigit(first)) return checkNumber(text, from);
  if (first !== OPENING_BRACE && first !== OPENING_BRACKET) return checkLiteral(text, from);
  if (level === NESTING_MAX) throw invalidContent(`it is nested deeper than ${NESTING_MAX} levels`);
  return first === OPENING_BRACE
    ? checkObject(text, from, level + 1, listener)
    : checkArray(text, from, level + 1, listener);
}

function checkObject(
  text: Buffer,
  from: number,
  level: number,
  listener?: JsonListener,
  visit?: MemberVisitor,
): number {
  let at = behindSpace(text, from + 1);
  if (text[at] === CLOSING_BRACE) return at + 1;
  while (text[at] === QUOTE) {
    const nameTo = checkString(text, at);
    const colon = behindSpace(text, nameTo);
    if (text[colon] !== COLON) throw notJson(text, colon);
    const valueFrom = behindSpace(text, colon + 1);
    const inner = listener?.enter(text, at, nameTo) ? listener : undefined;
    const valueTo = checkValue(text, valueFrom, level, inner);
    inner?.leave(text, valueFrom, valueTo);
    visit?.(at, nameTo, valueFrom, valueTo);
    at = behindSpace(text, valueTo);
    if (text[at] === CLOSING_BRACE) return at + 1;
    if (text[at] !== COMMA) break;
    at = behindSpace(text, at + 1);
  }
  throw notJson(text, at);
}

function checkArray(text: Buffer, from: number, level: number, listener?: JsonListener): number {
  let at = behindSpace(text, from + 1);
  if (text[at] === CLOSING_BRACKET) return at + 1;
  for (;;) {
    const inner = listener?.enter(text, at, at) ? listener : undefined;
    const to = checkValue(text, at, level, inner);
    inner?.leave(text, at, to);
    at = behindSpace(text, to);
    if (text[at] === CLOSING_BRACKET) return at + 1;
    if (text[at] !== COMMA) throw notJson(text, at);
    at = behindSpace(text, at + 1);
  }
}

function checkString(text: Buffer, from: number): number {
  const { length } = text;
  let far = from + NEAR_BYTES;
  for (let at = from + 1; at < length; at++) {
    const byte = text[at] as number;
    if (byte === QUOTE) return at + 1;
    if (byte < SPACE) break;
    if (byte === BACKSLASH) {
      at = checkEscape(text, at) - 1;
      far = at + NEAR_BYTES;
    } else if (at === far) at = behindPlainWords(text, at + 1) - 1;
  }
  throw notJson(text, from);
}

/** Skips four bytes at a time while none is a quote, a backslash or a control character. */
function behindPlainWords(text: Buffer, from: number): number {
  const view = new DataView(text.buffer, text.byteOffset, text.length);
  let at = from;
  for (const last = text.length - 4; at <= last; at += 4) {
    const word = view.getInt32(at, true);
    // A byte that is less than its subtrahend borrows, which sets its high bit. The first XOR turns a quote
    // into 0x20, and the second turns a backslash into 0.
    const borrows = ((word ^ 0x0202_0202) - 0x2121_2121) | ((word ^ 0x5c5c_5c5c) - 0x0101_0101);
    if ((borrows & ~word & 0x8080_8080) !== 0) break;
  }
  return at;
}

function checkEscape(text: Buffer, from: number): number {
  if (ESCAPED[text[from + 1] ?? 0] === 1) return from + 2;
  if (text[from + 1] !== LOWER_U) throw notJson(text, from);
  for (let at = from + 2; at < from + 6; at++) if (HEX_DIGITS[text[at] ?? 0] === 0) throw notJson(text, from);
  return from + 6;
}

/** A lookup table by byte: 1 for these characters, and 0 for all others. */
function byteSet(characters: string): Uint8Array {
  const set = new Uint8Array(256);
  for (const byte of Buffer.from(characters)) set[byte] = 1;
  return set;
}

function checkNumber(text: Buffer, from: number): number {
  let at = text[from] === MINUS ? from + 1 : from;
  at = text[at] === ZERO ? at + 1 : checkDigits(text, at);
  if (text[at] === POINT) at = checkDigits(text, at + 1);
  let exponentDigits = 0;
  if (((text[at] ?? 0) | LOWER_CASE_BIT) === LOWER_E) {
    const first = text[at + 1] === PLUS || text[at + 1] === MINUS ? at + 2 : at + 1;
    at = checkDigits(text, first);
    if (text[first - 1] !== MINUS) exponentDigits = at - first;
  }
  const isSafe = exponentDigits <= 2 && at - from <= SAFE_NUMBER_BYTES;
  if (isSafe || Number.isFinite(Number(text.toString('latin1', from, at)))) return at;
  throw invalidContent('it holds a number that is out of range');
}

function checkDigits(text: Buffer, from: number): number {
  let at = from;
  while (isDigit(text[at])) at++;
  if (at === from) throw notJson(text, from);
  return at;
}

function checkLiteral(text: Buffer, from: number): number {
  for (const literal of LITERALS) {
    let same = 0;
    while (same < literal.length && text[from + same] === literal.charCodeAt(same)) same++;
    if (same === literal.length) return from + same;
  }
  throw notJson(text, from);
}

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= ZERO && byte <= ZERO + 9;
}

/** Stricter than `behindSpace` of `base`, which treats every control character as white space. */
function behindSpace(text: Buffer, from: number): number {
  for (let at = from; at < text.length; at++) {
    const byte = text[at];
    if (byte !== SPACE && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return at;
  }
  return text.length;
}
