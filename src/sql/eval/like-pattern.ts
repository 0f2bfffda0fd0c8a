import type { Steps } from '../../base/index.ts';

/**
 * A LIKE pattern that is known to be one. It is matched from its text: a pattern may have megabytes and stand
 * in thousands of places, so nothing is kept for each of its characters.
 */
export interface LikePattern {
  readonly source: string;
  /** The unit that takes the next one literally; -1 without one. */
  readonly escapeUnit: number;
  /** Most units of the source between two runs. */
  readonly longest: number;
  /** Of a short pattern of the form `%text%`: the text. */
  readonly infix: string | undefined;
}

/** Behind the pattern; no unit, nor what stands for no escape unit. */
const END = -2;
const RUN = 0x25;
const DASH = 0x2d;
const OPENING = 0x5b;
const CARET = 0x5e;
const ANY = 0x5f;

/**
 * `%` any run, `_` one character (a UTF-16 unit, as LENGTH counts), `[a-d]` one of a set, `[^a-d]` one not in
 * it; `escapeWith` takes the next character literally. Undefined for a pattern that ends inside a set or
 * behind its escape character.
 */
export function compileLike(source: string, escapeWith: string | undefined): LikePattern | undefined {
  const escapeUnit = escapeWith?.charCodeAt(0) ?? -1;
  let longest = 0;
  let from = 0;
  for (let i = 0; i < source.length; i++) {
    const unit = source.charCodeAt(i);
    if (unit === escapeUnit) i++;
    else if (unit === OPENING) i = source.indexOf(']', i + 1);
    else if (unit === RUN) from = i + 1;
    if (i < 0 || i >= source.length) return undefined;
    longest = Math.max(longest, i + 1 - from);
  }
  const infix = escapeWith === undefined ? /^%([^%_[]{1,64})%$/.exec(source)?.[1] : undefined;
  return { source, escapeUnit, longest, infix };
}

/** Whether the unit is one of the set that stands between the brackets at two places. */
function isInSet(source: string, open: number, close: number, unit: number): boolean {
  const isNegated = source.charCodeAt(open + 1) === CARET;
  for (let i = open + (isNegated ? 2 : 1); i < close; i++) {
    const low = source.charCodeAt(i);
    if (i + 2 < close && source.charCodeAt(i + 1) === DASH) i += 2;
    if (low <= unit && unit <= source.charCodeAt(i)) return !isNegated;
  }
  return isNegated;
}

/** How far a match has come: `at` is a place in the text, `step` one in the pattern. */
interface MatchPosition {
  at: number;
  step: number;
  runStep: number;
  runAt: number;
}

/** Characters looked at between two moments at which others may have their turn. */
const CHARACTERS_PER_STEP = 32_768;

/**
 * Whether the whole text matches; undefined when that was not found out with so many looks: the next call
 * goes on. When a step fails, only the run seen last takes one character more: earlier runs need no second
 * look, so the work is at most text length × number of steps. A regular expression made from the pattern
 * could be led into trying all combinations of runs.
 */
function matchFrom(
  place: MatchPosition,
  { source, escapeUnit }: LikePattern,
  text: string,
  most: number,
): boolean | undefined {
  let { at, step, runStep, runAt } = place;
  for (let looks = 0; looks < most; looks++) {
    const unit = step < source.length ? source.charCodeAt(step) : END;
    if (unit === RUN && unit !== escapeUnit) {
      runStep = step++;
      // A run at the end takes whatever is left.
      if (step === source.length) return true;
      runAt = at;
      continue;
    }
    if (at >= text.length) return unit === END;
    const given = text.charCodeAt(at++);
    let matches = unit === given || unit === ANY;
    if (unit === escapeUnit) matches = source.charCodeAt(++step) === given;
    else if (unit === OPENING) {
      const close = source.indexOf(']', step + 1);
      matches = isInSet(source, step, close, given);
      looks += close - step;
      step = close;
    }
    if (matches) step++;
    else if (runStep < 0) return false;
    else {
      step = runStep + 1;
      at = ++runAt;
    }
  }
  Object.assign(place, { at, step, runStep, runAt });
  return undefined;
}

/** Whether the whole text matches. */
export function matchesLike(pattern: LikePattern, text: string): boolean {
  if (pattern.infix !== undefined) return text.includes(pattern.infix);
  const place: MatchPosition = { at: 0, step: 0, runStep: -1, runAt: 0 };
  return matchFrom(place, pattern, text, Number.POSITIVE_INFINITY) === true;
}

/** The same in pieces. */
export function* likeSteps(pattern: LikePattern, text: string): Steps<boolean> {
  const place: MatchPosition = { at: 0, step: 0, runStep: -1, runAt: 0 };
  for (;;) {
    const matches = matchFrom(place, pattern, text, CHARACTERS_PER_STEP);
    if (matches !== undefined) return matches;
    yield;
  }
}

/**
 * Most work of a match, in looks: the pattern is read, and what stands between two runs may be compared at
 * each place of the text.
 */
export function likeEffort({ source, longest }: LikePattern, text: string): number {
  return (source.length + text.length * (1 + longest)) / LOOKS_LIKE_EFFORT;
}

/** A look takes some 5 ns. */
const LOOKS_LIKE_EFFORT = 8;

/** The text that every match starts with, and whether matching means just that. */
export function likePrefix(
  pattern: string,
  escapeWith: string | undefined,
): { prefix: string; isWhole: boolean } {
  let end = 0;
  while (end < pattern.length && !'%_['.includes(pattern.charAt(end)) && pattern.charAt(end) !== escapeWith)
    end++;
  return { prefix: pattern.slice(0, end), isWhole: escapeWith !== '%' && pattern.slice(end) === '%' };
}

/** The only text that matches a pattern without wildcards; undefined for others. */
export function exactText(pattern: string, escapeWith: string | undefined): string | undefined {
  let text = '';
  let from = 0;
  for (let i = 0; i < pattern.length; i++) {
    const character = pattern.charAt(i);
    if (character === escapeWith) {
      text += pattern.slice(from, i);
      from = ++i;
      if (i >= pattern.length) return undefined;
    } else if ('%_['.includes(character)) return undefined;
  }
  return text + pattern.slice(from);
}
