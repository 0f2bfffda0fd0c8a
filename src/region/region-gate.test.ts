import { expect, test } from 'vitest';
import { RegionGate } from './region-gate.ts';

test('after a failure of the store a write gets 503, and a bulk request, which may be half done, 408', () => {
  const gate = new RegionGate({
    runtime: { uuid: () => '00000000-0000-4000-8000-000000000000', nowMs: () => 0 },
    directory: { state: { regions: [{ name: 'A' }] } },
    region: 'A',
  });
  gate.open({ handler: () => ({ status: 500 }) });
  gate.isAdmitted = true;
  gate.noteStoreFailure();
  const post = (headers) => gate.handle({ method: 'POST', target: '/dbs/d/colls/c/docs', headers }).status;
  expect([post({}), post({ 'x-ms-cosmos-is-batch-request': 'true' })]).toEqual([503, 408]);
});
