import { expect, test } from 'vitest';
import { RequestAudit } from './request-audit.ts';

test('a flood of refusals is counted instead of recorded', () => {
  let nowMs = 0;
  const audit = new RequestAudit({ monotonicMs: () => nowMs });
  const refuse = () =>
    audit.entryOf({ method: 'GET', target: '/account', headers: {} }, { status: 401, headers: [] });
  expect(Array.from({ length: 1200 }, refuse).filter(Boolean)).toHaveLength(1000);
  nowMs += 15 * 60_000;
  expect([refuse().unrecordedRefusals, refuse().unrecordedRefusals]).toEqual([200, undefined]);
});
