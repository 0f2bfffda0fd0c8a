import { expect, test } from 'vitest';
import { WORK_PER_TURN, WORK_PER_UNIT } from '../../../base/index.ts';
import { createNodeRuntime, SliceQueue } from '../../../runtime/index.ts';
import { Budget } from './budget.ts';

test("a traversal yields through the process's slices, and is charged by its work alone", async () => {
  let ms = 0;
  const runtime = createNodeRuntime();
  const slices = new SliceQueue({ soon: runtime.soon, monotonicMs: () => ms });
  const budget = new Budget({ ...runtime, slices }, { bytes: 0 });
  const piecesBySlice = new Map<number | undefined, number>();
  for (let work = 0; work < 3 * WORK_PER_UNIT; work += WORK_PER_TURN) {
    await budget.spend(WORK_PER_TURN);
    ms += 1 / 16;
    piecesBySlice.set(slices.endMs, (piecesBySlice.get(slices.endMs) ?? 0) + 1);
  }
  expect([...piecesBySlice.values()]).toEqual([8, ...Array(10).fill(4)]);
  expect(budget.computed).toBe(3);
});
