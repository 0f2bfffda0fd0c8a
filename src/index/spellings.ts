/**
 * The case variants (spellings) of a text, as the bytes of index keys. A word of n letters has 2^n of them,
 * so they are never listed: a skip scan asks for the next spelling after the key that it has found.
 */
import { flipped } from './sorted/sort-key.ts';

/** No code point from here on has a case. */
const CASED_END = 0x2_0000;
const BLOCK_SIZE = 256;

let casedByClass: Map<string, string[]> | undefined;

/** A key shared by all characters that lower case, upper case or Unicode's simple folding can make equal. */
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

/** A character's cases as the bytes of keys, ascending. */
interface Place {
  readonly alternatives: readonly string[];
  readonly bytesMax: number;
}

/** Undefined for a character that keys escape. */
function placeOf(character: string): Place | undefined {
  if (/[\p{Cc}\p{Cs}]/u.test(character)) return undefined;
  const alternatives = casesOf(character).map((one) => Buffer.from(one).toString('latin1'));
  return {
    alternatives: alternatives.sort(),
    bytesMax: Math.max(...alternatives.map(({ length }) => length)),
  };
}

/** A cache by character code. */
const asciiPlaces: (Place | undefined)[] = [];

function cachedPlaceOf(character: string): Place | undefined {
  const code = character.charCodeAt(0);
  if (code >= 0x80) return placeOf(character);
  asciiPlaces[code] ??= placeOf(character);
  return asciiPlaces[code];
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
  /** The alternatives at each position, ascending. None is a prefix of another. */
  readonly #places: readonly (readonly string[])[];

  private constructor(places: readonly (readonly string[])[]) {
    this.#places = places;
  }

  /** Covers only the prefix of the text that every key stores plainly: untruncated, and before any escape. */
  static of(text: string, { tag, bytesMax, end }: StringLayout): Spellings {
    const places: (readonly string[])[] = [[tag]];
    let bytes = 0;
    for (const character of text) {
      const place = cachedPlaceOf(character);
      bytes += place?.bytesMax ?? 0;
      if (place === undefined || bytes > bytesMax) return new Spellings(places);
      places.push(place.alternatives);
    }
    return new Spellings(end === undefined ? places : [...places, [end]]);
  }

  /** For keys whose bits are flipped. */
  flipped(): Spellings {
    return new Spellings(this.#places.map((alternatives) => alternatives.map(flipped).sort()));
  }

  /** The spelling with which the key starts, or else the first one above the key; undefined if none is. */
  from(key: string): string | undefined {
    const places = this.#places;
    let at = 0;
    // The last position at which a spelling can exceed the key.
    let [abovePlace, aboveAt, higher] = [-1, 0, ''];
    for (let place = 0; place < places.length; place++) {
      let same: string | undefined;
      for (const one of places[place] as readonly string[]) {
        const order = compareAt(one, key, at);
        if (order === 0) same = one;
        if (order <= 0) continue;
        [abovePlace, aboveAt, higher] = [place, at, one];
        break;
      }
      if (same === undefined)
        return abovePlace < 0 ? undefined : key.slice(0, aboveAt) + higher + this.#lowestFrom(abovePlace + 1);
      at += same.length;
    }
    return key.slice(0, at);
  }

  #lowestFrom(first: number): string {
    let text = '';
    for (let place = first; place < this.#places.length; place++) text += this.#places[place]?.[0];
    return text;
  }
}

/** Negative, zero or positive as `text` sorts before, with or after as many characters of `key` from `at`. */
function compareAt(text: string, key: string, at: number): number {
  for (let place = 0; place < text.length; place++) {
    if (at + place >= key.length) return 1;
    const difference = text.charCodeAt(place) - key.charCodeAt(at + place);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** The literal prefix, ignoring case, of every match of an anchored regular expression, if one is known. */
export function anchoredText(pattern: string, flags: string): string | undefined {
  if (/[^isu]/.test(flags) || pattern.includes('|')) return undefined;
  // What follows the text must not be able to make its last character optional.
  const [, text] = /^\^((?:[\p{L}\p{N}_ ,:/@-]|\\[.+-]){1,256})(?![*?{(\\])/u.exec(pattern) ?? [];
  return text?.replaceAll('\\', '');
}
