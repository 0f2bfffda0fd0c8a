/**
 * Some members of a JSON text, read from its bytes: all others are passed by without becoming strings and
 * objects. That takes a third of the time of `JSON.parse` and less, unless most of the text is wanted.
 */
import {
  behindSpace,
  endOfScalar,
  endOfString,
  finish,
  isNestedAt,
  type Json,
  type JsonObject,
  numberOfText,
  parseWithLongs,
  type Steps,
  spells,
  valueIn,
} from '../../base/index.ts';
import { type DocumentPath, isSamePath } from '../binder/document-path.ts';
import { parseSteps, textSteps } from '../eval/long-json.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
/** The bit in which brackets differ from braces. */
const BRACE_BIT = 0x20;

/** Bytes gone through before others are asked whether they have waited: a fraction of a millisecond. */
const PIECE = 65_536;

/** Shorter texts hold no long. */
const LONG_LENGTH_MIN = 16;

interface WantedMember {
  readonly name: string;
  readonly bytes: Buffer;
  /** Undefined when all of its value is wanted. */
  readonly members: readonly WantedMember[] | undefined;
}

/** All executions of a compiled query pass the same list of paths. */
const wantedByPaths = new WeakMap<readonly DocumentPath[], readonly WantedMember[]>();

/** Reads the members on some paths of JSON objects. */
export class MemberReader {
  /** Whether the values that were wanted are most of the text read last. */
  wantsMost = false;
  readonly #wanted: readonly WantedMember[];
  /** Of arrays and objects that are being passed by. */
  #depth = 0;
  #wantedBytes = 0;

  /** No name may be one that objects inherit. */
  constructor(paths: readonly DocumentPath[]) {
    this.#wanted = wantedByPaths.get(paths) ?? wantedAt([], paths);
    wantedByPaths.set(paths, this.#wanted);
  }

  /**
   * An object with what is on the paths, as `parseWithLongs` gives it, and nothing else; where a path goes
   * on below what is no object, that is null. `text` must be JSON of an object.
   */
  read(text: Buffer): JsonObject {
    return finish(this.readSteps(text));
  }

  /** The same of a long text in pieces. */
  *readSteps(text: Buffer): Steps<JsonObject> {
    const object: JsonObject = {};
    if (this.#wanted.length === 0) return object;
    this.#wantedBytes = 0;
    yield* this.#objectSteps(text, behindSpace(text, 0), this.#wanted, object);
    this.wantsMost = 2 * this.#wantedBytes > text.length;
    return object;
  }

  /** Puts what is wanted of the object that begins at `from` into `object`; returns the place behind it. */
  *#objectSteps(
    text: Buffer,
    from: number,
    wanted: readonly WantedMember[],
    object: JsonObject,
  ): Steps<number> {
    let restAt = from + PIECE;
    for (let at = behindSpace(text, from + 1); ; at = behindSpace(text, at)) {
      if (text[at] === CLOSING_BRACE) return at + 1;
      if (text[at] === COMMA) at = behindSpace(text, at + 1);
      const nameEnd = endOfString(text, at);
      const member = findMember(text, at, nameEnd, wanted);
      // Behind the colon.
      at = behindSpace(text, behindSpace(text, nameEnd) + 1);
      if (member?.members !== undefined && text[at] === OPENING_BRACE) {
        // The last one of a name counts, and nothing of those before it.
        const inner: JsonObject = {};
        object[member.name] = inner;
        at = yield* this.#objectSteps(text, at, member.members, inner);
        continue;
      }
      let end = this.#pass(text, at);
      while (this.#depth > 0) {
        yield;
        end = this.#passNested(text, end);
      }
      if (member !== undefined) {
        this.#wantedBytes += end - at;
        if (member.members !== undefined) object[member.name] = null;
        else if (end - at <= PIECE) object[member.name] = exactValueIn(text, at, end);
        else object[member.name] = yield* parseSteps(yield* textSteps(text.subarray(at, end)));
      }
      at = end;
      if (at < restAt) continue;
      restAt = at + PIECE;
      yield;
    }
  }

  /** Returns the place behind the value at `from`; while `#depth` is above 0, that is farther on. */
  #pass(text: Buffer, from: number): number {
    this.#depth = 0;
    return isNestedAt(text, from) ? this.#passNested(text, from) : endOfScalar(text, from);
  }

  /** Goes on through an array or object, for a piece or until it ends, which makes `#depth` 0. */
  #passNested(text: Buffer, from: number): number {
    const { length } = text;
    const limit = Math.min(length, from + PIECE);
    let depth = this.#depth;
    let at = from;
    while (at < limit) {
      const byte = text[at] as number;
      if (byte === QUOTE) {
        at = endOfString(text, at);
        continue;
      }
      at++;
      const brace = byte | BRACE_BIT;
      if (brace === OPENING_BRACE) depth++;
      else if (brace === CLOSING_BRACE && --depth === 0) break;
    }
    if (depth > 0 && at >= length) throw new SyntaxError('an array or object without an end');
    this.#depth = depth;
    return at;
  }
}

function exactValueIn(text: Buffer, from: number, to: number): Json {
  if (to - from < LONG_LENGTH_MIN || text[from] === QUOTE) return valueIn(text, from, to);
  const literal = text.toString('utf8', from, to);
  return isNestedAt(text, from) ? parseWithLongs(literal) : numberOfText(literal);
}

function wantedAt(above: DocumentPath, paths: readonly DocumentPath[]): WantedMember[] {
  const depth = above.length;
  const below = paths.filter((path) => path.length > depth && isSamePath(path.slice(0, depth), above));
  const names = new Set(below.map((path) => path[depth] as string));
  return [...names].map((name) => {
    const own = below.filter((path) => path[depth] === name);
    const isWhole = own.some((path) => path.length === depth + 1);
    const members = isWhole ? undefined : wantedAt([...above, name], paths);
    // As JSON writes it: what has the same bytes has the same name.
    return { name, bytes: Buffer.from(JSON.stringify(name).slice(1, -1)), members };
  });
}

/** The wanted member whose name is the quoted string from `from` to `to`. */
function findMember(
  text: Buffer,
  from: number,
  to: number,
  wanted: readonly WantedMember[],
): WantedMember | undefined {
  const length = to - from - 2;
  for (const member of wanted) {
    if (member.bytes.length === length && spells(text, from + 1, member.bytes)) return member;
  }
  for (let at = from + 1; at < to; at++) {
    if (text[at] !== BACKSLASH) continue;
    const name = JSON.parse(text.toString('utf8', from, to)) as string;
    return wanted.find((member) => member.name === name);
  }
  return undefined;
}
