import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createNodeDisk } from '../runtime/index.ts';
import { caughtUpOrigin, markCaughtUp, wipeRegion } from './region-files.ts';

const disk = createNodeDisk();
let folder: string;
let root: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'orrery-region-'));
  root = join(folder, 'region');
  await mkdir(join(root, 'log'), { recursive: true });
  await writeFile(join(root, 'log', 'segment'), 'x');
});
afterEach(() => rm(folder, { recursive: true }));

test('a wipe renews the origin before it deletes any file', async () => {
  let seen: string[] = [];
  await wipeRegion(disk, root, async () => {
    seen = await readdir(join(root, 'log'));
  });
  expect(seen).toEqual(['segment']);
  expect(await readdir(folder)).toEqual([]);
});

test('a wipe deletes nothing if renewing the origin fails', async () => {
  await expect(wipeRegion(disk, root, () => Promise.reject(new RangeError('no')))).rejects.toThrow('no');
  expect(await readdir(join(root, 'log'))).toEqual(['segment']);
});

test('a wipe succeeds after an interrupted wipe, and on a region without files', async () => {
  await mkdir(`${root}+wiped/log`, { recursive: true });
  await wipeRegion(disk, root, async () => undefined);
  await wipeRegion(disk, root, async () => undefined);
  expect(await readdir(folder)).toEqual([]);
});

test('a region whose folder has the longest name is wiped too', async () => {
  const longest = join(folder, 'x'.repeat(255));
  await mkdir(join(longest, 'log'), { recursive: true });
  await wipeRegion(disk, longest, async () => undefined);
  expect(await readdir(folder)).toEqual(['region']);
});

test('the caught-up mark of an origin lasts until the next wipe', async () => {
  expect(await caughtUpOrigin(disk, root)).toBeUndefined();
  await markCaughtUp(disk, root, 4);
  await markCaughtUp(disk, root, 4);
  expect(await caughtUpOrigin(disk, root)).toBe(4);
  await wipeRegion(disk, root, async () => undefined);
  expect(await caughtUpOrigin(disk, root)).toBeUndefined();
});

test('a region whose name only begins like that of the wiped one keeps its files', async () => {
  await mkdir(`${root}.wiped/log`, { recursive: true });
  await wipeRegion(disk, root, async () => undefined);
  expect(await readdir(folder)).toEqual(['region.wiped']);
});
