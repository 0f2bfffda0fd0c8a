/**
 * Rejects stored JSON texts by their bytes, before a scan makes any object of them (decision 026).
 *
 * A *term* names a member and the values that it may have. The sieve finds every member of that name, at any
 * depth, and rejects a text if none of them can have such a value. It knows nothing of paths or of a
 * language's types, so in any doubt a text passes, and the scan's own filter decides.
 */
import { spells } from '../json-text.ts';
import { GROUP_BYTES_MAX, type SimdSearch, sharedSimd } from './simd-search.ts';
import { BACKSLASH, QUOTE, type ValueInterval, ValueTest } from './value-test.ts';

export interface SieveTerm {
  /** A text may also have it after a tilde or between two, as MongoDB stores its reserved names. */
  readonly name: string;
  /** Undefined if any value will do. */
  readonly intervals: readonly ValueInterval[] | undefined;
}

/** Where a text lies. */
export interface TextSpan {
  bytes: Buffer;
  from: number;
  to: number;
}

/** The only other way to spell a character of such a name is `\u00XX`. */
const PLAIN_NAME = /^[ !#-.0-[\]-~]{1,64}$/;
const TERMS_MAX = 4;
const INTERVALS_MAX = 32;
/** For a longer text, the extractor is as fast. */
const TEXT_BYTES_MAX = 4_096;
/** Texts this close are neighbours. About `HEAD_BYTES` lie between those of adjacent records. */
const GAP_BYTES_MAX = 1_024;
const HEAD_BYTES = 160;
const WINDOW_GROWTH = 4;
/**
 * A rejection saves about twice what a test costs. A term earns that credit, pays for each text that it
 * passes, and rests when it has none left.
 */
const CREDIT = { first: 32, perRejection: 2, max: 512 };
const RESTED_TEXTS = 2_048;

const SPACE = 0x20;
const COLON = 0x3a;
const LETTER_U = 0x75;
const TILDE = 0x7e;
const NO_BYTES = Buffer.alloc(0);

class Term {
  credit = CREDIT.first;
  /** How many more texts the term is not applied to. */
  #restLeft = 0;
  readonly #name: Buffer;
  readonly #values: ValueTest | undefined;

  constructor({ name, intervals }: SieveTerm) {
    this.#name = Buffer.from(name);
    this.#values = intervals && new ValueTest(intervals);
  }

  /** Counts texts toward a rest, and returns whether the term is to be applied to them. */
  takes(count: number): boolean {
    if (this.credit > 0) return true;
    if (this.#restLeft <= 0) this.#restLeft = RESTED_TEXTS;
    this.#restLeft -= count;
    if (this.#restLeft <= 0) this.credit = CREDIT.first;
    return false;
  }

  /** Tests a text in the kernel's memory. */
  rejects({ memory, findName }: SimdSearch, from: number, end: number): boolean {
    const name = this.#name;
    for (let at = from; at < end; at++) {
      at = findName(at, end, name[0] as number, name[name.length - 1] as number, name.length);
      if (at >= end) break;
      if (memory[at] === BACKSLASH ? this.#maySpell(memory, at) : this.#passes(memory, at, end)) {
        this.credit--;
        return false;
      }
    }
    this.credit = Math.min(CREDIT.max, this.credit + CREDIT.perRejection);
    return true;
  }

  /** Whether the escape at `at` may be a part of the name. */
  #maySpell(text: Buffer, at: number): boolean {
    if (text[at + 1] !== LETTER_U) return false;
    const code = 16 * hexDigit(text[at + 4] as number) + hexDigit(text[at + 5] as number);
    return code === TILDE || this.#name.includes(code);
  }

  /** Whether the name is at `from`, and a wanted value may follow it. */
  #passes(text: Buffer, from: number, end: number): boolean {
    const before = text[from - 1];
    if ((before !== QUOTE && before !== TILDE) || !spells(text, from, this.#name)) return false;
    let at = from + this.#name.length;
    if (text[at] === TILDE) at++;
    if (text[at] !== QUOTE) return false;
    at = afterSpaces(text, at + 1, end);
    if (text[at] !== COLON) return false;
    return this.#values === undefined || this.#values.passes(text, afterSpaces(text, at + 1, end), end);
  }
}

export class Sieve {
  readonly #simd: SimdSearch;
  readonly #terms: readonly Term[];

  private constructor(simd: SimdSearch, terms: readonly SieveTerm[]) {
    this.#simd = simd;
    this.#terms = terms.map((term) => new Term(term));
  }

  /** A sieve for texts that must satisfy all the terms; undefined if it could test none of them. */
  static of(terms: readonly SieveTerm[]): Sieve | undefined {
    const usable = terms.filter(
      ({ name, intervals = [] }) => PLAIN_NAME.test(name) && intervals.length <= INTERVALS_MAX,
    );
    const simd = usable.length > 0 ? sharedSimd() : null;
    return simd === null ? undefined : new Sieve(simd, usable.slice(0, TERMS_MAX));
  }

  /**
   * For each key, the length of its text if that is rejected, and otherwise 0. The result is empty if
   * none is. `locate` points the span at a key's text, a JSON object; if it returns false, the key passes.
   */
  sift(keys: readonly number[], locate: (key: number, span: TextSpan) => boolean): number[] {
    let terms = this.#terms.filter((term) => term.takes(keys.length));
    let rejected: number[] = [];
    const span: TextSpan = { bytes: NO_BYTES, from: 0, to: 0 };
    const window = new Window(this.#simd);
    for (let place = 0; place < keys.length && terms.length > 0; place++) {
      if (!locate(keys[place] as number, span)) continue;
      const length = span.to - span.from;
      if (length > TEXT_BYTES_MAX) continue;
      const from = window.reach(span, keys.length - place);
      for (const term of terms) {
        if (term.rejects(this.#simd, from, from + length)) {
          if (rejected.length === 0) rejected = new Array<number>(keys.length).fill(0);
          rejected[place] = length;
          break;
        }
        if (term.credit === 0) terms = terms.filter((other) => other !== term);
      }
    }
    return rejected;
  }
}

/**
 * The part of a buffer that the kernel's memory holds. It grows while the texts are neighbours: one long copy
 * is faster than many short ones, and brings the next records' headers into the processor's cache.
 */
class Window {
  readonly #simd: SimdSearch;
  #bytes: Buffer = NO_BYTES;
  #from = 0;
  #to = 0;
  /** The offset of `#from` in the kernel's memory. */
  #at = 0;
  /** The texts that were read from it. */
  #count = 0;

  constructor(simd: SimdSearch) {
    this.#simd = simd;
  }

  /** The offset of a text in the kernel's memory. It is the first of at most `textsLeft`. */
  reach({ bytes, from, to }: TextSpan, textsLeft: number): number {
    const isAhead = bytes === this.#bytes && from >= this.#from;
    if (!isAhead || to > this.#to) {
      const isNext = isAhead && from - this.#to <= GAP_BYTES_MAX;
      const texts = isNext ? Math.min(WINDOW_GROWTH * this.#count, textsLeft) : 1;
      const length = Math.min(GROUP_BYTES_MAX, texts * (to - from) + (texts - 1) * HEAD_BYTES);
      this.#bytes = bytes;
      this.#from = from;
      this.#to = Math.min(bytes.length, from + length);
      this.#at = this.#simd.hold(bytes, from, this.#to);
      this.#count = 0;
    }
    this.#count++;
    return this.#at + from - this.#from;
  }
}

function afterSpaces(text: Buffer, from: number, end: number): number {
  let at = from;
  while (at < end && (text[at] as number) <= SPACE) at++;
  return at;
}

/** The value of a digit, or of a letter in either case. */
function hexDigit(byte: number): number {
  return (byte & 15) + 9 * (byte >> 6);
}
