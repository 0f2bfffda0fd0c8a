import { afterEach, expect, test } from 'vitest';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { normalizeContainer } from '../../../src/resource/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
import { SimulatedDisk } from '../../simulation/environment/simulated-disk.ts';

const LOGINS = { path: { ...PATH, container: 'logins' }, partitionKey: ['p'] };
const IDS = Array.from({ length: 40 }, (_, n) => `item ${n}`);
const textOf = (id) => `<${id}>`.padEnd(3_000, '.');
let deployment: RegionDeployment;
let disks: Record<string, SimulatedDisk>;
let lines: string[];

/** Region A has `IDS` in its store and in no cache, behind a trimmed log. `logins` has one item. */
async function open(options = {}, storage = {}) {
  [disks, lines] = [{}, []];
  deployment = await RegionDeployment.open({
    regions: ['A'],
    hasStoreFiles: true,
    ...options,
    interpose: (own, region, machine) => {
      disks[region] ??= new SimulatedDisk({ random: () => 0.5 });
      const blobs = createFileBlobStore(disks[region].mount(machine), 'checkpoints');
      return { ...own, storage: { blobs, checkpointBytes: 1, ...storage }, warn: (line) => lines.push(line) };
    },
  });
  const { directory } = deployment;
  const definition = normalizeContainer({ id: 'logins', partitionKey: { paths: ['/pk'], kind: 'Hash' } });
  const [databaseRid] = Object.keys(directory.state.databases);
  await deployment.until(directory.execute({ kind: 'createContainer', databaseRid, definition, timeMs: 1 }));
  await deployment.run(1_000);
  await deployment.until(login());
  for (const id of IDS) await deployment.until(deployment.write('A', id, textOf(id)));
  await deployment.run(30_000);
  expect(deployment.region('A').status().partitions[0].trimmed).toBeGreaterThan(0);
  await restart();
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function restart() {
  deployment.crash('A');
  await deployment.start('A');
  await deployment.run(2_000);
}

const login = () => deployment.items('A').upsert({ ...LOGINS, body: Buffer.from('{"id":"me","pk":"p"}') });
const read = (id, region = 'A') => deployment.until(deployment.read(region, id));
const filesOf = (disk, name) => disk.paths().filter((path) => name.test(path));
const damagedRanges = () => deployment.region('A').status().storage.damagedRanges;

function flipItem(id) {
  const store = deployment.stores.A;
  store.damage = 'hidden';
  for (const path of filesOf(store.disk, /\.run$/)) {
    const at = store.disk.contents(path).indexOf(`<${id}>`);
    if (at >= 0) store.disk.flipBit(path, at, 1);
  }
}

function flipCheckpoints() {
  const { number } = deployment.directory.findContainer(PATH.database, PATH.container).partitions[0];
  const paths = filesOf(disks.A, new RegExp(`/${number}-.*\\.checkpoint$`));
  expect(paths).not.toEqual([]);
  for (const path of paths) disks.A.flipBit(path, 20, 1);
  return paths;
}

/** Runs `work` while a client writes and reads `logins`, which must see no error. */
async function whileLoggingIn(work) {
  let isDone = false;
  const client = (async () => {
    while (!isDone) {
      await login();
      await deployment.items('A').read({ ...LOGINS, id: 'me' });
      await deployment.runtime.sleep(5, 'client');
    }
  })();
  await work();
  isDone = true;
  await deployment.until(client);
}

test.each([
  ['read', () => deployment.read('A', 'item 20')],
  ['write', () => deployment.write('A', 'item 20', 'refused')],
])('a %s that meets damage has its partition rebuilt, while the other serves', async (_, meet) => {
  await open();
  await deployment.until(deployment.write('A', 'unflushed', 1));
  flipItem('item 20');
  await whileLoggingIn(async () => {
    expect(await deployment.refusal(meet)).toBe('ServiceUnavailable');
    for (const id of IDS) expect(await read(id)).toBe(textOf(id));
    await deployment.run(5_000);
  });
  expect(await read('unflushed')).toBe(1);
  expect(lines).toEqual([
    expect.stringMatching(/file store\/\w+\.run is damaged.*Rebuilding range 0 of d\/c /),
  ]);
  expect(filesOf(deployment.stores.A.disk, /\.damaged$/)).toHaveLength(1);
  await restart();
  for (const id of IDS) expect(await read(id)).toBe(textOf(id));
});

test('a query after a repair reads no index block of the views before it', async () => {
  await open({}, { checkpointBytes: 20_000 });
  const find = async (id) => {
    const spec = { query: `SELECT VALUE c.id FROM c WHERE c["value"] = '${id}'`, parameters: [] };
    return (await deployment.until(deployment.items('A').query({ path: PATH, spec, itemCountMax: 9 }))).rows;
  };
  // Each is flushed into a run of its own, whereas the repair flushes them together.
  for (const id of ['x', 'y', 'z']) {
    await deployment.until(deployment.write('A', id, id));
    await deployment.run(3_000);
    expect(await find(id)).toHaveLength(1);
  }
  flipItem('item 20');
  await deployment.refusal(deployment.read('A', 'item 20'));
  await deployment.run(5_000);
  for (const id of ['x', 'y', 'z']) expect(await find(id)).toHaveLength(1);
});

test('without an intact checkpoint, the only region keeps every file and serves what is intact', async () => {
  await open();
  const checkpoints = flipCheckpoints();
  flipItem('item 20');
  for (let life = 0; life < 2; life++) {
    await whileLoggingIn(async () => {
      expect(await deployment.refusal(deployment.read('A', 'item 20'))).toBe('ServiceUnavailable');
      await deployment.run(10_000);
      const answers = [];
      for (const id of IDS) answers.push(await read(id).catch(({ code }) => code));
      const lost = answers.filter((answer, n) => answer !== textOf(IDS[n]));
      // Two items share the damaged block.
      expect(lost).toEqual(['ServiceUnavailable', 'ServiceUnavailable']);
      await expect(deployment.until(deployment.write('A', 'new', 1))).rejects.toThrow(/cannot be repaired/);
    });
    expect(lines.at(-1)).toMatch(/range 0 of d\/c cannot be repaired: file store\/\w+\.run .*orrery salvage/);
    expect(damagedRanges()).toEqual(['range 0 of d/c']);
    lines.length = 0;
    await restart();
  }
  const kept = filesOf(disks.A, /\.damaged$/).map((path) => path.replace(/\.\d+\.damaged$/, ''));
  expect(kept.sort()).toEqual(checkpoints.sort());
});

test('deleting a container that is beyond repair ends the damage', async () => {
  await open();
  flipCheckpoints();
  flipItem('item 20');
  await deployment.refusal(deployment.read('A', 'item 20'));
  await deployment.run(5_000);
  await deployment.until(deployment.region('A').engine.resources.deleteContainer(PATH));
  await deployment.run(5_000);
  expect(damagedRanges()).toEqual([]);
  expect(filesOf(disks.A, /\.damaged$/)).toEqual([]);
});

test('a scrub finds damaged checkpoints, and the store replaces them', async () => {
  await open();
  flipCheckpoints();
  await deployment.until(deployment.region('A').storage.scrub(async () => true));
  expect(lines[0]).toMatch(/checkpoint \S+ is damaged .*Set aside as \S+\.damaged\. Writing another/);
  await deployment.run(10_000);
  flipItem('item 20');
  await deployment.refusal(deployment.read('A', 'item 20'));
  expect(await read('item 20')).toBe(textOf('item 20'));
});

test.each(['Session', 'Strong'])('at %s, replication goes on in both ways after a repair', async (level) => {
  const consistency = { level, stalenessOperations: 100_000, stalenessSeconds: 300 };
  await open({ regions: ['A', 'B'], multipleWriteRegions: level === 'Session', consistency });
  flipItem('item 20');
  const writer = level === 'Session' ? 'B' : 'A';
  // In A, this write meets the damage.
  await deployment.refusal(deployment.write(writer, 'item 20', 'first'));
  await deployment.until(deployment.write(writer, 'item 20', 'second'));
  await deployment.run(5_000);
  await deployment.until(deployment.write('A', 'later', 1));
  await deployment.run(1_000);
  expect(lines.filter((line) => line.includes('Rebuilding range 0 of d/c'))).toHaveLength(1);
  for (const region of ['A', 'B'])
    expect([await read('item 20', region), await read('later', region)]).toEqual(['second', 1]);
});

test('a partition beyond repair in one of two regions refuses there, and hands its writes over', async () => {
  await open({ regions: ['A', 'B'], multipleWriteRegions: true });
  deployment.isolate('A');
  await deployment.until(deployment.write('A', 'unreplicated', 1));
  flipCheckpoints();
  flipItem('item 20');
  await whileLoggingIn(async () => {
    await deployment.refusal(deployment.read('A', 'item 20'));
    await deployment.run(5_000);
    await expect(read('item 1')).rejects.toThrow(/cannot be repaired/);
    deployment.heal();
    await deployment.run(10_000);
  });
  expect(lines.at(-1)).toMatch(/cannot be repaired.*orrery fault wipe/);
  expect(await read('unreplicated', 'B')).toBe(1);
});
