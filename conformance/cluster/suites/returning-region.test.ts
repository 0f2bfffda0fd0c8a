import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions', 'A,B'] });
const COUNT = 300;

async function collectionIn(index) {
  const client = await MongoClient.connect(server.region(index).apis.mongo);
  onTestFinished(() => client.close());
  return client.db('d').collection('c');
}

test('a write region that returns passes /writable only with the writes of the other', async () => {
  const probe = async (name) => (await fetch(new URL(name, server.region(0).endpoint))).status;
  await expect.poll(() => probe('writable')).toBe(200);
  const inB = await collectionIn(1);
  await inB.insertOne({ _id: 'first' });
  await server.faults.quiesce();
  await server.faults.kill('A');
  await expect.poll(() => probe('writable').catch(() => 503)).toBe(503);
  const lift = await server.faults.add({ kind: 'throttle', from: 'B', to: 'A', entriesPerSecond: 1 });
  for (let _id = 1; _id < COUNT; _id++) await inB.insertOne({ _id });
  await server.faults.start('A');
  await expect.poll(() => probe('ready')).toBe(200);
  for (let round = 0; round < 200; round++) expect(await probe('writable')).toBe(503);
  await lift();
  await expect.poll(() => probe('writable')).toBe(200);
  expect(await (await collectionIn(0)).countDocuments()).toBe(COUNT);
});
