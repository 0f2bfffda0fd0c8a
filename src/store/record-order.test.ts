import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import '../../test/kit/properties.ts';
import { finishInTurns } from '../base/index.ts';
import { compareRecords } from './files/record.ts';
import { sortRecordSteps } from './record-order.ts';

/** The value is the record's place, so that the order of equal keys shows. */
function recordsOf(keys) {
  return keys.map((key, place) => {
    const bytes = Buffer.from([0xff, ...key, ...Buffer.from(String(place))]);
    return { bytes, keyAt: 1, valueAt: 1 + key.length, end: bytes.length, isTombstone: false };
  });
}

async function check(keys) {
  const records = recordsOf(keys);
  const expected = records.toSorted(compareRecords);
  let turns = 0;
  const sorted = await finishInTurns(sortRecordSteps(records), async () => void turns++);
  expect(sorted.length).toBe(expected.length);
  expect(sorted.findIndex((record, place) => record !== expected[place])).toBe(-1);
  return turns;
}

test('records come in the order of their keys, and equal keys in the order of their writes', async () => {
  const pieces = [[0], [1], [255], Array(5).fill(0), Array(7).fill(255)];
  const key = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((parts) => parts.flat());
  await fc.assert(
    fc.asyncProperty(
      fc.array(key, { maxLength: 300, size: 'max' }),
      async (keys) => void (await check(keys)),
    ),
  );
});

test('keys that differ at ever later bytes are sorted too', async () => {
  await check(Array.from({ length: 200 }, (_, n) => [...Array(3 * ((n * 37) % 200)).fill(7), 1]));
});

test('a large batch yields while it is sorted', async () => {
  const keys = Array.from({ length: 10_000 }, (_, n) => [
    n % 2,
    ...Buffer.from(`key ${(n * 7_919) % 9_000}`),
  ]);
  expect(await check(keys)).toBeGreaterThan(40);
});
