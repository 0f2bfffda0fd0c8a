/** What a laptop or a small container does to a server. */
import { writeFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { makeDataFolder, ServerProcess } from '../harness/server-process.ts';

async function start(request) {
  const server = await ServerProcess.startAlone(request);
  onTestFinished(() => server.dispose());
  return server;
}

function collectionAt(uri, options = {}) {
  const client = new MongoClient(uri, options);
  onTestFinished(() => client.close());
  return client.db('d').collection('c');
}

test('a server without descriptors for more clients refuses them, and goes on serving', async () => {
  const server = await start({ launcher: ['prlimit', '--nofile=256:256'] });
  const first = collectionAt(server.apis.mongo);
  await first.insertOne({});
  const join = () => collectionAt(server.apis.mongo, { serverSelectionTimeoutMS: 5_000 }).findOne();
  await expect(async () => {
    for (let clients = 0; clients < 256; clients++) await join();
  }).rejects.toThrow(/ECONNRESET|EPIPE|closed|cleared/);
  // Enough for new segments and flushes in all regions.
  for (let n = 0; n < 20; n++) await first.insertOne({ text: 'x'.repeat(1e6) }, { writeConcern: { w: 3 } });
  expect(await first.countDocuments()).toBe(21);
  expect(await server.stop()).toMatchObject({ code: 0 });
});

test('a closed terminal stops the server cleanly', async () => {
  const server = await start({ flags: ['--regions', 'A', '--isolation', 'process'] });
  process.kill(server.pid, 'SIGHUP');
  expect(await server.exited).toMatchObject({ code: 0 });
});

test.each(['none', 'process'])(
  'after a sleep, a cut-off region has the time, with isolation %s',
  async (isolation) => {
    const [woken, sleptMs] = [`${await makeDataFolder()}/woken`, 8 * 3_600_000];
    const clock = `const now = Date.now, fs = require('fs');
    Date.now = () => now() + (fs.existsSync(${JSON.stringify(woken)}) ? ${sleptMs} : 0);`;
    writeFileSync(`${woken}.cjs`, clock);
    const server = await start({
      flags: ['--isolation', isolation],
      env: { NODE_OPTIONS: `-r ${woken}.cjs` },
    });
    const collection = collectionAt(server.region(0).apis.mongo);
    await collection.insertOne({}, { writeConcern: { w: 3 } });
    const body = JSON.stringify({ kind: 'isolate', region: server.region(0).name });
    expect((await fetch(`${server.management}/faults`, { method: 'POST', body })).ok).toBe(true);
    writeFileSync(woken, '');
    const { at } = await collection.findOneAndUpdate(
      {},
      { $currentDate: { at: true } },
      { returnDocument: 'after' },
    );
    expect(at - Date.now()).toBeGreaterThan(sleptMs / 2);
  },
);

test('under a small memory budget, concurrent large writes all complete', async () => {
  const server = await start({ flags: ['--regions', 'A', '--memory', '192MB'] });
  const collection = collectionAt(server.apis.mongo);
  await Promise.all(
    Array.from({ length: 12 }, (_, n) => collection.insertOne({ text: `${n % 10}`.repeat(1e6) })),
  );
  const sorted = await collection.find().sort({ text: -1 }).toArray();
  expect(sorted.map(({ text }) => text[0]).join('')).toBe('987654321100');
  await expect(ServerProcess.startAlone({ flags: ['--memory', '192MB'] })).rejects.toThrow(
    '--memory of 192MB is too small',
  );
});
