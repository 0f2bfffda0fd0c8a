/**
 * Word frequencies as index entries. A word that occurs more than once in a text gets a second entry: the
 * encoded word, followed by its count in one byte.
 */
import { prefixEnd } from '../../base/index.ts';
import { encodeIndexValue } from '../value-encoding.ts';

/** Counts saturate at this value; the true count must then be read from the text. */
export const COUNT_MAX = 0xff;

/** Entries of one word, whatever the count. */
export function repeatsRange(word: string): { readonly from: Buffer; readonly to: Buffer } {
  const from = encodeIndexValue(word);
  return { from, to: Buffer.from(prefixEnd(from) ?? from) };
}

/** The count of such an entry. */
export function countOfRepeats(value: Uint8Array): number {
  return value[value.length - 1] as number;
}
