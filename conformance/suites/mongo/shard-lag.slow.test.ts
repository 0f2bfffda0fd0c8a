import { expect, onTestFinished, test } from 'vitest';
import { mongoClients } from '../../harness/mongo.ts';
import { ServerProcess } from '../../harness/server-process.ts';

const POLL = { timeout: 30_000 };
const connect = mongoClients();

test('replSetGetStatus shows the lag of a write in any shard', async () => {
  const server = await ServerProcess.startAlone({
    flags: ['--regions', 'West US,North Europe', '--workers', '2'],
  });
  onTestFinished(() => connect.closeAll().then(() => server.dispose()));
  const db = connect(server.apis.mongo).db('lag');
  const faults = (method, body?) =>
    fetch(`${server.management}/faults`, { method, body: JSON.stringify(body) });
  const lagMs = async () => {
    const [own, other] = (await db.admin().replSetGetStatus()).members;
    return own.optimeDate - other.optimeDate;
  };
  await db.command({
    customAction: 'CreateCollection',
    collection: 'c',
    shardKey: 'k',
    offerThroughput: 20_000,
  });
  for (const k of [1, 2, 3, 4]) {
    await faults('POST', { kind: 'cut', from: 'West US', to: 'North Europe', direction: 'both' });
    await db.collection('c').insertOne({ k });
    await expect.poll(lagMs, POLL).toBeGreaterThan(0);
    await faults('DELETE');
    await expect.poll(lagMs, POLL).toBe(0);
  }
}, 120_000);
