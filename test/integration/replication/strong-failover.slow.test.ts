import { afterEach, describe, expect, test } from 'vitest';
import { loggerOf } from '../../../src/base/index.ts';
import { AutomaticFailover } from '../../../src/deployment/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

const STRONG = { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 } as const;
const KEY = { path: PATH, partitionKey: ['p'] };

let deployment: RegionDeployment;

const json = (value) => Buffer.from(JSON.stringify(value));
const item = (id, value) => json({ id, pk: 'p', value });
const rowsOf = ({ rows }) => rows.map((row) => JSON.parse(String(row)));

/** Starts the regions, with `x` = 1 committed. Returns the etag of `x`. */
async function open(options = {}) {
  deployment = await RegionDeployment.open({ consistency: STRONG, ...options });
  return (await deployment.until(deployment.write('A', 'x', 1))).etag;
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function timesOut(write) {
  expect(await deployment.refusal(write)).toBe('RequestTimeout');
}

async function failOverAutomatically() {
  const { directory, runtime, changes } = deployment;
  const allow = (isOn) => deployment.until(directory.execute({ kind: 'changeAutomaticFailover', isOn }));
  const failover = new AutomaticFailover({
    runtime: runtime.forRegion('server'),
    directory,
    status: async (name) =>
      deployment.isUp(name) ? { ...deployment.region(name).status(), isServing: true } : undefined,
    metrics: async () => undefined,
    replace: (region, isLost) => changes.takeOffline(region, isLost),
    logger: loggerOf(() => undefined),
  });
  await allow(true);
  failover.start();
  await deployment.run(15_000);
  failover.stop();
  await allow(false);
}

async function bringBack(...regions) {
  deployment.heal();
  for (const region of regions) await deployment.until(deployment.changes.bringOnline(region));
  await deployment.run(5_000);
}

/** Every region has these values, by point read and by index, and these entries in its conflicts feed. */
async function expectEverywhere(values, conflicts) {
  const spec = { query: 'SELECT * FROM c WHERE c["value"] > 0', parameters: [] };
  for (const region of deployment.names) {
    for (const id of ['x', 'y']) {
      expect(await deployment.until(deployment.read(region, id))).toBe(values[id]);
      expect(await deployment.until(deployment.read(region, id, { consistency: 'Eventual' }))).toBe(
        values[id],
      );
    }
    const found = rowsOf(await deployment.until(deployment.items(region).query({ ...KEY, spec })));
    expect(Object.fromEntries(found.map(({ id, value }) => [id, value]))).toEqual(values);
    const feed = await deployment.until(deployment.region(region).engine.conflicts.list(PATH));
    const entries = feed.map((entry) => `${entry.operationType} ${JSON.parse(String(entry.content)).id}`);
    expect(entries.sort()).toEqual(conflicts);
  }
}

/** As `expectEverywhere`: now, after a restart, and after every store was rebuilt from its log. */
async function expectDurably(values, conflicts) {
  await expectEverywhere(values, conflicts);
  for (const losesStore of [false, true]) {
    for (const region of deployment.names) {
      deployment.crash(region);
      if (losesStore) deployment.loseStore(region);
      await deployment.start(region);
    }
    await deployment.run(5_000);
    await expectEverywhere(values, conflicts);
  }
}

const INCREMENT = json({ operations: [{ op: 'incr', path: '/value', value: 8 }] });
const BATCH = [
  { kind: 'delete', id: 'x' },
  { kind: 'create', body: item('x', 9) },
  { kind: 'create', body: item('y', 8) },
];

describe.each([
  ['delete', (items, x) => items.delete(x), ['delete x']],
  ['replace', (items, x) => items.replace(x, item('x', 9)), ['replace x']],
  ['patch', (items, x) => items.patch(x, INCREMENT), ['replace x']],
  ['create', (items) => items.create({ ...KEY, body: item('y', 9) }), ['create y']],
  ['batch', (items) => items.batch({ ...KEY, operations: BATCH }), ['create x', 'create y']],
])('an uncommitted %s of the former write region', (_, write, conflicts) => {
  test.each([true, false])('goes to the conflicts feed (the successor writes: %s)', async (writes) => {
    // By this policy the uncommitted write would win.
    const conflictResolutionPolicy = { mode: 'LastWriterWins', conflictResolutionPath: '/value' };
    const x = { ...KEY, id: 'x', ifMatch: await open({ container: { conflictResolutionPolicy } }) };
    deployment.isolate('A');
    await timesOut(write(deployment.items('A'), x));
    await deployment.until(deployment.changes.takeOffline('A'));
    if (writes) await deployment.until(deployment.items(deployment.names[0]).replace(x, item('x', 2)));
    await bringBack('A');
    await expectDurably({ x: writes ? 2 : 1 }, conflicts);
  });
});

test('a read that waits for an uncommitted write does not show it once it is fenced', async () => {
  await open({ operationTimeoutMs: 20_000 });
  deployment.isolate('B');
  const write = deployment.write('A', 'x', 9).catch((error) => error.code);
  await deployment.run(200);
  const read = deployment.read('C', 'x').catch((error) => error.code);
  await deployment.until(deployment.changes.takeOffline('A'));
  await bringBack('A');
  expect(await write).toBe('RequestTimeout');
  expect([1, 'ServiceUnavailable']).toContain(await read);
  await expectDurably({ x: 1 }, ['replace x']);
});

test('a region that was down during an automatic failover rolls back, and can write again', async () => {
  await open();
  deployment.isolate('A');
  await timesOut(deployment.items('A').delete({ ...KEY, id: 'x' }));
  deployment.crash('A');
  await failOverAutomatically();
  await bringBack('A');
  await deployment.until(deployment.changes.failOver('A'));
  await deployment.until(deployment.items('A').patch({ ...KEY, id: 'x' }, INCREMENT));
  await expectDurably({ x: 9 }, ['delete x']);
  const { conflicts } = deployment.region('A').engine;
  const [entry] = await deployment.until(conflicts.list(PATH));
  await deployment.until(conflicts.delete(PATH, String(entry.id)));
  await deployment.run(1_000);
  await expectDurably({ x: 9 }, []);
});

test('a write that only the first of two successors had is fenced by the second', async () => {
  await open();
  deployment.isolate('C');
  deployment.write('A', 'x', 9).catch(() => undefined);
  await deployment.run(200);
  await deployment.until(deployment.changes.takeOffline('A'));
  await deployment.run(200);
  await deployment.until(deployment.changes.takeOffline('B'));
  await bringBack('A', 'B');
  await expectDurably({ x: 1 }, ['replace x']);
});

test('a fenced write holds no unique value and is in no change feed', async () => {
  const uniqueKeyPolicy = { uniqueKeys: [{ paths: ['/value'] }] };
  await open({ container: { uniqueKeyPolicy, changeFeedPolicy: { retentionDuration: 10 } } });
  const changes = (start) =>
    deployment.until(deployment.items('A').changes({ path: PATH, mode: 'all', start }));
  const { etag } = await changes({ kind: 'now' });
  deployment.isolate('A');
  await timesOut(deployment.write('A', 'y', 2));
  await deployment.until(deployment.changes.takeOffline('A'));
  await deployment.until(deployment.write(deployment.names[0], 'x', 2));
  await bringBack('A');
  expect(rowsOf(await changes({ kind: 'etag', etag })).map(({ current }) => current.id)).toEqual(['x']);
  await expectDurably({ x: 2 }, ['create y']);
});

test('a change feed at a weaker level shows no write that is fenced later', async () => {
  await open();
  const read = () =>
    deployment
      .items('A')
      .changes({ path: PATH, mode: 'latest', start: { kind: 'beginning' }, consistency: 'Eventual' });
  deployment.isolate('A');
  await deployment.run(5_000);
  const values = async () => rowsOf(await deployment.until(read())).map(({ value }) => value);
  expect(await values(), 'needs no lease').toEqual([1]);
  await timesOut(deployment.write('A', 'x', 9));
  await timesOut(read());
  await deployment.until(deployment.changes.takeOffline('A'));
  await bringBack('A');
  expect(await values()).toEqual([1]);
});

test('below Strong an acknowledged write of the former write region still takes effect', async () => {
  await open({ consistency: { ...STRONG, level: 'Session' } });
  deployment.isolate('A');
  await deployment.until(deployment.write('A', 'y', 9));
  await deployment.until(deployment.changes.takeOffline('A'));
  await bringBack('A');
  await expectEverywhere({ x: 1, y: 9 }, []);
});
