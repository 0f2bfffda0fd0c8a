import { expect, onTestFinished, test, vi } from 'vitest';
import { DatabaseError } from '../../../src/errors/index.ts';
import { wrapped } from '../../kit/wrapped.ts';
import { SCALES, type Swarm } from '../workloads/swarm.ts';
import { Tailers } from '../workloads/tailers.ts';
import { makeProductDeployment } from './product-deployment.ts';
import type { RegionUnderTest } from './region-under-test.ts';
import { type MakeDeployment, simulate } from './simulation.ts';

type Call = 'conflicts' | 'settle' | 'find' | 'close';

const SEEDS_READY = Object.assign(new Error('checkpoints are copied'), { name: 'SeedsReadyError' });

/** Two regions without faults, whose writes conflict and stay in the feed until the end. */
const conflicting = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...{ account: 'multi', level: 'Session', conflicts: 'feed', withSettle: 0, withQuery: 0 },
  ...{ regions: swarm.regions.slice(0, 2), requests: 40, partitionKeys: 1, items: 1, thinkMs: 5 },
  ...{ faults: new Map(), strikesMin: 0, ordeal: undefined, hasBank: false, checkpointBytes: 0 },
  mix: { create: 0, upsert: 1, replace: 0, patch: 0, delete: 0, read: 0 },
});

/** Plays a world in which the first `call` is never answered. `answered`: the regions that answer one later. */
async function playUnanswered(call: Call, { reopens }: { reopens: boolean }) {
  let silent: string | undefined;
  const answered = new Set<string>();
  const makeDeployment: MakeDeployment = async (context) => {
    const deployment = await makeProductDeployment(context);
    const open: typeof deployment.open = async (name, machine, onFailed) => {
      const region = await deployment.open(name, machine, onFailed);
      const ask = (argument: string) => {
        if (silent !== undefined) {
          answered.add(name);
          return region[call](argument);
        }
        silent = name;
        if (reopens) machine.soon(() => onFailed(SEEDS_READY));
        return new Promise(() => undefined);
      };
      return wrapped(region, { [call]: ask });
    };
    return wrapped(deployment, { open });
  };
  const { violations } = await simulate({
    seed: 1,
    scale: SCALES.brief,
    adjust: conflicting,
    makeDeployment,
  });
  return { violations, silent, answered };
}

test.each<Call>(['conflicts', 'find'])(
  'a region that reopens during the last call of %s is asked again',
  async (call) => {
    const { violations, silent, answered } = await playUnanswered(call, { reopens: true });
    expect(violations).toEqual([]);
    expect(answered).toContain(silent);
  },
);

test.each<Call>(['settle', 'close'])('a world ends although a region reopens during %s', async (call) => {
  const { violations, silent } = await playUnanswered(call, { reopens: true });
  expect(violations).toEqual([]);
  expect(silent).toBeDefined();
});

test('a running region that never answers is a standstill, reported with its phase', async () => {
  const { violations } = await playUnanswered('settle', { reopens: false });
  expect(violations.map(({ message }) => message)).toEqual([
    expect.stringMatching(/^a standstill in the healing, which began at \d+ ms$/),
  ]);
});

test.each([
  { refusals: 1, violated: [] },
  { refusals: Number.POSITIVE_INFINITY, violated: ['I20 siblings and marks go away'] },
])('$refusals refusals to delete a conflict violate $violated', async ({ refusals, violated }) => {
  let refused = 0;
  const wrapRegion = (region: RegionUnderTest) =>
    wrapped(region, {
      async settle(id) {
        if (refused === refusals) return region.settle(id);
        refused += 1;
        throw new DatabaseError('ServiceUnavailable', 'The region is copying a seed.');
      },
    });
  const makeDeployment: MakeDeployment = (context) => makeProductDeployment(context, { wrapRegion });
  const { violations } = await simulate({
    seed: 1,
    scale: SCALES.brief,
    adjust: conflicting,
    makeDeployment,
  });
  expect([...new Set(violations.map(({ invariant }) => invariant))]).toEqual(violated);
  expect(refused).toBeGreaterThan(0);
});

test('the pause of a change feed reader does not count as healing time', async () => {
  const makeDeployment: MakeDeployment = (context) => {
    const pausing = vi.spyOn(Tailers.prototype, 'run');
    pausing.mockImplementation(() => context.runtime.sleep(90_000, 'tail'));
    onTestFinished(() => pausing.mockRestore());
    return makeProductDeployment(context);
  };
  const result = await simulate({ seed: 1, scale: SCALES.brief, adjust: conflicting, makeDeployment });
  expect(result.violations).toEqual([]);
  expect(result.simulatedMs).toBeGreaterThan(90_000);
});
