/** The most code points for which a class caches its answer. */
const CODES_MAX = 4_096;

/** Wraps the slow membership test `has` in a cache by code point. */
export function cachedClass(has: (character: string) => boolean): (code: number) => boolean {
  const known = new Map<number, boolean>();
  // All NFA threads test the same character in a row, so the last answer is kept apart.
  let lastCode = -1;
  let hasLast = false;
  return (code) => {
    if (code === lastCode) return hasLast;
    let found = known.get(code);
    if (found === undefined) {
      found = has(String.fromCodePoint(code));
      if (known.size < CODES_MAX) known.set(code, found);
    }
    lastCode = code;
    hasLast = found;
    return found;
  };
}

/** The length of a code point in UTF-16 code units; 1 for undefined, which is the end of a text. */
export function widthOf(code: number | undefined): number {
  return code !== undefined && code > 0xffff ? 2 : 1;
}
