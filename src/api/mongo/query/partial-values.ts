/**
 * Parses only the members on some dotted paths of a stored array or object. It keeps every element of an
 * array, so that positions, counts and the annotations of elements stay right.
 */
import {
  behindSpace,
  endOfString,
  endOfValue,
  isNestedAt,
  type Json,
  type JsonObject,
  spells,
  valueIn,
} from '../../../base/index.ts';
import { ANNOTATION, isIndex } from '../bson/index.ts';

const QUOTE = 0x22;
const DOLLAR = 0x24;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const BRACE = 0x7b;
const TILDE = 0x7e;

const PATHS_MAX = 128;
/** A value at this depth is parsed whole. */
const PARTS_MAX = 8;

/** A wanted member. Without `below`, all of its value is wanted. */
interface Member {
  readonly name: string;
  readonly bytes: Buffer;
  below: Member[] | undefined;
}

export type Members = readonly Member[];

/**
 * Whether a part of a path can only be the name of a member. A numeral may also be a position, and a name
 * with `$` may be part of the JSON form of a type such as a timestamp.
 */
const isPlainName = (part: string): boolean => !isIndex(part) && part[0] !== '$' && part !== '__proto__';

/** The members that hold these dotted paths. None for very many: each name would be compared with all. */
export function membersOf(paths: ReadonlySet<string>): Members {
  const root: Member[] = [];
  for (const path of paths.size > PATHS_MAX ? [] : paths) {
    const parts = path.split('.', PARTS_MAX);
    const end = parts.findIndex((part) => !isPlainName(part));
    // The key of a document depends on all of its `_id`.
    add(root, parts.slice(0, parts[0] === '_id' ? 1 : end < 0 ? undefined : end));
  }
  return root;
}

function add(members: Member[], [name, ...rest]: readonly string[]): void {
  if (name === undefined) return;
  let member = members.find((one) => one.name === name);
  if (member === undefined) {
    member = { name, bytes: Buffer.from(name), below: [] };
    const note = name + ANNOTATION;
    members.push(member, { name: note, bytes: Buffer.from(note), below: undefined });
  }
  if (rest.length === 0) member.below = undefined;
  else if (member.below !== undefined) add(member.below, rest);
}

/** The value at `from`. Each of its objects has at least the wanted members, in the order of the text. */
export function partialValueAt(text: Buffer, from: number, wanted: Members): Json {
  return new PartialParser(text, from).value(wanted);
}

class PartialParser {
  readonly #text: Buffer;
  #at: number;

  constructor(text: Buffer, at: number) {
    this.#text = text;
    this.#at = at;
  }

  value(wanted: Members | undefined): Json {
    const text = this.#text;
    const from = this.#at;
    if (wanted !== undefined && isNestedAt(text, from)) {
      const partial = text[from] === BRACE ? this.#object(wanted) : this.#array(wanted);
      if (partial !== undefined) return partial;
    }
    const to = endOfValue(text, from);
    this.#at = to;
    return valueIn(text, from, to);
  }

  #array(wanted: Members): Json[] {
    const elements: Json[] = [];
    this.#at++;
    while (this.#next() !== CLOSING_BRACKET) elements.push(this.value(wanted));
    this.#at++;
    return elements;
  }

  /** Undefined for an object that must be parsed whole: a name has an escape, or it may stand for a type. */
  #object(wanted: Members): JsonObject | undefined {
    const text = this.#text;
    const object: JsonObject = {};
    this.#at++;
    while (this.#next() === QUOTE) {
      const from = this.#at + 1;
      const to = endOfString(text, this.#at) - 1;
      if (text[from] === DOLLAR) return undefined;
      for (let at = from; at < to; at++) if (text[at] === BACKSLASH) return undefined;
      this.#at = behindSpace(text, behindSpace(text, to + 1) + 1);
      const member = memberAt(wanted, text, from, to);
      if (member !== undefined) object[member.name] = this.value(member.below);
      // An item stores a reserved name behind a tilde.
      else if (text[from] === TILDE) object[text.toString('utf8', from, to)] = this.value(undefined);
      else this.#at = endOfValue(text, this.#at);
    }
    this.#at++;
    return object;
  }

  /** Moves to the next member or element, or else to the closing bracket or brace. Returns the byte there. */
  #next(): number | undefined {
    const text = this.#text;
    const at = behindSpace(text, this.#at);
    this.#at = text[at] === COMMA ? behindSpace(text, at + 1) : at;
    return text[this.#at];
  }
}

function memberAt(members: Members, text: Buffer, from: number, to: number): Member | undefined {
  for (const member of members)
    if (member.bytes.length === to - from && spells(text, from, member.bytes)) return member;
  return undefined;
}
