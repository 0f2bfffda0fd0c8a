/*
 * Property tests draw the same examples each time, so that a test run says something about the change and not
 * about luck. Each test states its full number of examples. `npm test` draws a quarter of them, and
 * `ORRERY_PROPERTY_RUNS=1` all. To look further than that:
 *
 *   ORRERY_PROPERTY_SEED=random ORRERY_PROPERTY_RUNS=100 npx vitest run --project unit src/merge
 */
import * as fc from 'fast-check';

const DEFAULT_SEED = 20_261_123;
const DEFAULT_FACTOR = 0.25;

const seed = process.env.ORRERY_PROPERTY_SEED;
const factor = Number(process.env.ORRERY_PROPERTY_RUNS ?? DEFAULT_FACTOR);

fc.configureGlobal({
  ...(seed === 'random' ? {} : { seed: Number(seed ?? DEFAULT_SEED) }),
  numRuns: runs(100),
});

/** Tests that draw by themselves count their seeds from here; the name of one that fails says its seed. */
const firstSeed =
  seed === 'random' ? Math.floor(Math.random() * 1_000_000_000) : seed === undefined ? 1 : Number(seed);

/** Seeds for such tests: the same as every day, unless others are asked for. */
export function seeds(full: number): number[] {
  return Array.from({ length: runs(full) }, (_, i) => firstSeed + i);
}

/** How many of a test's `full` number of examples this run draws: at least one. */
export function runs(full: number): number {
  return Math.ceil(full * factor);
}
