/** Compiles a PCRE pattern, chooses its matcher, and bounds the cost of a search. */

import type { RE2JS } from 're2js';
import { BacktrackingMatcher } from './backtracking-matcher.ts';
import { NfaSearch } from './nfa-search.ts';
import { compileOutline, isOutline } from './outlines.ts';
import { estimatedSize, workOfClasses } from './pattern-size.ts';
import { InvalidPattern, UnknownConstruct } from './pattern-tree.ts';
import { refusePattern, translatePattern } from './pcre-pattern.ts';
import { re2 } from './re2.ts';
import { type BacktrackingPattern, compileBacktracking } from './tried-program.ts';

export interface PatternLimits {
  /** Characters; longer patterns take too long to be read. */
  readonly length: number;
  /** Instructions of a compiled pattern. */
  readonly programSize: number;
}

const SQL_LIMITS: PatternLimits = { length: 4_096, programSize: 1_000 };
/** An estimate may be wrong by this factor, and a backtracking program may be so much larger. */
const SIZE_MARGIN = 4;
/**
 * Instructions times characters of one search: the work of the worst pattern, some 12 ns each when measured.
 * A query has to end some time.
 */
const STEPS_MAX = 20_000_000;
/** The library compiles a pattern with this much work in about 10 ms. See `workOfClasses`. */
const CLASS_WORK_MAX = 50_000;

/** The names of RE2's flags. The translation of the pattern applies `x`. */
const MODIFIERS: Readonly<Record<string, 'MULTILINE' | 'DOTALL' | 'CASE_INSENSITIVE' | undefined>> = {
  m: 'MULTILINE',
  s: 'DOTALL',
  i: 'CASE_INSENSITIVE',
  x: undefined,
};

/** A pattern made ready. */
export type Regex = RE2JS | BacktrackingPattern;

/**
 * Undefined when pattern or modifiers are not valid.
 * @throws DatabaseError `BadRequest` for a valid pattern that is not searched for.
 */
export function compileRegex(
  pattern: string,
  modifiers: string,
  isTest: boolean,
  limits = SQL_LIMITS,
): Regex | undefined {
  if (pattern.length > limits.length) throw refusePattern(pattern, 'it is too long');
  let flags = re2().RE2JS.LOOKBEHINDS;
  for (const modifier of modifiers) {
    if (!Object.hasOwn(MODIFIERS, modifier)) return undefined;
    const name = MODIFIERS[modifier];
    if (name !== undefined) flags |= re2().RE2JS[name];
  }
  const translated = translatePattern(pattern, {
    isExtended: modifiers.includes('x'),
    isMultiline: modifiers.includes('m'),
    isTest,
  });
  if (translated === undefined)
    return compileBeyond(pattern, modifiers, isTest, SIZE_MARGIN * limits.programSize);
  // Those that would be far too large are not even made.
  if (estimatedSize(translated) > SIZE_MARGIN * limits.programSize)
    throw refusePattern(pattern, 'it repeats too much');
  const regex = compileTranslated(pattern, translated, flags, workOfClasses(translated, modifiers));
  if (regex !== undefined && regex.programSize() > limits.programSize)
    throw refusePattern(pattern, 'it is too large');
  return regex;
}

function compileTranslated(
  pattern: string,
  source: string,
  flags: number,
  classWork: number,
): RE2JS | undefined {
  try {
    return classWork > CLASS_WORK_MAX ? compileOutline(source, flags) : re2().RE2JS.compile(source, flags);
  } catch (error) {
    if (!(error instanceof re2().RE2JSException)) throw error;
    if (/repeat|too large|too deep|nest/.test(error.message))
      throw refusePattern(pattern, 'it repeats too much');
    return undefined;
  }
}

/** What no automaton can search for. */
function compileBeyond(
  pattern: string,
  modifiers: string,
  isTest: boolean,
  sizeMax: number,
): BacktrackingPattern | undefined {
  try {
    return compileBacktracking(pattern, modifiers, isTest, sizeMax);
  } catch (error) {
    if (error instanceof UnknownConstruct) throw refusePattern(pattern, `it has ${error.message}`);
    if (error instanceof InvalidPattern) return undefined;
    throw error;
  }
}

export function isAutomaton(regex: Regex): regex is RE2JS {
  return regex instanceof re2().RE2JS;
}

export function groupCountOf(regex: Regex): number {
  return isAutomaton(regex) ? regex.groupCount() : regex.groupCount;
}

/** Instructions times characters; who asks for a group has the places of all of them carried along. */
function worstOf(regex: RE2JS, text: string, group: number): number {
  return regex.programSize() * text.length * (group > 0 ? 1 + regex.groupCount() : 1);
}

/** Instructions times characters that are like one unit of effort. */
const LOOKS_LIKE_EFFORT = 4;
/** A search that may take more than this, about a millisecond, runs in steps. */
const UNINTERRUPTED_EFFORT_MAX = 16_384;

/** What a search takes at the worst. */
export function effortOf(regex: RE2JS, text: string, group: number): number {
  return worstOf(regex, text, group) / LOOKS_LIKE_EFFORT;
}

/** Whether the library can search for it at one go. */
export function isShort(regex: Regex, text: string, group = 0): regex is RE2JS {
  return isAutomaton(regex) && !isOutline(regex) && effortOf(regex, text, group) <= UNINTERRUPTED_EFFORT_MAX;
}

/** Instructions times characters times matches; the library takes some milliseconds for them at the worst. */
const RESCANS_MAX = 262_144;

/** Whether the library can find all matches at one go. Each search may read the whole rest of the text. */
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
