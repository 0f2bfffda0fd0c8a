/** Characters of which a class remembers whether it has them. */
const CODES_MAX = 4_096;

/** A test of code points that remembers the answers of `has`, which is slow. */
export function cachedClass(has: (character: string) => boolean): (code: number) => boolean {
  const known = new Map<number, boolean>();
  // The threads of a search ask about one character, one after the other.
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

/** UTF-16 code units of a code point; 1 at the end of a text. */
export function widthOf(code: number | undefined): number {
  return code !== undefined && code > 0xffff ? 2 : 1;
}
