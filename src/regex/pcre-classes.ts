/**
 * Translates a PCRE pattern into RE2's syntax.
 *
 * Queries use PCRE patterns, but PCRE backtracks and can take exponential time. RE2 takes linear time in the
 * length of the text. It spells a few constructs differently, and lacks others. A pattern with one of the
 * latter is not translated, and runs on `backtracking-matcher.ts` under a budget of steps.
 */

import { DatabaseError } from '../errors/index.ts';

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
  R: `(?:\\r\\n|[${VERTICAL}])`,
  e: '\\x1b',
  // PCRE ignores an end of quoting that has no start.
  E: '',
  // `NfaSearch` gives `$` the meaning that it has in PCRE.
  Z: '(?-m:$)',
};

const CLASS_ESCAPES: Readonly<Record<string, string>> = {
  h: HORIZONTAL,
  v: VERTICAL,
  s: '[:space:]',
  S: '[:^space:]',
  e: '\\x1b',
};

/** Matches the text after `(?` in the groups that RE2 does not support. */
const BEYOND = /^(?:[=!>|(R&]|P[>=]|[+-]?\d|[a-zA-Z^-]*x)/;

/** @returns a `BadRequest` error that says why the pattern is not supported. */
export function refusePattern(pattern: string, why: string): DatabaseError {
  const shown = pattern.length > 100 ? `${pattern.slice(0, 100)}…` : pattern;
  return new DatabaseError('BadRequest', `The regular expression '${shown}' is not supported: ${why}.`);
}

export interface PatternOptions {
  /** The modifier x: white space and comments in the pattern are ignored. */
  readonly isExtended: boolean;
}

/**
 * Undefined when the pattern needs backtracking. An invalid pattern is translated without a check, and RE2
 * then rejects it.
 */
export function translatePattern(pattern: string, options: PatternOptions): string | undefined {
  return new Translator(pattern, options).run();
}

class Translator {
  readonly #pattern: string;
  readonly #options: PatternOptions;
  #at = 0;
  #isBeyond = false;

  constructor(pattern: string, options: PatternOptions) {
    this.#pattern = pattern;
    this.#options = options;
  }

  run(): string | undefined {
    let source = '';
    while (this.#at < this.#pattern.length && !this.#isBeyond) source += this.#step();
    return this.#isBeyond ? undefined : source;
  }

  /** The next piece of the pattern, translated. */
  #step(): string {
    const character = this.#pattern.charAt(this.#at);
    switch (character) {
      case '\\':
        return this.#escape();
      case '[':
        return this.#class();
      case '(':
        return this.#group();
      case '{':
        return this.#count();
      case '*':
      case '+':
      case '?':
      case '}':
        // A following `+` makes a quantifier possessive, which RE2 lacks. A literal `}` is treated alike.
        if (this.#pattern.charAt(this.#at + 1) === '+') return this.#giveUp();
        return this.#emit(1, character);
      default:
        if (this.#options.isExtended && /[\s#]/.test(character)) return this.#skipSpace(character);
        return this.#emit(1, character);
    }
  }

  /** RE2 would take a count with leading zeros for literal text. */
  #count(): string {
    const [count = '{'] = /^\{\d+(?:,\d*)?(?=\})/.exec(this.#pattern.slice(this.#at)) ?? [];
    return this.#emit(count.length, count.replaceAll(/\b0+(?=\d)/g, ''));
  }

  #emit(consumed: number, text: string): string {
    this.#at += consumed;
    return text;
  }

  #giveUp(): string {
    this.#isBeyond = true;
    return '';
  }

  #skipSpace(character: string): string {
    const lineEnd = this.#pattern.indexOf('\n', this.#at);
    if (character !== '#') this.#at++;
    else this.#at = lineEnd < 0 ? this.#pattern.length : lineEnd + 1;
    return '';
  }

  #escape(): string {
    const name = this.#pattern.charAt(this.#at + 1);
    if (name === 'Q') {
      const end = this.#pattern.indexOf('\\E', this.#at);
      const until = end < 0 ? this.#pattern.length : end + 2;
      return this.#emit(until - this.#at, this.#pattern.slice(this.#at, until));
    }
    if (/[1-9gk]/.test(name)) return this.#giveUp();
    if (/[KGXC]/.test(name)) return this.#giveUp();
    if (name === 'c') return this.#control();
    return this.#emit(2, Object.hasOwn(ESCAPES, name) ? (ESCAPES[name] ?? '') : `\\${name}`);
  }

  #control(): string {
    const letter = this.#pattern.charAt(this.#at + 2).toUpperCase();
    if (!/[@-_]/.test(letter)) return this.#emit(2, '\\c');
    const code = letter.charCodeAt(0) ^ 0x40;
    return this.#emit(3, `\\x{${code.toString(16)}}`);
  }

  #class(): string {
    let i = this.#at + 1;
    if (this.#pattern.charAt(i) === '^') i++;
    // A `]` at the start of a class is a literal.
    if (this.#pattern.charAt(i) === ']') i++;
    let members = this.#emit(i - this.#at, this.#pattern.slice(this.#at, i));
    while (this.#at < this.#pattern.length) {
      const character = this.#pattern.charAt(this.#at);
      if (character === ']') return members + this.#emit(1, ']');
      members += this.#member(character);
    }
    return members;
  }

  #member(character: string): string {
    const named = /^\[:\^?[a-z]+:\]/.exec(this.#pattern.slice(this.#at, this.#at + 16));
    if (named !== null) return this.#emit(named[0].length, named[0]);
    if (character !== '\\') return this.#emit(1, character === '[' ? '\\[' : character);
    const name = this.#pattern.charAt(this.#at + 1);
    return this.#emit(2, Object.hasOwn(CLASS_ESCAPES, name) ? (CLASS_ESCAPES[name] ?? '') : `\\${name}`);
  }

  #group(): string {
    if (this.#pattern.charAt(this.#at + 1) === '*') return this.#giveUp();
    if (this.#pattern.charAt(this.#at + 1) !== '?') return this.#emit(1, '(');
    const rest = this.#pattern.slice(this.#at + 2);
    if (rest.startsWith('#')) {
      const end = rest.indexOf(')');
      return this.#emit(end < 0 ? rest.length + 2 : end + 3, '');
    }
    if (BEYOND.test(rest)) return this.#giveUp();
    // The group's prefix is consumed whole, so that its `?` is not taken for a quantifier.
    const kind = /^(?:<?[=!]|P?<\w+>|'\w+'|[a-zA-Z-]*[:)])/.exec(rest)?.[0] ?? '';
    return this.#emit(2 + kind.length, `(?${kind.replace(/^'(\w+)'/, '<$1>')}`);
  }
}
