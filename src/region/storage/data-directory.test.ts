import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { unpack } from '../../../test/fixtures/recorded-data.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { DataDirectory, DataDirectoryError } from './data-directory.ts';

const disk = createNodeDisk();
const runtime = createNodeRuntime();
let path: string;

beforeEach(async () => {
  path = join(await mkdtemp(join(tmpdir(), 'orrery-data-')), 'below', 'it');
});
afterEach(() => rm(join(path, '..', '..'), { recursive: true, force: true }));

test('a data directory is created, used by one process at a time, and reopened', async () => {
  const data = await DataDirectory.open(disk, path);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('7\n');
  const first = await data.openAccount(runtime);
  const second = await DataDirectory.open(disk, path);
  await expect(second.openAccount(runtime)).rejects.toThrow(/in use by another process/);
  await first.close();
  await (await second.openAccount(runtime)).close();
});

test('an older format stays until a server raises it', async () => {
  await disk.makeDirectory(path);
  await writeFile(join(path, 'format'), '3\n');
  const data = await DataDirectory.open(disk, path);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('3\n');
  await data.raiseFormat(runtime, () => undefined);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('7\n');
});

test('the format stays if the disk lacks the room to migrate the stores', async () => {
  unpack(new URL('../../../test/fixtures/b00cc59f-data.json.br', import.meta.url), path);
  const data = await DataDirectory.open({ ...disk, freeBytes: async () => 1 << 19 }, path);
  await expect(data.raiseFormat(runtime, () => undefined)).rejects.toThrow(/needs \d+ MiB of free space/);
  expect(await readFile(join(path, 'format'), 'utf8')).toBe('2\n');
});

test('an interrupted first start does not block the next', async () => {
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

test('different region names get different folders, inside the data directory', async () => {
  const data = await DataDirectory.open(disk, path);
  const names = ['West US', 'West-US', 'West_US', 'West%2DUS', 'Österreich', 'a.b', '..', 'West US 2'];
  const roots = names.map((name) => data.region(name).root);
  expect(new Set(roots).size).toBe(names.length);
  expect(data.region('West US').root).toBe(`${path}/regions/West-US`);
  for (const root of roots.filter((one) => !one.endsWith('..')))
    expect(join(root, '..')).toBe(join(path, 'regions'));
});

test('very long region names get distinct folders', async () => {
  const data = await DataDirectory.open(disk, path);
  for (const last of ['東', '西']) await disk.makeDirectory(data.region('京'.repeat(63) + last).root);
  expect(await readdir(join(path, 'regions'))).toHaveLength(2);
  const fitting = `${'京'.repeat(28)}abc`;
  expect(data.region(fitting).root).toBe(`${path}/regions/${encodeURIComponent(fitting)}`);
});

test('destroy removes the data directory', async () => {
  const data = await DataDirectory.open(disk, path);
  await writeFile(join(path, 'something'), 'x');
  await data.destroy();
  await expect(stat(path)).rejects.toMatchObject({ code: 'ENOENT' });
});
