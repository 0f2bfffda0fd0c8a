import { createHash } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { compileIndexingPolicy } from '../../../src/index/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { normalizeContainer } from '../../../src/resource/index.ts';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';
import { watchBuilding } from '../../kit/watched-building.ts';
import { SimulatedDisk } from '../../simulation/environment/simulated-disk.ts';

const KEY = { path: PATH, partitionKey: ['p'] };
let deployment: RegionDeployment;
let disks: Record<string, SimulatedDisk>;

async function open(options: RegionDeploymentOptions, storage = {}) {
  disks = {};
  deployment = await RegionDeployment.open({
    regions: ['A', 'B'],
    ...options,
    interpose: (own, region, machine) => {
      disks[region] ??= new SimulatedDisk({ random: () => 0.5 });
      const blobs = createFileBlobStore(disks[region].mount(machine), 'checkpoints');
      return { ...own, storage: { blobs, checkpointBytes: 1, ...storage } };
    },
  });
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

const write = (region, id, value) => deployment.until(deployment.write(region, id, value));
const trimmed = (region) => deployment.region(region).status().partitions[0]?.trimmed;

/** Lets time pass, with enough writes for two rounds of checkpoints. */
async function churn() {
  const [region] = deployment.names;
  for (let round = 0; round < 3; round++) {
    for (let n = 0; n < 6; n++) await write(region, 'filler', n);
    await deployment.run(2_000);
  }
}

async function changes(region, mode, start, itemCountMax = 100) {
  const { rows, etag } = await deployment.until(
    deployment.items(region).changes({ path: PATH, mode, start, itemCountMax }),
  );
  return { rows: rows.map((row) => JSON.parse(String(row))), next: { kind: 'etag', etag } };
}

test('all versions stay for their retention, and a later delete still names its partition key', async () => {
  await open({ container: { changeFeedPolicy: { retentionDuration: 1 } } });
  const old = await changes('A', 'all', { kind: 'now' });
  await write('A', 'x', 1);
  await churn();
  await deployment.run(45_000);
  expect(trimmed('A')).toBe(0);
  const recent = await changes('A', 'all', old.next);
  expect(recent.rows).toHaveLength(19);
  await deployment.run(20_000);
  expect(trimmed('A')).toBeGreaterThan(1);
  await deployment.until(deployment.items('A').delete({ ...KEY, id: 'x' }));
  expect((await changes('A', 'all', recent.next)).rows).toMatchObject([
    { metadata: { operationType: 'delete', id: 'x', partitionKey: { pk: 'p' }, previousImageLSN: 1 } },
  ]);
  await expect(changes('A', 'all', old.next)).rejects.toThrow(/retention period/);
});

const LARGE = createHash('shake128', { outputLength: 100_000 }).digest('hex');
const LARGE_WRITES = {
  patches: (region, value) =>
    deployment
      .items(region)
      .patch(
        { ...KEY, id: 'x' },
        Buffer.from(JSON.stringify({ operations: [{ op: 'set', path: '/n', value }] })),
      ),
  replacements: (region, n) =>
    deployment
      .items(region)
      .upsert({ ...KEY, body: Buffer.from(JSON.stringify({ id: 'x', pk: 'p', n, LARGE })) }),
};

test.each(Object.keys(LARGE_WRITES))(
  'small %s of a large item log little, and every version can be read',
  async (kind) => {
    await open({ multipleWriteRegions: true, container: { changeFeedPolicy: { retentionDuration: 60 } } });
    await deployment.until(LARGE_WRITES.replacements('A', 0));
    await deployment.run(3_000);
    const { next } = await changes('B', 'all', { kind: 'now' });
    for (let n = 1; n <= 60; n++) {
      await deployment.until(LARGE_WRITES[kind](n % 2 ? 'A' : 'B', n));
      await deployment.run(1_000);
    }
    for (const name of deployment.names) expect(logOf(name).appendedBytes).toBeLessThan(7 * LARGE.length);
    deployment.crash('B');
    await deployment.until(deployment.start('B'));
    let page = { next };
    for (let n = 1; n <= 60; n++) {
      page = await changes('B', 'all', page.next, 1);
      expect(page.rows).toMatchObject([{ current: { n, LARGE } }]);
    }
  },
);

test('no entry shares chunks with a trimmed one, while writes race with checkpoints', async () => {
  await open({ multipleWriteRegions: true });
  await deployment.until(LARGE_WRITES.replacements('A', 0));
  await deployment.run(1_000);
  const heads = new Set();
  const writing = deployment.names.map(async (name) => {
    for (let n = 0; heads.size < 8; n++) {
      await LARGE_WRITES.patches(name, n);
      await deployment.runtime.sleep(40 * deployment.random.next(), 'think time');
      const log = logOf(name);
      if (heads.has(`${name} ${log.head()}`)) continue;
      heads.add(`${name} ${log.head()}`);
      for await (const entries of log.scan(log.head(), Math.min(log.tail(), log.head() + 10)))
        for (const entry of entries) expect(Buffer.from(entry).includes(LARGE)).toBe(true);
    }
  });
  await deployment.until(Promise.all(writing));
});

function logOf(region) {
  const [{ number }] = deployment.directory.findContainer(PATH.database, PATH.container).partitions;
  return deployment.region(region).partitions.get(number).history.log;
}

test('below the base, a transaction stays on one page and a start time is honoured', async () => {
  await open({});
  const operations = ['t1', 't2'].map((id) => ({
    kind: 'upsert' as const,
    body: Buffer.from(`{"id":"${id}","pk":"p"}`),
  }));
  await deployment.until(deployment.items('A').batch({ ...KEY, operations }));
  await deployment.run(100);
  const ms = deployment.machine('A').nowMs();
  await write('A', 'x', 1);
  await churn();
  expect(trimmed('B')).toBeGreaterThan(2);
  const first = await changes('B', 'latest', { kind: 'beginning' }, 1);
  expect(first.rows).toMatchObject([
    { id: 't1', _lsn: 1 },
    { id: 't2', _lsn: 1 },
  ]);
  for (const start of [first.next, { kind: 'time', ms }])
    expect((await changes('A', 'latest', start)).rows).toMatchObject([
      { id: 'x', _lsn: 2 },
      { id: 'filler' },
    ]);
});

test('a fenced write is rolled back to a value that only a checkpoint has', async () => {
  await open({
    regions: ['A', 'B', 'C'],
    consistency: { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 },
  });
  await write('A', 'x', 1);
  await churn();
  expect(trimmed('A')).toBeGreaterThan(1);
  deployment.isolate('A');
  // Enough for a checkpoint that shows them.
  await deployment.until(Promise.allSettled([2, 3, 4, 5].map((value) => deployment.write('A', 'x', value))));
  await deployment.until(deployment.changes.takeOffline('A'));
  await churn();
  deployment.heal();
  await deployment.until(deployment.changes.bringOnline('A'));
  expect(await deployment.until(deployment.read('A', 'x', { consistency: 'Eventual' }))).toBe(1);
  await churn();
  expect(trimmed('A')).toBeGreaterThan(41);
  deployment.crash('A');
  deployment.loseStore('A');
  await deployment.start('A');
  expect(await deployment.until(deployment.read('A', 'x', { consistency: 'Eventual' }))).toBe(1);
});

test('lost checkpoints are written again from the store', async () => {
  await open({});
  await write('A', 'x', 1);
  await churn();
  for (const lose of [() => delete disks.A, () => deployment.loseStore('A')]) {
    deployment.crash('A');
    lose();
    await deployment.start('A');
    expect((await changes('A', 'latest', { kind: 'beginning' })).rows).toMatchObject([
      { id: 'x' },
      { id: 'filler' },
    ]);
    await deployment.run(5_000);
  }
});

const checkpointsOf = (region) => disks[region].paths().filter((path) => path.endsWith('.checkpoint'));

/** Leaves a partition at rest, after enough writes for two rounds. */
async function rest() {
  await deployment.until(Promise.all(Array.from({ length: 50 }, (_, n) => deployment.write('A', 'x', n))));
  await deployment.run(20_000);
}

test.each([
  [1, false],
  [2, true],
])('a partition at rest has no log, and keeps %i of its checkpoints', async (count, keepsTwoCheckpoints) => {
  await open({}, { keepsTwoCheckpoints });
  await rest();
  await rest();
  for (const region of ['A', 'B']) {
    expect(checkpointsOf(region)).toHaveLength(count);
    expect(trimmed(region)).toBe(100);
  }
});

test('the older checkpoint stays while a region lacks the newer, or while it is being copied', async () => {
  await open({});
  await rest();
  deployment.isolate('B');
  await rest();
  expect([checkpointsOf('A').length, trimmed('A')]).toEqual([2, 50]);
  const name = checkpointsOf('A')
    .find((path) => path.includes('-50-'))
    .slice('checkpoints/'.length);
  const { storage } = deployment.region('A');
  await deployment.until(storage.onTransfer({ kind: 'read', name, offset: 0 }));
  deployment.heal();
  await deployment.run(30_000);
  expect([checkpointsOf('A').length, trimmed('A')]).toEqual([2, 50]);
  await deployment.run(40_000);
  expect([checkpointsOf('A').length, trimmed('A')]).toEqual([1, 100]);
});

test.each([0, 1])('of two equal checkpoints, the one that stays is intact (damaged: %i)', async (damaged) => {
  const storage = { keepsTwoCheckpoints: true };
  await open({}, storage);
  await rest();
  deployment.crash('A');
  disks.A.flipBit(checkpointsOf('A')[damaged], 20, 1);
  storage.keepsTwoCheckpoints = false;
  await deployment.start('A');
  await deployment.run(5_000);
  expect(checkpointsOf('A')).toHaveLength(1);
  deployment.crash('A');
  deployment.loseStore('A');
  await deployment.start('A');
  expect(await deployment.until(deployment.read('A', 'x', { consistency: 'Eventual' }))).toBe(49);
});

/** The formats in the trailers of a region's checkpoints. */
function formatsIn(region) {
  return [
    ...new Set(
      checkpointsOf(region).map((path) => disks[region].contents(path).subarray(-8).readUInt16BE(0)),
    ),
  ];
}

test('checkpoints are compressed, and a store is rebuilt from them', async () => {
  await open({});
  const value = 'text '.repeat(1_000);
  await write('A', 'x', value);
  for (let round = 0; round < 3; round++) {
    await write('A', 'x', value);
    await churn();
  }
  expect(formatsIn('A')).toEqual([2]);
  deployment.crash('A');
  deployment.loseStore('A');
  await deployment.start('A');
  expect(await deployment.until(deployment.read('A', 'x', { consistency: 'Eventual' }))).toBe(value);
});

test('a seed brings the index along: the new region parses and indexes no item', async () => {
  await open({});
  for (let n = 0; n < 40; n++) await write('A', `item ${n}`, [`built ${n}`]);
  for (let round = 0; round < 4; round++) await churn();
  await deployment.until(
    Promise.all(Array.from({ length: 200 }, (_, n) => deployment.write('A', 'filler', n))),
  );
  await deployment.run(10_000);
  expect(trimmed('A')).toBeGreaterThan(40);
  deployment.crash('B');
  delete disks.B;
  await deployment.wipe('B');
  const { indexingPolicy } = normalizeContainer({ id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash' } });
  const termsOf = vi.spyOn(Object.getPrototypeOf(compileIndexingPolicy(indexingPolicy)), 'termsOf');
  const { built } = await watchBuilding(async () => {
    await deployment.start('B');
    await deployment.run(10_000);
    expect(deployment.failures.splice(0)).toMatchObject([{ name: 'SeedsReadyError' }]);
    deployment.crash('B');
    await deployment.start('B');
    await deployment.run(10_000);
  });
  const indexed = termsOf.mock.calls.filter(([text]) => text.includes('built'));
  expect([built, indexed]).toEqual([[], []]);
  expect(await deployment.until(deployment.read('B', 'item 7', { consistency: 'Eventual' }))).toEqual([
    'built 7',
  ]);
  // The spy does see the items that are indexed.
  termsOf.mockClear();
  await write('A', 'later', ['built 40']);
  await deployment.run(60_000);
  expect(termsOf.mock.calls.filter(([text]) => text.includes('built'))).toHaveLength(2);
  termsOf.mockRestore();
});

test('a backup does not begin while a trimmed log has no checkpoint', async () => {
  await open({});
  await churn();
  deployment.crash('A');
  delete disks.A;
  await deployment.start('A');
  const request = { kind: 'list', id: 'b', origin: 1, tails: {}, revision: -1 };
  const list = () => deployment.until(deployment.region('A').storage.backup(request));
  await expect(list()).rejects.toThrow(/lost its checkpoints/);
  await deployment.run(5_000);
  expect(JSON.parse(String(await list())).bases).toHaveLength(1);
});

test.each([
  [
    'in the log',
    () => deployment.until(Promise.all(Array.from({ length: 600 }, (_, n) => deployment.write('A', 'x', n)))),
  ],
  ['in a checkpoint', churn],
])('a feed from a time has the write of a fast clock, behind older writes %s', async (_, writeMore) => {
  await open({ multipleWriteRegions: true });
  deployment.isolate('B');
  deployment.crash('B');
  await deployment.start('B', { skewMs: 600_000 });
  await write('B', 'fast', 1);
  deployment.heal();
  await deployment.run(5_000);
  const start = { kind: 'time', ms: deployment.machine('A').nowMs() + 300_000 };
  expect((await changes('A', 'latest', start)).rows).toMatchObject([{ id: 'fast' }]);
  await writeMore();
  expect((await changes('A', 'latest', start)).rows).toMatchObject([{ id: 'fast' }]);
});
