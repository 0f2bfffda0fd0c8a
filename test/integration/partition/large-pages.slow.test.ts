import { expect, test, vi } from 'vitest';
import { StoredDocument } from '../../../src/partition/codec/stored-document.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../kit/sql-client.ts';

test('a page of large items loads about as many as it returns', async () => {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  const client = sqlClient(deployment);
  const text = 'x'.repeat(500_000);
  for (let n = 0; n < 40; n++) await client.send(`POST ${DOCS}`, { id: `${n}`, pk: 'p', text }, KEY_P);
  await deployment.region(0).host.drain();
  const read = vi.spyOn(StoredDocument, 'of');
  const { json } = await client.send(`GET ${DOCS}`);
  const loaded = read.mock.calls.length;
  vi.restoreAllMocks();
  await deployment.close();
  expect(loaded).toBeGreaterThanOrEqual(json._count);
  expect(loaded).toBeLessThanOrEqual(2 * json._count + 2);
});
