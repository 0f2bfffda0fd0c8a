import { readdirSync, statSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage } from './kit/server-process.ts';
import { keyHeader } from './kit/sql-client.ts';
import { eventually, orrery, readFeed, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();
const PADDING = 'x'.repeat(7_000);

test('neither a retention nor a dead region keeps the log of a busy container', {
  timeout: 240_000,
}, async () => {
  const flags = ['--regions', 'A,B', '--allow-faults', '--log-keep', '1MB'];
  const { ready, client, connect } = await startTrimming(own, own.data, ...flags);
  await client.makeContainer('d', 'c');
  const body = { id: 'kept', partitionKey: { paths: ['/pk'] }, changeFeedPolicy: { retentionDuration: 60 } };
  expect((await client.ask('POST', '/dbs/d/colls', { body })).status).toBe(201);
  const writer = new Writer();
  await manage(ready, 'POST', '/faults', { kind: 'isolate', region: 'B' });
  await writer.put(connect(ready.regions[1].endpoint), 'only in B');
  await manage(ready, 'POST', '/faults/kill', { region: 'B' });

  const write = async () => {
    await writer.put(client, 'busy', PADDING);
    const small = { headers: keyHeader('p'), body: { id: `${writer.count}`, pk: 'p' } };
    expect((await client.ask('POST', '/dbs/d/colls/kept/docs', small)).status).toBe(201);
  };
  const folder = `${own.data}/regions/A/log`;
  while (writer.count < 200) await write();
  await eventually(async () => {
    await write();
    const logBytes = readdirSync(folder).reduce((sum, name) => sum + statSync(`${folder}/${name}`).size, 0);
    expect(logBytes).toBeLessThan(writer.count * PADDING.length);
  });
  const status = orrery('status', '--management', ready.management);
  await status.done;
  expect(status.output).toContain('log kept for the retention of d/kept');

  expect((await manage(ready, 'POST', '/faults/quiesce', { timeoutMs: 90_000 })).json).toEqual({
    equal: true,
  });
  for (const { endpoint } of ready.regions)
    expect((await readFeed(connect(endpoint))).values).toEqual(writer.values);
});
