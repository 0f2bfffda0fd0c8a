import { expect, test } from 'vitest';
import { Churn } from './churn.ts';

test('regions that still wait to be added count towards the limit of seven', () => {
  const changes = () => ({ add: () => new Promise(() => undefined) });
  const churn = new Churn({ deployment: { regions: ['A', 'B', 'C', 'D', 'E'], changes } });
  expect([churn.add(), churn.add(), churn.add()]).toEqual([true, true, false]);
});
