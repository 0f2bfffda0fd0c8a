/**
 * Parses a PCRE pattern into the tree from which a backtracking program is compiled. It is used for patterns
 * that no automaton can match: those with lookaheads, back-references, or atomic or possessive parts.
 * Character classes are left to the library (`re2js`), which also handles all other patterns, so that `\w` or
 * `[[:alpha:]]` mean the same in both.
 */
import { cachedClass } from './character-class.ts';
import { GRAPHEME } from './grapheme.ts';
import { testsOf } from './large-classes.ts';
import type { PatternNode } from './pattern-node.ts';
import { translatePattern } from './pcre-pattern.ts';
import { re2 } from './re2.ts';
import { isUnicodeBoundary, UNICODE_BOUNDARIES } from './unicode-classes.ts';

export interface PatternTree {
  readonly root: PatternNode;
  /** The number of capturing groups. They are numbered from 1. */
  readonly groupCount: number;
}

/** Thrown for a syntax error in a pattern. */
export class InvalidPattern extends SyntaxError {}

/** Thrown for valid PCRE that this module does not support; the message names the construct. */
export class UnknownConstruct extends SyntaxError {}

interface Flags {
  readonly i: boolean;
  readonly m: boolean;
  readonly s: boolean;
  readonly x: boolean;
}

const CONSTRUCTS: readonly (readonly [start: RegExp, name: string])[] = [
  [/^\(\*/, 'a verb'],
  [/^\(\?\|/, 'a branch reset'],
  [/^\(\?\(/, 'a conditional'],
  [/^\\[GC]/, 'one of \\G and \\C'],
];

const CALL = /\(\?(?:R|([+-]?\d+)|(?:&|P>)(\w+))\)|\\g[<'](?:([+-]?\d+)|(\w+))[>']/y;
const REFERENCE = /\\(?:([1-9]\d*)|g\{?(-?\d+)\}?|[gk](?:\{(\w+)\}|<(\w+)>|'(\w+)'))|\(\?P=(\w+)\)/y;
const GROUP = /\((?:\?(?:P?<(?![=!])(\w+)>|'(\w+)'|(<?[=!])|(>)|([imsx]*(?:-[imsx]*)?)([:)])))?/y;
const COUNT = /([*+?]|\{(\d+)(?:(,)(\d*))?\})([?+]?)/y;
/** A character class, an escape sequence or a plain character. */
const CHARACTER = new RegExp(
  [
    /\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]/,
    /\\(?:x\{[^}]*\}|x[\da-f]{0,2}|p(?:\{[^}]*\}|[a-z])|0[0-7]{0,2}|c?.)/,
    /./,
  ]
    .map(({ source }) => source)
    .join('|'),
  'isuy',
);
const NESTING_MAX = 200;

const WORD = /\w/;

function isBoundary(text: string, place: number): boolean {
  return WORD.test(text.charAt(place - 1)) !== WORD.test(text.charAt(place));
}

function isEnd(text: string, place: number): boolean {
  return place === text.length || (place === text.length - 1 && text.endsWith('\n'));
}

const PLACES: Readonly<Record<string, (text: string, place: number) => boolean>> = {
  '\\A': (_, place) => place === 0,
  '\\b': isBoundary,
  '\\B': (text, place) => !isBoundary(text, place),
  '\\z': (text, place) => place === text.length,
  '\\Z': isEnd,
};

/** @throws InvalidPattern; UnknownConstruct. */
export function parsePattern(pattern: string, modifiers: string): PatternTree {
  return new PatternParser(pattern, modifiers).parse();
}

class PatternParser {
  readonly #pattern: string;
  readonly #names = new Map<string, number>();
  #flags: Flags;
  #groupCount = 0;
  #nesting = 0;
  /** How many lookarounds enclose the current offset. */
  #looks = 0;
  #at = 0;

  constructor(pattern: string, modifiers: string) {
    this.#pattern = pattern;
    if (pattern.startsWith(UNICODE_BOUNDARIES)) this.#at = UNICODE_BOUNDARIES.length;
    const has = (flag: string) => modifiers.includes(flag);
    this.#flags = { i: has('i'), m: has('m'), s: has('s'), x: has('x') };
  }

  parse(): PatternTree {
    const root = this.#choice();
    if (this.#at < this.#pattern.length) throw new InvalidPattern('a bracket closes nothing');
    return { root, groupCount: this.#groupCount };
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at;
    const found = token.exec(this.#pattern) ?? undefined;
    if (found !== undefined) this.#at = token.lastIndex;
    return found;
  }

  #choice(): PatternNode {
    if (++this.#nesting > NESTING_MAX) throw new UnknownConstruct('too many groups in each other');
    const flags = this.#flags;
    const options = [this.#sequence()];
    while (this.#take(/\|/y) !== undefined) options.push(this.#sequence());
    this.#flags = flags;
    this.#nesting--;
    const [only] = options;
    return only !== undefined && options.length === 1 ? only : { kind: 'choice', options };
  }

  #sequence(): PatternNode {
    const parts: PatternNode[] = [];
    for (;;) {
      this.#skip();
      if (this.#at >= this.#pattern.length || /[|)]/.test(this.#pattern.charAt(this.#at))) break;
      const literal = this.#take(/\\Q(.*?)(?:\\E|$)/sy)?.[1];
      const quoted = literal === undefined ? [] : [...literal].map((one) => this.#character(one));
      const last = literal === undefined ? this.#atom() : quoted.pop();
      parts.push(...quoted);
      if (last !== undefined) parts.push(this.#counted(last));
    }
    return { kind: 'sequence', parts };
  }

  /** Skips comments, a stray `\E`, and white space under the flag `x`. Any may precede a quantifier. */
  #skip(): void {
    while (this.#take(this.#flags.x ? /\(\?#[^)]*\)|\\E|\s+|#.*\n?/y : /\(\?#[^)]*\)|\\E/y) !== undefined);
  }

  #takeCount(): RegExpExecArray | undefined {
    this.#skip();
    return this.#take(COUNT);
  }

  #counted(atom: PatternNode): PatternNode {
    let part = atom;
    for (let count = this.#takeCount(); count !== undefined; count = this.#takeCount()) {
      const [, sign, from, comma, to, way] = count;
      const min = from === undefined ? Number(sign === '+') : Number(from);
      const most = comma === undefined ? min : to ? Number(to) : Number.POSITIVE_INFINITY;
      const max = from !== undefined ? most : sign === '?' ? 1 : Number.POSITIVE_INFINITY;
      if (max < min) throw new InvalidPattern('a repetition ends before it begins');
      part = { kind: 'repetition', part, count: { min, max, isLazy: way === '?' } };
      if (way === '+') part = { kind: 'atomic', part };
    }
    return part;
  }

  #atom(): PatternNode {
    const rest = this.#pattern.slice(this.#at, this.#at + 8);
    const unknown = CONSTRUCTS.find(([start]) => start.test(rest));
    if (unknown !== undefined) throw new UnknownConstruct(unknown[1]);
    const call = this.#take(CALL);
    if (call !== undefined) return this.#call(call);
    if (this.#take(/\\X/y) !== undefined) return GRAPHEME;
    if (this.#take(/\\K/y) !== undefined) {
      if (this.#looks > 0) throw new InvalidPattern('a lookaround has \\K');
      return { kind: 'restart' };
    }
    const reference = this.#take(REFERENCE);
    if (reference !== undefined) return this.#reference(reference);
    const group = this.#take(GROUP);
    if (group !== undefined) return this.#group(group);
    const place = this.#take(/\\[AbBzZ]|[\^$]/y)?.[0];
    if (place !== undefined) return { kind: 'place', holds: this.#holds(place) };
    if (this.#take(/\\R/y) !== undefined) return lineEnd();
    const character = this.#take(CHARACTER)?.[0];
    if (character === undefined || /^[*+?[\\]$/.test(character))
      throw new InvalidPattern('it ends too soon, or repeats nothing');
    return this.#character(character, true);
  }

  #holds(place: string): (text: string, place: number) => boolean {
    const { m } = this.#flags;
    if (place === '^')
      return m ? (text, at) => at === 0 || (at < text.length && text.charAt(at - 1) === '\n') : startsText;
    if (place === '$') return m ? (text, at) => at === text.length || text.charAt(at) === '\n' : isEnd;
    if (/b/i.test(place) && this.#pattern.startsWith(UNICODE_BOUNDARIES))
      return (text, at) => isUnicodeBoundary(text, at) === (place === '\\b');
    return PLACES[place] ?? startsText;
  }

  /** With `isPattern`, `character` may be a class or an escape; otherwise it is literal. */
  #character(character: string, isPattern = false): PatternNode {
    const { i, s } = this.#flags;
    const code = character.codePointAt(0);
    const isPlain = !isPattern || !/^[\\[.]/.test(character);
    if (isPlain && !i) return { kind: 'character', matches: (one) => one === code };
    return { kind: 'character', matches: classOf(isPlain ? re2().RE2JS.quote(character) : character, i, s) };
  }

  #reference([, number, relative, ...names]: RegExpExecArray): PatternNode {
    const before = this.#groupCount;
    const name = names.find((one) => one !== undefined);
    const group = () => {
      const found =
        name === undefined ? Number(number ?? relative) : (this.#names.get(name) ?? Number.POSITIVE_INFINITY);
      const place = found < 0 ? before + 1 + found : found;
      if (place < 1 || place > this.#groupCount) throw new InvalidPattern('there is no such group');
      return place;
    };
    return { kind: 'reference', group, ignoresCase: this.#flags.i };
  }

  #call([, bare, bareName, quoted, quotedName]: RegExpExecArray): PatternNode {
    const [number = '0', name] = [bare ?? quoted, bareName ?? quotedName];
    const origin = number.startsWith('-')
      ? this.#groupCount + 1
      : number.startsWith('+')
        ? this.#groupCount
        : 0;
    const group = () => {
      const found = name === undefined ? origin + Number(number) : (this.#names.get(name) ?? -1);
      const lowest = /^[+-]/.test(number) ? 1 : 0;
      if (found < lowest || found > this.#groupCount) throw new InvalidPattern('there is no such group');
      return found;
    };
    return { kind: 'call', group };
  }

  #group([whole, name, quoted, look, atomic, flags, end]: RegExpExecArray): PatternNode {
    if (flags !== undefined && end === ')') {
      this.#flags = this.#changed(flags);
      return { kind: 'sequence', parts: [] };
    }
    const catches = whole === '(' || (name ?? quoted) !== undefined;
    const number = catches ? ++this.#groupCount : 0;
    const called = name ?? quoted;
    if (called !== undefined) this.#names.set(called, number);
    const outside = this.#flags;
    if (flags !== undefined) this.#flags = this.#changed(flags);
    if (look !== undefined) this.#looks++;
    const part = this.#choice();
    if (look !== undefined) this.#looks--;
    this.#flags = outside;
    if (this.#take(/\)/y) === undefined) throw new InvalidPattern('a group does not end');
    if (catches) return { kind: 'group', part, number };
    if (atomic !== undefined) return { kind: 'atomic', part };
    if (look === undefined) return part;
    return { kind: 'look', part, isBehind: look.startsWith('<'), isNot: look.endsWith('!') };
  }

  #changed(text: string): Flags {
    const [on = '', off = ''] = text.split('-');
    const now = (flag: keyof Flags) => (this.#flags[flag] || on.includes(flag)) && !off.includes(flag);
    return { i: now('i'), m: now('m'), s: now('s'), x: now('x') };
  }
}

function startsText(_: string, place: number): boolean {
  return place === 0;
}

function lineEnd(): PatternNode {
  const character = (source: string): PatternNode => ({
    kind: 'character',
    matches: classOf(source, false, false),
  });
  const pair: PatternNode = { kind: 'sequence', parts: [character('\\r'), character('\\n')] };
  return { kind: 'atomic', part: { kind: 'choice', options: [pair, character('\\v')] } };
}

/** The membership test for a class, an escape, a dot or any other pattern of one character. */
function classOf(source: string, ignoresCase: boolean, hasLineFeeds: boolean): (code: number) => boolean {
  const translated = translatePattern(source, { isExtended: false });
  if (translated === undefined) throw new InvalidPattern(`'${source}' is no character`);
  try {
    const tests = testsOf([
      { source: translated, flags: `${ignoresCase ? 'i' : ''}${hasLineFeeds ? 's' : ''}` },
    ]);
    return cachedClass((character) => tests.some((has) => has(character)));
  } catch (error) {
    if (error instanceof re2().RE2JSException) throw new InvalidPattern(error.message);
    throw error;
  }
}
