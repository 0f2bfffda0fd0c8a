import { expect, test, vi } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
import { changeAny, INDEX_PATH, indexBody, rowsOf } from '../../kit/secondary-index.ts';

vi.setConfig({ testTimeout: 120_000 });
const SOURCE = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 }, defaultTtl: -1 };

async function open(options = {}) {
  const regions = await RegionDeployment.open({ container: SOURCE, ...options });
  const resources = (name = regions.directory.state.regions[0].name) => regions.region(name).engine.resources;
  const create = (body = indexBody()) => regions.until(resources().createContainer('d', body, undefined));
  const put = (item, path = PATH) =>
    regions.until(
      regions.items('A').upsert({ path, partitionKey: undefined, body: Buffer.from(JSON.stringify(item)) }),
    );
  const shown = () => resources().readContainer(INDEX_PATH).globalSecondaryIndexDefinition;
  const expectInStep = async () => {
    for (const name of regions.names) {
      const { actual, expected } = await regions.until(rowsOf(regions.items(name)));
      expect(actual, name).toEqual(expected);
    }
    expect(regions.failures).toEqual([]);
  };
  return { regions, resources, create, put, shown, expectInStep };
}

test('an index is built online, and follows moves, deletes and expiry without reading every item', async () => {
  const { regions, resources, create, put, shown, expectInStep } = await open();
  for (let n = 0; n < 230; n++) await put({ id: `${n % 115}`, pk: `p${n % 2}`, g: n % 7, n, other: 1 });
  await create();
  expect(shown()).toMatchObject({ status: 'Initializing', progressPercent: 0 });
  await regions.run(8_000);
  expect(shown()).toMatchObject({ status: 'Active', progressPercent: 100, lagSeconds: 0 });
  expect(resources().readContainer(PATH).materializedViews).toMatchObject([{ id: 'i' }]);
  await expectInStep();
  const scan = vi.spyOn(regions.items('A'), 'scan');
  await put({ id: '0', pk: 'p0', g: 'moved', n: 1 });
  await put({ id: 'brief', pk: 'p0', g: 1, ttl: 3 });
  await put({ id: 'long key', pk: 'p1', g: 'x'.repeat(3_000) });
  await regions.until(regions.items('A').delete({ path: PATH, id: '2', partitionKey: ['p0'] }));
  await regions.run(2_500);
  await regions.until(regions.items('A').deletePartitionKey({ path: PATH, partitionKey: ['p1'] }));
  await regions.run(8_000);
  await expectInStep();
  expect(scan.mock.calls.filter(([{ order }]) => order !== undefined)).toEqual([]);
  const { examinedCount } = await scan.mock.results[0].value;
  expect(examinedCount).toBeLessThan(5);
  await regions.close();
});

test('an index is read-only, and its definition is checked and fixed', async () => {
  const { regions, resources, create, put } = await open();
  const queries = [
    'c.g AS h FROM c',
    'c.g FROM c WHERE c.n = 1',
    'UPPER(c.g) FROM c',
    'VALUE c.g FROM c',
    'x',
  ];
  for (const query of queries)
    await expect(create(indexBody(`SELECT ${query}`))).rejects.toMatchObject({ code: 'BadRequest' });
  await expect(create(indexBody(undefined, { defaultTtl: 5 }))).rejects.toThrow('defaultTtl');
  const lost = { materializedViewDefinition: { sourceCollectionId: 'none', definition: 'SELECT * FROM c' } };
  await expect(create(indexBody(undefined, lost))).rejects.toThrow('does not exist');
  const created = await create(indexBody('select * from ROOT'));
  await expect(put({ id: 'a', g: 1 }, INDEX_PATH)).rejects.toMatchObject({ code: 'Forbidden' });
  // Gremlin writes in this way.
  const row = { path: INDEX_PATH, partitionKey: [1], id: 'a' };
  const change = { kind: 'put', body: Buffer.from('{"id":"a","g":1}') };
  await expect(regions.until(regions.items('A').modify(row, () => change))).rejects.toThrow('read-only');
  const replace = (path, body) => regions.until(resources().replaceContainer(path, body));
  await replace(INDEX_PATH, created);
  await replace(PATH, SOURCE);
  await expect(replace(INDEX_PATH, indexBody())).rejects.toThrow('cannot be changed');
  await expect(regions.until(resources().deleteContainer(PATH))).rejects.toThrow('indexes first: i');
  await regions.until(resources().deleteContainer(INDEX_PATH));
  await regions.until(resources().deleteContainer(PATH));
  await regions.run(2_000);
  expect(regions.failures).toEqual([]);
  await regions.close();
});

test('keys count as numbers however they are spelled', async () => {
  const { regions, create, expectInStep } = await open();
  const numbers = ['1.0', '1E3', '0.10000000000000001', '1234567890123456789', '9007199254740992'];
  const write = (id, pk, g) => {
    const body = Buffer.from(`{"id":"${id}","pk":${pk},"g":${g}}`);
    return regions.until(regions.items('A').upsert({ path: PATH, partitionKey: undefined, body }));
  };
  for (const number of numbers) await write('before', number, 1);
  await create();
  await regions.run(3_000);
  for (const number of numbers) await write(number, '"p"', number);
  await regions.run(3_000);
  await expectInStep();
  await regions.close();
});

test('the lag grows while the builder is down, and not while it is idle', async () => {
  const { regions, resources, create, shown } = await open();
  await create();
  await regions.run(50_000);
  expect(shown().lagSeconds).toBe(0);
  regions.crash('A');
  await regions.run(45_000);
  const { lagSeconds } = resources('B').readContainer(INDEX_PATH).globalSecondaryIndexDefinition;
  expect(lagSeconds).toBeGreaterThanOrEqual(45);
  await regions.start('A');
  await regions.run(10_000);
  expect(shown().lagSeconds).toBe(0);
  await regions.close();
});

test.each([
  { isolated: 'A', multipleWriteRegions: true, lagging: 'ABC' },
  { isolated: 'C', multipleWriteRegions: true, lagging: 'ABC' },
  { isolated: 'A', multipleWriteRegions: false, lagging: 'BC' },
  { isolated: 'C', multipleWriteRegions: false, lagging: 'C' },
  { isolated: 'B', topology: { kind: 'star', hub: 'B' }, lagging: 'ABC' },
])('the lag includes a cut between regions: %j', async ({ isolated, lagging, ...options }) => {
  const { regions, resources, create } = await open(options);
  const lagIn = (name) => resources(name).readContainer(INDEX_PATH).materializedViewDefinition.lagSeconds;
  await create();
  await regions.run(5_000);
  regions.isolate(isolated);
  await regions.run(15_000);
  for (const name of regions.names)
    expect(lagging.includes(name) ? [15, 16] : [0], name).toContain(lagIn(name));
  regions.heal();
  await regions.run(8_000);
  expect(regions.names.map(lagIn)).toEqual([0, 0, 0]);
  await regions.close();
});

test('rows expire with their items while a region is offline and the builder is cut off', async () => {
  const { regions, resources, create, put } = await open({ multipleWriteRegions: true });
  const setTtl = (defaultTtl) => regions.until(resources().replaceContainer(PATH, { ...SOURCE, defaultTtl }));
  const expectRows = async (afterMs, count) => {
    await regions.run(afterMs);
    const { actual, expected } = await regions.until(rowsOf(regions.items('B')));
    expect([actual, actual.length]).toEqual([expected, count]);
  };
  await setTtl(undefined);
  await create(indexBody('SELECT c.g, c.ttl FROM c'));
  regions.crash('C');
  await regions.until(regions.changes.takeOffline('C'));
  for (const [id, ttl] of [['plain'], ['renewed'], ['brief', 1], ['lasting', -1]])
    await put({ id, pk: 'p', g: 1, ttl });
  await expectRows(4_000, 4);
  await setTtl(10);
  await put({ id: 'renewed', pk: 'p', g: 1 });
  await expectRows(4_000, 3);
  const { rows } = await regions.until(regions.items('B').scan({ path: INDEX_PATH }));
  const names = new Set(rows.flatMap((row) => Object.keys(JSON.parse(row.toString()))));
  expect([...names].sort().join()).toBe('_attachments,_etag,_id,_rid,_self,_sourceKey,_ts,g,id,ttl');
  regions.isolate('A');
  await expectRows(3_500, 2);
  await expectRows(4_000, 1);
  regions.heal();
  await setTtl(undefined);
  await expectRows(8_000, 4);
  await regions.close();
});

const SEEDS = Array.from({ length: Number(process.env.ORRERY_INDEX_SEEDS ?? 4) }, (_, at) => at + 1);

test.each(SEEDS)('seed %i: an index converges after cuts, crashes, splits and failovers', async (seed) => {
  const multipleWriteRegions = seed % 2 === 0;
  const { regions, create, shown, expectInStep } = await open({
    seed,
    multipleWriteRegions,
    link: { jitterMs: 15 },
  });
  const random = regions.random.split('story');
  const first = () => regions.directory.state.regions[0].name;
  const work = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) {
      const name = multipleWriteRegions ? random.pick(regions.names) : first();
      if (regions.isUp(name)) changeAny(regions.items(name), random).catch(() => undefined);
      await regions.run(100);
    }
  };
  await work(3_000);
  await create();
  for (const { rid } of Object.values(regions.directory.state.containers)) {
    await work(1_500);
    await regions.until(regions.directory.execute({ kind: 'beginSplit', containerRid: rid, rangeId: '0' }));
  }
  for (let round = 0; round < 3; round++) {
    const name = round === 1 ? random.pick(regions.names) : first();
    regions.isolate(name);
    await work(2_500);
    if (round < 2) regions.crash(name);
    else await regions.until(regions.changes.takeOffline(name));
    await work(2_500);
    if (round < 2) await regions.start(name);
    regions.heal();
    if (round === 2) await regions.until(regions.changes.bringOnline(name));
    await work(2_500);
  }
  await regions.run(20_000);
  await expectInStep();
  expect(shown()).toMatchObject({ status: 'Active', progressPercent: 100, lagSeconds: 0 });
  await regions.close();
});
