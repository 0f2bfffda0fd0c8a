import { expect, test } from 'vitest';
import type { OperationRecord } from './client-history.ts';
import { elementOf, judgeSet } from './inserted-set.ts';
import { Violations } from './violations.ts';

function judge(outcome: 'ok' | 'refused' | 'unknown', times: number, mustLast = true): string[] {
  const item = elementOf('p1', 'v1');
  const record = { request: { item }, outcome: { kind: outcome } } as OperationRecord;
  const texts = Array.from({ length: times }, () => JSON.stringify({ id: item.id }));
  const found = new Map([['A', [...texts, '{"id":"i1"}']]]);
  const violations = new Violations(() => 0);
  judgeSet({ records: [record], found, mustLast: () => mustLast, violations });
  return violations.list.map(({ invariant }) => invariant.split(' ')[0] ?? '');
}

test('an element is there once when it was acknowledged, and not when it was refused', () => {
  expect([judge('ok', 1), judge('refused', 0)]).toEqual([[], []]);
  expect([judge('ok', 0), judge('ok', 2), judge('refused', 1)]).toEqual([['I19'], ['I4'], ['I4']]);
});

test('one that had no answer, or went with a disk, may be there or not', () => {
  expect([judge('unknown', 0), judge('unknown', 1), judge('ok', 0, false)]).toEqual([[], [], []]);
});
