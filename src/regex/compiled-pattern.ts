import { finish } from '../base/index.ts';
import { refusePattern } from './pcre-pattern.ts';
import { checkCost, compileRegex, groupCountOf, isShort, searchFor } from './regex.ts';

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
