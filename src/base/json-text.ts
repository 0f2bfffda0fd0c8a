/**
 * Navigates the bytes of JSON text, for callers that need too little of it to pay for `JSON.parse`. Nothing
 * is validated: the text must be JSON in UTF-8. Positions are byte offsets, and ends are exclusive.
 */
import { shortAsciiIn } from './bytes.ts';
import { NumberReader } from './fields/number-reader.ts';
import type { Json } from './json.ts';

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const OPENING_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
/** The bit in which brackets differ from braces. */
const BRACE_BIT = 0x20;

/** The three JSON literals, by their first bytes. */
const LITERALS = new Map([true, false, null].map((value) => [String(value).charCodeAt(0), value]));

/** This many bytes of a string are scanned in a loop, which costs as much as one call of `indexOf`. */
const NEAR = 48;
/** The same for an array of numbers, whose search takes three calls. */
const NEAR_NUMBERS = 192;

const numbers = new NumberReader();

/** The first offset from `from` on that is not white space. */
export function behindSpace(text: Buffer, from: number): number {
  let at = from;
  while (at < text.length && (text[at] as number) <= SPACE) at++;
  return at;
}

/** Whether an array or object begins at `at`. */
export function isNestedAt(text: Buffer, at: number): boolean {
  return ((text[at] as number) | BRACE_BIT) === OPENING_BRACE;
}

/** The end of the quoted string that begins at `from`. */
export function endOfString(text: Buffer, from: number): number {
  let at = from + 1;
  for (const near = at + NEAR; at < near; at++) {
    const byte = text[at];
    if (byte === QUOTE) return at + 1;
    if (byte === BACKSLASH) at++;
  }
  const far = at;
  for (;;) {
    at = text.indexOf(QUOTE, at);
    if (at < 0) throw new SyntaxError(`a string without an end at ${from}`);
    let before = at - 1;
    while (before >= far && text[before] === BACKSLASH) before--;
    at++;
    if ((at - before) % 2 === 0) return at;
  }
}

/** Like `endOfString`, for decoded text. Counts UTF-16 units; -1 if the string has no end. */
export function endOfDecodedString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let before = at - 1;
    while (text.charCodeAt(before) === BACKSLASH) before--;
    if ((at - before) % 2 === 1) return at + 1;
  }
  return -1;
}

/** The end of the string, number or literal that begins at `from`. */
export function endOfScalar(text: Buffer, from: number): number {
  let at = from;
  if (text[at] === QUOTE) return endOfString(text, at);
  for (let byte = text[at] as number; byte > SPACE && byte !== COMMA; byte = text[at] as number) {
    if ((byte | BRACE_BIT) === CLOSING_BRACE) break;
    at++;
  }
  return at;
}

/** Finding the end of a value in a shorter text takes only milliseconds. */
export const SKIMMED_BYTES_MIN = 2 << 20;
/** For the texts that `skimAhead` has passed: the ends of their large values, by their starts. */
export const knownEnds = new WeakMap<Buffer, ReadonlyMap<number, number>>();

/** The end of the value of any type that begins at `from`. */
export function endOfValue(text: Buffer, from: number): number {
  if (!isNestedAt(text, from)) return endOfScalar(text, from);
  const known = text.length < SKIMMED_BYTES_MIN ? undefined : knownEnds.get(text)?.get(from);
  const end = known ?? endOfValueBefore(text, from, text.length);
  if (end < 0) throw new SyntaxError(`an array or object without an end at ${from}`);
  return end;
}

/** As `endOfValue`, but -1 for an array or object that is still open at `limit`. */
export function endOfValueBefore(text: Buffer, from: number, limit: number): number {
  if (!isNestedAt(text, from)) return endOfScalar(text, from);
  let depth = 0;
  for (let at = from; at < limit;) {
    const byte = text[at] as number;
    at = byte === QUOTE ? endOfString(text, at) : at + 1;
    const brace = byte | BRACE_BIT;
    if (brace === OPENING_BRACE) {
      depth++;
      if (byte === OPENING_BRACKET) at = behindNumbers(text, at, limit);
    } else if (brace === CLOSING_BRACE && --depth === 0) return at;
  }
  return -1;
}

/**
 * Passes the first elements of an array, as far as no string or container is left open. For a vector, that is
 * up to its closing bracket or to `limit`.
 */
function behindNumbers(text: Buffer, from: number, limit: number): number {
  const near = Math.min(from + NEAR_NUMBERS, limit);
  for (let at = from; at < near; at++) {
    const byte = text[at] as number;
    if (byte === QUOTE || (byte | BRACE_BIT) >= OPENING_BRACE) return at;
  }
  const rest = text.subarray(near, limit);
  const closing = rest.indexOf(CLOSING_BRACKET);
  // An object without a quote is empty, and so ends before the array does.
  const inner = closing < 0 ? rest : rest.subarray(0, closing);
  return inner.includes(QUOTE) || inner.includes(OPENING_BRACKET) ? near : near + inner.length;
}

/** Visits the members of an object in the order of the text. */
export class MemberCursor {
  readonly text: Buffer;
  /** Where the member's quoted name begins. After the last member, where the closing brace is. */
  from = 0;
  nameTo = 0;
  valueFrom = 0;
  /** -1 until the value has been scanned. */
  #to: number;

  /** The object opens at `start`, or after the white space there. Call `next` for its first member. */
  constructor(text: Buffer, start = 0) {
    this.text = text;
    this.#to = start;
  }

  /** Moves to the next member; false if there is none. It reads nothing before the current `to`. */
  next(): boolean {
    const { text } = this;
    const separator = behindSpace(text, this.to);
    this.from = text[separator] === CLOSING_BRACE ? separator : behindSpace(text, separator + 1);
    if (text[this.from] !== QUOTE) return false;
    this.nameTo = endOfString(text, this.from);
    this.valueFrom = behindSpace(text, behindSpace(text, this.nameTo) + 1);
    this.#to = -1;
    return true;
  }

  /** Moves to the next member of this name; false if there is none. */
  seek(name: string): boolean {
    while (this.next()) if (this.name() === name) return true;
    return false;
  }

  /** Moves behind a member whose end the caller knows. Only `next` and `to` are valid afterwards. */
  skipTo(end: number): void {
    this.#to = end;
  }

  /** The end of the member's value. */
  get to(): number {
    if (this.#to < 0) this.#to = endOfValue(this.text, this.valueFrom);
    return this.#to;
  }

  name(): string {
    return valueIn(this.text, this.from, this.nameTo) as string;
  }

  value(): Json {
    return valueIn(this.text, this.valueFrom, this.to);
  }
}

/** Whether the text has exactly these bytes from `at` on. */
export function spells(text: Buffer, at: number, bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) if (text[at + i] !== bytes[i]) return false;
  return true;
}

/** The value between `from` and `to`, as `JSON.parse` returns it. */
export function valueIn(text: Buffer, from: number, to: number): Json {
  if (text[from] === QUOTE) {
    const value = shortAsciiIn(text, from + 1, to - 1) ?? text.toString('utf8', from + 1, to - 1);
    if (!value.includes('\\')) return value;
  }
  const literal = LITERALS.get(text[from] as number);
  if (literal !== undefined) return literal;
  if (text[from] === QUOTE || isNestedAt(text, from))
    return JSON.parse(text.toString('utf8', from, to)) as Json;
  numbers.read(text, undefined, from, 1);
  return numbers.values[0] as number;
}
