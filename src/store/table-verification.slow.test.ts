import { copyFile, mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { flipBit, flipInTables, tablesIn } from '../../test/kit/bit-flips.ts';
import { createNodeDisk, createNodeRuntime } from '../runtime/index.ts';
import {
  destroyLevelStore,
  openLevelStore,
  type Store,
  StoreDamagedError,
  type StoreSnapshot,
  scrubTables,
} from './index.ts';
import { verifyTables } from './table-verification.ts';

const KEY = Buffer.from('balance');
const disk = createNodeDisk();
let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'orrery-tables-'));
});
afterEach(() => rm(directory, { recursive: true }));

const open = () => openLevelStore({ directory, cacheBytes: 0, writeBufferBytes: 64 << 10 });

/** Writes or deletes KEY, and returns the table that the next opening makes of that. */
async function writeTable(text: string | undefined): Promise<string> {
  const store = await open();
  await store.write([{ key: KEY, value: text === undefined ? undefined : Buffer.from(text) }]);
  await store.close();
  await (await open()).close();
  return tablesIn(directory).at(-1) as string;
}

test.each([
  ['a newer version', 'new'],
  ['a tombstone', undefined],
])('a flipped bit in any byte of a table with %s is found on opening', async (_name, text) => {
  await writeTable('old');
  const table = await writeTable(text);
  const content = await readFile(table);
  const padding = { from: content.indexOf(0, content.length - 48), to: content.length - 8 };
  for (let at = 0; at < content.length; at++) {
    if (at >= padding.from && at < padding.to) continue;
    flipBit(table, at, at % 7);
    await expect(open(), `offset ${at}`).rejects.toThrow(StoreDamagedError);
    flipBit(table, at, at % 7);
  }
  const store = await open();
  expect(store.get(KEY)?.toString()).toBe(text);
  await store.close();
});

test('a table that a crash left unfinished is no damage, but a truncated one in use is', async () => {
  const table = await writeTable('value');
  await writeFile(join(directory, '000999.ldb'), 'half a block');
  await (await open()).close();
  await truncate(table, 60);
  await expect(open()).rejects.toThrow(StoreDamagedError);
});

test.each([0, 60])('a replaced table that was cut to %i bytes is found on opening', async (size) => {
  const link = join(directory, '000998.ldb.link');
  await copyFile(await writeTable('value'), link);
  await truncate(link, size);
  await expect(open()).rejects.toThrow(/table 000998.ldb.link is damaged/);
});

test('compactions, compressed indexes and a manifest of many pages raise no false alarm', async () => {
  const store = await open();
  for (let batch = 0; batch < 20; batch++) {
    const keys = Array.from({ length: 30 }, (_, n) => Buffer.from(`${n}/${batch}`.padStart(4000, 'key')));
    await store.write(keys.map((key) => ({ key, value: key })));
    await verifyTables({ disk, directory });
  }
  await store.write([{ key: KEY, value: Buffer.from('7391846205'.padEnd(70_000)) }]);
  // Each write waits until the write buffer before the last one has become a table.
  for (const name of 'xyz') await store.write([{ key: Buffer.from(name), value: Buffer.alloc(70_000) }]);
  await store.close();
  expect((await stat(join(directory, 'MANIFEST-000002'))).size).toBeGreaterThan(64 << 10);
  flipInTables(directory, '7391846205');
  await expect(open()).rejects.toThrow(StoreDamagedError);
});

async function scan(snapshot: StoreSnapshot) {
  const cursor = snapshot.scan({ from: Buffer.from('a'), to: Buffer.from('z') });
  return cursor.next(10).finally(() => cursor.close());
}

test.each<[string, string, (snapshot: StoreSnapshot) => Promise<unknown>]>([
  ['get', '7391846205', async (snapshot) => snapshot.get(KEY)],
  ['getMany', '7391846205', (snapshot) => snapshot.getMany([KEY])],
  ['scan', '7391846205', scan],
  ['scan', 'balance', scan],
])('%s refuses a record whose "%s" is damaged while the store is open', async (_name, text, read) => {
  await writeTable('7391846205');
  const store = await open();
  flipInTables(directory, text);
  const snapshot = store.snapshot();
  await expect(read(snapshot)).rejects.toThrow(StoreDamagedError);
  await expect(store.write([{ key: KEY, value: KEY }])).rejects.toThrow(StoreDamagedError);
  await snapshot.close();
  await store.close();
});

test('a later pass of the scrub finds a key that is damaged while the store is open', async () => {
  await writeTable('value');
  const store = await open();
  const runtime = createNodeRuntime();
  let passes = 0;
  const after = (delayMs: number, task: () => void) => {
    if (delayMs > 1000 && ++passes === 3) flipInTables(directory, 'balance');
    return runtime.after(0, task);
  };
  const damage = await new Promise((resolve) => scrubTables({ disk, directory }, { after }, resolve));
  expect([passes, damage]).toEqual([3, expect.any(StoreDamagedError)]);
  await store.close();
});

const PATIENCE = { timeout: 20_000 };

/** Writes keys on both sides of KEY until a compaction has replaced the table. */
async function compact(store: Store, table: string) {
  const writes = ['a', 'z'].map((name) => ({ key: Buffer.from(name), value: Buffer.alloc(40_000) }));
  while (tablesIn(directory).includes(table)) await store.write(writes);
}

test.each(['while the store is open', 'at the next opening'])(
  'a damaged key that a compaction has copied is found %s',
  async (when) => {
    const table = await writeTable('value');
    const store = await open();
    flipInTables(directory, 'balance');
    await compact(store, table).catch((error) => expect(error).toBeInstanceOf(StoreDamagedError));
    if (when === 'while the store is open')
      await vi.waitFor(() => expect(() => store.get(KEY)).toThrow(StoreDamagedError), PATIENCE);
    await store.close();
    await expect(open()).rejects.toThrow(StoreDamagedError);
    await destroyLevelStore(directory);
    await (await open()).close();
  },
);

test('an intact table is freed after its compaction, and a closed store links no table in use', async () => {
  const table = await writeTable('value');
  expect((await readdir(directory)).join()).not.toContain('.link');
  const store = await open();
  await compact(store, table);
  await vi.waitFor(() => expect(stat(`${table}.link`)).rejects.toThrow('ENOENT'), PATIENCE);
  expect(store.get(KEY)?.toString()).toBe('value');
  await store.close();
});
