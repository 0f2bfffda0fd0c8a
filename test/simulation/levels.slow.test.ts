import { describe, expect, test } from 'vitest';
import type { AccountState } from '../../src/account/index.ts';
import { DatabaseError } from '../../src/errors/index.ts';
import {
  linearizabilityViolation,
  type RegisterOperation,
  stalenessViolation,
} from '../checkers/register-history.ts';
import { runs } from '../kit/properties.ts';
import { RegionDeployment } from '../kit/region-deployment.ts';
import { expectRefusal, haunt } from '../kit/troubles.ts';
import type { SeededRandom } from './environment/seeded-random.ts';

/** Registers read and written in all regions while links, machines and clocks fail; judged by their level. */

const TIMEOUT_MS = 9_000;
const KEYS = ['x', 'y'];

interface Story {
  readonly seed: number;
  readonly consistency: AccountState['consistency'];
  /** Default: two to five, by the seed. */
  readonly regionCount?: number;
  readonly multipleWriteRegions?: boolean;
  /** Regions are also given up, come back, and write in turn. */
  readonly isMoving?: boolean;
}

async function live({
  seed,
  consistency,
  regionCount = 2 + (seed % 4),
  multipleWriteRegions = false,
  isMoving = false,
}: Story): Promise<RegisterOperation[]> {
  const regions = ['A', 'B', 'C', 'D', 'E'].slice(0, regionCount);
  const link = { delayMs: 5 + (seed % 7) * 20, jitterMs: (seed % 3) * 30 };
  const deployment = await RegionDeployment.open({ seed, regions, consistency, multipleWriteRegions, link });
  const { runtime, random } = deployment;
  const history: RegisterOperation[] = [];
  const endMs = runtime.elapsedMs + 40_000;
  const think = (chance: SeededRandom, meanMs: number) =>
    runtime.sleep(-Math.log(1 - chance.next()) * meanMs, 'think');
  let values = 0;

  async function perform(operation: RegisterOperation): Promise<void> {
    const { region, key, kind } = operation;
    history.push(operation);
    const machine = deployment.machine(region);
    const done = new Promise<void>((resolve) => {
      machine.schedule(0, 'request', () => {
        const work =
          kind === 'read' ? deployment.read(region, key) : deployment.write(region, key, operation.value);
        work.then(
          (value) => {
            if (kind === 'read') operation.value = value as number | undefined;
            operation.endMs = runtime.elapsedMs;
            resolve();
          },
          (error: unknown) => {
            if (!(error instanceof DatabaseError)) deployment.failures.push(error);
            // Only a time-out leaves open whether a write took effect.
            else if (kind === 'read' || error.code !== 'RequestTimeout') operation.isVoid = true;
            resolve();
          },
        );
      });
    });
    await Promise.race([done, runtime.sleep(TIMEOUT_MS, 'patience')]);
    if (kind === 'read' && !Number.isFinite(operation.endMs)) operation.isVoid = true;
  }

  async function client(home: string, kind: 'read' | 'write', key: string): Promise<void> {
    const chance = random.split(`${home} ${kind} ${key}`);
    while (runtime.elapsedMs < endMs) {
      await think(chance, kind === 'read' ? 60 : 150);
      // Now and then a client has not heard yet that another region writes.
      const isOutdated = isMoving && chance.chance(0.2);
      const follows = kind === 'write' && !multipleWriteRegions && !isOutdated;
      const region = follows ? (deployment.names[0] ?? '') : home;
      if (!deployment.isUp(region)) continue;
      const startMs = runtime.elapsedMs;
      const value = kind === 'write' ? ++values : undefined;
      const endless = Number.POSITIVE_INFINITY;
      await perform({ key, kind, region, startMs, endMs: endless, value, isVoid: false });
    }
  }

  const writers = multipleWriteRegions ? regions : regions.slice(0, 1);
  const clients = KEYS.flatMap((key, place) => [
    client(writers[place % writers.length] ?? '', 'write', key),
    // Two writers of one register, where no order of values is looked at.
    ...(consistency.level === 'Strong' ? [client(regions[0] ?? '', 'write', `${key}`)] : []),
    ...regions.map((region) => client(region, 'read', key)),
  ]);
  const troubles = [haunt(deployment, endMs), ...(isMoving ? [move(deployment, endMs)] : [])];
  await deployment.until(Promise.all([...clients, ...troubles]));
  deployment.heal();
  await deployment.close();
  expect(deployment.failures).toEqual([]);
  return history;
}

/** The write region moves by hand or by force, and other regions are given up for a while. */
async function move(deployment: RegionDeployment, endMs: number): Promise<void> {
  const { runtime, changes } = deployment;
  const chance = deployment.random.split('move');
  // Those that cannot be reached are no surprise.
  const attempt = (change: Promise<unknown>) => change.catch((error: unknown) => expectRefusal(error));
  while (runtime.elapsedMs < endMs) {
    await runtime.sleep(chance.between(200, 6_000), 'stay');
    const [one = ''] = chance.shuffled(deployment.names);
    if (chance.chance(0.5)) await attempt(changes.failOver(one));
    else await attempt(changes.takeOffline(chance.chance(0.5) ? (deployment.names[0] ?? '') : one));
    await runtime.sleep(chance.between(100, 6_000), 'away');
    const away = deployment.directory.state.regions.filter(({ phase }) => phase === 'offline');
    for (const { name } of away) if (chance.chance(0.7)) await attempt(changes.bringOnline(name));
  }
}

const seeds = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const answered = (history: readonly RegisterOperation[], kind: 'read' | 'write') =>
  history.filter((one) => one.kind === kind && !one.isVoid && Number.isFinite(one.endMs)).length;

/** Four seeds cover every number of regions from two to five. */
const SEEDS = Math.max(4, runs(12));

describe('Strong', () => {
  const consistency = { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 } as const;

  const stories = [
    ...seeds(SEEDS).map((seed) => ({ seed, regionCount: 2 + (seed % 4) })),
    ...seeds(runs(3)).map((seed) => ({ seed, regionCount: 1 })),
  ];

  test.each(stories)('seed $seed with $regionCount of the regions is linearizable', async (story) => {
    const history = await live({ ...story, consistency });
    expect(answered(history, 'read')).toBeGreaterThan(50);
    expect(answered(history, 'write')).toBeGreaterThan(5);
    expect(linearizabilityViolation(history)).toBeUndefined();
  });
});

describe('Strong, while the write region moves', () => {
  const consistency = { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 } as const;

  test.each(seeds(SEEDS))('seed %i is linearizable', async (seed) => {
    const history = await live({ seed, consistency, isMoving: true });
    expect(answered(history, 'read')).toBeGreaterThan(20);
    expect(answered(history, 'write')).toBeGreaterThan(5);
    expect(linearizabilityViolation(history)).toBeUndefined();
  });
});

describe.each([false, true])('BoundedStaleness, several write regions: %s', (multipleWriteRegions) => {
  test.each(seeds(SEEDS))('seed %i shows nothing too old', async (seed) => {
    const bound = {
      operations: [3, 10, 1_000][seed % 3] ?? 3,
      ms: [3_000, 6_000, 60_000][seed % 2] ?? 3_000,
    };
    const history = await live({
      seed,
      multipleWriteRegions,
      consistency: {
        level: 'BoundedStaleness',
        stalenessOperations: bound.operations,
        stalenessSeconds: bound.ms / 1000,
      },
    });
    expect(answered(history, 'read')).toBeGreaterThan(50);
    expect(answered(history, 'write')).toBeGreaterThan(3);
    expect(stalenessViolation(history, bound)).toBeUndefined();
  });
});
