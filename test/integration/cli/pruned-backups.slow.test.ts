/** `orrery backup --keep`. */
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { BackupWriter, planRestore, signBackupRequest } from '../../../src/backup/index.ts';
import { backup, restore } from '../../../src/cli/backup-commands.ts';
import { WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { createNodeDisk } from '../../../src/runtime/index.ts';
import { eventually, readFeed, Writer } from '../../e2e/kit/storage-server.ts';
import { unpack } from '../../fixtures/recorded-data.ts';
import { run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const disk = createNodeDisk();
const ignore = () => undefined;
const sizeOf = (path) => readdirSync(path).reduce((sum, name) => sum + statSync(`${path}/${name}`).size, 0);
const restoreAt = (from, atMs, data = folder()) =>
  run(restore, '--from', from, '--data', data, '--at', new Date(atMs).toISOString());

async function valuesAt(from, atMs) {
  const data = folder();
  expect(await restoreAt(from, atMs, data)).toMatchObject({ code: 0 });
  const { client, close } = await serve('--data', data, '--apis', 'sql');
  return (await readFeed(client).finally(close)).values;
}

async function start() {
  const server = await serve('--ephemeral', '--regions', 'A', '--apis', 'sql', '--checkpoint-bytes', '16384');
  await server.client.makeContainer('d', 'c');
  const items = new Writer();
  async function ask(request) {
    const body = JSON.stringify(request);
    const headers = { authorization: signBackupRequest(WELL_KNOWN_KEY, body, Date.now()) };
    return (await server.ask('POST /backup', { body, headers })).body;
  }
  const pathOf = new Map();
  async function open(path, wrap = (blobs) => blobs) {
    const blobs = wrap(createFileBlobStore(disk, path));
    const writer = await BackupWriter.open({ blobs, ask, onProgress: ignore }, 'a');
    pathOf.set(writer, path);
    return writer;
  }
  const hasCheckpoint = (path, lsn) =>
    readdirSync(path).some((name) => name.endsWith('.checkpoint') && Number(name.split('-')[1]) >= lsn);
  /** Writes 500 KB over one item, which then is small, waits for its checkpoint, and copies both. */
  async function overwrite(writer, smallWrites = 0) {
    for (let count = 0; count < smallWrites; count++) await items.put(server.client, 'hot', '');
    for (let count = 0; count < 25; count++) await items.put(server.client, 'hot', 'x'.repeat(20_000));
    const lsn = items.count;
    await eventually(async () => {
      await items.put(server.client, 'hot', 'x'.repeat(500));
      expect(hasCheckpoint(`${server.dataPath}/regions/A/checkpoints`, lsn)).toBe(true);
    });
    let atMs: number;
    // A pass can miss a checkpoint that the server is just publishing or replacing.
    await eventually(async () => {
      await items.put(server.client, `after ${lsn}`, '');
      await pause(5);
      atMs = (await writer.pass()).untilMs;
      const { partitions } = await planRestore(createFileBlobStore(disk, pathOf.get(writer)), atMs, ignore);
      expect(partitions.some(({ checkpoint }) => checkpoint?.position.lsn >= lsn)).toBe(true);
    });
    return { atMs, values: new Map(items.values) };
  }
  return { ...server, open, overwrite };
}

test('the folder stays bounded under overwrites, and restores what it keeps', async () => {
  const { open, overwrite, client, management } = await start();
  const to = folder();
  const writer = await open(to);
  writeFileSync(`${to}/notes.txt`, 'mine');
  const moments = [await overwrite(writer)];
  for (let round = 0; round < 3; round++) {
    // In the first round, the obsolete entries are few, but half of their file's bytes.
    moments.push(await overwrite(writer, round === 0 ? 150 : 0));
    const expectedBytes = sizeOf(to) - (await writer.prune(moments.at(-2).atMs));
    await writer.sweep();
    expect(sizeOf(to), 'but for the catalog').toBeCloseTo(expectedBytes, -4);
    expect(sizeOf(to)).toBeLessThan(900_000);
  }
  await client.ask('DELETE', '/dbs/d');
  await writer.pass();
  await writer.prune(moments.at(-2).atMs + 1);
  await writer.sweep();
  expect(await valuesAt(to, moments.at(-1).atMs)).toEqual(moments.at(-1).values);
  expect(await restoreAt(to, moments.at(-2).atMs)).toEqual({
    code: 1,
    output: expect.stringMatching(/--keep has pruned the time before .*; it covers/),
  });

  const pruneAll = () => run(backup, '--to', to, '--keep', '0.001s', '--management', management);
  const names = readdirSync(to);
  const endRestore = await disk.lock(`${to}/restore-a.lock`);
  expect(await pruneAll().finally(endRestore)).toMatchObject({ code: 0 });
  expect(readdirSync(to)).toEqual(expect.arrayContaining(names));
  await eventually(async () => {
    await pruneAll();
    expect(readdirSync(to).sort()).toEqual(['1.account', 'catalog', 'lock', 'notes.txt']);
  });
});

test('neither a crash at any step of pruning nor a damaged checkpoint loses anything', async () => {
  const { open, overwrite } = await start();
  const original = folder();
  const first = await open(original);
  await first.pass();
  const { atMs, values } = await overwrite(first);
  const copy = () => {
    const to = folder();
    cpSync(original, to, { recursive: true });
    return to;
  };
  const prune = (writer) => writer.prune(atMs).then(() => writer.sweep());
  let to: string;
  for (let steps = 0, isDone = false; !isDone; steps++) {
    to = copy();
    let left = steps;
    const crashing = (blobs) => {
      const step =
        (name) =>
        (...parts) =>
          left-- > 0 ? blobs[name](...parts) : Promise.reject(new RangeError('crash'));
      return {
        ...blobs,
        ...Object.fromEntries(['write', 'sync', 'rename', 'remove'].map((name) => [name, step(name)])),
      };
    };
    await prune(await open(to, crashing)).catch(({ message }) => expect(message).toBe('crash'));
    isDone = left >= 0;
    expect((await planRestore(createFileBlobStore(disk, to), atMs, ignore)).warnings).toEqual([]);
    await prune(await open(to));
    expect(sizeOf(to)).toBeLessThan(200_000);
  }
  expect(await valuesAt(to, atMs)).toEqual(values);

  to = copy();
  for (const name of readdirSync(to).filter((one) => one.endsWith('.checkpoint')))
    writeFileSync(`${to}/${name}`, readFileSync(`${to}/${name}`).fill('!', 20, 24));
  await expect(prune(await open(to))).rejects.toThrow(/nothing was pruned.*damaged/);
  expect(sizeOf(to)).toBe(sizeOf(original));
});

test('a pruned backup of f91c152 restores from the same checkpoints to the same entries', async () => {
  const path = folder();
  unpack(new URL('../../fixtures/f91c152-backup.json.br', import.meta.url), path);
  const blobs = createFileBlobStore(disk, path);
  const outline = ({ partitions, warnings }) => [
    warnings,
    partitions.map(({ checkpoint, files }) => [checkpoint?.name, files.at(-1)?.lastLsn]),
  ];
  const before = await planRestore(blobs, undefined, ignore);
  const writer = await BackupWriter.open({ blobs }, '');
  await writer.prune(before.atMs);
  await writer.sweep();
  expect(outline(await planRestore(blobs, undefined, ignore))).toEqual(outline(before));
  await expect(planRestore(blobs, before.atMs - 1, ignore)).rejects.toThrow('pruned');
});

test.each(['7', '0s', '1y', 'soon'])('--keep %s is refused', async (keep) => {
  expect(await run(backup, '--to', folder(), '--keep', keep)).toEqual({
    code: 2,
    output: expect.stringContaining('--keep must be a duration'),
  });
});
