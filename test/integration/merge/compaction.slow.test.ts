import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

const ITEM = { path: PATH, partitionKey: ['p'], id: 'i' };
/** A history is full after 32 updates with this operand. */
const LARGE = 'x'.repeat(1 << 20);
const ROUNDS = 36;

let deployment: RegionDeployment;

afterEach(async () => {
  expect(deployment.failures).toEqual([]);
  await deployment.close();
});

async function begin(container = {}) {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, container });
  await deployment.until(deployment.write('A', 'i', { list: [], pad: [0], n: 0 }));
  await deployment.run(3_000);
  for (const name of deployment.names) deployment.isolate(name);
}

async function append(name: string, count: number, pad = LARGE): Promise<string[]> {
  const elements = Array.from({ length: count }, () => `${name} ${deployment.random.next()}`);
  for (const value of elements) {
    const operations = [
      { op: 'set', path: '/value/pad/0', value: pad },
      { op: 'set', path: '/value/pad/0', value: 0 },
      { op: 'add', path: '/value/list/-', value },
      { op: 'incr', path: '/value/n', value: 1 },
    ];
    await deployment.until(deployment.items(name).patch(ITEM, Buffer.from(JSON.stringify({ operations }))));
    await deployment.run(pad === LARGE ? 600 : 5);
  }
  return elements;
}

const partitionOf = (name: string) => deployment.region(name).status().partitions[0];

/** Every region shows the same item, which has each list's elements once and in their order. */
async function expectAll(...lists: string[][]) {
  await deployment.run(30_000);
  const values = await deployment.until(
    Promise.all(deployment.names.map((name) => deployment.read(name, 'i'))),
  );
  const [value] = values;
  expect(values).toEqual([value, value, value]);
  for (const list of lists) expect(value.list.filter((one) => list.includes(one))).toEqual(list);
  expect([value.n, value.list.length]).toEqual([lists.flat().length, lists.flat().length]);
  return value;
}

test('a full history is compacted, and the updates of another region still apply', async () => {
  await begin();
  const lists = [await append('A', ROUNDS), await append('B', 3, '')];
  const writes = partitionOf('A').lsn;
  expect(writes, 'the create, the updates and one compaction').toBe(1 + ROUNDS + 1);
  deployment.heal();
  await expectAll(...lists);
});

test.each([
  ['ABC', {}],
  ['CA', { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/code'] }] } }],
])('regions %s all compact behind a cut, go on writing, and lose no update', async (names, container) => {
  await begin(container);
  const lists: string[][] = [];
  for (const name of names) lists.push(await append(name, ROUNDS));
  deployment.heal();
  for (let round = 0; round < 100; round++) for (const name of names) lists.push(await append(name, 1, ''));
  await expectAll(...lists);
});

test.each(['before', 'after'])(
  'a replace %s the compaction of another region loses nothing',
  async (when) => {
    await begin();
    const replace = () =>
      deployment.until(deployment.write('C', 'i', { list: [], pad: [0], n: 0, plan: 'gold' }));
    if (when === 'before') await replace();
    const list = await append('B', ROUNDS);
    if (when === 'after') await replace();
    deployment.heal();
    expect(await expectAll(list)).toMatchObject({ plan: 'gold' });
  },
);

test('two regions that each create the item and compact it lose no update', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  for (const name of deployment.names) deployment.isolate(name);
  const lists: string[][] = [];
  for (const name of 'AB') {
    await deployment.until(deployment.write(name, 'i', { list: [], pad: [0], n: 0 }));
    lists.push(await append(name, ROUNDS));
  }
  deployment.heal();
  await expectAll(...lists);
});
