import { expect, test, vi } from 'vitest';
import { findEntry, SealedSegment } from './sealed-segment.ts';
import { encodeFooter } from './segment-footer.ts';

const mark = Buffer.alloc(8);
const header = { number: 1, mark, seed: 0, logId: Buffer.alloc(16) };
const extent = { firstGroup: 1, lastGroup: 1, dataEnd: 0 };

/** Of each partition that has any: its first and its last entry. */
function segmentOf(rows: Readonly<Record<number, readonly [first: number, last: number]>>): SealedSegment {
  const list = Object.entries(rows).map(([partition, [first, lastLsn]]) => ({
    partition: Number(partition),
    lastLsn,
    points: [first, 4096],
  }));
  return SealedSegment.of(header, extent, encodeFooter(list, extent, mark));
}

test('finding the segment of an entry examines few other segments', () => {
  const [busy, rare, absent] = [1, 2, 3];
  // Ten entries of one partition in each, and now and then one of the other; the first ones are trimmed.
  const segments = Array.from({ length: 500 }, (_, n) => {
    const own = { [busy]: [10 * n + 101, 10 * n + 110] } as const;
    return segmentOf(n % 100 === 50 ? { ...own, [rare]: [n, n] } : own);
  });
  const looks = vi.spyOn(SealedSegment.prototype, 'rowOf');
  const place = (partition: number, lsn: number) => {
    const found = findEntry(segments, partition, lsn);
    return found && segments.indexOf(found.segment);
  };
  for (let n = 0; n < 500; n++) for (const lsn of [101, 105, 110]) expect(place(busy, 10 * n + lsn)).toBe(n);
  expect(looks.mock.calls.length / 1500).toBeLessThan(10);
  for (const n of [50, 150, 250, 350, 450]) expect(place(rare, n)).toBe(n);
  for (const lsn of [1, 100, 5101]) expect(place(busy, lsn), 'trimmed, or not sealed yet').toBeUndefined();
  for (const lsn of [49, 51, 449, 451]) expect(place(rare, lsn)).toBeUndefined();
  looks.mockClear();
  expect(place(absent, 1)).toBeUndefined();
  expect(looks).toHaveBeenCalledTimes(500);
  looks.mockRestore();
});
