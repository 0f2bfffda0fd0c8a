import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';
import { DOCS, eventually, orrery, readFeed } from './kit/storage-server.ts';

const own = ownServers();
const ONE = ['--regions', 'A'];
const ISOLATIONS = ['none', 'process'];

async function start(...flags: string[]) {
  const { server, ready } = await ServerProcess.start('--data', own.data, '--apis', 'sql', ...flags);
  own.running.push(server);
  const client = new SqlClient(ready.endpoint);
  own.clients.push(client);
  return { server, ready, client };
}

async function refusal(...flags: string[]) {
  const server = new ServerProcess(['--port', '0', '--apis', 'sql', '--data', own.data, ...flags]);
  own.running.push(server);
  expect((await server.exited).code).toBe(1);
  return server.stderr;
}

async function write(client, from: number, to: number) {
  for (let n = from; n < to; n++)
    expect((await client.create(DOCS, `i${n}`, { n, filler: 'x'.repeat(1000) })).status).toBe(201);
}

async function filled(count: number, ...flags: string[]) {
  const started = await start(...flags);
  await started.client.makeContainer('d', 'c');
  await write(started.client, 0, count);
  return started;
}

/** The file and offset of the last occurrence of `text` in a log. */
function find(folder: string, text: string) {
  const names = readdirSync(`${own.data}/${folder}`).filter((name) => name.endsWith('.segment'));
  const path = names
    .map((name) => `${own.data}/${folder}/${name}`)
    .findLast((one) => readFileSync(one).includes(text));
  const bytes = readFileSync(path);
  return { path, bytes, offset: bytes.lastIndexOf(text) };
}

function flip(folder: string, text: string) {
  const { path, bytes, offset } = find(folder, text);
  bytes[offset + 1] ^= 1;
  writeFileSync(path, bytes);
}

/** Waits until a further group follows the one with `text`. Each group header ends with the segment's mark. */
const confirmed = (folder: string, text: string) =>
  eventually(() => {
    const { bytes, offset } = find(folder, text);
    expect(bytes.includes(bytes.subarray(22, 30), offset)).toBe(true);
  });

const count = async (client) => (await readFeed(client)).values.size;

async function salvage() {
  const run = orrery('salvage', '--data', own.data, '--json');
  expect(await run.done, run.output).toBe(0);
  return JSON.parse(
    run.output
      .trim()
      .split('\n')
      .find((line) => line.includes('"salvaged"')),
  ).losses;
}

const idsIn = (file: string) =>
  readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).id);

describe("the account's log", () => {
  test('is repaired from its copy after a crash and a flipped bit in its last record', async () => {
    const { server } = await filled(20, ...ONE);
    await confirmed('account', '"id":"c"');
    await server.stop('SIGKILL');
    flip('account', '"id":"c"');
    const again = await start(...ONE);
    expect(await count(again.client)).toBe(20);
    expect(again.server.stderr).toMatch(/segment is damaged .*\/account\)\. Set aside as .* written again/);
  });

  test('is put together from two copies that are damaged in different records', async () => {
    await (await filled(20, '--regions', 'A,B,C')).server.stop();
    flip('account', '"foundingRegions"');
    flip('account-copy', '"id":"c"');
    expect(await count((await start()).client)).toBe(20);
  });

  test('that has lost one record still names the later containers', async () => {
    const { server, client } = await start(...ONE);
    await client.makeContainer('early', 'lost');
    await client.makeContainer('d', 'c');
    await write(client, 0, 5);
    await server.stop();
    for (const folder of ['account', 'account-copy']) flip(folder, '"id":"early"');
    const loss = (await salvage()).find(({ itemCount }) => itemCount === 5);
    expect([loss.container, idsIn(loss.definitionFile)]).toEqual(['d/c', ['c']]);
  });

  test.each(ISOLATIONS)('that has lost a container is refused, and salvaged (%s)', async (isolation) => {
    const flags = [...ONE, '--isolation', isolation];
    const folders = ['account', 'account-copy'].map((name) => `${own.data}/${name}`);
    await (await start(...flags)).server.stop();
    for (const folder of folders) cpSync(folder, `${folder}.old`, { recursive: true });
    await (await filled(20, ...flags)).server.stop();
    for (const folder of folders) {
      rmSync(folder, { recursive: true });
      cpSync(`${folder}.old`, folder, { recursive: true });
    }
    expect(await refusal(...flags)).toMatch(/which the account never made.*orrery salvage --data/);
    const [loss] = (await salvage()).filter(({ itemCount }) => itemCount === 20);
    expect(idsIn(loss.file)).toContain('i19');
    const { client } = await start(...flags);
    await client.makeContainer('d', 'c');
    expect(await count(client)).toBe(0);
  });
});

describe("a region's log", () => {
  test.each(ISOLATIONS)('with a flipped bit begins again at the store (%s)', async (isolation) => {
    const flags = [...ONE, '--isolation', isolation];
    const first = await filled(5, ...flags);
    const { etag } = await readFeed(first.client);
    await write(first.client, 5, 50);
    await first.server.stop();
    flip('regions/A/log', '"id":"i9"');
    const { server, client } = await start(...flags);
    expect(server.stderr).toMatch(
      /regions\/A\/log\)\. Set aside as \d+\.segment\.1\.damaged.*no write is lost/,
    );
    expect((await readFeed(client, etag)).values.size).toBe(45);
    await write(client, 50, 51);
    await server.stop();
    rmSync(`${own.data}/regions/A/store`, { recursive: true });
    expect(await count((await start(...flags)).client)).toBe(51);
  });

  test('whose last write is damaged after a crash never loses it in silence', async () => {
    const { server } = await filled(20, ...ONE);
    await confirmed('regions/A/log', '"id":"i19"');
    await server.stop('SIGKILL');
    flip('regions/A/log', '"id":"i19"');
    rmSync(`${own.data}/regions/A/store`, { recursive: true });
    expect(await refusal(...ONE)).toMatch(/segment is damaged .*orrery salvage/);
  });

  test('that ends before the store is refused, and salvaged from the store', async () => {
    const log = `${own.data}/regions/A/log`;
    await (await filled(10, ...ONE)).server.stop();
    const second = await start(...ONE);
    cpSync(log, `${log}.old`, { recursive: true });
    await write(second.client, 10, 20);
    await second.server.stop();
    cpSync(`${log}.old`, log, { recursive: true });
    const said = await refusal(...ONE);
    expect(said).toMatch(/ends at entry 10, but the store has 20 \(in .*regions.A\).*orrery salvage/);
    expect(said).not.toMatch(/wipe/i);
    expect(await salvage()).toEqual([{ region: 'A', finding: expect.stringContaining('may be lost') }]);
    expect(await count((await start(...ONE)).client)).toBe(20);
  });

  test.each([[[]], [['--workers', '2']]])(
    'is refused if its whole folder is an older copy (%j)',
    async (more) => {
      const [flags, region] = [[...ONE, ...more], `${own.data}/regions/A`];
      await (await filled(10, ...flags)).server.stop();
      cpSync(region, `${own.data}/old`, { recursive: true });
      const second = await start(...flags);
      await write(second.client, 10, 20);
      await second.server.stop('SIGKILL');
      rmSync(region, { recursive: true });
      cpSync(`${own.data}/old`, region, { recursive: true });
      expect(await refusal(...flags)).toMatch(/is a copy from an earlier time.*orrery salvage/);
      expect(await salvage()).toContainEqual({
        region: 'A',
        finding: expect.stringContaining('may be lost'),
      });
      expect(await count((await start(...flags)).client)).toBe(10);
    },
  );

  test('that is gone with all other files leaves each container named as empty', async () => {
    await (await filled(3, ...ONE)).server.stop();
    rmSync(`${own.data}/regions/A`, { recursive: true });
    expect(await salvage()).toContainEqual({
      region: 'A',
      container: 'd/c',
      finding: expect.stringContaining('is empty'),
    });
  });

  test('without a store keeps the writes before the damage, and saves those after it', async () => {
    const first = await filled(30, ...ONE);
    await first.client.ask('DELETE', `${DOCS}/i0`, { headers: { 'x-ms-documentdb-partitionkey': '["i0"]' } });
    await first.server.stop();
    flip('regions/A/log', '"id":"i9"');
    rmSync(`${own.data}/regions/A/store`, { recursive: true });
    expect(await refusal(...ONE)).toContain('neither the store nor a checkpoint');
    const [loss, ...others] = await salvage();
    expect([loss, others]).toMatchObject([{ container: 'd/c', itemCount: 20 }, []]);
    expect(idsIn(loss.deletedFile)).toEqual(['i0']);
    expect(await salvage()).toEqual([]);
    const { ready, client } = await start(...ONE);
    expect(await count(client)).toBe(9);
    const importing = orrery('import', 'd/c', loss.file, '--management', ready.management);
    expect(await importing.done, importing.output).toBe(0);
    expect(await count(client)).toBe(29);
    const running = orrery('salvage', '--data', own.data);
    expect([await running.done, running.output]).toEqual([1, expect.stringContaining('in use')]);
  });

  test.each(ISOLATIONS)('with a damaged sealed segment is repaired and backed up (%s)', async (isolation) => {
    const flags = [...ONE, '--isolation', isolation];
    const first = await filled(5, ...flags);
    for (let n = 5; n < 10; n++)
      await first.client.create(DOCS, `i${n}`, { n, filler: 'x'.repeat(1_000_000) });
    await first.server.stop();
    flip('regions/A/log', '"id":"i2"');
    const { server, ready, client } = await start(...flags);
    const backup = orrery('backup', '--to', `${own.data}/backup`, '--management', ready.management);
    expect(await backup.done, backup.output).toBe(0);
    expect(server.stderr).toContain('the log begins at a checkpoint after the damage');
    expect(await count(client)).toBe(10);
    await server.stop();
    const restore = orrery('restore', '--from', `${own.data}/backup`, '--data', `${own.data}/restored`);
    expect(await restore.done, restore.output).toBe(0);
    const restored = await ServerProcess.start('--data', `${own.data}/restored`, '--apis', 'sql');
    own.running.push(restored.server);
    const reader = new SqlClient(restored.ready.endpoint);
    own.clients.push(reader);
    expect(await count(reader)).toBe(10);
  });
});

test('the only copy is wiped only by force', async () => {
  const { ready, client } = await filled(3, '--regions', 'A,B', '--allow-faults');
  const act = (action: string, region: string) => manage(ready, 'POST', `/faults/${action}`, { region });
  for (const region of ['A', 'B']) await act('kill', region);
  expect((await act('wipe', 'B')).status).toBe(200);
  expect(await act('wipe', 'A')).toMatchObject({ status: 409, json: { message: /only copy/ } });
  await act('start', 'A');
  expect(await count(client)).toBe(3);
  await act('kill', 'A');
  const forced = orrery('fault', 'wipe', 'A', '--force', '--management', ready.management);
  expect(await forced.done, forced.output).toBe(0);
});
