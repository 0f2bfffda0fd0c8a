import { expect, test } from 'vitest';
import { SeededRandom } from '../../../test/simulation/environment/seeded-random.ts';
import { SimulatedRuntime } from '../../../test/simulation/environment/simulated-runtime.ts';
import { Trace } from '../../../test/simulation/environment/trace.ts';
import { fairShares } from './share-divider.ts';
import { SharedBudgets } from './shared-budgets.ts';

const SHARDS = [0, 1, 2, 3];
const RATE = 1_000;

/** Four shards that share the database `d`, over links that delay and lose messages. */
function region(seed: number) {
  const random = new SeededRandom(seed);
  const world = new SimulatedRuntime({ random: random.split('runtime'), trace: new Trace() });
  const runtime = world.forRegion('A');
  const containers = SHARDS.map((shard) => ({ rid: `${shard}`, databaseRid: 'd', shards: [shard] }));
  const state = { databases: { d: {} }, containers };
  const links = { loss: 0, delayMsMax: 2, cut: new Set<number>() };
  const arrives = async (...ends: number[]) => {
    await world.sleep(random.between(0, links.delayMsMax), 'link');
    return random.next() >= links.loss && (ends[0] === ends[1] || !ends.some((end) => links.cut.has(end)));
  };
  const shards = SHARDS.map((shard) => {
    const ask = async (other, request) => {
      const answer = (await arrives(shard, other)) ? shards[other].serve(request) : undefined;
      return (await arrives(other, shard)) ? answer : undefined;
    };
    return new SharedBudgets(runtime, { account: { state, offerFor: () => undefined }, shard, ask });
  });
  const budgets = shards.map((shard) => shard.budgetOf('d'));
  for (const budget of budgets)
    budget.provision(runtime.monotonicMs(), { rate: RATE, isEnforced: true, allowsBurst: false });
  for (const shard of shards) shard.start();
  /** Offers each shard its part of the rate, and checks the sum of the shares at every step. */
  const run = async (demand: number[], seconds: number) => {
    let isDone = false;
    const offering = async () => {
      for (let step = 0; step < seconds * 20; step++) {
        const nowMs = runtime.monotonicMs();
        for (const [shard, budget] of budgets.entries())
          if (demand[shard] > 0 && budget.waitMs(nowMs, false) === 0)
            budget.spend(nowMs, (demand[shard] * RATE) / 20, false);
        expect(budgets.reduce((sum, { share }) => sum + share, 0)).toBeLessThan(1.000001);
        await world.sleep(50, 'load');
      }
    };
    const offered = offering().finally(() => {
      isDone = true;
    });
    offered.catch(() => undefined);
    await world.run({ untilMs: 1e9, isDone: () => isDone });
    await offered;
    return budgets.map(({ share }) => Math.round(100 * share));
  };
  return { random, links, run };
}

test('small needs are met, large ones get equal shares, and the remainder is divided', () => {
  const percent = (pool, needs) => fairShares(pool, needs).map((share) => Math.round(100 * share));
  expect(percent(1, [0, 0])).toEqual([50, 50]);
  expect(percent(1, [1, 0])).toEqual([95, 5]);
  expect(percent(1, [0.2, 1, 1])).toEqual([22, 39, 39]);
  expect(percent(0.5, [0.1, 0.3])).toEqual([14, 36]);
});

test.each([1, 2, 3])('seed %i: late and lost messages never let the shares exceed the rate', async (seed) => {
  const { random, links, run } = region(seed);
  Object.assign(links, { loss: 0.1, delayMsMax: 100 * seed });
  for (let round = 0; round < 30; round++)
    await run(
      SHARDS.map(() => random.pick([0, 0.1, 2])),
      3,
    );
  Object.assign(links, { loss: 0, delayMsMax: 2 });
  expect(await run([0, 0, 0, 2], 5)).toEqual([3, 3, 3, 93]);
});

test.each([
  ['the divider', 0, [25, 25, 25, 25]],
  ['the shard with the largest share', 3, [2, 71, 2, 25]],
])(
  'when %s is cut off, shares stay at first, and then none keeps more than its due',
  async (_, cut, later) => {
    const { links, run } = region(1);
    await run([0, 0, 0, 2], 3);
    links.cut.add(cut);
    expect((await run([0, 2, 0, 2], 25))[3]).toBe(93);
    const shares = await run([0, 2, 0, 2], 20);
    for (const shard of SHARDS) expect(Math.abs(shares[shard] - later[shard])).toBeLessThanOrEqual(1);
  },
);
