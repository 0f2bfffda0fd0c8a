/**
 * The regular expressions in a scan's filter. The API that sent the filter tests the returned items again, so
 * the filter may let too many through, but never too few.
 */
import { DatabaseError } from '../../errors/index.ts';
import { type CompiledPattern, compilePattern } from '../../regex/index.ts';
import type { RegexCompiler } from '../../scan/index.ts';

/** A scan cannot yield within a test, so it leaves a longer search to the API. */
const PIECES_MAX = 8;

function mayMatch(pattern: CompiledPattern, text: string): boolean {
  const search = pattern.test(text);
  if (typeof search === 'boolean') return search;
  for (let pieces = 0; pieces < PIECES_MAX; pieces++) {
    const step = search.next();
    if (step.done) return step.value;
  }
  return true;
}

/**
 * Compiles on first use. If the pattern is rejected, every string matches, so that the API reports the error.
 */
export const compileRegex: RegexCompiler = (source, flags) => {
  let pattern: CompiledPattern | undefined;
  let isRefused = false;
  return (text) => {
    if (isRefused) return true;
    try {
      pattern ??= compilePattern(source, flags, true);
      if (pattern !== undefined) return mayMatch(pattern, text);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
    }
    isRefused = true;
    return true;
  };
};
