import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { initialAccountState, openEmbeddedDirectory } from '../../account/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { DataDirectory, DataDirectoryError } from './data-directory.ts';

const disk = createNodeDisk();
const runtime = createNodeRuntime();
let path: string;

beforeEach(async () => {
  path = join(await mkdtemp(join(tmpdir(), 'orrery-data-')), 'below', 'it');
});
afterEach(() => rm(join(path, '..', '..'), { recursive: true, force: true }));

test('is made, used by one at a time, and used again', async () => {
  const data = await DataDirectory.open(disk, path);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('1\n');
  const first = await data.openAccount(runtime);
  const second = await DataDirectory.open(disk, path);
  await expect(second.openAccount(runtime)).rejects.toThrow(/in use by another process/);
  await first.close();
  await (await second.openAccount(runtime)).close();
});

test('the format rises with the first model, and not before', async () => {
  const data = await DataDirectory.open(disk, path);
  const log = await data.openAccount(runtime);
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const initial = initialAccountState({
    id: 'a',
    tokenSecret: 's',
    regions: ['A'],
    multipleWriteRegions: false,
    consistency,
  });
  const directory = await openEmbeddedDirectory({
    runtime,
    log,
    initial,
    raiseFormat: () => data.raiseFormat(2),
  });
  const create = (id, model) =>
    directory.execute({ kind: 'createDatabase', id, model, timeMs: runtime.nowMs() });
  await create('sql');
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('1\n');
  await Promise.all(['table', 'mongo'].map((api) => create(api, { api })));
  await directory.close();
  await log.close();
  await (await DataDirectory.open(disk, path)).raiseFormat(1);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('2\n');
});

test('a start that was cut short leaves nothing in the way', async () => {
  await disk.makeDirectory(path);
  await writeFile(join(path, 'format.new'), '');
  await DataDirectory.open(disk, path);
  expect(await readdir(path)).toEqual(['format']);
});

test.each(['99\n', '0', '', 'one', '1.5'])('format %j is refused', async (text) => {
  await disk.makeDirectory(path);
  await writeFile(join(path, 'format'), text);
  await expect(DataDirectory.open(disk, path)).rejects.toThrow(DataDirectoryError);
});

test('names of regions that differ are folders that differ, inside', async () => {
  const data = await DataDirectory.open(disk, path);
  const names = ['West US', 'West-US', 'West_US', 'West%2DUS', 'Österreich', 'a.b', '..', 'West US 2'];
  const roots = names.map((name) => data.region(name).root);
  expect(new Set(roots).size).toBe(names.length);
  expect(data.region('West US').root).toBe(`${path}/regions/West-US`);
  for (const root of roots.filter((one) => !one.endsWith('..')))
    expect(join(root, '..')).toBe(join(path, 'regions'));
});

test('the longest names of regions have folders, each its own', async () => {
  const data = await DataDirectory.open(disk, path);
  for (const last of ['東', '西']) await disk.makeDirectory(data.region('京'.repeat(63) + last).root);
  expect(await readdir(join(path, 'regions'))).toHaveLength(2);
  const fitting = `${'京'.repeat(28)}abc`;
  expect(data.region(fitting).root).toBe(`${path}/regions/${encodeURIComponent(fitting)}`);
});

test('is gone once destroyed', async () => {
  const data = await DataDirectory.open(disk, path);
  await writeFile(join(path, 'something'), 'x');
  await data.destroy();
  await expect(stat(path)).rejects.toMatchObject({ code: 'ENOENT' });
});
