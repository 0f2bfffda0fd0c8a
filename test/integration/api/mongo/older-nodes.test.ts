import { afterAll, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

// The account is that of a cluster with a node that is not upgraded yet.
vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('mongo');
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
await run({ insert: 'c', documents: [{ _id: 1 }, { _id: 2 }] });
await run({ insert: 'out', documents: [{ _id: 'old' }] });
await regions.run(1000);
vi.spyOn(endpoint('A').engine.account.features, 'includes').mockImplementation(
  (feature) => feature !== 'mongoCatalog' && feature !== 'largeItems',
);
afterAll(() => regions.close());

test('a document above 2 MiB is refused', async () => {
  const insert = run({ insert: 'c', documents: [{ s: 'x'.repeat(2 << 20) }] });
  await expect(insert).rejects.toMatchObject({ code: 10334, errmsg: expect.stringContaining('upgraded') });
});

test.each(['c', 'new'])('a text index in a new language is refused on the collection %s', async (name) => {
  const indexes = [{ key: { t: 'text' }, name: 't', default_language: 'dutch' }];
  await expect(run({ createIndexes: name, indexes })).rejects.toMatchObject({ code: 115 });
});

test('$out replaces the documents in place', async () => {
  const { revision } = endpoint('A').engine.account;
  await run({ aggregate: 'c', pipeline: [{ $out: 'out' }], cursor: {} });
  expect(await regions.until(client.find('out'))).toEqual([{ _id: 1 }, { _id: 2 }]);
  expect(endpoint('A').engine.account.revision).toBe(revision);
});
