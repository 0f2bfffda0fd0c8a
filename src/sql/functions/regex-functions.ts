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

/** A search that was begun to learn whether it is brief. */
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
 * (text, pattern[, modifiers[, group]]): undefined for anything but texts, for patterns that are none, and
 * for groups that the pattern does not have.
 */
function ofRegex(
  signature: string,
  about: string,
  search: (regex: Regex, text: string, group: number) => Steps<Value>,
  finds: 'whether' | 'first' | 'all',
): BuiltInFunction {
  return bound(signature, about, () => {
    /** Of the compiling that was done for the present call. */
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
    // One that is given and undefined is not the same as one that is left out.
    const checked = (operands: readonly Value[]): Call | undefined =>
      operands.includes(undefined) ? undefined : callOf(operands);
    /** The last search that `effort` had to try. Its call, and each replay of the row, find it here. */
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
      // Nobody knows beforehand how much a search backtracks or rescans: most end within the first pieces.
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

/** Of a search that tries one way after the other and ends soon. */
const EFFORT_OF_PIECE = EFFORT_AT_ONCE / 16;

/** Enough for one pass over any short text, with up to a thousand matches. */
const PIECES_OF_ALL_MATCHES = 40;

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

/** What a group took of the text; undefined when it took no part. */
function partOf(text: string, part: string | null | undefined): string | undefined {
  return typeof part === 'string' ? detached(part, text) : undefined;
}

/** Matches in which the group took no part are left out, as undefined is of every array. */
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
