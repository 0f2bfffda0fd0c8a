/** Reads a vector from JSON text. `JSON.parse` takes the general route for each of its numbers. */
import { isNumberAt, NumberReader, wordsOf } from './number-reader.ts';

const SPACE = 0x20;
const COMMA = 0x2c;
const CLOSING_BRACKET = 0x5d;

const reader = new NumberReader();

/**
 * The numbers of the valid JSON array that starts at `from`, exactly as `JSON.parse` gives them. Undefined if
 * it has anything else, or a number with so many whole digits that it may be a long.
 */
export function numberArrayIn(text: Buffer, from: number): number[] | undefined {
  const words = wordsOf(text);
  const numbers: number[] = [];
  for (let at = from; ;) {
    if (text[++at] === SPACE) at++;
    if (!isNumberAt(text, at)) return undefined;
    at = reader.read(text, words, at);
    const { values, count } = reader;
    for (let place = 0; place < count; place++) {
      const value = values[place] as number;
      if (Math.abs(value) > Number.MAX_SAFE_INTEGER) return undefined;
      numbers.push(value);
    }
    if (text[at] !== COMMA) return text[at] === CLOSING_BRACKET ? numbers : undefined;
  }
}
