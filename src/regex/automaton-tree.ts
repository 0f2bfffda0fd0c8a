/** Simplifies the tree of a pattern that needs no backtracking into the one that `nfa.ts` compiles. */
import { assert } from '../base/index.ts';
import type { Anchor, PatternNode, Re2Class } from './pattern-node.ts';

export type AutomatonNode =
  /** Any of `classes`. `literal` is set if it matches that character only. */
  | {
      readonly kind: 'character';
      readonly classes: readonly Re2Class[];
      readonly literal?: string | undefined;
    }
  | { readonly kind: 'anchor'; readonly anchor: Anchor }
  | { readonly kind: 'sequence' | 'choice'; readonly parts: readonly AutomatonNode[] }
  | { readonly kind: 'group'; readonly part: AutomatonNode; readonly number: number }
  | { readonly kind: 'lookbehind'; readonly index: number; readonly isNot: boolean }
  | Repetition;

export interface Repetition {
  readonly kind: 'repetition';
  readonly part: AutomatonNode;
  readonly min: number;
  readonly max: number;
  readonly isLazy: boolean;
}

export interface AutomatonTree {
  readonly root: AutomatonNode;
  /** The contents of the lookbehinds, inner ones before those that contain them. */
  readonly lookbehinds: readonly AutomatonNode[];
}

export function automatonTreeOf(root: PatternNode): AutomatonTree {
  const lookbehinds: AutomatonNode[] = [];
  const simplified = (node: PatternNode): AutomatonNode => {
    switch (node.kind) {
      case 'character': {
        const { source, flags, literal } = node;
        return { kind: 'character', classes: [{ source, flags }], literal };
      }
      case 'anchor':
        return node;
      case 'sequence':
        return joined('sequence', node.parts.map(simplified));
      case 'choice':
        return choiceOf(node.options.map((option) => [simplified(option)]));
      case 'repetition':
        return { kind: 'repetition', part: simplified(node.part), ...node.count };
      case 'group':
        return { kind: 'group', part: simplified(node.part), number: node.number };
      case 'look':
        return { kind: 'lookbehind', index: lookbehinds.push(simplified(node.part)) - 1, isNot: node.isNot };
      default:
        assert(node.kind === 'atomic', 'the pattern needs no backtracking');
        return simplified(node.part);
    }
  };
  return { root: simplified(root), lookbehinds };
}

function partsOf(kind: 'sequence' | 'choice', nodes: readonly AutomatonNode[]): AutomatonNode[] {
  return nodes.flatMap((node) => (node.kind === kind ? node.parts : node));
}

function joined(kind: 'sequence' | 'choice', nodes: readonly AutomatonNode[]): AutomatonNode {
  const parts = partsOf(kind, nodes);
  return parts.length === 1 ? (parts[0] as AutomatonNode) : { kind, parts };
}

/**
 * Builds an alternation. Common prefixes of adjacent options are factored out, and adjacent single characters
 * become one class. A list of a thousand similar names then needs a few NFA threads, not a thousand.
 */
function choiceOf(options: readonly (readonly AutomatonNode[])[]): AutomatonNode {
  const runs: AutomatonNode[][][] = [];
  for (const option of options.map((parts) => partsOf('sequence', parts))) {
    const run = runs.at(-1);
    if (run !== undefined && isSameCharacter(run[0]?.[0], option[0])) run.push(option);
    else runs.push([option]);
  }
  const parts: AutomatonNode[] = [];
  for (const part of runs.map(factored)) {
    const last = parts.at(-1);
    if (last?.kind !== 'character' || part.kind !== 'character') parts.push(part);
    else parts[parts.length - 1] = { kind: 'character', classes: [...last.classes, ...part.classes] };
  }
  return joined('choice', parts);
}

function factored(run: readonly (readonly AutomatonNode[])[]): AutomatonNode {
  const [first = []] = run;
  if (run.length === 1) return joined('sequence', first);
  let shared = 1;
  while (run.every((option) => isSameCharacter(option[shared], first[shared]))) shared++;
  return joined('sequence', [...first.slice(0, shared), choiceOf(run.map((option) => option.slice(shared)))]);
}

function isSameCharacter(one: AutomatonNode | undefined, other: AutomatonNode | undefined): boolean {
  return (
    one?.kind === 'character' && other?.kind === 'character' && nameOf(one.classes) === nameOf(other.classes)
  );
}

/** A pattern for the union of the classes. It also serves as their key in comparisons and caches. */
export function nameOf(classes: readonly Re2Class[]): string {
  return classes.map(({ source, flags }) => `(?${flags}:${source})`).join('|');
}
