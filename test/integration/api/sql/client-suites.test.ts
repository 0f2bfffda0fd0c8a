// What the test suites of the official clients expect of the service.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;

beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  client = sqlClient(deployment);
});
afterEach(() => deployment.close());

describe('a bulk request', () => {
  const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
  const create = (id, length = 0) => ({
    operationType: 'Create',
    partitionKey: '["p"]',
    resourceBody: { id, pk: 'p', text: 'x'.repeat(length) },
  });

  test('that is meant for a dropped container fails as a whole', async () => {
    const stale = { ...BULK, 'x-ms-cosmos-intended-collection-rid': 'kdY4AIn8g54=' };
    const { status, headers } = await client.send(`POST ${DOCS}`, [create('a')], stale);
    expect([status, headers['x-ms-substatus']]).toEqual([400, '1024']);
  });

  test('of one oversized operation fails as a whole, but others beside it are served', async () => {
    const alone = await client.send(`POST ${DOCS}`, [create('a', 2_400_000)], BULK);
    expect(alone).toMatchObject({ status: 413, json: { code: 'RequestEntityTooLarge' } });
    const mixed = await client.send(`POST ${DOCS}`, [create('a', 2_400_000), create('b')], BULK);
    expect(mixed.json.map(({ statusCode }) => statusCode)).toEqual([413, 201]);
  });
});

test('index metrics name the partition key that confines a query', async () => {
  const used = async (key) => {
    const asks = { 'x-ms-cosmos-populateindexmetrics-v2': 'true', ...key };
    const { headers } = await client.query('SELECT * FROM c', asks);
    return JSON.parse(decodeURIComponent(headers['x-ms-cosmos-index-utilization'])).UtilizedIndexes;
  };
  expect((await used(KEY_P)).SingleIndexes).toEqual([{ IndexSpec: '/pk/?' }]);
  expect((await used({})).SingleIndexes).toEqual([]);
});
