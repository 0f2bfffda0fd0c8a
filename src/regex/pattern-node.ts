/**
 * The tree of a PCRE pattern. `pattern-tree.ts` builds it, and every matcher is compiled from it. A
 * `reference` is a back-reference. Its `group` is a function, because a pattern may name a group that the
 * parser has not reached yet.
 */

/** The start and end of the text and of a line, a word boundary, and its opposite. */
export type Anchor = '\\A' | '\\z' | '\\Z' | '^' | '$' | '\\b' | '\\B';

/** A pattern of one character in RE2's syntax, and which of the flags `i` and `s` apply to it. */
export interface Re2Class {
  readonly source: string;
  readonly flags: string;
}

export type PatternNode =
  /** `literal` is set if it matches that character only. */
  | ({ readonly kind: 'character'; readonly literal: string | undefined } & Re2Class)
  /** A character of a set that RE2 has no name for. */
  | { readonly kind: 'member'; readonly matches: (code: number) => boolean }
  /** With `isUnicode`, a word boundary knows the letters of all scripts. */
  | { readonly kind: 'anchor'; readonly anchor: Anchor; readonly isUnicode: boolean }
  | { readonly kind: 'sequence'; readonly parts: readonly PatternNode[] }
  | { readonly kind: 'choice'; readonly options: readonly PatternNode[] }
  | { readonly kind: 'repetition'; readonly part: PatternNode; readonly count: Count }
  /** With `isRenumbered`, a branch reset has given it the number of an earlier group. */
  | {
      readonly kind: 'group';
      readonly part: PatternNode;
      readonly number: number;
      readonly isRenumbered?: true;
    }
  /** Matches `yes` where `condition`, which consumes no text, holds, and `no` elsewhere. */
  | {
      readonly kind: 'conditional';
      readonly condition: PatternNode;
      readonly yes: PatternNode;
      readonly no: PatternNode;
    }
  /** A condition: the group has matched. */
  | { readonly kind: 'captured'; readonly group: () => number }
  /** A condition: the innermost recursion is one into the group, or with 0 into any. */
  | { readonly kind: 'called'; readonly group: () => number }
  | { readonly kind: 'reference'; readonly group: () => number; readonly ignoresCase: boolean }
  /** A recursion: matches the pattern of a group, or with 0 the whole pattern. */
  | { readonly kind: 'call'; readonly group: () => number }
  /** `\K`: the reported match starts here. */
  | { readonly kind: 'restart' }
  /** An atomic group or possessive quantifier: once it has matched, the matcher never backtracks into it. */
  | { readonly kind: 'atomic'; readonly part: PatternNode; readonly isLineEnd?: true }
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

export function childrenOf(node: PatternNode): readonly PatternNode[] {
  if ('part' in node) return [node.part];
  if (node.kind === 'conditional') return [node.condition, node.yes, node.no];
  return node.kind === 'sequence' ? node.parts : node.kind === 'choice' ? node.options : [];
}

/** Whether the node, or one within it, passes the test. */
export function hasNode(node: PatternNode, test: (node: PatternNode) => boolean): boolean {
  return test(node) || childrenOf(node).some((child) => hasNode(child, test));
}

/** Whether no automaton can match the node itself. An automaton takes `\R` for a plain choice. */
export function needsBacktracking(node: PatternNode): boolean {
  if (node.kind === 'look') return !node.isBehind;
  if (node.kind === 'atomic') return node.isLineEnd !== true;
  if (node.kind === 'anchor') return node.isUnicode;
  if (node.kind === 'group') return node.isRenumbered === true;
  return ['reference', 'call', 'restart', 'member', 'conditional'].includes(node.kind);
}
