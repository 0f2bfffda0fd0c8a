/**
 * The tree of a PCRE pattern that needs backtracking. `pattern-tree.ts` builds it, and
 * `backtracking-program.ts` compiles it. A `place` node is an assertion such as `^` or `\b`, which tests an
 * offset in the text. A `reference` is a back-reference. Its `group` is a function, because a pattern may
 * name a group that the parser has not reached yet.
 */

export type PatternNode =
  | { readonly kind: 'character'; readonly matches: (code: number) => boolean }
  | { readonly kind: 'place'; readonly holds: (text: string, place: number) => boolean }
  | { readonly kind: 'sequence'; readonly parts: readonly PatternNode[] }
  | { readonly kind: 'choice'; readonly options: readonly PatternNode[] }
  | { readonly kind: 'repetition'; readonly part: PatternNode; readonly count: Count }
  | { readonly kind: 'group'; readonly part: PatternNode; readonly number: number }
  | { readonly kind: 'reference'; readonly group: () => number; readonly ignoresCase: boolean }
  /** A recursion: matches the pattern of a group, or with 0 the whole pattern. */
  | { readonly kind: 'call'; readonly group: () => number }
  /** `\K`: the reported match starts here. */
  | { readonly kind: 'restart' }
  /** An atomic group or possessive quantifier: once it has matched, the matcher never backtracks into it. */
  | { readonly kind: 'atomic'; readonly part: PatternNode }
  | LookNode;

/** A lookahead or lookbehind, positive or negative. It consumes no text. */
export interface LookNode {
  readonly kind: 'look';
  readonly part: PatternNode;
  readonly isBehind: boolean;
  readonly isNot: boolean;
}

interface Count {
  readonly min: number;
  readonly max: number;
  readonly isLazy: boolean;
}
