import { expect, onTestFinished, test } from 'vitest';
import { unpack } from '../../../test/fixtures/recorded-data.ts';
import { mongoClients } from '../../harness/mongo.ts';
import { makeDataFolder, ServerProcess } from '../../harness/server-process.ts';

const FIXTURE = new URL('../../../test/fixtures/e3676b7d-tokens.json.br', import.meta.url);
const connect = mongoClients();

test('the resume tokens of e3676b7d resume their streams, and narrower ones', async () => {
  const data = await makeDataFolder();
  const tokens = unpack(FIXTURE, data);
  const server = await ServerProcess.start({ data });
  onTestFinished(async () => {
    await connect.closeAll();
    await server.dispose();
  });
  const client = connect(server.region(0).apis.mongo);
  const db = client.db('app');
  await db.collection('a').insertOne({ _id: 5 });
  for (const [watched, resumeAfter, ids] of [
    [db.collection('a'), tokens.collection, [3, 5]],
    [db, tokens.database, [3, 4, 5]],
    [client, tokens.account, [3, 4, 5]],
    [db.collection('b'), tokens.account, [4]],
  ]) {
    const stream = watched.watch([], { resumeAfter });
    for (const _id of ids) expect((await stream.next()).documentKey).toEqual({ _id });
    await stream.close();
  }
}, 120_000);
