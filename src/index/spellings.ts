/**
 * The spellings of a text in upper and lower case, as the bytes of index keys. A word of n letters has 2^n of
 * them, so they are never listed: a skip scan asks for the next spelling behind the key that it has found.
 */
import { flipped } from './sorted/sort-key.ts';

/** No code point from here on has a case. */
const CASED_END = 0x2_0000;
const BLOCK_SIZE = 256;

let casedByClass: Map<string, string[]> | undefined;

/** The same for all characters that lowering, raising or Unicode's simple folding can make equal. */
function classOf(character: string): string {
  const [lower = character] = character.toLowerCase();
  return lower.toUpperCase();
}

const hasCase = (text: string): boolean => text.toLowerCase() !== text || text.toUpperCase() !== text;

function listCased(): Map<string, string[]> {
  const classes = new Map<string, string[]>();
  const points = new Array<number>(BLOCK_SIZE);
  for (let first = 0; first < CASED_END; first += BLOCK_SIZE) {
    for (let at = 0; at < BLOCK_SIZE; at++) points[at] = first + at;
    const block = String.fromCodePoint(...points);
    for (const character of hasCase(block) ? [...block].filter(hasCase) : []) {
      const name = classOf(character);
      classes.set(name, [...(classes.get(name) ?? []), character]);
    }
  }
  return classes;
}

/** The character, and at least all that equal it when case is ignored: `k`, `K` and the Kelvin sign. */
export function casesOf(character: string): readonly string[] {
  casedByClass ??= listCased();
  return casedByClass.get(classOf(character)) ?? [character];
}

/** How an index writes a string: a tag, then UTF-8, of which it keeps `bytesMax`. */
export interface StringLayout {
  readonly tag: string;
  readonly bytesMax: number;
  /** Follows a string that is not cut. Without it, the spellings are prefixes. */
  readonly end?: string | undefined;
}

/** Keys and spellings are texts with one character for each byte. */
export class Spellings {
  /** The alternatives at each place, ascending. None is a prefix of another. */
  readonly #places: readonly (readonly string[])[];

  private constructor(places: readonly (readonly string[])[]) {
    this.#places = places.map((alternatives) => alternatives.toSorted());
  }

  /** Spells only as much of the text as every key holds plainly: uncut, and before any escaped character. */
  static of(text: string, { tag, bytesMax, end }: StringLayout): Spellings {
    const places = [[tag]];
    let bytes = 0;
    for (const character of text) {
      const alternatives = casesOf(character).map((one) => Buffer.from(one).toString('latin1'));
      bytes += Math.max(...alternatives.map(({ length }) => length));
      if (bytes > bytesMax || /[\p{Cc}\p{Cs}]/u.test(character)) return new Spellings(places);
      places.push(alternatives);
    }
    return new Spellings(end === undefined ? places : [...places, [end]]);
  }

  /** For keys whose bits are flipped. */
  flipped(): Spellings {
    return new Spellings(this.#places.map((alternatives) => alternatives.map(flipped)));
  }

  /** The spelling with which the key starts, or else the first one above the key; undefined if none is. */
  from(key: string): string | undefined {
    let at = 0;
    let above: { readonly place: number; readonly start: string } | undefined;
    for (const [place, alternatives] of this.#places.entries()) {
      const higher = alternatives.find((one) => one > key.slice(at, at + one.length));
      if (higher !== undefined) above = { place, start: key.slice(0, at) + higher };
      const same = alternatives.find((one) => key.startsWith(one, at));
      if (same === undefined) return above && above.start + this.#lowestFrom(above.place + 1);
      at += same.length;
    }
    return key.slice(0, at);
  }

  #lowestFrom(place: number): string {
    return this.#places
      .slice(place)
      .map(([lowest]) => lowest)
      .join('');
  }
}

/** The text with which each match of a regular expression starts, in some case, if one is known. */
export function anchoredText(pattern: string, flags: string): string | undefined {
  if (/[^isu]/.test(flags) || pattern.includes('|')) return undefined;
  // What follows the text must not be able to make its last character optional.
  const [, text] = /^\^((?:[\p{L}\p{N}_ ,:/@-]|\\[.+-]){1,256})(?![*?{(\\])/u.exec(pattern) ?? [];
  return text?.replaceAll('\\', '');
}
