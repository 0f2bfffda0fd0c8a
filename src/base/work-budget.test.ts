import { expect, test } from 'vitest';
import { WORK_PER_TURN, WorkBudget } from './index.ts';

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
