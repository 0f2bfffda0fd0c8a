import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test } from 'vitest';
import { flipBit } from '../../../test/kit/bit-flips.ts';
import { contentOf, records } from '../../../test/kit/store-world.ts';
import { crc32, crc32c } from '../../base/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { openStore } from '../open-store.ts';
import { StoreDamagedError, StoreLockedError, StoreMigrationError, StoreVersionError } from '../store.ts';

const RECORDS = records({ to: 300, bytes: 500 });
const LINES = RECORDS.map(({ key, value }) => `${key}=${value}`);
const reserved = (name) => Buffer.concat([Buffer.alloc(8, 0xff), Buffer.from(name)]);
const real = createNodeDisk();

/** A store as earlier releases wrote it, partly in a table and partly in LevelDB's own log. */
async function oldStore({ format = '11', marks = ['n000001'], written = RECORDS, compactedAt = 200 } = {}) {
  const root = mkdtempSync(`${tmpdir()}/orrery-migration-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const level = new ClassicLevel(`${root}/store`, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    compression: written === RECORDS,
  });
  await level.put(reserved('format'), Buffer.from(format));
  for (const mark of marks) await level.put(reserved(mark), Buffer.of(1));
  for (const [n, { key, value }] of written.entries()) {
    await level.put(
      key,
      Buffer.concat([value, Buffer.from(Uint32Array.of(crc32(value, crc32c(key))).buffer)]),
    );
    if (n === compactedAt) await level.compactRange(Buffer.of(0), Buffer.of(0xff));
  }
  await level.close();
  return level.location;
}

async function read(directory, disk = real) {
  const store = await openStore({ runtime: createNodeRuntime(), disk, directory, formatVersion: 11 });
  return contentOf(store.snapshot()).finally(() => store.close());
}

test('a migration that is killed before any of its file operations completes at the next start', async () => {
  const directory = await oldStore();
  const copies = [];
  const disk = { ...real };
  for (const name of ['open', 'rename', 'remove']) {
    disk[name] = (...given) => {
      copies.push(`${directory}-${copies.length}`);
      cpSync(directory, copies.at(-1), { recursive: true });
      return real[name](...given);
    };
  }
  expect(await read(directory, disk)).toEqual(LINES);
  expect(copies.length).toBeGreaterThan(15);
  for (const copy of [directory, ...copies]) {
    expect(await read(copy)).toEqual(LINES);
    expect(readdirSync(copy).sort()).toEqual(['b1.run', 'runs.lock', 'runs.manifest']);
  }
});

const failing = (code) => (from, to) =>
  to.endsWith('.run') ? Promise.reject(Object.assign(new Error(code), { code })) : real.rename(from, to);

test.each([
  ['too little room', { freeBytes: async () => 100_000 }],
  ['a disk that fills up', { rename: failing('ENOSPC') }],
  ['an I/O error', { rename: failing('EIO') }],
  [
    'damage to the copy',
    { rename: (from, to) => real.rename(from, to).then(() => to.endsWith('.run') && flipBit(to, 9)) },
  ],
])('%s leaves the old store whole', async (_, faults) => {
  const directory = await oldStore();
  await expect(read(directory, { ...real, ...faults })).rejects.toThrow(StoreMigrationError);
  expect(readdirSync(directory).filter((name) => name.includes('run'))).toEqual(['runs.lock']);
  expect(await read(directory)).toEqual(LINES);
});

test('a store with a lost batch is not copied', async () => {
  await expect(read(await oldStore({ marks: ['n000001', 'n000003'] }))).rejects.toThrow(StoreDamagedError);
});

test('a damaged block costs only its partitions, and the old files are kept as they were', async () => {
  // The first four bytes of a key name its partition: here are three, of 100 records each.
  const written = records({ to: 30_000, stride: 100, bytes: 500 });
  const linesOf = (partitions) =>
    written.map(({ key, value }) => `${key}=${value}`).filter((line) => partitions.includes(line[3]));
  for (const [share, intact] of [
    [0.1, '12'],
    [0.5, '02'],
    [0.9, '01'],
  ]) {
    const directory = await oldStore({ written, compactedAt: 299 });
    const table = readdirSync(directory).find((name) => name.endsWith('.ldb'));
    flipBit(`${directory}/${table}`, Math.floor(share * statSync(`${directory}/${table}`).size));
    const damaged = readFileSync(`${directory}/${table}`);
    expect(await read(directory)).toEqual(linesOf(intact));
    expect(await read(directory)).toEqual(linesOf(intact));
    expect(readFileSync(`${directory}/${table}.1.damaged`).equals(damaged)).toBe(true);
    expect(readdirSync(directory)).not.toContain('blanked');
  }
});

test('a store that is in use, or has a newer format, is kept', async () => {
  const level = new ClassicLevel(await oldStore());
  await level.open();
  await expect(read(level.location).finally(() => level.close())).rejects.toThrow(StoreLockedError);
  await expect(read(await oldStore({ format: '12' }))).rejects.toThrow(StoreVersionError);
});
