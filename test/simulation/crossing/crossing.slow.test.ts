import { expect, test } from 'vitest';
import { drawsHomes, playCrossing, SEEDS_IN_GROUP } from './crossing.ts';

const {
  ORRERY_CROSSING_SEEDS = `1-${2 * SEEDS_IN_GROUP}`,
  ORRERY_CROSSING_FEATURES,
  ORRERY_SIM_LOG,
} = process.env;
const [first, last = first] = ORRERY_CROSSING_SEEDS.split('-').map(Number);

test.each(Array.from({ length: last - first + 1 }, (_, at) => first + at))(
  'every write is visible, overwritten or reported as lost, seed %i',
  async (seed) => {
    const { violations, story } = await playCrossing(
      seed,
      ORRERY_CROSSING_FEATURES?.split(','),
      drawsHomes(seed),
    );
    if (ORRERY_SIM_LOG) process.stderr.write(`seed ${seed}\n${story.join('\n')}\n`);
    expect(violations).toEqual([]);
  },
);
