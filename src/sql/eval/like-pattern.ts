import type { Steps } from '../../base/index.ts';

/**
 * A validated LIKE pattern. It is matched straight from its source, with no state per character, because a
 * pattern may be megabytes long and occur in thousands of places.
 */
export interface LikePattern {
  readonly source: string;
  /** The UTF-16 unit of the escape character; -1 if there is none. */
  readonly escapeUnit: number;
  /** The length of the longest stretch of the source without a `%` wildcard. */
  readonly longest: number;
  /** For a short pattern of the form `%text%`, the text. */
  readonly infix: string | undefined;
}

/** Marks the end of the pattern. It differs from every UTF-16 unit, and from an `escapeUnit` of -1. */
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

/** Whether `unit` is in the character set between the brackets at `open` and `close`. */
function isInSet(source: string, open: number, close: number, unit: number): boolean {
  const isNegated = source.charCodeAt(open + 1) === CARET;
  for (let i = open + (isNegated ? 2 : 1); i < close; i++) {
    const low = source.charCodeAt(i);
    if (i + 2 < close && source.charCodeAt(i + 1) === DASH) i += 2;
    if (low <= unit && unit <= source.charCodeAt(i)) return !isNegated;
  }
  return isNegated;
}

/** The progress of a match: `at` indexes the text and `step` the pattern; `run…` mark the last `%`. */
interface MatchPosition {
  at: number;
  step: number;
  runStep: number;
  runAt: number;
}

/** The characters compared between two yields. */
const CHARACTERS_PER_STEP = 32_768;

/**
 * Whether the whole text matches. Returns undefined after `most` comparisons; the next call resumes from
 * `place`. On a mismatch only the last `%` takes one more character. Earlier ones are never revisited, so the
 * work is at most text length × pattern length. A regular expression made from the pattern could backtrack
 * through all combinations of its wildcards.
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
      // A trailing `%` matches the rest of the text.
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

/** Like `matchesLike`, but yields between steps. */
export function* likeSteps(pattern: LikePattern, text: string): Steps<boolean> {
  const place: MatchPosition = { at: 0, step: 0, runStep: -1, runAt: 0 };
  for (;;) {
    const matches = matchFrom(place, pattern, text, CHARACTERS_PER_STEP);
    if (matches !== undefined) return matches;
    yield;
  }
}

/**
 * The worst-case effort of a match: the pattern is read once, and its longest stretch without `%` may be
 * compared at every position of the text.
 */
export function likeEffort({ source, longest }: LikePattern, text: string): number {
  return (source.length + text.length * (1 + longest)) / LOOKS_LIKE_EFFORT;
}

/** Character comparisons per unit of effort. One takes about 5 ns. */
const LOOKS_LIKE_EFFORT = 8;

/** The literal prefix of every match. `isWhole` is set if the pattern is just that prefix and a `%`. */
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
