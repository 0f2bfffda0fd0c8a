/** A session writes in A, and reads in C with the time of its last reply. */
import { expect, onTestFinished, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

const DELAY_MS = 200;
const LINK = { delayMs: DELAY_MS, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0 };

async function open() {
  const { regions, endpoint, crash } = await openApiDeployment('mongo', { link: LINK });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const clients = {};
  const connect = async (name) =>
    Object.assign(clients, { [name]: await regions.until(connectMongo(endpoint(name))) });
  for (const name of regions.names) await connect(name);
  for (const insert of ['notes', 'tags'])
    await regions.until(clients.A.run({ insert, documents: [{ _id: 0 }] }));
  await regions.run(3_000);
  let time: object | undefined;
  const run = async (region, command) => {
    const gossip = time && { $clusterTime: { clusterTime: time } };
    const reply = await regions.until(clients[region].run({ ...command, ...gossip }));
    time = reply.operationTime;
    return reply;
  };
  const insert = (region, collection, w = 1) =>
    run(region, { insert: collection, documents: [{}], writeConcern: { w } });
  /** The number of documents, and of the round trips that the read has taken. */
  const count = async (region, collection) => {
    const startMs = regions.machine(region).monotonicMs();
    const { n } = await run(region, { count: collection, readConcern: { afterClusterTime: time } });
    return { n, trips: Math.floor((regions.machine(region).monotonicMs() - startMs) / DELAY_MS / 2) };
  };
  return { regions, crash, connect, clients, insert, count };
}

test('a region that has confirmed a write answers by itself, for every collection', async () => {
  const { insert, count } = await open();
  await insert('A', 'tags');
  await insert('A', 'notes', 3);
  for (const collection of ['notes', 'tags'])
    expect(await count('C', collection)).toEqual({ n: 2, trips: 0 });
});

test('a region that lacks a write answers as soon as that has arrived', async () => {
  const { insert, count } = await open();
  await insert('A', 'notes');
  expect(await count('C', 'notes')).toEqual({ n: 2, trips: 0 });
});

test('a region that has restarted asks for a watermark, and then answers by itself', async () => {
  const { regions, crash, connect, insert, count } = await open();
  await insert('A', 'notes', 3);
  await regions.run(1_000);
  crash('C');
  await regions.start('C');
  await connect('C');
  await regions.run(5_000);
  // The first read also opens the links in both directions, which takes longer than it waits.
  for (let reads = 0; reads < 2; reads++) expect((await count('C', 'notes')).trips).toBeGreaterThan(0);
  expect(await count('C', 'notes')).toEqual({ n: 2, trips: 0 });
});

test.each([
  [3, 0],
  [1, 1_000],
])('a session reads after the crash of its region, with w: %i and a pause of %i ms', async (w, pauseMs) => {
  const { regions, crash, insert, count } = await open();
  await insert('A', 'notes', w);
  await regions.run(pauseMs);
  crash('A');
  expect(await count('C', 'notes')).toMatchObject({ n: 2 });
  expect(await count('B', 'notes')).toMatchObject({ n: 2 });
});

test('no region answers without the writes of the session', async () => {
  const { regions, crash, insert, count } = await open();
  regions.isolate('A');
  await insert('A', 'notes');
  crash('A');
  regions.heal();
  await expect(count('C', 'notes')).rejects.toMatchObject({ codeName: 'HostUnreachable' });
});

test('a watermark does not pass a write that is on its way back from a home', async () => {
  const { regions, clients, insert, count } = await open();
  await regions.until(regions.changes.setHome(regions.directory.findContainer('mongo', 'notes').rid, 'B'));
  await insert('A', 'notes');
  await regions.run(3_000);
  regions.network.setLink('A', 'C', { ...LINK, delayMs: 1 });
  regions.network.setLink('B', 'C', { ...LINK, delayMs: 900 });
  const other = regions.runtime.sleep(1.5 * DELAY_MS, 'pause').then(() => clients.A.find('tags'));
  await insert('A', 'notes');
  await other;
  expect(await count('C', 'notes')).toMatchObject({ n: 3 });
});
