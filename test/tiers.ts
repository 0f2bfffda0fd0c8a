/**
 * The unit, end-to-end, conformance and simulation suites have two tiers. A file named `*.slow.test.ts` is in
 * the slow tier (`npm test slow`), any other in the quick tier (`npm test`). Without TEST_TIER, both run.
 * `TEST_TIER=full` selects the slow files that the gate leaves to `.ci/full`.
 */
import { GATE_FILES } from './gate.mjs';

const QUICK_FILES = '**/!(*.slow).test.ts';
const IN_GATE = Object.values(GATE_FILES)
  .flat()
  .map((start) => (start.endsWith('/') ? `${start}**` : `${start}*`));
const LEFT_OUT = { quick: ['**/*.slow.test.ts'], slow: [QUICK_FILES], full: [QUICK_FILES, ...IN_GATE] };

const tier = process.env.TEST_TIER;
if (tier !== undefined && !Object.hasOwn(LEFT_OUT, tier))
  throw new Error(`TEST_TIER must be quick, slow or full, not '${tier}'`);

/** The files of a Vitest project that belong to the current tier. */
export function tiered(include: string[], exclude: string[] = []) {
  return { include, exclude: [...exclude, ...(LEFT_OUT[tier] ?? [])] };
}

/** The files of a project that repeats other projects' tests in another setting, and is slow as a whole. */
export function slowTierOnly(include: string[], exclude: string[] = []) {
  return { include: tier === 'quick' ? [] : include, exclude };
}
