/** Spells PCRE's character classes and escapes as the library (`re2js`) does, which also validates them. */

/** PCRE's white space classes, for use inside brackets. */
const HORIZONTAL = '\\t \\x{a0}\\x{1680}\\x{180e}\\x{2000}-\\x{200a}\\x{202f}\\x{205f}\\x{3000}';
const VERTICAL = '\\n\\x0b\\f\\r\\x{85}\\x{2028}\\x{2029}';

const ESCAPES: Readonly<Record<string, string>> = {
  h: `[${HORIZONTAL}]`,
  H: `[^${HORIZONTAL}]`,
  v: `[${VERTICAL}]`,
  V: `[^${VERTICAL}]`,
  // RE2's own `\s` lacks the vertical tab.
  s: '[[:space:]]',
  S: '[[:^space:]]',
  N: '[^\\n]',
  e: '\\x1b',
};

const CLASS_ESCAPES: Readonly<Record<string, string>> = {
  h: HORIZONTAL,
  v: VERTICAL,
  s: '[:space:]',
  S: '[:^space:]',
  e: '\\x1b',
};

const ESCAPE = /^\\(?:c([@-_a-z])|(.))$/s;
const MEMBER = /\[:\^?[a-z]+:\]|\\(.)|\[|-(?=\[:\^?[a-z]+:\]|\\[sS])/gs;

/** `source` is a class in brackets, an escape or a dot. */
export function re2ClassOf(source: string): string {
  if (source.startsWith('[')) return `[${source.slice(1).replace(MEMBER, spelledMember)}`;
  if (/^\\x.$/.test(source)) return `\\x0${source.slice(2)}`;
  const [, control, name = ''] = ESCAPE.exec(source) ?? [];
  if (control !== undefined)
    return literalSource(String.fromCharCode(control.toUpperCase().charCodeAt(0) ^ 0x40));
  return Object.hasOwn(ESCAPES, name) ? (ESCAPES[name] as string) : source;
}

/** RE2 could take a bare bracket for a named class, and a hyphen before one for a range up to its bracket. */
function spelledMember(member: string, name = ''): string {
  if (member.length === 1) return `\\${member}`;
  return Object.hasOwn(CLASS_ESCAPES, name) ? (CLASS_ESCAPES[name] as string) : member;
}

export function literalSource(character: string): string {
  return /[a-zA-Z]/.test(character) ? character : `\\x{${character.codePointAt(0)?.toString(16)}}`;
}
