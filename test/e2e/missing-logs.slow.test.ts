import { existsSync, renameSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage, ServerProcess } from './kit/server-process.ts';
import { DOCS, eventually, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();

/** Leaves a stopped server with one item, whose log is trimmed if `isTrimmed`. */
async function fill(flags, isTrimmed = false) {
  const { server, ready, client, trimmed } = await startTrimming(own, own.data, ...flags);
  await client.makeContainer('d', 'c');
  await client.create(DOCS, 'kept');
  const writer = new Writer();
  if (isTrimmed)
    await eventually(async () => {
      await writer.churn(client);
      expect(await trimmed()).toBeGreaterThan(0);
    });
  if (ready.regions.length > 1) await manage(ready, 'POST', '/faults/quiesce', {});
  await server.stop();
}

/** Starts while `folders` are away, expects a refusal, and puts them back. */
async function refusalWithout(folders, flags) {
  for (const [n, folder] of folders.entries()) renameSync(`${own.data}/${folder}`, `${own.data}/away-${n}`);
  const server = new ServerProcess(['--port', '0', '--apis', 'sql', '--data', own.data, ...flags]);
  own.running.push(server);
  await expect(server.firstLine()).rejects.toThrow('ended with 1');
  for (const [n, folder] of folders.entries()) {
    expect(existsSync(`${own.data}/${folder}`), folder).toBe(false);
    renameSync(`${own.data}/away-${n}`, `${own.data}/${folder}`);
  }
  return server.stderr;
}

async function expectKept(flags) {
  const { server, client } = await startTrimming(own, own.data, ...flags);
  expect((await client.read(DOCS, 'kept')).status).toBe(200);
  await server.stop();
}

test('a server without a log refuses to start, and has everything once the log is back', async () => {
  const flags = ['--regions', 'A'];
  await fill(flags);
  for (const folders of [['regions/A/log'], ['regions'], ['regions/A/log', 'account/known-logs']])
    expect(await refusalWithout(folders, flags)).toContain(`the log in ${own.data}/regions/A/log is missing`);
  const said = await refusalWithout(['account', 'account-copy'], flags);
  expect(said).toContain(`log in ${own.data}/account is missing`);
  await expectKept(flags);
});

test('a server refuses to start without the log of one worker', async () => {
  const flags = ['--regions', 'A', '--workers', '2'];
  await fill(flags);
  expect(await refusalWithout(['regions/A/shards'], flags)).toContain('regions/A/shards/1/log is missing');
  await expectKept(flags);
});

test('one of two regions stays down without its folder, until it is wiped', async () => {
  const flags = ['--regions', 'A,B', '--allow-faults'];
  await fill(flags);
  rmSync(`${own.data}/regions/B`, { recursive: true });
  const { ready, connect } = await startTrimming(own, own.data, ...flags);
  expect(ready.down).toEqual([{ name: 'B', reason: expect.stringContaining('regions/B/log is missing') }]);
  for (const action of ['wipe', 'start'])
    expect((await manage(ready, 'POST', `/faults/${action}`, { region: 'B' })).status).toBe(200);
  expect((await connect(ready.regions[1].endpoint).read(DOCS, 'kept')).status).toBe(200);
});

test('a trimmed log needs the checkpoints or the store', async () => {
  const flags = ['--regions', 'A'];
  await fill(flags, true);
  const [checkpoints, store] = [`${own.data}/regions/A/checkpoints`, `${own.data}/regions/A/store`];
  rmSync(checkpoints, { recursive: true });
  renameSync(store, `${own.data}/away`);
  const { server, client } = await startTrimming(own, own.data, ...flags);
  expect((await client.read(DOCS, 'kept')).status).toBe(503);
  await server.stop();
  expect(server.stderr).toMatch(
    /range 0 of d\/c cannot be repaired: .*neither the store nor an intact checkpoint/,
  );
  rmSync(store, { recursive: true });
  renameSync(`${own.data}/away`, store);
  await expectKept(flags);
});
