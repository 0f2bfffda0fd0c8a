/**
 * Has the library (`re2js`) compile the tree of a pattern that needs no backtracking.
 *
 * A pattern with large character classes would take it too long. So it compiles only the *outline*: a pattern
 * of the same shape and validity that has no Unicode classes and is case-sensitive. That tells the pattern's
 * size and groups, and `NfaSearch` runs every search of it.
 */
import type { RE2JS } from 're2js';
import { assert } from '../base/index.ts';
import { outlineOf } from './large-classes.ts';
import type { Anchor, PatternNode, Re2Class } from './pattern-node.ts';
import { workOfAllClasses } from './pattern-size.ts';
import { re2 } from './re2.ts';

/** The library compiles a pattern with this much work in about 10 ms. See `workOfClass`. */
const CLASS_WORK_MAX = 50_000;
/** Next to a final line feed these differ from PCRE's, so `isShort` keeps such a text from the library. */
const LINE_ANCHORS: Partial<Record<Anchor, string>> = { '\\Z': '$', '^': '(?m:^)', $: '(?m:$)' };

const origins = new WeakMap<RE2JS, { readonly root: PatternNode; readonly isOutline: boolean }>();

/** `ignoresCase` is the pattern's modifier. @throws RE2JSException unless the pattern is valid. */
export function compileAutomaton(root: PatternNode, ignoresCase: boolean): RE2JS {
  const { RE2JS } = re2();
  const isOutline = workOfAllClasses(root) > CLASS_WORK_MAX;
  const usualFlags = ignoresCase && !isOutline ? 'i' : '';
  const source = sourceOf(root, ({ source, flags }) => {
    if (isOutline) return outlineOf(source);
    return flags === usualFlags ? source : `(?${flags}${flags.includes('i') ? '' : '-i'}:${source})`;
  });
  const regex = RE2JS.compile(source, RE2JS.LOOKBEHINDS | (usualFlags ? RE2JS.CASE_INSENSITIVE : 0));
  origins.set(regex, { root, isOutline });
  return regex;
}

/** The node in RE2's syntax. */
function sourceOf(node: PatternNode, classSource: (of: Re2Class) => string): string {
  const print = (inner: PatternNode): string => sourceOf(inner, classSource);
  switch (node.kind) {
    case 'character':
      return classSource(node);
    case 'anchor':
      return LINE_ANCHORS[node.anchor] ?? node.anchor;
    case 'sequence':
      return node.parts.map(print).join('');
    case 'choice':
      return `(?:${node.options.map(print).join('|')})`;
    case 'repetition': {
      const { min, max, isLazy } = node.count;
      const isCompound = node.part.kind === 'sequence' || node.part.kind === 'repetition';
      const part = isCompound ? `(?:${print(node.part)})` : print(node.part);
      return `${part}{${min},${Number.isFinite(max) ? max : ''}}${isLazy ? '?' : ''}`;
    }
    case 'group':
      return `(${print(node.part)})`;
    case 'look':
      return `(?<${node.isNot ? '!' : '='}${print(node.part)})`;
    default:
      assert(node.kind === 'atomic', 'the pattern needs no backtracking');
      return print(node.part);
  }
}

/** An outline matches other texts than its original, so the library must never search with it. */
export function isOutline(regex: RE2JS): boolean {
  return origins.get(regex)?.isOutline === true;
}

export function treeOf(regex: RE2JS): PatternNode {
  const origin = origins.get(regex);
  assert(origin !== undefined, 'every automaton comes from `compileAutomaton`');
  return origin.root;
}
