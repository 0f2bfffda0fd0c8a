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

test.each([
  ['DELETE', '/sql/A/dbs/d/colls/c', {}, true],
  ['DELETE', '/sql/A//dbs/d/', { 'x-ms-documentdb-isquery': 'true' }, true],
  ['POST', '/sql/A/dbs/d/colls', {}, true],
  ['PUT', '/sql/A/offers/x', {}, true],
  ['POST', '/sql/A/offers', { 'x-ms-documentdb-isquery': 'True' }, false],
  ['POST', '/sql/A/dbs/d/colls/c/sprocs/s', {}, false],
  ['PUT', '/sql/A/dbs/d/colls/c/docs/colls', {}, false],
  ['GET', '/sql/A/dbs/d', {}, false],
])('%s %s with %j is recorded: %s', (method, target, headers, isRecorded) => {
  const audit = new RequestAudit({ monotonicMs: () => 0 });
  const request = { method, target, headers, body: Buffer.alloc(0) };
  expect(audit.entryOf(request, { status: 200, headers: [] }, { name: 'a' }) !== undefined).toBe(isRecorded);
});
