import { expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import { Positions } from './positions.ts';

const at = (lsn: number) => new VersionVector([[1, lsn]]);

test('a long log has few checkpoints: close ones near its end, and even ones before', () => {
  const positions = new Positions(0, new VersionVector());
  const end = 50_000 * 1024;
  for (let lsn = 1024; lsn <= end; lsn += 1024) positions.note(lsn, at(lsn));
  expect(positions.after(0).length).toBeLessThanOrEqual(4096);
  const farthest = (from: number, to: number) => {
    let most = 0;
    for (let lsn = from; lsn <= to; lsn += 5_000) most = Math.max(most, lsn - positions.coveredBy(at(lsn)));
    return most;
  };
  expect(farthest(end - 1_000_000, end)).toBeLessThan(1024);
  expect(farthest(1, end)).toBeLessThan(end / 500);
  expect(positions.coveredBy(at(end)), 'the last one').toBe(end);
  const { first, last } = positions.stretchOf({ origin: 1, n: 7_000_000 }, { lsn: end, vector: at(end) });
  expect([first, last], 'where one region writes').toEqual([7_000_000, 7_000_000]);
});
