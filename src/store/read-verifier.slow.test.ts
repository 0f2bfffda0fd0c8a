import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { flipInTables, tablesIn } from '../../test/kit/bit-flips.ts';
import { BlockingFile } from '../runtime/index.ts';
import { openLevelStore, type Store, StoreDamagedError, scanBatches } from './index.ts';
import { FOOTER_BYTES, indexHandles, listedHandles } from './level-format.ts';

const root = mkdtempSync(join(tmpdir(), 'orrery-damage-'));
const directory = join(root, 'copy');
const noise = (seed: string, outputLength: number) =>
  createHash('shake128', { outputLength }).update(seed).digest();
/** Of four lengths, because the filters hash keys in words of four bytes. */
const KEYS = Array.from({ length: 300 }, (_, n) => Buffer.from(`k${1000 + n}${'é'.repeat(n % 4)}`, 'latin1'));
const ALL = { from: Buffer.from('k'), to: Buffer.from('l') };
const truth = new Map<Buffer, Buffer | undefined>();

/** An older table in a sorted level, and a newer one in level 0 that overwrites and deletes its records. */
beforeAll(async () => {
  const open = () => openLevelStore({ directory: join(root, 'original') });
  const store = await open();
  const write = (keys: Buffer[], make: (n: number) => Buffer | undefined) => {
    for (const [n, key] of keys.entries()) truth.set(key, make(n));
    return store.write(keys.map((key) => ({ key, value: truth.get(key) })));
  };
  await write(
    KEYS.filter((_, n) => n % 7 > 0),
    (n) => Buffer.concat([noise(`old ${n}`, 200), Buffer.alloc(200)]),
  );
  await store.files?.compact(ALL.from, ALL.to);
  await write(
    KEYS.filter((_, n) => n % 3 > 0),
    (n) => (n % 5 > 0 ? noise(`new ${n}`, 400) : undefined),
  );
  await store.close();
  await (await open()).close();
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => rmSync(root, { recursive: true }));

async function withCopy(use: (store: Store, tables: string[]) => Promise<void>) {
  rmSync(directory, { recursive: true, force: true });
  cpSync(join(root, 'original'), directory, { recursive: true });
  const store = await openLevelStore({ directory, cacheBytes: 0 });
  const tables = tablesIn(directory).filter((path) => readFileSync(path).length > 10_000);
  expect(tables).toHaveLength(2);
  await use(store, tables).finally(() => store.close());
}

function damage(path: string, part: string, seed: string) {
  const content = readFileSync(path);
  const [meta, index] = indexHandles(content.subarray(-FOOTER_BYTES));
  const [filter] = listedHandles(content.subarray(meta.offset, meta.offset + meta.length));
  const footer = { offset: content.length - FOOTER_BYTES, length: FOOTER_BYTES };
  const { offset, length } = { data: { offset: 0, length: filter.offset }, filter, meta, index, footer }[
    part
  ];
  const dice = noise(seed, 6);
  const at = offset + (dice.readUInt32LE() % length);
  const span = content.subarray(at, Math.min(at + 512, offset + length));
  if (dice[4] % 3 === 0 || span.every((byte) => byte === 0)) span[0] ^= 1 << (dice[5] % 8);
  else span.fill(dice[4] % 3 === 1 ? 0 : noise(seed, 512));
  writeFileSync(path, content, { flag: 'r+' });
}

async function scan(store: Store, reverse: boolean) {
  const expected = KEYS.filter((key) => truth.get(key)).map((key) => [key, truth.get(key)]);
  if (reverse) expected.reverse();
  const snapshot = store.snapshot();
  try {
    for await (const pairs of scanBatches(snapshot, { ...ALL, reverse }))
      expect(pairs).toEqual(expected.splice(0, pairs.length));
  } finally {
    await snapshot.close();
  }
  expect(expected).toEqual([]);
}

/** Each reads everything, and checks every answer as it comes. */
const READS: Record<string, (store: Store) => Promise<void>> = {
  get: async (store) => {
    for (const key of KEYS) expect(store.get(key)).toEqual(truth.get(key));
  },
  getMany: async (store) => {
    for (let at = 0; at < KEYS.length; at += 30) {
      const keys = KEYS.slice(at, at + 30);
      expect(await store.getMany(keys)).toEqual(keys.map((key) => truth.get(key)));
    }
  },
  scan: (store) => scan(store, false),
  'reverse scan': (store) => scan(store, true),
  compaction: async (store) => store.files?.compact(ALL.from, ALL.to),
};

/** Makes writes look like decay of the medium, which leaves a file's times alone. Returns a way to age them. */
function hideWrites() {
  const { status } = BlockingFile.prototype;
  vi.spyOn(BlockingFile.prototype, 'status').mockImplementation(function () {
    return { ...status.call(this), mtimeMs: 0, ctimeMs: 0 };
  });
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  return () => {
    nowMs += 1000;
  };
}

const PARTS = ['data', 'data', 'data', 'data', 'filter', 'filter', 'index', 'meta', 'footer'];
const CASES = Object.keys(READS).flatMap((read) => ['a write', 'decay'].map((cause) => [read, cause]));

test.each(CASES)('a %s gives right answers until it meets damage from %s', async (read, cause) => {
  const age = cause === 'decay' ? hideWrites() : undefined;
  for (const [round, part] of [...PARTS, ...PARTS].entries()) {
    await withCopy(async (store, tables) => {
      // The footer's padding has no checksum, so a change to it shows only against an earlier read.
      if (round % 4 < 2 || part === 'footer') await READS.scan(store);
      damage(tables[round % 2], part, `${read} ${cause} ${round}`);
      age?.();
      await expect(READS[read](store), `${part}, round ${round}`).rejects.toThrow(StoreDamagedError);
      await expect(store.write([{ key: ALL.to, value: ALL.to }])).rejects.toThrow(StoreDamagedError);
    });
  }
});

test.each(Object.keys(READS))('a %s of tables that were rewritten with the same bytes succeeds', (read) =>
  withCopy(async (store, tables) => {
    for (const path of tables) writeFileSync(path, readFileSync(path), { flag: 'r+' });
    await READS[read](store);
    await READS.get(store);
  }),
);

test.runIf(process.platform === 'linux')('an idle store reports a table that is cut short', () =>
  withCopy(async (store, tables) => {
    truncateSync(tables[0], 100);
    expect((await store.files?.damaged)?.message).toContain('cut short');
  }),
);

test('a key that decay has hidden does not read as absent after a compaction has copied it', async () => {
  const age = hideWrites();
  const options = { directory: join(root, 'compacted'), writeBufferBytes: 64 << 10, cacheBytes: 0 };
  const key = Buffer.from('balance');
  const first = await openLevelStore(options);
  await first.write([{ key, value: Buffer.of(1) }]);
  await first.close();
  const store = await openLevelStore(options);
  const [table] = tablesIn(options.directory);
  flipInTables(options.directory, 'balance');
  const compactAndRead = async () => {
    const writes = ['a', 'z'].map((name) => ({ key: Buffer.from(name), value: Buffer.alloc(40_000) }));
    while (tablesIn(options.directory).includes(table)) await store.write(writes);
    age();
    return store.get(key);
  };
  await expect(compactAndRead()).rejects.toThrow(StoreDamagedError);
  await store.close();
  await expect(openLevelStore(options)).rejects.toThrow(StoreDamagedError);
});

test('a damaged store closes although a reader has left its cursor open', () =>
  withCopy(async (store, tables) => {
    const cursor = store.snapshot().scan(ALL);
    await cursor.next(1);
    damage(tables[0], 'data', 'open cursor');
    await expect(cursor.next(1000)).rejects.toThrow(StoreDamagedError);
    await store.close();
    await expect(cursor.next(1)).rejects.toThrow(StoreDamagedError);
  }));

test('repeated reads verify a block once a second', async () => {
  const age = hideWrites();
  await withCopy(async (store) => {
    await READS.get(store);
    const reads = vi.spyOn(BlockingFile.prototype, 'read');
    store.get(KEYS[1]);
    expect(reads).toHaveBeenCalledTimes(0);
    age();
    store.get(KEYS[1]);
    expect(reads, 'the metadata and one block of each table').toHaveBeenCalledTimes(4);
  });
});
