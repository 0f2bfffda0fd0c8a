import { expect, test } from 'vitest';
import { runs } from '../kit/properties.ts';
import { makeProductDeployment } from './environment/product-deployment.ts';
import { type SimulationOptions, simulate } from './environment/simulation.ts';
import { SCALES, type Swarm } from './workloads/swarm.ts';

const play = (options: Pick<SimulationOptions, 'seed' | 'scale' | 'adjust'>) =>
  simulate({ ...options, makeDeployment: makeProductDeployment });

test('one seed is one story', async () => {
  const run = () => play({ seed: 705, scale: SCALES.full });
  expect((await run()).digest).toBe((await run()).digest);
});

/** Strong, with conditional writes and deletes, while links are cut and write regions are taken offline. */
const failingOver = (swarm: Swarm): Swarm => ({
  ...swarm,
  account: 'strong',
  conflicts: 'lastWriter',
  uniqueValues: 0,
  defaultTtl: undefined,
  leavesLinksCut: false,
  withIfMatch: 0.3,
  faults: new Map([
    ...[...swarm.faults].filter(([fault]) => fault !== 'oldDisk'),
    ['halves', 3_000],
    ['takeOffline', 3_000],
  ]),
});

test('Strong stays linearizable through forced failovers', async () => {
  let fenced = 0;
  for (let seed = 0; seed < 4; seed++) {
    const { violations, counts } = await play({ seed, adjust: failingOver });
    expect(violations, `seed ${seed}`).toEqual([]);
    fenced += counts.get('writes fenced') ?? 0;
  }
  expect(fenced).toBeGreaterThan(0);
});

/** BoundedStaleness with several write regions, whose roles change while regions come and go. */
const changingRoles = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...{ account: 'multi', level: 'BoundedStaleness', withToken: 0, tokens: 'anybody', withLists: 0 },
  faults: new Map([
    ...[...swarm.faults].filter(([fault]) => fault !== 'failOver'),
    ['changeRole', 500],
    ['isolate', 5_000],
    ['addRegion', 8_000],
    ['removeRegion', 8_000],
  ]),
});

test('BoundedStaleness keeps K and loses no write while roles and regions change', async () => {
  let demotions = 0;
  for (let seed = 0; seed < runs(16); seed++) {
    const { violations, counts } = await play({ seed, scale: SCALES.brief, adjust: changingRoles });
    expect.soft(violations, `seed ${seed}`).toEqual([]);
    demotions += counts.get('regions given the role read') ?? 0;
  }
  expect(demotions).toBeGreaterThan(0);
});
