import { lazyPackage } from './lazy-package.ts';

const levenshtein = lazyPackage<typeof import('fastest-levenshtein')>('fastest-levenshtein');

/** The name that `given` is likely a misspelling of; undefined if none is close. Letter case is ignored. */
export function nearestName(given: string, names: readonly string[]): string | undefined {
  let best: string | undefined;
  let distanceMax = given.length < 6 ? 1 : 2;
  for (const name of names) {
    const distance = levenshtein().distance(given.toLowerCase(), name.toLowerCase());
    if (distance <= distanceMax) [best, distanceMax] = [name, distance - 1];
  }
  return best;
}
