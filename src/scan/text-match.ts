/**
 * Turns a filter on strings into a test of one value: a regular expression, or a text that must stand at the
 * start, at the end, or anywhere. A value that is not a string never matches, even if the filter is negated.
 */
import type { TextFilter } from '../resource/index.ts';

/** Compiles a regular expression. The matcher belongs to a higher layer, which passes it in. */
export type RegexCompiler = (pattern: string, flags: string) => (text: string) => boolean;

const METHODS = { start: 'startsWith', end: 'endsWith', anywhere: 'includes' } as const;

/** Tests one value. Without `compileRegex`, a regular expression matches every string. */
export function textPredicate(filter: TextFilter, compileRegex?: RegexCompiler): (value: unknown) => boolean {
  if (filter.kind === 'regex') {
    const test = compileRegex?.(filter.pattern, filter.flags);
    return (value) => typeof value === 'string' && test?.(value) !== false;
  }
  const { text, place, isNegated = false } = filter;
  const method = METHODS[place];
  return (value) => typeof value === 'string' && value[method](text) !== isNegated;
}
