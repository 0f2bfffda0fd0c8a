/**
 * Parses a pattern in RE2's syntax into the tree that `nfa.ts` compiles. The library (`re2js`) has already
 * accepted the pattern, so nothing is validated here. Character classes stay text for the library to
 * interpret.
 */
import { assert } from '../base/index.ts';

/** The start and end of the text and of a line, a word boundary, and its opposite. */
export type Anchor = '\\A' | '\\z' | '\\Z' | '^' | '$' | '\\b' | '\\B';

export type Re2Node =
  /** Any of `classes`. `literal` is set if it matches that character only. */
  | { readonly kind: 'character'; readonly classes: readonly Re2Class[]; readonly literal?: string }
  | { readonly kind: 'anchor'; readonly anchor: Anchor }
  | { readonly kind: 'sequence' | 'choice'; readonly parts: readonly Re2Node[] }
  | { readonly kind: 'group'; readonly part: Re2Node; readonly number: number }
  | { readonly kind: 'lookbehind'; readonly index: number; readonly isNot: boolean }
  | Repetition;

/** The source of a pattern of one character, and which of the flags `i` and `s` apply to it. */
export interface Re2Class {
  readonly source: string;
  readonly flags: string;
}

/** A pattern that the library has accepted. `flags` is a subset of `ims`. */
export interface Re2Source {
  readonly source: string;
  readonly flags: string;
  readonly groupCount: number;
}

export interface Repetition {
  readonly kind: 'repetition';
  readonly part: Re2Node;
  readonly min: number;
  readonly max: number;
  readonly isLazy: boolean;
}

export interface Re2Tree {
  readonly root: Re2Node;
  /** The contents of the lookbehinds, inner ones before those that contain them. */
  readonly lookbehinds: readonly Re2Node[];
}

const ESCAPE = String.raw`\\(?:[xpP]\{[^}]*\}|x..|[0-7]{1,3}|[pP]?.)`;
export const CLASS_MEMBER = String.raw`(?:${ESCAPE}|[^\]\\])`;
export const NAMED_CLASS = String.raw`\[:\^?[a-z]+:\]|\\[dDsSwW]|\\[pP](?:\{[^}]*\}|.)`;
const RANGE_END = `(?:-${CLASS_MEMBER})?`;
const BRACKETS = String.raw`\[\^?(?:\]${RANGE_END})?(?:${NAMED_CLASS}|${CLASS_MEMBER}${RANGE_END})*\]`;
const NUMBER = String.raw`0|[1-9]\d*`;
const TOKEN = new RegExp(
  [
    String.raw`\\Q(?<quoted>.*?)(?:\\E|$)`,
    String.raw`(?<open>\()(?:\?(?:P?<\w+>|<(?<look>[=!])|(?<flags>[imsU-]*)(?<flagsEnd>[:)])))?`,
    String.raw`(?<count>[*+?]|\{(?<min>${NUMBER})(?:,(?<max>${NUMBER}|))?\})(?<lazy>\?)?`,
    String.raw`(?<anchor>\\[AzbB]|[\^$])`,
    String.raw`\\(?<escaped>[^\dA-Za-z])`,
    String.raw`(?<set>\.|${ESCAPE}|${BRACKETS})`,
    '.',
  ].join('|'),
  'gsu',
);

type Token = Readonly<Record<string, string | undefined>>;

/** A parenthesis that is not closed yet, or the whole pattern. */
interface Frame {
  readonly options: Re2Node[][];
  readonly wrap: (part: Re2Node) => Re2Node;
  /** The active flags, a subset of `imsU`. */
  flags: string;
}

export function parseRe2(pattern: Re2Source): Re2Tree {
  const lookbehinds: Re2Node[] = [];
  const outer: Frame[] = [];
  let frame: Frame = { options: [[]], wrap: (part) => part, flags: pattern.flags };
  let groupCount = 0;
  const wrapperOf = ({ flags, look }: Token): Frame['wrap'] => {
    if (flags !== undefined) return (part) => part;
    if (look !== undefined)
      return (part) => ({ kind: 'lookbehind', index: lookbehinds.push(part) - 1, isNot: look === '!' });
    const number = ++groupCount;
    return (part) => ({ kind: 'group', part, number });
  };
  for (const { 0: text, groups: token = {} } of pattern.source.matchAll(TOKEN)) {
    if (token.flagsEnd === ')') frame.flags = changed(frame.flags, token.flags);
    else if (token.open !== undefined) {
      outer.push(frame);
      frame = { options: [[]], wrap: wrapperOf(token), flags: changed(frame.flags, token.flags) };
    } else if (text === ')') {
      const closed = frame.wrap(choiceOf(frame.options));
      frame = outer.pop() as Frame;
      frame.options.at(-1)?.push(closed);
    } else if (text === '|') frame.options.push([]);
    else append(frame.options.at(-1) as Re2Node[], text, token, frame.flags);
  }
  assert(outer.length === 0 && groupCount === pattern.groupCount, 'the library reads the same groups');
  return { root: choiceOf(frame.options), lookbehinds };
}

function changed(flags: string, change = ''): string {
  const [on = '', off = ''] = change.split('-');
  return [...'imsU'].filter((flag) => (flags + on).includes(flag) && !off.includes(flag)).join('');
}

function append(parts: Re2Node[], text: string, token: Token, flags: string): void {
  const { count, min, max = min, anchor } = token;
  const character = (source: string): Re2Node => ({
    kind: 'character',
    classes: [{ source, flags: flags.replace(/[mU]/g, '') }],
  });
  if (count !== undefined) {
    parts.push({
      kind: 'repetition',
      part: parts.pop() as Re2Node,
      min: Number(min ?? count === '+'),
      max: count === '?' ? 1 : Number(max || Number.POSITIVE_INFINITY),
      isLazy: (token.lazy !== undefined) !== flags.includes('U'),
    });
  } else if (anchor !== undefined) {
    const ofText = flags.includes('m') ? undefined : { '^': '\\A', $: '\\Z' }[anchor];
    parts.push({ kind: 'anchor', anchor: (ofText ?? anchor) as Anchor });
  } else if (token.set !== undefined) parts.push(character(text));
  else {
    for (const literal of token.quoted ?? token.escaped ?? text) {
      const source = `\\x{${literal.codePointAt(0)?.toString(16)}}`;
      const mayFold = flags.includes('i') && !/[ -@]/.test(literal);
      parts.push(
        mayFold ? character(source) : { kind: 'character', classes: [{ source, flags: '' }], literal },
      );
    }
  }
}

function partsOf(kind: 'sequence' | 'choice', nodes: readonly Re2Node[]): Re2Node[] {
  return nodes.flatMap((node) => (node.kind === kind ? node.parts : node));
}

function joined(kind: 'sequence' | 'choice', nodes: readonly Re2Node[]): Re2Node {
  const parts = partsOf(kind, nodes);
  return parts.length === 1 ? (parts[0] as Re2Node) : { kind, parts };
}

/**
 * Builds an alternation. Common prefixes of adjacent options are factored out, and adjacent single characters
 * become one class. A list of a thousand similar names then needs a few NFA threads, not a thousand.
 */
function choiceOf(options: readonly (readonly Re2Node[])[]): Re2Node {
  const runs: Re2Node[][][] = [];
  for (const option of options.map((parts) => partsOf('sequence', parts))) {
    const run = runs.at(-1);
    if (run !== undefined && isSameCharacter(run[0]?.[0], option[0])) run.push(option);
    else runs.push([option]);
  }
  const parts: Re2Node[] = [];
  for (const part of runs.map(factored)) {
    const last = parts.at(-1);
    if (last?.kind !== 'character' || part.kind !== 'character') parts.push(part);
    else parts[parts.length - 1] = { kind: 'character', classes: [...last.classes, ...part.classes] };
  }
  return joined('choice', parts);
}

function factored(run: readonly (readonly Re2Node[])[]): Re2Node {
  const [first = []] = run;
  if (run.length === 1) return joined('sequence', first);
  let shared = 1;
  while (run.every((option) => isSameCharacter(option[shared], first[shared]))) shared++;
  return joined('sequence', [...first.slice(0, shared), choiceOf(run.map((option) => option.slice(shared)))]);
}

function isSameCharacter(one: Re2Node | undefined, other: Re2Node | undefined): boolean {
  return (
    one?.kind === 'character' && other?.kind === 'character' && nameOf(one.classes) === nameOf(other.classes)
  );
}

/** A pattern for the union of the classes. It also serves as their key in comparisons and caches. */
export function nameOf(classes: readonly Re2Class[]): string {
  return classes.map(({ source, flags }) => `(?${flags}:${source})`).join('|');
}
