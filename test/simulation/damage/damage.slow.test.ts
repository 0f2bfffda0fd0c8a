import { expect, test } from 'vitest';
import { playDamageStory } from './damage-story.ts';
import { DAMAGES } from './file-damage.ts';

/** `ORRERY_DAMAGE_SEEDS=FIRST-LAST` plays other seeds. */
const [FIRST, LAST] = (process.env.ORRERY_DAMAGE_SEEDS ?? '0-59').split('-').map(Number);

async function expectSound(seed: number, changes = {}) {
  const { violations, plot, lines, losses } = await playDamageStory(seed, changes);
  expect(violations, JSON.stringify({ plot, lines, losses }, null, 1)).toEqual([]);
  return { lines, losses };
}

test.each(Object.keys(DAMAGES))('%s alone', async (name) => {
  const seed = Object.keys(DAMAGES).indexOf(name);
  await expectSound(seed, { damages: [name], regions: ['A'], end: 'quiet' });
});

test.each(Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at))('seed %i', (seed) =>
  expectSound(seed),
);
