/**
 * Parses JSON of a megabyte and more in steps. It only finds split points, and parses each slice natively.
 */
import { endOfDecodedString, type Json, parseWithLongs, type Steps } from '../../base/index.ts';
import { VALUE_DEPTH_MAX } from '../../scan/index.ts';
import { NameList } from './long-objects.ts';

/** The characters parsed between two yields. */
const PIECE = 16_384;
/** The bytes decoded between two yields. A megabyte that is not ASCII takes ten milliseconds. */
const DECODED_AT_ONCE = 131_072;

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;

function isOpening(unit: number): boolean {
  return unit === 0x5b || unit === 0x7b;
}

function isClosing(unit: number): boolean {
  return unit === 0x5d || unit === 0x7d;
}

function isSpace(unit: number): boolean {
  return unit === 0x20 || unit === 0x0a || unit === 0x0d || unit === 0x09;
}

/** Decodes UTF-8 like `Buffer.toString`, but yields between steps. */
export function* textSteps(bytes: Uint8Array): Steps<string> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  const parts: string[] = [];
  for (let from = 0; from < bytes.length; from += DECODED_AT_ONCE) {
    parts.push(decoder.decode(bytes.subarray(from, from + DECODED_AT_ONCE), { stream: true }));
    yield;
  }
  parts.push(decoder.decode());
  return parts.join('');
}

/** Like `parseWithLongs`, but yields between steps. @throws SyntaxError for invalid JSON. */
export function* parseSteps(text: string): Steps<Json> {
  if (text.length <= PIECE) return parseWithLongs(text);
  const reader = new JsonReader(text);
  return yield* reader.wholeSteps();
}

class JsonReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  *wholeSteps(): Steps<Json> {
    this.#skipSpace();
    const value = yield* this.#longSteps(0);
    this.#skipSpace();
    if (this.#at < this.#text.length) throw this.#fault();
    return value;
  }

  /** Parses the long value at the current position. */
  *#longSteps(depth: number): Steps<Json> {
    const from = this.#at;
    if (isOpening(this.#text.charCodeAt(from)) && depth < VALUE_DEPTH_MAX) {
      return yield* this.#containerSteps(depth);
    }
    this.#at = this.#endOfValue(from, this.#text.length);
    return parseWithLongs(this.#text.slice(from, this.#at));
  }

  *#containerSteps(depth: number): Steps<Json> {
    const isArray = this.#text.charAt(this.#at) === '[';
    const list: Json[] = [];
    const object: { [name: string]: Json } = {};
    const names = new NameList();
    const take = (from: number, to: number) => {
      const part = this.#text.slice(from, to);
      if (isArray) for (const element of parseWithLongs(`[${part}]`) as Json[]) list.push(element);
      else addMembers(object, names, parseWithLongs(`{${part}}`) as { [name: string]: Json });
    };
    this.#at++;
    this.#skipSpace();
    // Short elements are parsed in batches. `from` is the start of the current batch; -1 if there is none.
    for (let [from, comma] = [this.#at, this.#at]; !isClosing(this.#unit()) || from !== this.#at;) {
      const name = isArray ? '' : this.#name();
      const end = this.#endOfValue(this.#at, this.#at + PIECE);
      if (end >= 0) this.#at = end;
      else {
        if (comma > from) take(from, comma);
        yield;
        const value = yield* this.#longSteps(depth + 1);
        if (isArray) list.push(value);
        else addMembers(object, names, Object.fromEntries([[JSON.parse(name) as string, value]]));
        from = -1;
      }
      this.#skipSpace();
      const isLast = isClosing(this.#unit());
      if (!isLast && this.#unit() !== COMMA) throw this.#fault();
      if (from >= 0 && (isLast || this.#at - from >= PIECE)) {
        take(from, this.#at);
        yield;
        from = -1;
      }
      if (isLast) break;
      comma = this.#at;
      this.#at++;
      this.#skipSpace();
      if (isClosing(this.#unit())) throw this.#fault();
      if (from < 0) {
        from = this.#at;
        comma = from;
      }
    }
    if ((this.#text.charAt(this.#at) === ']') !== isArray) throw this.#fault();
    this.#at++;
    if (isArray) return list;
    yield* names.leaveFor(object);
    return object;
  }

  #unit(): number {
    return this.#text.charCodeAt(this.#at);
  }

  #skipSpace(): void {
    while (isSpace(this.#unit())) this.#at++;
  }

  /** Reads a member's name, with its quotes, and advances past the colon. */
  #name(): string {
    const from = this.#at;
    if (this.#unit() !== QUOTE) throw this.#fault();
    this.#at = this.#endOfText(from);
    const name = this.#text.slice(from, this.#at);
    this.#skipSpace();
    if (this.#unit() !== COLON) throw this.#fault();
    this.#at++;
    this.#skipSpace();
    return name;
  }

  /** The position after the string that begins at `from`. */
  #endOfText(from: number): number {
    const end = endOfDecodedString(this.#text, from);
    if (end < 0) throw this.#fault();
    return end;
  }

  /** The position after the value that begins at `from`; -1 if it extends past `limit`. Does not validate. */
  #endOfValue(from: number, limit: number): number {
    const text = this.#text;
    let depth = 0;
    for (let at = from; at < text.length; at++) {
      if (at > limit) return -1;
      const unit = text.charCodeAt(at);
      if (unit === QUOTE) {
        at = this.#endOfText(at) - 1;
        if (depth === 0) return at + 1 > limit ? -1 : at + 1;
      } else if (isOpening(unit)) depth++;
      else if (isClosing(unit)) {
        if (depth === 0) return at;
        depth--;
        if (depth === 0) return at + 1;
      } else if (depth === 0 && (unit === COMMA || isSpace(unit))) return at;
    }
    if (depth > 0) throw this.#fault();
    return text.length;
  }

  #fault(): SyntaxError {
    return new SyntaxError(`no JSON at ${this.#at}`);
  }
}

function addMembers(
  object: { [name: string]: Json },
  names: NameList,
  members: { readonly [name: string]: Json },
): void {
  for (const name of Object.keys(members)) {
    const value = members[name] as Json;
    names.add(object, name);
    // Plain assignment would change the prototype.
    if (name === '__proto__') {
      Object.defineProperty(object, name, { value, enumerable: true, configurable: true, writable: true });
    } else object[name] = value;
  }
}
