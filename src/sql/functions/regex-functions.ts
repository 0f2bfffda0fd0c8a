import { RE2JS, RE2JSException } from 're2js';
import { detached, finish, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { EFFORT_AT_ONCE } from '../eval/long-work.ts';
import { BacktrackingMatcher } from './backtracking-matcher.ts';
import {
  ARRAY_LENGTH_MAX,
  type BuiltInFunction,
  bound,
  type FunctionFamily,
  isWholeNumber,
  lastPrepared,
} from './built-in-function.ts';
import { estimatedSize } from './pattern-size.ts';
import { InvalidPattern, UnknownConstruct } from './pattern-tree.ts';
import { refusePattern, translatePattern } from './pcre-pattern.ts';
import { RegexSearch } from './regex-search.ts';
import { type BacktrackingPattern, compileBacktracking } from './tried-program.ts';

/** Longer ones take too long to be read. */
const PATTERN_LENGTH_MAX = 4_096;
/** Instructions of a compiled pattern. */
const PROGRAM_SIZE_MAX = 1_000;
/** The same by estimate, which may be wrong by some factor. */
const ESTIMATE_MAX = 4 * PROGRAM_SIZE_MAX;
/**
 * Instructions times characters of one search: the work of the worst pattern, some 12 ns each when measured.
 * A query has to end some time.
 */
const STEPS_MAX = 20_000_000;

const MODIFIERS: Readonly<Record<string, number>> = {
  m: RE2JS.MULTILINE,
  s: RE2JS.DOTALL,
  i: RE2JS.CASE_INSENSITIVE,
  x: 0,
};

/** A pattern made ready. */
type Regex = RE2JS | BacktrackingPattern;

/**
 * Undefined when pattern or modifiers are not valid.
 * @throws DatabaseError `BadRequest` for a valid pattern that is not searched for.
 */
function compileRegex(pattern: string, modifiers: string, isTest: boolean): Regex | undefined {
  if (pattern.length > PATTERN_LENGTH_MAX) throw refusePattern(pattern, 'it is too long');
  let flags = RE2JS.LOOKBEHINDS;
  for (const modifier of modifiers) {
    if (!Object.hasOwn(MODIFIERS, modifier)) return undefined;
    flags |= MODIFIERS[modifier] ?? 0;
  }
  const translated = translatePattern(pattern, {
    isExtended: modifiers.includes('x'),
    isMultiline: modifiers.includes('m'),
    isTest,
  });
  if (translated === undefined) return compileBeyond(pattern, modifiers, isTest);
  // Those that would be far too large are not even made.
  if (estimatedSize(translated) > ESTIMATE_MAX) throw refusePattern(pattern, 'it repeats too much');
  const regex = compileTranslated(pattern, translated, flags);
  if (regex !== undefined && regex.programSize() > PROGRAM_SIZE_MAX)
    throw refusePattern(pattern, 'it is too large');
  return regex;
}

function compileTranslated(pattern: string, source: string, flags: number): RE2JS | undefined {
  try {
    return RE2JS.compile(source, flags);
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    if (/repeat|too large|too deep|nest/.test(error.message))
      throw refusePattern(pattern, 'it repeats too much');
    return undefined;
  }
}

/** What no automaton can search for. */
function compileBeyond(pattern: string, modifiers: string, isTest: boolean): BacktrackingPattern | undefined {
  try {
    return compileBacktracking(pattern, modifiers, isTest);
  } catch (error) {
    if (error instanceof UnknownConstruct) throw refusePattern(pattern, `it has ${error.message}`);
    if (error instanceof InvalidPattern) return undefined;
    throw error;
  }
}

/** What a call searches for; undefined when an operand is not what it has to be. */
type Call = { readonly regex: Regex; readonly text: string; readonly group: number } | undefined;

/**
 * (text, pattern[, modifiers[, group]]): undefined for anything but texts, for patterns that are none, and
 * for groups that the pattern does not have.
 */
function ofRegex(
  signature: string,
  about: string,
  search: (regex: Regex, text: string, group: number) => Steps<Value>,
  isTest = false,
): BuiltInFunction {
  return bound(signature, about, () => {
    /** Of the compiling that was done for the present call. */
    let compiling = 0;
    const preparer = (modifiers: string) =>
      lastPrepared((pattern: string) => {
        const regex = compileRegex(pattern, modifiers, isTest);
        compiling = effortOfCompiling(pattern, regex);
        return regex;
      });
    let modifiersOfLast = '';
    let prepare = preparer('');
    const callOf = ([text, pattern, modifiers = '', group = 0]: readonly Value[]): Call => {
      if (typeof text !== 'string' || typeof pattern !== 'string' || typeof modifiers !== 'string')
        return undefined;
      if (modifiers !== modifiersOfLast) {
        modifiersOfLast = modifiers;
        prepare = preparer(modifiers);
      }
      const regex = prepare(pattern);
      if (regex === undefined || !isWholeNumber(group) || group < 0 || group > groupCountOf(regex))
        return undefined;
      checkCost(pattern, regex, text, group);
      return { regex, text, group };
    };
    // One that is given and undefined is not the same as one that is left out.
    const checked = (operands: readonly Value[]): Call =>
      operands.includes(undefined) ? undefined : callOf(operands);
    function* steps(...operands: Value[]): Steps<Value> {
      const call = checked(operands);
      return call && (yield* search(call.regex, call.text, call.group));
    }
    function effort(...operands: Value[]): number {
      compiling = 0;
      const call = checked(operands);
      if (call === undefined) return compiling;
      const { regex, text, group } = call;
      if (isAutomaton(regex)) return compiling + effortOf(regex, text, group);
      // Nobody knows beforehand how many ways there are: most searches end within the first piece.
      const isBrief = search(regex, text, group).next().done === true;
      return compiling + (isBrief ? EFFORT_OF_PIECE : 2 * EFFORT_AT_ONCE);
    }
    return { effort, steps, isAlwaysCounted: true };
  });
}

function isAutomaton(regex: Regex): regex is RE2JS {
  return regex instanceof RE2JS;
}

function groupCountOf(regex: Regex): number {
  return isAutomaton(regex) ? regex.groupCount() : regex.groupCount;
}

/** Instructions times characters; who asks for a group has the places of all of them carried along. */
function worstOf(regex: RE2JS, text: string, group: number): number {
  return regex.programSize() * text.length * (group > 0 ? 1 + regex.groupCount() : 1);
}

/** Instructions times characters that are like one unit of effort. */
const LOOKS_LIKE_EFFORT = 4;
/** Of a search that tries one way after the other and ends soon. */
const EFFORT_OF_PIECE = EFFORT_AT_ONCE / 16;

/** Of compiling, for a character of the pattern or an instruction: about a microsecond when measured. */
const EFFORT_OF_COMPILED_PART = 24;

/**
 * What it took to make a pattern ready, or to find that it is none. It is over when it is counted, so it is
 * never by itself a reason to put off its call, for which a batch may have to refuse a condition.
 */
function effortOfCompiling(pattern: string, regex: Regex | undefined): number {
  const instructions =
    regex === undefined ? 0 : isAutomaton(regex) ? regex.programSize() : regex.program.length;
  return Math.min(EFFORT_OF_COMPILED_PART * (pattern.length + instructions), 0.75 * EFFORT_AT_ONCE);
}

/** What a search takes at the worst. */
function effortOf(regex: RE2JS, text: string, group: number): number {
  return worstOf(regex, text, group) / LOOKS_LIKE_EFFORT;
}

/** Whether the library can search for it at one go. */
function isShort(regex: Regex, text: string, group = 0): regex is RE2JS {
  return isAutomaton(regex) && effortOf(regex, text, group) <= EFFORT_AT_ONCE;
}

function searchFor(regex: Regex, text: string, group = 0): RegexSearch | BacktrackingMatcher {
  return isAutomaton(regex) ? new RegexSearch(regex, text, group) : new BacktrackingMatcher(regex, text);
}

function* test(regex: Regex, text: string): Steps<Value> {
  return isShort(regex, text) ? regex.test(text) : yield* searchFor(regex, text).test();
}

function* extract(regex: Regex, text: string, group: number): Steps<Value> {
  if (isShort(regex, text, group)) {
    const matcher = regex.matcher(text);
    return matcher.find() ? partOf(text, matcher.group(group)) : undefined;
  }
  const search = searchFor(regex, text, group);
  // Whether there is a match is known much sooner than where.
  const isThere = !isAutomaton(regex) || (yield* search.test());
  const match = isThere ? yield* search.find(0) : undefined;
  return match && partOf(text, search.group(group));
}

/** What a group took of the text; undefined when it took no part. */
function partOf(text: string, part: string | null | undefined): string | undefined {
  return typeof part === 'string' ? detached(part, text) : undefined;
}

/** Matches in which the group took no part are left out, as undefined is of every array. */
function* extractAll(regex: Regex, text: string, group: number): Steps<Value> {
  const found: string[] = [];
  const keep = (part: string | null | undefined) =>
    typeof part === 'string' && found.push(detached(part, text));
  if (isShort(regex, text, group)) {
    const matcher = regex.matcher(text);
    while (found.length < ARRAY_LENGTH_MAX && matcher.find()) keep(matcher.group(group));
    return found;
  }
  const search = searchFor(regex, text, group);
  if (isAutomaton(regex) && !(yield* search.test())) return found;
  let matches = 0;
  for (let from = 0; found.length < ARRAY_LENGTH_MAX; ) {
    const match = yield* search.find(from);
    if (match === undefined) break;
    keep(search.group(group));
    from = search.behind(match);
    if (++matches % MATCHES_PER_STEP === 0) yield;
  }
  return found;
}

/** Matches between two moments at which others may have their turn. */
const MATCHES_PER_STEP = 32;

/** Patterns are those of PCRE; modifiers are `m`, `s`, `i`, `x`. */
export const REGEX_FUNCTIONS: FunctionFamily = {
  title: 'Regular expressions',
  functions: [
    ofRegex(
      'REGEXEXTRACT(text, pattern[, modifiers[, group]])',
      'the first match, or what a group took of it, counted from 1; `undefined` without one',
      extract,
    ),
    ofRegex(
      'REGEXEXTRACTALL(text, pattern[, modifiers[, group]])',
      'an array of all matches, or of what a group took of them',
      extractAll,
    ),
    ofRegex(
      'REGEXMATCH(text, pattern[, modifiers])',
      'true when the pattern is found in the text',
      test,
      true,
    ),
  ],
};

/** Pieces of a search, each of some 4,000 steps, that finding all matches in one text may take. */
const PIECES_MAX = 2_000;

/** A PCRE pattern for the other query languages. Each search is bounded as it is in SQL. */
export interface CompiledPattern {
  test(text: string): boolean;
  /** Each match in turn: where it starts, and its groups, the whole match first. */
  matches(text: string): Generator<{ start: number; groups: (string | undefined)[] }>;
}

/**
 * Undefined when pattern or modifiers are not valid. With `isTest`, only `test` may be called.
 * @throws DatabaseError `BadRequest` when the pattern, or later a search, is too costly.
 */
export function compilePattern(
  pattern: string,
  modifiers: string,
  isTest: boolean,
): CompiledPattern | undefined {
  const regex = compileRegex(pattern, modifiers, isTest);
  if (regex === undefined) return undefined;
  const groupCount = groupCountOf(regex);
  return {
    test(text) {
      checkCost(pattern, regex, text, 0);
      return isShort(regex, text) ? regex.test(text) : finish(searchFor(regex, text).test());
    },
    *matches(text) {
      checkCost(pattern, regex, text, groupCount);
      const search = searchFor(regex, text, groupCount);
      // Each match may look at the whole rest of the text, so the limit covers all matches together.
      let pieces = 0;
      const find = (from: number): readonly [number, number] | undefined => {
        for (const steps = search.find(from); ; pieces++) {
          const step = steps.next();
          if (step.done) return step.value;
          if (pieces > PIECES_MAX) throw refusePattern(pattern, 'it takes too long on this text');
        }
      };
      for (let match = find(0); match; match = find(search.behind(match))) {
        yield {
          start: match[0],
          groups: Array.from({ length: groupCount + 1 }, (_, group) => search.group(group)),
        };
      }
    },
  };
}

function checkCost(pattern: string, regex: Regex, text: string, group: number): void {
  if (isAutomaton(regex) && worstOf(regex, text, group) > STEPS_MAX)
    throw refusePattern(pattern, 'it is too large for a text that long');
}
