import { expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../../test/kit/region-deployment.ts';
import { rangesOf } from '../../account/index.ts';

const manual = (throughput) => ({ kind: 'manual', throughput });

async function open(options = {}) {
  const world = await RegionDeployment.open({ regions: ['A'], settings: { rateLimit: true }, ...options });
  const { resources } = world.region('A').engine;
  const write = ({ region = 'A', pk = 'p', kb = 0, ...more } = {}) => {
    const body = Buffer.from(JSON.stringify({ id: 'x', pk, text: 'x'.repeat(kb * 1024) }));
    return world.items(region).upsert({ path: PATH, partitionKey: [pk], body, ...more });
  };
  const create = async (database, id, throughput) => {
    await world.until(
      resources.createContainer(database, { id, partitionKey: { paths: ['/pk'] } }, throughput),
    );
    return { database, container: id };
  };
  const scale = (path, offerThroughput) => {
    const { rid } = world.directory.offerFor(resources.containerOf(path).rid);
    return world.until(resources.replaceOffer(rid, { content: { offerThroughput } }));
  };
  /** Starts each operation `perSecond` times a second; returns the RU/s admitted for each. */
  const load = async (seconds, perSecond, ...operations) => {
    const units = operations.map(() => 0);
    const attempt = async (operation, index) => {
      try {
        const { charge } = await operation();
        units[index] += charge;
      } catch (error) {
        if (error.code !== 'TooManyRequests') throw error;
      }
    };
    const running = [];
    for (let step = 0; step < seconds * 10; step++) {
      for (let n = 0; n < perSecond / 10; n++) running.push(...operations.map(attempt));
      await world.run(100);
    }
    await world.until(Promise.all(running));
    expect(world.failures).toEqual([]);
    return units.map((sum) => sum / seconds);
  };
  const set = (setting, isOn) =>
    world.until(world.directory.execute({ kind: 'changeRateLimiting', setting, isOn }));
  return { world, resources, write, create, scale, load, set };
}

const expectNear = (rate, provisioned) => expect(Math.abs(rate / provisioned - 1)).toBeLessThan(0.05);

test.each(['read', 'write', 'mixed sizes', 'query'])(
  'overload admits the budget over 10 s: %s',
  async (kind) => {
    const { world, write, load } = await open();
    await world.until(write());
    let turn = 0;
    const operation = {
      read: () => world.items('A').read({ path: PATH, id: 'x', partitionKey: ['p'] }),
      write,
      'mixed sizes': () => write({ kb: turn++ % 7 === 0 ? 64 : 0 }),
      query: () => world.items('A').query({ path: PATH, spec: { query: 'SELECT * FROM c', parameters: [] } }),
    }[kind];
    const [rate] = await load(10, kind === 'read' ? 1000 : 300, operation);
    expectNear(rate, 400);
  },
);

test('an operation above the budget succeeds, and the retry time covers its debt', async () => {
  const { world, write } = await open();
  await world.until(write({ kb: 1900 }));
  const error = await world.until(write().catch((reason) => reason));
  expect(error.kind).toMatchObject({ status: 429, substatus: 3200 });
  await world.run(error.retryAfterMs - 10);
  expect(await world.refusal(write)).toBe('TooManyRequests');
  await world.run(10);
  expect(await world.refusal(write)).toBeUndefined();
});

test('each region has the whole budget', async () => {
  const { write, load } = await open({ regions: ['A', 'B'], multipleWriteRegions: true });
  for (const rate of await load(2, 100, write, () => write({ region: 'B' }))) expectNear(rate, 400);
});

test("a hot key gets only its range's share, and does not throttle other ranges", async () => {
  const { world, write, create, scale, load } = await open();
  const path = await create('d', 'wide', manual(12_000));
  await scale(path, 1000);
  expectNear((await load(1.9, 200, () => write({ path })))[0] * 1.9, 2 * 500);
  const outcomes = await world.until(Promise.allSettled([...'abcdefgh'].map((pk) => write({ path, pk }))));
  expect(new Set(outcomes.map(({ status }) => status)).size).toBe(2);
});

test("containers share their database's budget; an autoscale container gets its maximum", async () => {
  const { world, resources, write, create, load } = await open();
  await world.until(resources.createDatabase({ id: 's' }, manual(600)));
  const autoscale = { kind: 'autoscale', maxThroughput: 1000 };
  const paths = [await create('s', 'a'), await create('s', 'b'), await create('s', 'c', autoscale)];
  const [a, b, c] = await load(2, 200, ...paths.map((path) => () => write({ path })));
  expectNear(a + b, 600);
  expectNear(c, 1000);
});

test('changes of throughput and of the switch apply at once', async () => {
  const { write, scale, load, set } = await open();
  expectNear((await load(1, 200, write))[0], 400);
  await scale(PATH, 1000);
  expectNear((await load(1, 200, write))[0], 1000);
  await set('rateLimit', false);
  expectNear((await load(1, 200, write))[0], 200 * 9.9);
  await set('rateLimit', true);
  expectNear((await load(1, 200, write))[0], 1000);
});

test('index terms use the budget', async () => {
  const { world, write, load } = await open();
  let [sent, admitted] = [0, 0];
  const wide = async () => {
    const values = Object.fromEntries(Array.from({ length: 50 }, (_, n) => [`v${n}`, sent]));
    sent++;
    const result = await write({ body: Buffer.from(JSON.stringify({ id: 'x', pk: 'p', ...values })) });
    admitted++;
    return result;
  };
  await world.until(wide());
  await load(30, 100, wide);
  expectNear(admitted / 30, 400 / 29.33);
});

test('burst capacity spends unused throughput at up to 3,000 RU/s', async () => {
  const { world, write, load, set } = await open();
  await set('burstCapacity', true);
  await world.until(write());
  await world.run(10_000);
  for (const expected of [3000, 1800, 400]) expectNear((await load(1, 400, write))[0], expected);
});

test('low-priority requests get what high-priority ones leave', async () => {
  const { write, load } = await open();
  const low = () => write({ priority: 'Low' });
  await load(4, 30, low, low, write);
  const [a, b, high] = await load(3, 30, low, low, write);
  expectNear(high, 30 * 9.9);
  expectNear(a + b + high, 400);
});

test.each([
  [{}, 1],
  [{ settings: {} }, 3],
  [{ rangeBytesMax: 30_000 }, 3],
])('after throughput is lowered with %j, %i ranges remain', async (options, count) => {
  const { world, resources, write, create, scale } = await open({ regions: ['A', 'B'], ...options });
  const path = await create('d', 'wide', manual(18_000));
  for (let pk = 0; pk < 30; pk++) await world.until(write({ path, pk, kb: 1 }));
  await scale(path, 400);
  await world.run(15_000);
  expect(rangesOf(resources.containerOf(path))).toHaveLength(count);
  expect((await world.until(world.items('B').scan({ path, order: {} }))).count).toBe(30);
});

test('a scan that has begun waits for the next window', async () => {
  const { world, write } = await open();
  for (const pk of 'ab') await world.until(write({ pk }));
  const scan = (continuation) => world.items('A').scan({ path: PATH, itemCountMax: 1, continuation });
  const { continuation } = await world.until(scan());
  await world.until(write({ kb: 900 }));
  expect(await world.refusal(scan())).toBe('TooManyRequests');
  expect((await world.until(scan(continuation))).count).toBe(1);
});

test('a bucket limits its requests to its part of the throughput, and reserves nothing', async () => {
  const { world, resources, write, create, load } = await open();
  const path = await create('d', 'buckets', manual(1_000));
  const { rid } = world.directory.offerFor(resources.containerOf(path).rid);
  const limit = (throughputBuckets) =>
    world.until(resources.replaceOffer(rid, { content: { offerThroughput: 1_000, throughputBuckets } }));
  const [inBucket, inNone] = [() => write({ path, bucket: 1 }), () => write({ path })];
  await limit([{ id: 1, maxThroughputPercentage: 30 }]);
  expectNear((await load(30, 200, inBucket))[0], 300);
  expectNear((await load(30, 200, inNone))[0], 1_000);
  const [limited, others] = await load(30, 200, inBucket, inNone);
  expectNear(limited + others, 1_000);
  await limit([{ id: 2, maxThroughputPercentage: 50, isDefaultBucket: true }]);
  expectNear((await load(30, 200, inNone))[0], 500);
  expectNear((await load(30, 200, inBucket))[0], 1_000);
});
