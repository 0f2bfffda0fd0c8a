// One trial of store-bit-flips.slow.test.ts, in a process of its own because LevelDB may abort it.
// Usage: node store-reader.mjs DIRECTORY WORK [TABLE BIT CAUSE]
// WORK is `fill` or a key of WORKS. Prints `right` or `damaged`; a wrong answer is an uncaught exception.
import { deepStrictEqual } from 'node:assert';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { BlockingFile } from '../../dist/runtime/index.js';
import { openLevelStore, StoreDamagedError, scanBatches } from '../../dist/store/index.js';
import { hideFileWatches } from './kit/file-watches.mjs';

const [directory, work, table, bit, cause] = process.argv.slice(2);
const noise = (seed, outputLength) => createHash('shake128', { outputLength }).update(seed).digest();
const keyOf = (n) => Buffer.concat([Buffer.from('k'), noise(`key ${n}`, 15)]);
const NUMBERS = Array.from({ length: 3000 }, (_, n) => n);
const ALL = { from: Buffer.from('k'), to: Buffer.from('l') };

/** Short values, so that most flips hit a key. A third of the records is overwritten, and a third deleted. */
const oldValue = (n) => Buffer.from(`old ${n}`);
const latestValue = (n) => [oldValue(n), Buffer.from(`new ${n}`), undefined][n % 3];
const PRESENT = NUMBERS.filter(latestValue).map((n) => [keyOf(n), latestValue(n)]);
PRESENT.sort(([a], [b]) => Buffer.compare(a, b));

const WORKS = {
  reads(store) {
    for (const [key, value] of PRESENT) deepStrictEqual(store.get(key), value);
  },
  'absent keys'(store) {
    for (const n of NUMBERS) deepStrictEqual(store.get(keyOf(latestValue(n) ? -1 - n : n)), undefined);
  },
  async 'a scan'(store) {
    const rest = [...PRESENT];
    const snapshot = store.snapshot();
    try {
      for await (const pairs of scanBatches(snapshot, ALL))
        deepStrictEqual(pairs, rest.splice(0, pairs.length));
    } finally {
      await snapshot.close();
    }
    deepStrictEqual(rest, []);
  },
  /** Writes around all keys, and reads none, until LevelDB has compacted the table by itself. */
  async 'a compaction'(store) {
    const writes = ['a', 'z'].map((name) => ({ key: Buffer.from(name), value: noise(name, 70_000) }));
    while (existsSync(table)) await store.write(writes);
    await WORKS.everything(store);
  },
  async everything(store) {
    for (const name of ['reads', 'absent keys', 'a scan']) await WORKS[name](store);
  },
};

const open = (options) => openLevelStore({ directory, cacheBytes: 0, ...options });

/** Each opening turns the writes before it into a table. */
async function fill() {
  const older = NUMBERS.map((n) => ({ key: keyOf(n), value: oldValue(n) }));
  const newer = NUMBERS.filter((n) => n % 3 > 0).map((n) => ({ key: keyOf(n), value: latestValue(n) }));
  for (const writes of [older, newer, []]) {
    const store = await open();
    await store.write(writes);
    await store.close();
  }
}

/** Decay of the medium changes no file's times. */
function hideWrites() {
  const { status } = BlockingFile.prototype;
  BlockingFile.prototype.status = function () {
    return { ...status.call(this), mtimeMs: 0, ctimeMs: 0 };
  };
  hideFileWatches(/\.ldb$/);
}

async function trial() {
  if (cause === 'decay') hideWrites();
  const store = await open({ writeBufferBytes: 64 << 10 });
  try {
    if (table !== undefined) {
      const content = readFileSync(table);
      content[Number(bit) >> 3] ^= 1 << (Number(bit) & 7);
      writeFileSync(table, content, { flag: 'r+' });
    }
    await WORKS[work](store);
  } finally {
    await store.close();
  }
}

try {
  await (work === 'fill' ? fill() : trial());
  process.stdout.write('right');
} catch (error) {
  if (!(error instanceof StoreDamagedError)) throw error;
  process.stdout.write('damaged');
}
