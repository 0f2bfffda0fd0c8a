import { fstatSync } from 'node:fs';
import { link, mkdtemp, open, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openFilesIn } from '../../../test/kit/open-files.ts';
import { GradualDeletion } from './gradual-deletion.ts';

const MIB = 1 << 20;
const PATIENCE = { timeout: 10_000 };

let directory: string;
let deletion: GradualDeletion | undefined;

const held = () => openFilesIn(directory);

function watch(filesMax = 8): GradualDeletion {
  const choose = (names: readonly string[]) => names.filter((name) => /^\d$/.test(name)).sort();
  deletion = new GradualDeletion({ directory, choose, filesMax });
  return deletion;
}

const make = (name: string, bytes = 1) => writeFile(join(directory, name), Buffer.alloc(bytes, 1));

describe.runIf(process.platform === 'linux')('gradual deletion', () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'orrery-deletion-'));
  });

  afterEach(async () => {
    await deletion?.close();
    await rm(directory, { recursive: true, force: true });
  });

  test('a deleted file is truncated a piece at a time, and then closed', async ({ signal }) => {
    await make('1', 6 * MIB);
    watch();
    await expect.poll(held, PATIENCE).toEqual(['1']);
    const witness = await open(join(directory, '1'));
    await rm(join(directory, '1'));
    const sizes = new Set([6]);
    for (; held().length > 1 && !signal.aborted; await turn()) sizes.add(fstatSync(witness.fd).size / MIB);
    await witness.close();
    expect([...sizes]).toEqual([6, 5, 4, 3, 2, 1]);
    expect(held()).toEqual([]);
  });

  test('a file that has another name keeps its bytes', async () => {
    await make('1', 6 * MIB);
    watch();
    await expect.poll(held, PATIENCE).toEqual(['1']);
    await link(join(directory, '1'), join(directory, 'copy'));
    await rm(join(directory, '1'));
    await expect.poll(held, PATIENCE).toEqual([]);
    expect((await stat(join(directory, 'copy'))).size).toBe(6 * MIB);
  });

  test('only the first matching files are held open, and a displaced one keeps its bytes', async () => {
    await Promise.all([make('2'), make('3', 6 * MIB), make('4'), make('other')]);
    watch(2);
    await expect.poll(held, PATIENCE).toEqual(['2', '3']);
    await make('1');
    await expect.poll(held, PATIENCE).toEqual(['1', '2']);
    expect((await stat(join(directory, '3'))).size).toBe(6 * MIB);
  });

  test('closing releases all files, deleted or not', async () => {
    await Promise.all([make('1'), make('2', 6 * MIB)]);
    const watching = watch();
    await expect.poll(held, PATIENCE).toEqual(['1', '2']);
    await rm(join(directory, '2'));
    await watching.close();
    expect(held()).toEqual([]);
  });

  test('a folder that is missing is no failure', async () => {
    await rm(directory, { recursive: true });
    await expect(watch().close()).resolves.toBeUndefined();
  });
});
