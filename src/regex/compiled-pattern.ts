import type { Steps } from '../base/index.ts';
import { refusePattern } from './pcre-pattern.ts';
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

/** MongoDB takes patterns of this length. */
const LIMITS: PatternLimits = { length: 32_768, programSize: 65_536 };
/** Steps that any text may take. */
const STEPS_MIN = 2_000_000;
/** Further steps of a large pattern or a long text, up to this many and some for each character. */
const EXTRA_STEPS_MAX = 50_000_000;
const STEPS_PER_CHARACTER = 16;
/** A piece of a search is about this many steps. */
const STEPS_PER_PIECE = 1_024;

/** A PCRE pattern for the other query languages. A search is bounded by the work that it really does. */
export interface CompiledPattern {
  test(text: string): boolean;
  /** Each match in turn: where it starts, and its groups, the whole match first. */
  matches(text: string): Generator<{ start: number; groups: (string | undefined)[] }>;
}

/** Enough to try each instruction at each place once. Only what repeats that work runs out of steps. */
function stepsFor(regex: Regex, { length }: string): number {
  const size = isAutomaton(regex) ? regex.programSize() : regex.program.length;
  return STEPS_MIN + Math.min(size * (length + size), EXTRA_STEPS_MAX + STEPS_PER_CHARACTER * length);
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
  const regex = compileRegex(pattern, modifiers, isTest, LIMITS);
  if (regex === undefined) return undefined;
  const groupCount = groupCountOf(regex);
  const numbers = Array.from({ length: groupCount + 1 }, (_, group) => group);
  /** Each match may look at the whole rest of the text, so the limit covers all searches in it together. */
  const begin = (text: string, groups: number) => {
    const stepsMax = stepsFor(regex, text);
    let pieces = stepsMax / STEPS_PER_PIECE;
    const run = <T>(steps: Steps<T>): T => {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done) return step.value;
        if (--pieces < 0) throw refusePattern(pattern, 'it takes too long on this text');
      }
    };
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
        for (const matcher = regex.matcher(text); matcher.find(); )
          yield { start: matcher.start(), groups: numbers.map((group) => matcher.group(group) ?? undefined) };
        return;
      }
      const { search, run } = begin(text, groupCount);
      for (let match = run(search.find(0)); match; match = run(search.find(search.behind(match)))) {
        yield { start: match[0], groups: numbers.map((group) => search.group(group)) };
      }
    },
  };
}
