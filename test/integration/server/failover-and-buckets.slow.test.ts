// Two settings that the resource provider takes, and NoSQL clients see.
import { expect, test } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { keyHeader } from '../../e2e/kit/sql-client.ts';
import { DOCS, serve } from './managed-server.ts';

const ACCOUNT = accountResourceId('orrery');
const BUCKETS = [{ id: 1, maxThroughputPercentage: 1 }];

async function open(...flags) {
  const server = await serve('--ephemeral', '--regions', 'West US,East US', ...flags);
  return { ...server, ask: (line, body) => server.ask(line, { token: '', body }) };
}

test('clients learn of per-partition failover while the account has one write region', async () => {
  const { ask, client } = await open('--write', 'single');
  const after = async (properties) => {
    await ask(`PATCH ${ACCOUNT}`, { properties });
    const read = async () => (await ask(`GET ${ACCOUNT}`)).json().properties;
    await expect.poll(async () => (await read()).provisioningState, { timeout: 30_000 }).toBe('Succeeded');
    const { json } = await client.ask('GET', '/');
    return [(await read()).enablePerPartitionAutomaticFailover, json.enablePerPartitionFailoverBehavior];
  };
  expect(await after({})).toEqual([false, false]);
  expect(await after({ enablePerPartitionAutomaticFailover: true })).toEqual([true, true]);
  expect(await after({ enableMultipleWriteLocations: true })).toEqual([true, false]);
});

test('an offer keeps its buckets until a replace names others', async () => {
  const { ask, client } = await open('--rate-limit');
  await client.makeContainer('d', 'c', 400);
  const settings = `${ACCOUNT}/sqlDatabases/d/containers/c/throughputSettings/default`;
  const put = async (resource) => (await ask(`PUT ${settings}`, { properties: { resource } })).json();
  const offer = async () => (await client.ask('GET', '/offers')).json.Offers[0];
  await put({ throughput: 400, throughputBuckets: BUCKETS });
  expect((await put({ throughput: 500 })).properties.resource.throughputBuckets).toEqual(BUCKETS);
  expect((await offer()).content.throughputBuckets).toEqual(BUCKETS);

  const body = { id: 'i', pk: 'p', text: 'x'.repeat(100_000) };
  const write = async (bucket) => {
    const named = {
      ...keyHeader('p'),
      'x-ms-documentdb-is-upsert': 'true',
      'x-ms-cosmos-throughput-bucket': bucket,
    };
    const { status, headers } = await client.ask('POST', DOCS, { headers: named, body });
    return `${status} ${headers['x-ms-substatus'] ?? ''}`.trim();
  };
  expect([await write('1'), await write('1'), await write('2'), await write('6')]).toEqual([
    '201',
    '429 3212',
    '200',
    '400',
  ]);

  for (const bucket of [{ id: 0 }, { maxThroughputPercentage: 101 }, { isDefaultBucket: 'yes' }])
    expect(
      (await put({ throughput: 500, throughputBuckets: [{ ...BUCKETS[0], ...bucket }] })).error.code,
    ).toBe('BadRequest');
  expect((await put({ throughput: 500, throughputBuckets: [...BUCKETS, ...BUCKETS] })).error.code).toBe(
    'BadRequest',
  );
  await put({ throughput: 500, throughputBuckets: [] });
  expect([(await offer()).content.throughputBuckets, await write('1')]).toEqual([undefined, '200']);
});
