import { expect, test } from 'vitest';
import { makeProductDeployment } from '../environment/product-deployment.ts';
import { simulate } from '../environment/simulation.ts';
import { writingWhenRefused } from '../faults/refused-writes.ts';
import { SCALES, type Swarm } from '../workloads/swarm.ts';
import { formatExcerpt, parseExcerpt } from './excerpt.ts';
import { shrink } from './shrinking.ts';

const adjust = (swarm: Swarm): Swarm => ({ ...swarm, items: 2, mix: { ...swarm.mix, create: 1 } });

const player = (planted) => (excerpt) =>
  simulate({
    ...{ seed: 0, excerpt, adjust, scale: SCALES.brief },
    makeDeployment: (context) => makeProductDeployment(context, planted),
  });

test('a failing seed shrinks to a few requests, which the printed excerpt replays', async () => {
  const play = player({ wrapRegion: writingWhenRefused });
  const whole = await play({});
  const shrunk = await shrink({ play });
  expect(shrunk.result.violations.map(({ invariant }) => invariant)).toContain(
    'I4 nothing out of thin air, nothing twice',
  );
  expect(shrunk.excerpt.acts.size).toBeLessThan(Math.min(12, whole.acts.length / 10));
  expect(shrunk.result.story().some((line) => line.includes('!!'))).toBe(true);

  const again = await play(parseExcerpt(formatExcerpt(shrunk.excerpt)));
  expect(again.digest).toBe(shrunk.result.digest);
  expect(again.digest).not.toBe(whole.digest);
});

test('a passing seed is not shrunk', async () => {
  expect(await shrink({ play: player({}) })).toBeUndefined();
});
