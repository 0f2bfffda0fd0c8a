/** PCRE's option `(*UCP)`, under which `\w`, `\d`, `\s` and the named classes cover all of Unicode. */

const OPTIONS = /^(?:\(\*(?:UTF8?|UCP)\))+/;
const WORD = '\\p{L}\\p{N}_';
const SPACE = '\\p{Z}\\t-\\r\\x{85}\\x{180e}';
const CONNECTORS = '\\x{203f}\\x{2040}\\x{2054}\\x{fe33}\\x{fe34}\\x{fe4d}-\\x{fe4f}\\x{ff3f}';

/** For use inside brackets, where a complement has to be spelled out. */
const MEMBERS: Readonly<Record<string, string>> = {
  '\\w': WORD,
  '\\W': `\\p{M}\\p{S}\\p{Z}\\p{C}\\p{Pd}\\p{Ps}\\p{Pe}\\p{Pi}\\p{Pf}\\p{Po}${CONNECTORS}`,
  '\\d': '\\p{Nd}',
  '\\D': '\\P{Nd}',
  '\\s': SPACE,
  '\\S': '\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Co}\\p{Cf}\\x00-\\x08\\x0e-\\x1f\\x7f-\\x84\\x86-\\x9f',
  '[:word:]': WORD,
  '[:alnum:]': '\\p{L}\\p{N}',
  '[:alpha:]': '\\p{L}',
  '[:digit:]': '\\p{Nd}',
  '[:lower:]': '\\p{Ll}',
  '[:upper:]': '\\p{Lu}',
  '[:space:]': SPACE,
};
const TOKEN = /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]?/gs;

/** A pattern keeps this prefix only if it has a word boundary, which RE2 knows only for ASCII. */
export const UNICODE_BOUNDARIES = '(*UCP)';

/** Applies the options at the start of a pattern. `(*UTF)` changes nothing: all matchers read Unicode. */
export function withOptionsApplied(pattern: string): string {
  const options = OPTIONS.exec(pattern)?.[0] ?? '';
  const rest = pattern.slice(options.length);
  if (!options.includes('UCP')) return rest;
  let hasBoundary = false;
  const spelled = rest.replace(TOKEN, (token) => {
    if (token.startsWith('[')) return token.replace(/\\.|\[:[a-z]+:\]/gs, (one) => MEMBERS[one] ?? one);
    hasBoundary ||= /^\\b$/i.test(token);
    const members = MEMBERS[token.toLowerCase()];
    return members === undefined ? token : `[${/[A-Z]/.test(token) ? '^' : ''}${members}]`;
  });
  return hasBoundary ? UNICODE_BOUNDARIES + spelled : spelled;
}

/** Whether a word of any script starts or ends at this offset. */
export function isUnicodeBoundary(text: string, place: number): boolean {
  const before = /[\p{L}\p{N}_]$/u.test(text.slice(Math.max(0, place - 2), place));
  return before !== /^[\p{L}\p{N}_]/u.test(text.slice(place, place + 2));
}
