import { expect, test } from 'vitest';
import type { PlanNode } from '../../../sql/index.ts';
import { explanationText } from './explanation-text.ts';

test('a large plan is truncated to fit a header', () => {
  const estimate = { atLeast: 0, atMost: 9 };
  const path = `/${'long'.repeat(9_000)}/?`;
  let plan: PlanNode = { operator: 'index', path, values: '"x"', isExact: true, estimate };
  for (let depth = 0; depth < 4; depth++) plan = { ...plan, operator: 'union', terms: Array(8).fill(plan) };
  const lists = { usedIndexes: [path], usedComposites: [], missingIndexes: [], missingComposites: [] };
  const metrics = { totalMs: 1, compileMs: 1, retrievedCount: 0, retrievedBytes: 0 };
  const operators = [{ operator: 'project' as const, rows: 1, ms: 0.5 }];
  const text = explanationText(
    { rows: [], charge: 2 },
    { ...metrics, explanation: { operators, plan, steps: [], ...lists } },
  );
  expect(text.length).toBeLessThan(14_000);
  const read = JSON.parse(decodeURIComponent(text)) as { plan: PlanNode; operators: unknown };
  expect(read.operators).toEqual(operators);
  expect((read.plan.terms?.length ?? 0) + (read.plan.further ?? 0)).toBe(8);
});
