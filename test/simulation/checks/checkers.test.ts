import { describe, expect, test } from 'vitest';
import { type SimulationOptions, simulate } from '../environment/simulation.ts';
import { MISTAKES, makeToyDeployment, TOY_WORLD } from '../environment/toy-deployment.ts';
import { SCALES } from '../workloads/swarm.ts';

/*
 * Who checks the checkers? A toy store that is known to be right must pass, and every mistake that is
 * planted in it must be found within a few seeds.
 */

/** The toy replicates and promises no level. */
const adjust: SimulationOptions['adjust'] = (swarm) => ({ ...swarm, ...TOY_WORLD });

const scale = SCALES.brief;

const SOUND_SEEDS = 15;
const SEEDS_MAX = 60;

test.each(Array.from({ length: SOUND_SEEDS }, (_, seed) => seed))(
  'the sound toy passes seed %i',
  async (seed) => {
    const result = await simulate({
      seed,
      adjust,
      scale,
      makeDeployment: async (context) => makeToyDeployment(context),
    });
    expect(result.violations).toEqual([]);
  },
);

describe('planted mistakes are found', () => {
  test.each(MISTAKES)('%s', async (mistake) => {
    for (let seed = 0; seed < SEEDS_MAX; seed++) {
      const makeDeployment = async (context: Parameters<typeof makeToyDeployment>[0]) =>
        makeToyDeployment(context, mistake);
      const { violations } = await simulate({ seed, adjust, scale, makeDeployment });
      if (violations.length > 0) return;
    }
    expect.unreachable(`${SEEDS_MAX} seeds did not find it`);
  });
});

test('one seed, one story', async () => {
  const run = (seed: number) =>
    simulate({ seed, adjust, scale, makeDeployment: async (context) => makeToyDeployment(context) });
  const [first, second, other] = [await run(5), await run(5), await run(6)];
  expect(second.digest).toBe(first.digest);
  expect(other.digest).not.toBe(first.digest);
});
