/**
 * Runs a regular expression at a bounded cost. A search whose worst case is short
 * goes to the library `re2js`. Any other runs on a matcher that is a generator, and yields after each *search
 * piece* of work. This file counts those pieces, and refuses the search once they exceed its budget.
 */
import type { Steps } from '../base/index.ts';
import { refusePattern } from './refuse-pattern.ts';
import {
  areAllShort,
  compileRegex,
  groupCountOf,
  isAutomaton,
  isShort,
  type PatternLimits,
  type Regex,
  searchFor,
} from './regex.ts';

/** The length is the longest pattern that MongoDB accepts. */
const LIMITS: PatternLimits = { length: 32_768, programSize: 65_536 };
/** The budget of steps that every search has, however short its text. */
const STEPS_MIN = 2_000_000;
/** Caps the extra budget of a large pattern or a long text, together with `STEPS_PER_CHARACTER`. */
const EXTRA_STEPS_MAX = 50_000_000;
const STEPS_PER_CHARACTER = 16;
/** The steps that each yield of a matcher is charged against the budget. */
const STEPS_PER_PIECE = 1_024;

/**
 * A PCRE pattern for the query languages other than SQL. A search is limited by the steps
 * that it takes, not by an estimate of its worst case.
 */
export interface CompiledPattern {
  /** The answer, or the steps of a search that may be long. */
  test(text: string): boolean | Steps<boolean>;
  /**
   * Yields each match: its start, and the texts of its groups, with the whole match first. It yields
   * undefined after each piece of a long search.
   */
  matches(
    text: string,
  ): Generator<{ start: number; groups: (string | undefined)[] } | undefined, void, undefined>;
}

/** A search's budget: enough to run each instruction once at each offset, up to a cap. */
function stepsFor(regex: Regex, { length }: string): number {
  const size = isAutomaton(regex) ? regex.programSize() : regex.program.length;
  return STEPS_MIN + Math.min(size * (length + size), EXTRA_STEPS_MAX + STEPS_PER_CHARACTER * length);
}

/**
 * Undefined when the pattern or its modifiers are invalid. With `isTest`, only `test` may be called.
 * @throws DatabaseError `BadRequest` when the pattern, or later a search, is too costly.
 */
export function compilePattern(
  pattern: string,
  modifiers: string,
  isTest: boolean,
): CompiledPattern | undefined {
  const regex = compileRegex(pattern, modifiers, isTest, LIMITS);
  if (regex === undefined) return undefined;
  const groupCount = groupCountOf(regex);
  const numbers = Array.from({ length: groupCount + 1 }, (_, group) => group);
  /** Starts one budget for all searches in a text, since each of them may read the whole rest of it. */
  const begin = (text: string, groups: number) => {
    const stepsMax = stepsFor(regex, text);
    let pieces = stepsMax / STEPS_PER_PIECE;
    function* run<T>(steps: Steps<T>): Steps<T> {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done) return step.value;
        if (--pieces < 0) throw refusePattern(pattern, 'it takes too long on this text');
        yield;
      }
    }
    return { search: searchFor(regex, text, groups, stepsMax), run };
  };
  return {
    test(text) {
      if (isShort(regex, text)) return regex.test(text);
      const { search, run } = begin(text, 0);
      return run(search.test());
    },
    *matches(text) {
      if (areAllShort(regex, text, groupCount)) {
        for (const matcher = regex.matcher(text); matcher.find();)
          yield { start: matcher.start(), groups: numbers.map((group) => matcher.group(group) ?? undefined) };
        return;
      }
      const { search, run } = begin(text, groupCount);
      for (
        let match = yield* run(search.find(0));
        match;
        match = yield* run(search.find(search.behind(match)))
      ) {
        yield { start: match[0], groups: numbers.map((group) => search.group(group)) };
      }
    },
  };
}
