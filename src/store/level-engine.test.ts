import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { tablesIn } from '../../test/kit/bit-flips.ts';
import { BlockingFile } from '../runtime/index.ts';
import { openLevelStore, type Store, StoreDamagedError } from './index.ts';
import { bestEngine, type LevelEngine, loadPatched, STOCK_ENGINE } from './level-engine.ts';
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
async function withDecay(
  name: string,
  use: (store: Store, table: string) => Promise<void>,
  engine?: LevelEngine,
) {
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
  const store = await openLevelStore({ directory, cacheBytes: 0, writeBufferBytes: 64 << 10, engine });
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

/** Writes around all keys, and reads none, until LevelDB has compacted the table. */
async function writeUntilCompacted(store: Store, table: string) {
  const writes = ['a', 'z'].map((name) => ({ key: Buffer.from(name), value: noise(name, 70_000) }));
  while (tablesIn(directory).includes(table)) await store.write(writes);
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

describe.runIf(process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch))('on Linux', () => {
  test('a compaction that meets a key out of order fails the store, not the process', () =>
    withDecay('small', async (store, table) => {
      const content = readFileSync(table);
      const wholeKeys = KEYS.map((key) => content.indexOf(key)).filter((at) => at >= 0);
      content.write('b', wholeKeys[1]);
      writeFileSync(table, content, { flag: 'r+' });
      await expect(writeUntilCompacted(store, table)).rejects.toThrow(StoreDamagedError);
    }));

  test('a compaction that meets decay first copies none of it', async () => {
    for (let round = 0; round < 20; round++) {
      await withDecay('small', async (store, table) => {
        damageData(table, `compaction ${round}`);
        await expect(writeUntilCompacted(store, table), `round ${round}`).rejects.toThrow(StoreDamagedError);
        expect(await store.files?.damaged).toBeInstanceOf(StoreDamagedError);
      });
    }
  });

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
});

test.each([
  ['best', undefined],
  ['stock', STOCK_ENGINE],
])('a scan of the %s engine does not skip a table that was deleted', (_, engine) =>
  withDecay(
    'large',
    async (store, table) => {
      await store.write([{ key: Buffer.from('k\xff\xff\xff', 'latin1'), value: VALUE }]);
      rmSync(table);
      await expect(scanOneByOne(store)).rejects.toThrow(StoreDamagedError);
    },
    engine,
  ),
);

test('each engine scans any bytes that another has written, and accepts its checksums', async () => {
  const engines = [bestEngine(), STOCK_ENGINE, loadPatched('.node') ?? STOCK_ENGINE, bestEngine()];
  const records = [];
  for (const [round, engine] of engines.entries()) {
    const store = await openLevelStore({ directory: join(root, 'shared'), engine });
    const added = Array.from({ length: 256 }, (_, n) => [
      Buffer.concat([Buffer.of(round, n), noise(`${n}`, n % 130)]),
      noise(`${round} ${n}`, n),
    ]);
    await store.write(added.map(([key, value]) => ({ key, value })));
    records.push(...added);
    const snapshot = store.snapshot();
    for (const hasShortValues of [true, false]) {
      const cursor = snapshot.scan({ from: Buffer.of(0, 0), to: Buffer.of(0xf0), hasShortValues });
      expect(await cursor.next(2_000)).toEqual(records);
      await cursor.close();
    }
    await snapshot.close();
    await store.close();
  }
});

test('an error of the engine spells its path correctly', async () => {
  const options = { directory: join(root, 'größe €') };
  const store = await openLevelStore(options);
  await expect(openLevelStore(options)).rejects.toThrow(/in use: .*größe €.LOCK/);
  await store.close();
});

test('a store that holds a very long value reads no value as a string, also after reopening', async () => {
  const engine = bestEngine();
  const iterator = vi.spyOn(engine.ClassicLevel.prototype, 'iterator');
  const usesStrings = async (store: Store) => {
    const snapshot = store.snapshot();
    const cursor = snapshot.scan({ ...ALL, hasShortValues: true });
    await cursor.next(1);
    await cursor.close();
    await snapshot.close();
    return iterator.mock.lastCall?.[0].valueEncoding !== 'buffer';
  };
  const open = () => openLevelStore({ directory: join(root, 'long') });
  const store = await open();
  expect(await usesStrings(store)).toBe(engine.hasByteStrings);
  await store.write([{ key: Buffer.from('m'), value: Buffer.alloc(64 << 20) }]);
  expect(await usesStrings(store)).toBe(false);
  await store.close();
  const reopened = await open();
  expect(await usesStrings(reopened)).toBe(false);
  await reopened.close();
});
