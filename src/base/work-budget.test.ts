import { expect, test } from 'vitest';
import { WORK_PER_TURN, WorkBudget } from './index.ts';
import { WORK_PER_UNIT } from './work-budget.ts';

test('a budget offers to yield after each share of work, and then checks its request', async () => {
  const events = [];
  const begin = () => {
    events.push('begin');
    return async () => events.push('turn');
  };
  const budget = new WorkBudget({ begin }, () => {
    if (budget.units >= 1 / 8) throw new Error('late');
  });
  expect([budget.spend(WORK_PER_TURN / 2), events]).toEqual([undefined, []]);
  await budget.spend(WORK_PER_TURN / 2);
  expect(budget.isDue).toBe(false);
  await expect(budget.spend(WORK_PER_TURN)).rejects.toThrow('late');
  expect(events).toEqual(['begin', 'turn', 'turn']);
});

test('a request that has already worked long gets no first slice', async () => {
  const slices = [];
  const begin = (ms) => slices.push(ms) && (async () => {});
  for (const work of [WORK_PER_UNIT / 2, WORK_PER_UNIT]) await new WorkBudget({ begin }).spend(work);
  expect(slices).toEqual([undefined, 0]);
});
