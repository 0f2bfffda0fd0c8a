/**
 * The unit, end-to-end, conformance and simulation suites have two tiers. A file named `*.slow.test.ts` is in
 * the slow tier (`npm run test:slow`), any other in the quick tier (`npm test`). Without TEST_TIER, both run.
 */
const tier = process.env.TEST_TIER;
if (tier !== undefined && tier !== 'quick' && tier !== 'slow')
  throw new Error(`TEST_TIER must be quick or slow, not '${tier}'`);

/** The files of a Vitest project that belong to the current tier. */
export function tiered(include: string[], exclude: string[] = []) {
  if (tier === 'quick') return { include, exclude: [...exclude, '**/*.slow.test.ts'] };
  if (tier === 'slow') return { include, exclude: [...exclude, '**/!(*.slow).test.ts'] };
  return { include, exclude };
}

/** The files of a project that repeats other projects' tests in another setting, and is slow as a whole. */
export function slowTierOnly(include: string[], exclude: string[] = []) {
  return { include: tier === 'quick' ? [] : include, exclude };
}
