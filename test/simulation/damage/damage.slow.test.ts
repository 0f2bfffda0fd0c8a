import { expect, test } from 'vitest';
import { playDamageStory } from './damage-story.ts';
import { DAMAGES } from './file-damage.ts';

/** `ORRERY_DAMAGE_SEEDS=FIRST-LAST` plays other seeds. */
const [FIRST, LAST] = (process.env.ORRERY_DAMAGE_SEEDS ?? '0-59').split('-').map(Number);

async function expectSound(seed: number, changes = {}) {
  const story = await playDamageStory(seed, changes);
  const { violations, plot, lines, losses } = story;
  expect(violations, JSON.stringify({ plot, lines, losses }, null, 1)).toEqual([]);
  return story;
}

test.each(Object.keys(DAMAGES))('%s alone', async (name) => {
  const seed = Object.keys(DAMAGES).indexOf(name);
  await expectSound(seed, { damages: [name], regions: ['A'], end: 'quiet' });
});

test.each([
  ['lostLog', 'manifest'],
  ['logMiddle', 'manifest'],
  ['manifest', 'allCheckpoints'],
  ['allTrailers', 'allCheckpoints'],
  ['lostStore', 'allCheckpointEnds'],
])('salvage saves every item after %s and %s, and no later start deletes its files', async (...damages) => {
  for (const seed of [1, 2]) {
    const plot = { damages, regions: ['A'], end: 'stop', checkpointBytes: 16 << 10, interruptsRepair: false };
    const { isAnyLost, losses, paths } = await expectSound(seed, plot);
    expect(isAnyLost, JSON.stringify(losses)).toBe(false);
    if (losses?.length) expect(paths.filter((path) => path.endsWith('.damaged'))).toEqual([]);
  }
});

test('an older copy of all folders of a region is refused', async () => {
  const { losses } = await expectSound(3, {
    damages: ['olderLog', 'olderStore', 'olderCheckpoints'],
    regions: ['A'],
  });
  expect(JSON.stringify(losses)).toContain('a copy from an earlier time');
});

test.each(Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at))('seed %i', (seed) =>
  expectSound(seed),
);
