import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { openLevelStore } from './index.ts';

const ALL = { from: Buffer.from('a'), to: Buffer.from('z') };

test('a compaction frees the tables that a cursor held while it ran', async () => {
  const directory = await mkdtemp(`${tmpdir()}/orrery-compaction-`);
  const store = await openLevelStore({ directory });
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true })));
  const key = Buffer.from('key');
  await store.write([{ key, value: randomBytes(1 << 20) }]);
  await store.files?.flush();
  const [table] = (await readdir(directory)).filter((name) => name.endsWith('.ldb'));
  await store.write([{ key, value: undefined }]);

  const before = store.snapshot();
  const compaction = store.files?.compact(ALL.from, ALL.to);
  const during = store.snapshot();
  const cursor = during.scan(ALL);
  await cursor.next(1);
  await before.close();
  await Promise.race([compaction, sleep(1000)]);
  await cursor.close();
  await during.close();
  await compaction;
  expect((await readdir(directory)).filter((name) => name.startsWith(table))).toEqual([]);
});
