import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test } from 'vitest';
import { openLevelStore } from './index.ts';
import { STOCK_ENGINE } from './level-engine.ts';
import { toStored } from './stored-value.ts';

test.runIf(process.platform === 'linux')('a store of many tables is read without mapping them', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'orrery-mappings-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await (await openLevelStore({ directory })).close();
  const keys = Array.from({ length: 30 }, (_, n) => Buffer.of(1, n));
  const level = new ClassicLevel<Buffer, Buffer>(directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
  });
  await level.open();
  for (const key of keys) {
    await level.put(key, toStored(key, key));
    await level.compactRange(key, key);
  }
  const mapped = async () =>
    (await readFile('/proc/self/maps', 'utf8')).split('\n').filter((line) => line.includes(`${directory}/0`));
  await level.close();
  expect((await readdir(directory)).filter((name) => name.endsWith('.ldb')).length).toBeGreaterThanOrEqual(
    30,
  );

  const store = await openLevelStore({ directory, engine: STOCK_ENGINE });
  onTestFinished(() => store.close());
  expect(await store.getMany(keys)).toEqual(keys);
  expect(await mapped()).toEqual([]);
  expect(await readdir(directory)).not.toContain('placeholder');
});
