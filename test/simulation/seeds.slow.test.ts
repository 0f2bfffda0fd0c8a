import { expect, test } from 'vitest';
import { runs } from '../kit/properties.ts';
import { makeProductDeployment } from './environment/product-deployment.ts';
import { type SimulationOptions, simulate } from './environment/simulation.ts';
import { SCALES, type Swarm } from './workloads/swarm.ts';

/* Seeds that once found a bug. A seed's history changes with the code, so each bug has its own test too. */

const REGRESSIONS: readonly number[] = [232, 3855, 93122];
/** The same for worlds of full size. CI plays the last quarter, `npm run test:long` all of them. */
const FULL_REGRESSIONS: readonly number[] = [
  119, 140, 314, 705, 88042, 10000746, 10005930, 10007946, 10013566, 10015339, 10019905,
];
/** And for brief ones. */
const BRIEF_REGRESSIONS: readonly number[] = [1375, 3368, 40002277, 40052001, 40109300, 41000102, 60004055];

const play = (options: Pick<SimulationOptions, 'seed' | 'scale' | 'adjust'>) =>
  simulate({ ...options, makeDeployment: makeProductDeployment });

test.each(REGRESSIONS)('every promise holds under faults: seed %i', async (seed) => {
  expect((await play({ seed })).violations).toEqual([]);
});

const fullSeeds = FULL_REGRESSIONS.slice(-runs(FULL_REGRESSIONS.length));

test.each(fullSeeds)('every promise holds under faults: full seed %i', async (seed) => {
  expect((await play({ seed, scale: SCALES.full })).violations).toEqual([]);
});

test.each(BRIEF_REGRESSIONS)('every promise holds under faults: brief seed %i', async (seed) => {
  expect((await play({ seed, scale: SCALES.brief })).violations).toEqual([]);
});

test('a reader of changes may go back for a region that was offline only while it waited', async () => {
  const adjust = (swarm: Swarm): Swarm => ({
    ...swarm,
    account: 'single',
    level: 'Session',
    conflicts: 'lastWriter',
    uniqueValues: 0,
    defaultTtl: undefined,
    items: 2,
    regions: swarm.regions.slice(0, 4),
    partitionKeys: 1,
    withToken: 0,
    withIfMatch: 0,
    ordeal: undefined,
    mix: { create: 0, upsert: 1, replace: 0, patch: 0, delete: 0, read: 0 },
    faults: new Map([
      ['halves', 1_500],
      ['takeOffline', 1_500],
    ]),
    faultMs: 1_500,
  });
  expect((await play({ seed: 366, scale: SCALES.brief, adjust })).violations).toEqual([]);
});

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
