/**
 * The parser of PCRE patterns. Character classes stay text for the library (`re2js`) to interpret, so that
 * `\w` or `[[:alpha:]]` mean the same to every matcher.
 */
import { GRAPHEME } from './grapheme.ts';
import type { Anchor, PatternNode } from './pattern-node.ts';
import { literalSource, re2ClassOf } from './pcre-classes.ts';
import { UNICODE_BOUNDARIES } from './unicode-classes.ts';

export interface PatternTree {
  readonly source: string;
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
  /** Quantifiers are lazy unless marked. */
  readonly U: boolean;
}

const CONSTRUCTS: readonly (readonly [start: RegExp, name: string])[] = [
  [/^\(\*/, 'a verb'],
  [/^\(\?\(\*/, 'a verb'],
  [/^\\[GC]/, 'one of \\G and \\C'],
];

const CALL = /\(\?(?:R|([+-]?\d+)|(?:&|P>)(\w+))\)|\\g[<'](?:([+-]?\d+)|(\w+))[>']/y;
const REFERENCE = /\\(?:([1-9]\d*)|g\{?(-?\d+)\}?|[gk](?:\{(\w+)\}|<(\w+)>|'(\w+)'))|\(\?P=(\w+)\)/y;
const GROUP = /\((?:\?(?:P?<(?![=!])(\w+)>|'(\w+)'|(<?[=!])|(>)|([imsxU]*(?:-[imsxU]*)?)([:)])))?/y;
/** What follows `(?` in a conditional, unless it is a lookaround: a number, a quoted name or a bare word. */
const CONDITION = /\((?:([+-]?\d+)|<(\w+)>|'(\w+)'|((?:R&)?\w+))\)/y;
const COUNT = /([*+?]|\{(\d+)(?:(,)(\d*))?\})/y;
/** A character class, an escape sequence or a plain character. */
const CHARACTER = new RegExp(
  [
    /\[(?:\^?\]|\^(?!\])|(?![\]^]))(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]/,
    /\\(?:x\{[^}]*\}|x[\da-f]{0,2}|p(?:\{[^}]*\}|[a-z])|0[0-7]{0,2}|c?.)/,
    /./,
  ]
    .map(({ source }) => source)
    .join('|'),
  'isuy',
);
const NESTING_MAX = 250;
const EMPTY: PatternNode = { kind: 'sequence', parts: [] };
const NEVER: PatternNode = { kind: 'member', matches: () => false };

const PLAIN = /[^\\[(.*+?{^$]/uy;

/** @throws InvalidPattern; UnknownConstruct. */
export function parsePattern(pattern: string, modifiers: string): PatternTree {
  return new PatternParser(pattern, modifiers).parse();
}

class PatternParser {
  readonly #pattern: string;
  readonly #names = new Map<string, number>();
  #flags: Flags;
  #groupCount = 0;
  /** The number of the last group that was opened. Within a branch reset, it may be below `#groupCount`. */
  #lastGroup = 0;
  #nesting = 0;
  /** How many lookarounds enclose the current offset. */
  #looks = 0;
  #at = 0;

  constructor(pattern: string, modifiers: string) {
    this.#pattern = pattern;
    if (pattern.startsWith(UNICODE_BOUNDARIES)) this.#at = UNICODE_BOUNDARIES.length;
    const has = (flag: string) => modifiers.includes(flag);
    this.#flags = { i: has('i'), m: has('m'), s: has('s'), x: has('x'), U: false };
  }

  parse(): PatternTree {
    const root = this.#choice();
    if (this.#at < this.#pattern.length) throw new InvalidPattern('a bracket closes nothing');
    return { source: this.#pattern, root, groupCount: this.#groupCount };
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at;
    const found = token.exec(this.#pattern) ?? undefined;
    if (found !== undefined) this.#at = token.lastIndex;
    return found;
  }

  #choice(resetsBranches = false): PatternNode {
    const options = this.#options(resetsBranches);
    const [only] = options;
    return only !== undefined && options.length === 1 ? only : { kind: 'choice', options };
  }

  /** With `resetsBranches`, each option numbers its groups from the same start. */
  #options(resetsBranches = false): PatternNode[] {
    if (++this.#nesting > NESTING_MAX) throw new UnknownConstruct('too many groups in each other');
    const [flags, first] = [this.#flags, this.#lastGroup];
    const options: PatternNode[] = [];
    let highest = first;
    do {
      if (resetsBranches) this.#lastGroup = first;
      options.push(this.#sequence());
      highest = Math.max(highest, this.#lastGroup);
    } while (this.#take(/\|/y) !== undefined);
    this.#lastGroup = highest;
    this.#flags = flags;
    this.#nesting--;
    return options;
  }

  #closed<T>(inner: T): T {
    if (this.#take(/\)/y) === undefined) throw new InvalidPattern('a group does not end');
    return inner;
  }

  #sequence(): PatternNode {
    const parts: PatternNode[] = [];
    for (;;) {
      this.#skip();
      if (this.#at >= this.#pattern.length || /[|)]/.test(this.#pattern.charAt(this.#at))) break;
      const literal = this.#take(/\\Q(.*?)(?:\\E|$)/sy)?.[1];
      const quoted = literal === undefined ? [] : [...literal].map((one) => this.#literal(one));
      const last = literal === undefined ? this.#atom() : quoted.pop();
      for (const one of quoted) parts.push(one);
      if (last !== undefined) parts.push(this.#counted(last));
    }
    return { kind: 'sequence', parts };
  }

  /** Skips comments, an empty quote, a stray `\E`, and white space under the flag `x`. */
  #skip(): void {
    while (
      this.#take(this.#flags.x ? /\(\?#[^)]*\)?|(?:\\Q)?\\E|\s+|#[^\n]*/y : /\(\?#[^)]*\)?|(?:\\Q)?\\E/y) !==
      undefined
    );
  }

  #takeNext(token: RegExp): RegExpExecArray | undefined {
    this.#skip();
    return this.#take(token);
  }

  #counted(atom: PatternNode): PatternNode {
    let part = atom;
    for (let count = this.#takeNext(COUNT); count !== undefined; count = this.#takeNext(COUNT)) {
      const [, sign, from, comma, to] = count;
      const way = this.#takeNext(/[?+]/y)?.[0];
      const min = from === undefined ? Number(sign === '+') : Number(from);
      const most = comma === undefined ? min : to ? Number(to) : Number.POSITIVE_INFINITY;
      const max = from !== undefined ? most : sign === '?' ? 1 : Number.POSITIVE_INFINITY;
      if (max < min) throw new InvalidPattern('a repetition ends before it begins');
      const isLazy = way !== '+' && (way === '?') !== this.#flags.U;
      part = { kind: 'repetition', part, count: { min, max, isLazy } };
      if (way === '+') part = { kind: 'atomic', part };
    }
    return part;
  }

  #atom(): PatternNode {
    const plain = this.#take(PLAIN)?.[0];
    if (plain !== undefined) return this.#literal(plain);
    const rest = this.#pattern.slice(this.#at, this.#at + 8);
    const unknown = CONSTRUCTS.find(([start]) => start.test(rest));
    if (unknown !== undefined) throw new UnknownConstruct(unknown[1]);
    if (this.#take(/\(\?\|/y) !== undefined) return this.#closed(this.#choice(true));
    if (this.#take(/\(\?(?=\()/y) !== undefined) return this.#conditional();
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
    const anchor = this.#take(/\\[AbBzZ]|[\^$]/y)?.[0];
    if (anchor !== undefined) return this.#anchor(anchor as Anchor);
    if (this.#take(/\\R/y) !== undefined) return LINE_END;
    const character = this.#take(COUNT) ? undefined : this.#take(CHARACTER)?.[0];
    if (character === undefined || /^(?:\[|\\[pPx]?)$/.test(character))
      throw new InvalidPattern('it ends too soon, or repeats nothing');
    if (/^(?:\{|\\[^\dA-Za-z\x80-\uffff])$/.test(character)) return this.#literal(character.slice(-1));
    const { i, s } = this.#flags;
    return classNode(re2ClassOf(character), `${i ? 'i' : ''}${s && character === '.' ? 's' : ''}`);
  }

  #anchor(given: Anchor): PatternNode {
    const ofText = this.#flags.m ? undefined : given === '^' ? '\\A' : given === '$' ? '\\Z' : undefined;
    const isUnicode = /b/i.test(given) && this.#pattern.startsWith(UNICODE_BOUNDARIES);
    return { kind: 'anchor', anchor: ofText ?? given, isUnicode };
  }

  #literal(character: string): PatternNode {
    const { i } = this.#flags;
    // Digits and most signs have no case.
    const literal = i && !/[ -@]/.test(character) ? undefined : character;
    return { kind: 'character', source: literalSource(character), flags: i ? 'i' : '', literal };
  }

  #reference([, number, relative, ...names]: RegExpExecArray): PatternNode {
    const before = this.#lastGroup;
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
    return { kind: 'call', group: this.#groupOf(bare ?? quoted, bareName ?? quotedName) };
  }

  /** The group with that name, or else with that absolute or relative number. 0 is the whole pattern. */
  #groupOf(number = '0', name?: string): () => number {
    const isRelative = /^[+-]/.test(number);
    const origin = isRelative ? this.#lastGroup + Number(number.startsWith('-')) : 0;
    return () => {
      const found = name === undefined ? origin + Number(number) : (this.#names.get(name) ?? -1);
      if (found < Number(isRelative) || found > this.#groupCount)
        throw new InvalidPattern('there is no such group');
      return found;
    };
  }

  #conditional(): PatternNode {
    const condition = this.#condition();
    const [yes = EMPTY, no = EMPTY, ...others] = this.#closed(this.#options());
    if (others.length > 0 || (condition === NEVER && no !== EMPTY))
      throw new InvalidPattern('a conditional has too many branches');
    // As in PCRE, what a negative lookaround has captured holds in the second branch.
    if (condition.kind === 'look' && condition.isNot)
      return { kind: 'conditional', condition: { ...condition, isNot: false }, yes: no, no: yes };
    return { kind: 'conditional', condition, yes, no };
  }

  #condition(): PatternNode {
    if (this.#take(/(?=\(\?<?[=!])/y) !== undefined) return this.#atom();
    if (this.#take(/\(VERSION>?=/y) !== undefined) throw new UnknownConstruct('a condition on the version');
    const [, number, bracketed, quoted, word] = this.#take(CONDITION) ?? [];
    if (word === 'DEFINE') return NEVER;
    const name = bracketed ?? quoted ?? word;
    if (name === undefined && !Number(number)) throw new InvalidPattern('a condition names no group');
    // A group may have a name such as `R1`, which then means that group.
    const recursion = word === undefined || this.#names.has(word) ? null : /^R(?:(\d+)|&(\w+))?$/.exec(word);
    if (recursion !== null) return { kind: 'called', group: this.#groupOf(recursion[1], recursion[2]) };
    return { kind: 'captured', group: this.#groupOf(number, name) };
  }

  #group([whole, name, quoted, look, atomic, flags, end]: RegExpExecArray): PatternNode {
    if (flags !== undefined && end === ')') {
      this.#flags = this.#changed(flags);
      if (this.#takeNext(COUNT) !== undefined) throw new InvalidPattern('it repeats a change of flags');
      return EMPTY;
    }
    const catches = whole === '(' || (name ?? quoted) !== undefined;
    const number = catches ? ++this.#lastGroup : 0;
    const isRenumbered = number <= this.#groupCount;
    this.#groupCount = Math.max(this.#groupCount, number);
    const called = name ?? quoted;
    if (called !== undefined && this.#names.get(called) !== number) {
      if (this.#names.has(called) || (isRenumbered && this.#names.values().some((one) => one === number)))
        throw new InvalidPattern('two groups have one name, or one number has two');
      this.#names.set(called, number);
    }
    const outside = this.#flags;
    if (flags !== undefined) this.#flags = this.#changed(flags);
    if (look !== undefined) this.#looks++;
    const part = this.#closed(this.#choice());
    if (look !== undefined) this.#looks--;
    this.#flags = outside;
    if (catches) return { kind: 'group', part, number, ...(isRenumbered && { isRenumbered }) };
    if (atomic !== undefined) return { kind: 'atomic', part };
    if (look === undefined) return part;
    return { kind: 'look', part, isBehind: look.startsWith('<'), isNot: look.endsWith('!') };
  }

  #changed(text: string): Flags {
    const [on = '', off = ''] = text.split('-');
    const now = (flag: keyof Flags) => (this.#flags[flag] || on.includes(flag)) && !off.includes(flag);
    return { i: now('i'), m: now('m'), s: now('s'), x: now('x'), U: now('U') };
  }
}

function classNode(source: string, flags = ''): PatternNode {
  return { kind: 'character', source, flags, literal: undefined };
}

const CR_LF: PatternNode = { kind: 'sequence', parts: [classNode('\\r'), classNode('\\n')] };
const LINE_END: PatternNode = {
  kind: 'atomic',
  part: { kind: 'choice', options: [CR_LF, classNode(re2ClassOf('\\v'))] },
  isLineEnd: true,
};
