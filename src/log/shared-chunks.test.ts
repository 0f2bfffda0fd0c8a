import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { ChunkIndex, readEntries } from './shared-chunks.ts';

const SIZE = 150_000;
const noise = (seed, outputLength) => createHash('shake128', { outputLength }).update(`${seed}`).digest();

function open() {
  const [index, stored, reads] = [new ChunkIndex(), [], []];
  const append = (entry, firstLsn = 1) => stored.push(index.encode(1, firstLsn, stored.length + 1, entry));
  const log = { read: async (_, lsn) => reads.push(lsn) && stored.slice(lsn - 1) };
  return { stored, reads, append, read: (lsn, bytesMax = 1) => readEntries({ ...log }, 1, lsn, bytesMax) };
}

test.each([
  ['random bytes', noise(0, SIZE)],
  ['one repeated byte', Buffer.alloc(SIZE, 'x')],
  ['a repeated object', Buffer.alloc(SIZE, '{"name":"a value","n":12},')],
  ['numbered objects', Buffer.from(JSON.stringify(Array.from({ length: 9_000 }, (_, n) => ({ number: n }))))],
])('edits anywhere in %s take under a tenth of the space, and few reads', async (_, first) => {
  const { stored, reads, append, read } = open();
  let body = first;
  for (let n = 1; n <= 60; n++) {
    const at = noise(n, 4).readUInt32LE() % body.length;
    body = Buffer.concat([body.subarray(0, at), noise(-n, n % 7), body.subarray(at + (n % 3))]);
    const entry = Buffer.concat([Buffer.from(`\x02${n}`), body]);
    append(entry);
    reads.length = 0;
    expect(entry.equals((await read(n))[0])).toBe(true);
    expect(reads.length).toBeLessThanOrEqual(33);
  }
  expect(Buffer.concat(stored).length).toBeLessThan(6 * body.length);
  expect(await read(2, 2.5 * body.length)).toHaveLength(3);
});

test('an entry needs none before its first LSN', async () => {
  const { reads, append, read } = open();
  for (const firstLsn of [1, 1, 3, 3]) append(Buffer.concat([Buffer.of(2), noise(0, SIZE)]), firstLsn);
  await read(4);
  expect(reads).toEqual([4, 3]);
});

test('a body that was hashed in steps shares chunks, although its end has changed since', async () => {
  const [index, stored] = [new ChunkIndex(), []];
  for (const lsn of [1, 2, 3]) {
    const body = noise(0, 3 << 20).fill(lsn, 1e6, 1e6 + 1);
    if (lsn > 1) expect([...index.hashAhead(body)].length).toBeGreaterThan(100);
    const entry = Buffer.concat([Buffer.alloc(lsn, 2), body.fill(lsn, body.length - 50), Buffer.of(7)]);
    stored.push(index.encode(1, 1, lsn, entry, [body]));
    const [read] = await readEntries({ read: async (_, from) => stored.slice(from - 1) }, 1, lsn, 1);
    expect(entry.equals(read)).toBe(true);
  }
  expect(Buffer.concat(stored).length).toBeLessThan(3.3 * 2 ** 20);
});
