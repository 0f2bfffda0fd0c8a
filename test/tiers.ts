/**
 * The unit, end-to-end, conformance and simulation suites have two tiers. `npm test` runs the quick one and
 * `npm run test:slow` the other. Without TEST_TIER, a suite runs all of its files.
 */
import { existsSync } from 'node:fs';

/** The files of a Vitest project. `slow` lists paths or patterns within `all`, from the folder `root`. */
export function tiered(root: URL, all: string[], slow: string[], exclude: string[] = []) {
  const missing = slow.filter((path) => !existsSync(new URL(path.replace(/\*.*/, ''), root)));
  if (missing.length > 0) throw new Error(`These slow tests do not exist: ${missing.join(', ')}`);
  const tier = process.env.TEST_TIER;
  if (tier === undefined) return { include: all, exclude };
  if (tier === 'quick') return { include: all, exclude: [...exclude, ...slow] };
  if (tier === 'slow') return { include: slow, exclude };
  throw new Error(`TEST_TIER must be quick or slow, not '${tier}'`);
}
