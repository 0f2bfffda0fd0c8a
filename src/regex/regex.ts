/**
 * Compiles a PCRE pattern, chooses its matcher, and bounds the cost of a search.
 *
 * A pattern that RE2 can express becomes an *automaton* of the library `re2js`, and takes linear time. The
 * library cannot yield to the event loop, so it runs only short searches, and `NfaSearch` runs the others. A
 * pattern with lookaheads, back-references or the like becomes a backtracking program. An *outline* is a
 * simplified stand-in for a pattern that the library would take too long to compile (library-pattern.ts).
 */

import type { RE2JS } from 're2js';
import { BacktrackingMatcher } from './backtracking-matcher.ts';
import { type BacktrackingPattern, compileBacktracking } from './backtracking-program.ts';
import { compileAutomaton, isOutline } from './library-pattern.ts';
import { NfaSearch } from './nfa-search.ts';
import { hasNode, needsBacktracking } from './pattern-node.ts';
import { estimatedSize } from './pattern-size.ts';
import { InvalidPattern, parsePattern, UnknownConstruct } from './pattern-tree.ts';
import { re2 } from './re2.ts';
import { refusePattern } from './refuse-pattern.ts';
import { withOptionsApplied } from './unicode-classes.ts';

export interface PatternLimits {
  /** The longest pattern, in characters. A longer one would take too long to parse. */
  readonly length: number;
  /** The most instructions in a compiled pattern. */
  readonly programSize: number;
}

const SQL_LIMITS: PatternLimits = { length: 4_096, programSize: 1_000 };
/** `estimatedSize` may exceed `programSize` by this factor, and so may a backtracking program. */
const SIZE_MARGIN = 4;
/**
 * The limit of `checkCost`, which keeps a query from running without end. It counts instructions times
 * characters, the worst case of a search; each was measured at about 12 ns.
 */
const STEPS_MAX = 20_000_000;

/** A compiled pattern. */
export type Regex = RE2JS | BacktrackingPattern;

/**
 * Undefined when the pattern or its modifiers are invalid. With `isTest`, the caller may ask only whether
 * there is a match.
 * @throws DatabaseError `BadRequest` for a pattern that is too large or uses an unsupported construct.
 */
export function compileRegex(
  pattern: string,
  modifiers: string,
  isTest: boolean,
  limits = SQL_LIMITS,
): Regex | undefined {
  if (pattern.length > limits.length) throw refusePattern(pattern, 'it is too long');
  if (/[^imsx]/.test(modifiers)) return undefined;
  const sizeMax = SIZE_MARGIN * limits.programSize;
  try {
    const tree = parsePattern(withOptionsApplied(pattern), modifiers);
    if (hasNode(tree.root, needsBacktracking)) return compileBacktracking(tree, isTest, sizeMax);
    // A pattern that would be far too large is rejected before it is compiled.
    if (estimatedSize(tree.root) > sizeMax) throw refusePattern(pattern, 'it repeats too much');
    const regex = compileAutomaton(tree.root, modifiers.includes('i'));
    if (regex.programSize() > limits.programSize) throw refusePattern(pattern, 'it is too large');
    return regex;
  } catch (error) {
    if (error instanceof UnknownConstruct) throw refusePattern(pattern, `it has ${error.message}`);
    if (error instanceof InvalidPattern) return undefined;
    if (!(error instanceof re2().RE2JSException)) throw error;
    if (/repeat|too large|too deep|nest/.test(error.message))
      throw refusePattern(pattern, 'it repeats too much');
    return undefined;
  }
}

export function isAutomaton(regex: Regex): regex is RE2JS {
  return regex instanceof re2().RE2JS;
}

export function groupCountOf(regex: Regex): number {
  return isAutomaton(regex) ? regex.groupCount() : regex.groupCount;
}

/** The worst case in instructions times characters. To capture one group, threads carry all of them. */
function worstOf(regex: RE2JS, text: string, group: number): number {
  return regex.programSize() * text.length * (group > 0 ? 1 + regex.groupCount() : 1);
}

/** Instructions times characters in one unit of effort. */
const LOOKS_LIKE_EFFORT = 4;
/** A search whose effort may exceed this, about a millisecond, must run on a matcher that yields. */
const UNINTERRUPTED_EFFORT_MAX = 16_384;

/** The worst-case effort of a search. */
export function effortOf(regex: RE2JS, text: string, group: number): number {
  return worstOf(regex, text, group) / LOOKS_LIKE_EFFORT;
}

/** Whether the library may run the search, which it does without yielding. */
export function isShort(regex: Regex, text: string, group = 0): regex is RE2JS {
  if (!isAutomaton(regex) || isOutline(regex)) return false;
  // The library's anchors differ from PCRE's next to a final line feed.
  if (text.endsWith('\n') && /[$^]/.test(regex.pattern())) return false;
  return effortOf(regex, text, group) <= UNINTERRUPTED_EFFORT_MAX;
}

/** Instructions times characters times matches. At this limit the library needs a few milliseconds. */
const RESCANS_MAX = 262_144;

/** Whether the library may find all matches without yielding. Each search may read the rest of the text. */
export function areAllShort(regex: Regex, text: string, group: number): regex is RE2JS {
  return isShort(regex, text, group) && regex.programSize() * text.length ** 2 <= RESCANS_MAX;
}

export function searchFor(
  regex: Regex,
  text: string,
  group = 0,
  stepsMax?: number,
): NfaSearch | BacktrackingMatcher {
  return isAutomaton(regex)
    ? new NfaSearch(regex, text, group)
    : new BacktrackingMatcher(regex, text, stepsMax);
}

export function checkCost(pattern: string, regex: Regex, text: string, group: number): void {
  if (isAutomaton(regex) && worstOf(regex, text, group) > STEPS_MAX)
    throw refusePattern(pattern, 'it is too large for a text that long');
}
