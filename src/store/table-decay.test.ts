import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { tablesIn } from '../../test/kit/bit-flips.ts';
import { BlockingFile } from '../runtime/index.ts';
import { openLevelStore, type Store, StoreDamagedError } from './index.ts';
import { FOOTER_BYTES, indexHandles, listedHandles } from './level-format.ts';

const root = mkdtempSync(join(tmpdir(), 'orrery-engine-'));
const directory = join(root, 'copy');
const noise = (seed: string, outputLength: number) =>
  createHash('shake128', { outputLength }).update(seed).digest();
const KEYS = Array.from({ length: 3000 }, (_, n) => noise(`key ${n}`, 16).fill('k', 0, 1)).sort(
  Buffer.compare,
);
const VALUE = Buffer.of(1);
const ALL = { from: Buffer.from('k'), to: Buffer.from('l') };

/** LevelDB opens the one table of `small` at once, and the first table of `large` only when it needs it. */
beforeAll(async () => {
  for (const name of ['small', 'large']) {
    const open = () => openLevelStore({ directory: join(root, name) });
    const store = await open();
    await store.write(KEYS.map((key) => ({ key, value: VALUE })));
    if (name === 'large') {
      await store.write([{ key: Buffer.from('m'), value: noise('m', 3 << 20) }]);
      await store.files?.compact(ALL.from, Buffer.from('n'));
    }
    await store.close();
    await (await open()).close();
  }
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => rmSync(root, { recursive: true }));

/** Opens a copy of a store. As with decay, the status of the table with KEYS never changes. */
async function withDecay(name: string, use: (store: Store, table: string) => Promise<void>) {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true, force: true });
  cpSync(join(root, name), directory, { recursive: true });
  const { status } = BlockingFile.prototype;
  const [table] = tablesIn(directory).filter((path) => readFileSync(path).length > 10_000);
  const size = readFileSync(table).length;
  let tableStatus: object | undefined;
  vi.spyOn(BlockingFile.prototype, 'status').mockImplementation(function () {
    const now = status.call(this);
    if (now.size === size) tableStatus ??= now;
    return now.size === size || now.size === 0 ? (tableStatus ?? now) : now;
  });
  const store = await openLevelStore({ directory, cacheBytes: 0, writeBufferBytes: 64 << 10 });
  await use(store, table).finally(() => store.close());
}

/** Overwrites 1 to 512 bytes of the data blocks. */
function damageData(table: string, seed: string) {
  const content = readFileSync(table);
  const [meta] = indexHandles(content.subarray(-FOOTER_BYTES));
  const [filter] = listedHandles(content.subarray(meta.offset, meta.offset + meta.length));
  const dice = noise(seed, 5);
  const at = dice.readUInt32LE() % (filter.offset - 512);
  for (const [n, byte] of noise(seed, 1 << (dice[4] % 10)).entries()) content[at + n] ^= byte || 1;
  writeFileSync(table, content, { flag: 'r+' });
}

async function scanOneByOne(store: Store) {
  const snapshot = store.snapshot();
  const cursor = snapshot.scan(ALL);
  try {
    for (const key of KEYS) expect(await cursor.next(1)).toEqual([[key, VALUE]]);
  } finally {
    await cursor.close();
    await snapshot.close();
  }
}

test('a scan fails with the batch that skips a damaged block', () =>
  withDecay('small', async (store, table) => {
    damageData(table, 'scan');
    await expect(scanOneByOne(store)).rejects.toThrow(StoreDamagedError);
  }));

test('a read of an open table that was truncated fails the store, not the process', () =>
  withDecay('small', async (store, table) => {
    expect(store.get(KEYS[0])).toEqual(VALUE);
    truncateSync(table, 0);
    expect(() => store.get(KEYS[1500])).toThrow(StoreDamagedError);
  }));

test('a footer that claims an index of a terabyte fails the store, not the process', () =>
  withDecay('large', async (store, table) => {
    const content = readFileSync(table);
    content.set([0, 8, 0, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20], content.length - FOOTER_BYTES);
    writeFileSync(table, content, { flag: 'r+' });
    expect(() => store.get(KEYS[0])).toThrow(StoreDamagedError);
  }));

test('a scan does not skip a table that was deleted', () =>
  withDecay('large', async (store, table) => {
    await store.write([{ key: Buffer.from('k\xff\xff\xff', 'latin1'), value: VALUE }]);
    rmSync(table);
    await expect(scanOneByOne(store)).rejects.toThrow(StoreDamagedError);
  }));
