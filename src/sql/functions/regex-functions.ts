/** The regular expression functions, and the estimates that decide when a search must yield. */

import { detached, type Steps } from '../../base/index.ts';
import {
  areAllShort,
  checkCost,
  compileRegex,
  effortOf,
  groupCountOf,
  isAutomaton,
  isShort,
  type Regex,
  searchFor,
} from '../../regex/index.ts';
import type { Value } from '../../scan/index.ts';
import { EFFORT_AT_ONCE } from '../eval/long-work.ts';
import {
  ARRAY_LENGTH_MAX,
  type BuiltInFunction,
  bound,
  type FunctionFamily,
  isWholeNumber,
  lastPrepared,
} from './built-in-function.ts';

/** What a call searches for. */
interface Call {
  readonly regex: Regex;
  readonly text: string;
  readonly group: number;
}

/** A search that was started to learn whether it is short. `ended` holds its result if it was. */
interface Trial extends Call {
  readonly ended: { readonly value: Value } | undefined;
}

function endWithin(steps: Steps<Value>, pieces: number): Trial['ended'] {
  for (let piece = 0; piece < pieces; piece++) {
    const step = steps.next();
    if (step.done === true) return step;
  }
  return undefined;
}

/**
 * Defines a function of (text, pattern[, modifiers[, group]]). Its result is undefined for an operand that is
 * not a string, an invalid pattern, or a group that the pattern lacks.
 */
function ofRegex(
  signature: string,
  about: string,
  search: (regex: Regex, text: string, group: number) => Steps<Value>,
  finds: 'whether' | 'first' | 'all',
): BuiltInFunction {
  return bound(signature, about, () => {
    /** The effort spent compiling the pattern for the current call. */
    let compiling = 0;
    const preparer = (modifiers: string) =>
      lastPrepared((pattern: string) => {
        const regex = compileRegex(pattern, modifiers, finds === 'whether');
        compiling = effortOfCompiling(pattern, regex);
        return regex;
      });
    let modifiersOfLast = '';
    let prepare = preparer('');
    const callOf = ([text, pattern, modifiers = '', group = 0]: readonly Value[]): Call | undefined => {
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
    // An operand that is passed as undefined makes the result undefined; an omitted one has a default.
    const checked = (operands: readonly Value[]): Call | undefined =>
      operands.includes(undefined) ? undefined : callOf(operands);
    /** The last search that `effort` had to try. The call itself, and each replay of the row, reuse it. */
    let trial: Trial | undefined;
    const trialOf = ({ regex, text, group }: Call) =>
      trial?.regex === regex && trial.group === group && trial.text === text ? trial : undefined;
    function* steps(...operands: Value[]): Steps<Value> {
      const call = checked(operands);
      if (call === undefined) return undefined;
      const ended = trialOf(call)?.ended;
      return ended === undefined ? yield* search(call.regex, call.text, call.group) : ended.value;
    }
    function effort(...operands: Value[]): number {
      compiling = 0;
      const call = checked(operands);
      if (call === undefined) return compiling;
      const { regex, text, group } = call;
      const known = isAutomaton(regex) ? effortOf(regex, text, group) : EFFORT_OF_PIECE;
      const mayRescan = finds === 'all' && isShort(regex, text, group) && !areAllShort(regex, text, group);
      if (isAutomaton(regex) && !mayRescan) return compiling + known;
      // The cost of backtracking or rescanning cannot be predicted, so try: most searches end in a few steps.
      trial = trialOf(call) ?? {
        regex,
        text,
        group,
        ended: endWithin(search(regex, text, group), mayRescan ? PIECES_OF_ALL_MATCHES : 1),
      };
      return compiling + (trial.ended === undefined ? 2 * EFFORT_AT_ONCE : known);
    }
    return { effort, steps, isAlwaysCounted: true };
  });
}

/** The effort charged for a backtracking search that ends within its trial. */
const EFFORT_OF_PIECE = EFFORT_AT_ONCE / 16;

/** Enough for one pass over any short text, with up to a thousand matches. */
const PIECES_OF_ALL_MATCHES = 40;

/** The effort of compiling one pattern character or instruction: measured at about a microsecond. */
const EFFORT_OF_COMPILED_PART = 24;

/**
 * The effort of compiling a pattern, valid or not. The work is already done when it is counted, so the cap
 * keeps it from deferring the call by itself, which would only repeat the evaluation.
 */
function effortOfCompiling(pattern: string, regex: Regex | undefined): number {
  const instructions =
    regex === undefined ? 0 : isAutomaton(regex) ? regex.programSize() : regex.program.length;
  return Math.min(EFFORT_OF_COMPILED_PART * (pattern.length + instructions), 0.75 * EFFORT_AT_ONCE);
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
  const match = yield* search.find(0);
  return match && partOf(text, search.group(group));
}

/** The text that a group captured; undefined if the group did not participate in the match. */
function partOf(text: string, part: string | null | undefined): string | undefined {
  return typeof part === 'string' ? detached(part, text) : undefined;
}

/** Omits matches in which the group did not participate, because arrays cannot hold undefined. */
function* extractAll(regex: Regex, text: string, group: number): Steps<Value> {
  const found: string[] = [];
  const keep = (part: string | null | undefined) =>
    typeof part === 'string' && found.push(detached(part, text));
  if (areAllShort(regex, text, group)) {
    const matcher = regex.matcher(text);
    while (found.length < ARRAY_LENGTH_MAX && matcher.find()) keep(matcher.group(group));
    return found;
  }
  const search = searchFor(regex, text, group);
  let matches = 0;
  for (let from = 0; found.length < ARRAY_LENGTH_MAX;) {
    const match = yield* search.find(from);
    if (match === undefined) break;
    keep(search.group(group));
    from = search.behind(match);
    if (++matches % MATCHES_PER_STEP === 0) yield;
  }
  return found;
}

/** The matches found between two yields. */
const MATCHES_PER_STEP = 32;

/** Patterns are those of PCRE; modifiers are `m`, `s`, `i`, `x`. */
export const REGEX_FUNCTIONS: FunctionFamily = {
  title: 'Regular expressions',
  functions: [
    ofRegex(
      'REGEXEXTRACT(text, pattern[, modifiers[, group]])',
      'the first match, or its capture group, counted from 1; `undefined` without one',
      extract,
      'first',
    ),
    ofRegex(
      'REGEXEXTRACTALL(text, pattern[, modifiers[, group]])',
      'an array of all matches, or of their capture group',
      extractAll,
      'all',
    ),
    ofRegex(
      'REGEXMATCH(text, pattern[, modifiers])',
      'true when the pattern is found in the text',
      test,
      'whether',
    ),
  ],
};
