import { expect, test } from 'vitest';
import { EngineSnapshots } from './engine-snapshots.ts';

test('readers share a snapshot only between two writes, and the last one closes it', async () => {
  const open = new Set();
  const snapshot = () => {
    const made = { close: async () => void open.delete(made) };
    open.add(made);
    return made;
  };
  const snapshots = new EngineSnapshots({ snapshot });
  const taken = [snapshots.take(), snapshots.take()];
  await snapshots.during(async () => {
    taken.push(snapshots.take());
    await Promise.resolve();
    taken.push(snapshots.take());
  });
  taken.push(snapshots.take(), snapshots.take());
  expect(taken.map((one) => taken.indexOf(one))).toEqual([0, 0, 2, 3, 4, 4]);
  for (const one of taken) {
    expect(open).toContain(one.snapshot);
    await snapshots.release(one);
  }
  expect(open.size).toBe(1);
  await expect(snapshots.during(() => Promise.reject(new Error('full')))).rejects.toThrow('full');
  expect(open.size).toBe(0);
});
