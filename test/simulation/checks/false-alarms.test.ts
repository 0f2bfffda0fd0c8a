// Rare but legal histories that the checks must accept, each beside a similar one that they must not excuse.
import { expect, test } from 'vitest';
import { hybridTime, VersionVector } from '../../../src/causality/index.ts';
import { LogDamagedError } from '../../../src/log/index.ts';
import { EMPTY_ITEM } from '../../../src/merge/index.ts';
import { DeploymentDriver } from '../environment/deployment-driver.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedNetwork } from '../environment/simulated-network.ts';
import { SimulatedRuntime, START_UNIX_MS } from '../environment/simulated-runtime.ts';
import { Trace } from '../environment/trace.ts';
import { drawSwarm, SCALES } from '../workloads/swarm.ts';
import { Tailers } from '../workloads/tailers.ts';
import { inspectedLog } from './inspected-log.ts';
import { Ledger } from './ledger.ts';
import { Lifetimes } from './lifetimes.ts';
import { Observer } from './observer.ts';
import { Violations } from './violations.ts';

const write = (n: number) => ({
  dot: { origin: 1, n },
  context: new VersionVector([[1, n - 1]]),
  time: hybridTime(START_UNIX_MS + n),
  incarnation: 7,
});
const put = (n: number) => ({ ...write(n), kind: 'put', body: Buffer.from(`{"value":"v${n}"}`) });
const deletion = (n: number) => ({ ...write(n), kind: 'delete', incarnations: [7] });

/** In place of the tailers' random choices: all of them read in B. */
const IN_B = { split: () => IN_B, pick: () => 'B', chance: () => false, integer: () => 1 };

/** The real checks over regions that only have `logs`, with the writes of one item. */
async function scripted(logs: Record<string, object[]>) {
  const random = new SeededRandom(1);
  const runtime = new SimulatedRuntime({ random, trace: new Trace() });
  const swarm = { ...drawSwarm(random, SCALES.small), defaultTtl: undefined, keepsHistory: true };
  const violations = new Violations(() => 0);
  const ledger = new Ledger({ violations, lifetimes: new Lifetimes(swarm), nowMs: () => 0 });
  const deployment = {
    regions: Object.keys(logs),
    open: async (name) => ({
      origin: 9,
      partitionNumbers: () => [0],
      partition: () => ({
        ...inspectedLog('k', logs[name]),
        lookup: () => ({ state: EMPTY_ITEM, visible: logs[name].at(-1) }),
      }),
    }),
    crash: () => undefined,
    async wipe(name) {
      logs[name] = [];
    },
  };
  const world = { runtime, swarm, violations, ledger, deployment };
  const network = new SimulatedNetwork({ runtime, random });
  const driver = new DeploymentDriver({
    ...world,
    network,
    skewMs: [],
    onWiped: (name) => ledger.forget(name),
  });
  for (const name of driver.names) await driver.start(name);
  return { ...world, driver };
}

/** Has the tailers read the pages that `pageOf(mode, number)` gives. Returns a function that judges them. */
async function tail(world, pageOf) {
  const { driver, runtime, violations } = world;
  const changes = async (mode, place = 0) => {
    const items = (pageOf(mode, place) ?? []).map(({ body }) => ({ key: 'k', text: body?.toString() }));
    return { items, place: place + 1, isModified: items.length > 0 };
  };
  const follow = async () => {
    for (const life of driver.open()) {
      life.region.changes = changes;
      await new Observer(world).follow(life);
    }
  };
  const tailers = new Tailers({ ...world, random: IN_B });
  await follow();
  await Promise.all([tailers.catchUp(), runtime.run({ untilMs: 1_000 })]);
  return async () => {
    await follow();
    tailers.judgeEnd();
    return violations.list.map(({ message }) => message).join('\n');
  };
}

test.each([
  { had: [put(1)], verdict: /^$/ },
  { had: [], verdict: /v1 was never told/ },
])(
  'a reader from now may skip only what a crashed region had when it answered (%#)',
  async ({ had, verdict }) => {
    const logs = { A: had, B: [] };
    const world = await scripted(logs);
    const judge = await tail(world, (mode, page) =>
      mode === 'all' ? world.driver.crash('A') : [[put(1)]][page],
    );
    logs.A = [put(1)];
    await world.driver.start('A');
    expect(await judge()).toMatch(verdict);
  },
);

test.each([
  { lost: [deletion(4)], verdict: /^$/ },
  { lost: [], verdict: /k was last told as gone/ },
])(
  'a reader may end on a lost delete, although an earlier delete was kept (%#)',
  async ({ lost, verdict }) => {
    const kept = [put(1), deletion(2), put(3)];
    const world = await scripted({ A: kept, B: [...kept, ...lost] });
    const pages = { latest: [[put(3)]], all: [[...kept, deletion(4)]] };
    const judge = await tail(world, (mode, page) => pages[mode][page]);
    expect(await judge()).toMatch(verdict);
  },
);

test.each([
  { absent: 'A', verdict: /^$/ },
  { absent: 'C', verdict: /v1 is shown after v2/ },
])(
  'a reader may go back for a region that was offline only while it waited (%#)',
  async ({ absent, verdict }) => {
    const world = await scripted({ A: [put(1), put(2)], B: [put(1)], C: [] });
    const listeners = [];
    world.deployment.onChange = (listener) => listeners.push(listener);
    const setOffline = (offline) => {
      world.deployment.isOffline = (name) => name === offline;
      for (const listener of listeners) listener();
    };
    const judge = await tail(world, (_, page) => {
      if (page === 1) {
        setOffline(absent);
        setOffline(undefined);
      }
      return [[put(2)], [put(1)], [put(2)]][page];
    });
    expect(await judge()).toMatch(verdict);
  },
);

test.each([
  { relayed: [], losses: 1 },
  { relayed: [put(1)], losses: 0 },
])(
  'the writes of a removed region count as lost with the only disk that had them (%#)',
  async ({ relayed, losses }) => {
    const { driver, deployment } = await scripted({ A: relayed, B: [put(1)], C: [put(1)] });
    driver.crash('C');
    deployment.regions.pop();
    await driver.wipe('B');
    expect(driver.wipes('C')).toBe(losses);
  },
);

test('a disk is replaced when a planted bit flip hides entries from the observer', async () => {
  const world = await scripted({ A: [put(1)] });
  const { region } = world.driver.life('A');
  const damaged = {
    ...region.partition(0),
    read: () => Promise.reject(new LogDamagedError('a flipped bit')),
  };
  region.partition = () => damaged;
  const observer = new Observer(world);
  await expect(observer.observe()).rejects.toThrow(LogDamagedError);
  world.driver.expectDamage('A');
  await observer.observe();
  expect(world.driver.replaced).toBe(1);
  expect(world.violations.list).toEqual([]);
});
