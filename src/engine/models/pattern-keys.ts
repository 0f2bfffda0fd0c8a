/**
 * Applies regular expressions to the entries of a sorted index, so that items that cannot match are not
 * loaded.
 *
 * An *entry* is a section byte and then one sort key for each indexed path (*key part*), as a string of
 * bytes. A descending part is stored with its bytes *flipped*. A *branch* is one walk through the index.
 * `patternTest` rejects single entries. `spellingSkips` lets the walk seek: for `/^ab/i` it visits only the
 * strings that begin with `AB`, `Ab`, `aB` or `ab`.
 */
import {
  anchoredText,
  decodeSortKey,
  flipped,
  KEY_TAGS,
  type SortedIndex,
  Spellings,
  textAfter,
} from '../../index/index.ts';
import type { SortedBranch } from '../sorted-request.ts';
import { compileRegex } from './filter-regex.ts';

/**
 * Returns a test that rejects entries whose untruncated string fails a pattern. It caches the last verdict.
 */
export function patternTest(
  index: SortedIndex,
  { patterns }: SortedBranch,
): ((entry: string) => boolean) | undefined {
  const tests = patterns?.map(({ part, pattern, flags }) => {
    const matches = compileRegex(pattern, flags);
    let [last, verdict] = ['', true];
    return (parts: readonly string[]) => {
      if (parts[part] === last) return verdict;
      last = parts[part] as string;
      const key = index.keyIn(last, part);
      const isWhole = key[0] === KEY_TAGS.string && key.length < index.partBytesMax;
      verdict = !isWhole || matches(decodeSortKey(key)?.value as string);
      return verdict;
    };
  });
  return tests && ((entry) => tests.every((test) => test(index.split(entry))));
}

/**
 * For a case-insensitive prefix, returns a function that gives the entry at which its next case variant
 * begins. A case-sensitive prefix needs none: the branch's bounds cover it.
 */
export function spellingSkips(
  index: SortedIndex,
  { patterns = [], reverse = false }: SortedBranch,
): ((entry: string) => string | undefined) | undefined {
  for (const { part, pattern, flags } of patterns) {
    const text = flags.includes('i') ? anchoredText(pattern, flags) : undefined;
    if (text === undefined) continue;
    const plain = Spellings.of(text, { tag: KEY_TAGS.string, bytesMax: index.partBytesMax - 1 });
    const isDescending = index.definition.parts[part]?.isDescending === true;
    // A reverse walk meets the flipped keys in ascending order.
    const spellings = isDescending === reverse ? plain : plain.flipped();
    return (entry) => {
      const parts = index.split(entry);
      const stored = parts[part] as string;
      if (index.keyIn(stored, part)[0] !== KEY_TAGS.string) return undefined;
      const met = reverse ? flipped(stored) : stored;
      const next = spellings.from(met);
      if (next !== undefined && met.startsWith(next)) return undefined;
      const before = entry.slice(0, 1) + parts.slice(0, part).join('');
      const strings = before + stored.slice(0, 1);
      if (next === undefined) return reverse ? strings : textAfter(strings);
      return reverse ? textAfter(before + flipped(next)) : before + next;
    };
  }
  return undefined;
}
