import { expect, test } from 'vitest';
import { ObjectReader } from './object-reader.ts';

const MIB = 1 << 20;
const OBJECT = Buffer.alloc(16 * MIB - 8_192, 'an object of a checkpoint');

function open() {
  const fetched = [];
  const reader = new ObjectReader({
    async get(_key, { start, stop }) {
      fetched.push(stop - start);
      return { bytes: OBJECT.subarray(start, stop), etag: '' };
    },
  });
  return { reader, fetched };
}

async function readWhole(reader, key) {
  for (let offset = 0; offset < OBJECT.length;) {
    const bytes = await reader.read(key, OBJECT.length, offset, 530_000);
    expect(bytes.length > 0 && bytes.equals(OBJECT.subarray(offset, offset + bytes.length))).toBe(true);
    offset += bytes.length;
  }
}

test.each([
  [1, 2],
  [4, 2],
  [8, 4],
  [24, 16],
])('%i readers fetch their objects about once, in at most %i requests each', async (readers, requests) => {
  const { reader, fetched } = open();
  const rounds = 3;
  const readAll = async (_, number) => {
    for (let round = 0; round < rounds; round++) await readWhole(reader, `${number}-${round}`);
  };
  await Promise.all(Array.from({ length: readers }, readAll));
  const bytes = fetched.reduce((sum, one) => sum + one);
  expect(bytes / (readers * rounds * OBJECT.length)).toBeLessThan(1.15);
  expect(fetched.length).toBeLessThanOrEqual(readers * rounds * requests);
});

test('a read in the middle of an object fetches little', async () => {
  const { reader, fetched } = open();
  await reader.read('a', OBJECT.length, 5 * MIB + 10, 8);
  expect(fetched).toEqual([MIB]);
});
