/** Estimates what compiling a pattern would cost the library (`re2js`), without compiling it. */
import { childrenOf, type PatternNode, type Re2Class } from './pattern-node.ts';

const sumOver = (node: PatternNode, of: (child: PatternNode) => number): number =>
  childrenOf(node).reduce((sum, child) => sum + of(child), 0);

/**
 * Estimates the number of instructions of a pattern. The compiler unrolls counted repetitions, so a short
 * pattern can have hundreds of thousands.
 */
export function estimatedSize(node: PatternNode): number {
  const inner = sumOver(node, estimatedSize);
  if (node.kind === 'sequence') return inner;
  if (node.kind === 'choice') return inner + node.options.length - 1;
  if (node.kind !== 'repetition') return 'part' in node ? inner + 2 : 1;
  const { min, max } = node.count;
  const once = Math.max(inner, 1);
  return Number.isFinite(max) ? once * Math.max(max, 1) : once * Math.max(min, 1) + 1;
}

/** The span of code points that have a case. To ignore case, the library visits each one in a range. */
const CASED = { first: 0x41, last: 0x1e943 };
/** The library copies and sorts a Unicode class's table, which costs as much as this many visits. */
const WORK_OF_TABLE = 2_500;
const MEMBER = String.raw`\\x(?:\{[^}]*\}|..)|\\[0-7]{1,3}|\\?.`;
const RANGE = new RegExp(`(${MEMBER})(?:-(${MEMBER}))?`, 'gsu');

/** The work of compiling a character class, in characters that the library visits. */
export function workOfClass({ source, flags }: Re2Class): number {
  let work = WORK_OF_TABLE * (source.match(/\\[pP]/g)?.length ?? 0);
  const ranges = flags.includes('i') && source.startsWith('[') ? source.slice(1, -1).matchAll(RANGE) : [];
  for (const [, low = '', high] of ranges) if (high !== undefined) work += workOfRange(low, high);
  return work;
}

export function workOfAllClasses(node: PatternNode): number {
  if (node.kind !== 'character') return sumOver(node, workOfAllClasses);
  return node.literal === undefined ? workOfClass(node) : 0;
}

function workOfRange(low: string, high: string): number {
  const [first, last] = [codeOf(low), codeOf(high)];
  // The library skips a range that covers all cased characters.
  if (first <= CASED.first && last >= CASED.last) return 0;
  return Math.max(0, Math.min(last, CASED.last) - Math.max(first, CASED.first));
}

function codeOf(member: string): number {
  if (member.startsWith('\\x')) return Number.parseInt(member.replace(/^..\{?/, ''), 16) || 0;
  if (/^\\[0-7]/.test(member)) return Number.parseInt(member.slice(1), 8);
  return member.replace(/^\\/, '').codePointAt(0) ?? 0;
}
