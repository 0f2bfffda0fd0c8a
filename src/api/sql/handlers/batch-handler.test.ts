import { expect, test } from 'vitest';
import { ACCOUNT, deferAll, LAYOUT } from '../../../../test/kit/one-container.ts';
import type { RequestContext } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { handleBatch } from './batch-handler.ts';

interface Server {
  readonly items: object;
  readonly runtime: object;
  readonly startedMs: number;
}

const resources = { containerOf: () => LAYOUT };

function bulkOf(operations: readonly object[], { items, runtime, startedMs }: Server): Exchange {
  return {
    request: {
      headers: { 'x-ms-cosmos-batch-continue-on-error': 'true' },
      body: Buffer.from(JSON.stringify(operations)),
    },
    route: { database: 'd', container: 'c' },
    service: {
      engine: { items: { bulk: deferAll, ...items }, resources, account: ACCOUNT, region: 'West US' },
      runtime,
    },
    activityId: 'a',
    startedMs,
  } as unknown as Exchange;
}

test('all operations of a bulk request share its start time', async () => {
  const asked: RequestContext[] = [];
  const operate = async (context: RequestContext) => {
    asked.push(context);
    throw new DatabaseError('RequestTimeout', '');
  };
  const operation = { partitionKey: '["p"]', id: 'x', resourceBody: { id: 'x' } };
  const operations = ['Upsert', 'Read', 'Delete'].map((operationType) => ({ ...operation, operationType }));
  const runtime = { monotonicMs: () => 9_000 };
  const items = { upsert: operate, read: operate, delete: operate };
  const { body } = await handleBatch(bulkOf(operations, { items, runtime, startedMs: 7_000 }));
  expect(JSON.parse(String(body))).toMatchObject(operations.map(() => ({ statusCode: 408 })));
  expect(asked.map(({ requestedAtMs }) => requestedAtMs)).toEqual([7_000, 7_000, 7_000]);
});

test('the token of a bulk request covers all its operations, whichever region answered them', async () => {
  const head = { containerRid: 'r', containerPath: 'dbs/d/colls/c', rangeId: '0', charge: 1, status: 200 };
  const items = {
    upsert: async () => ({ ...head, lsn: 4, sessionToken: '0:1#4#1=1#2=3' }),
    // Forwarded to a region that has more writes in total, but not that one.
    read: async () => ({ ...head, lsn: 12, sessionToken: '0:1#12#1=11#2=1' }),
  };
  const operation = { partitionKey: '["p"]', id: 'x', resourceBody: { id: 'x' } };
  const operations = ['Upsert', 'Read'].map((operationType) => ({ ...operation, operationType }));
  const runtime = { monotonicMs: () => 0 };
  const { headers } = await handleBatch(bulkOf(operations, { items, runtime, startedMs: 0 }));
  expect(headers[headers.indexOf('x-ms-session-token') + 1]).toBe('0:1#14#1=11#2=3');
});

test('parsing the large items of a bulk request yields to other work', async () => {
  const moments: number[] = [];
  let nowMs = 0;
  let turns = 0;
  const create = async () => {
    nowMs += 10;
    moments.push(turns);
    throw new DatabaseError('Conflict', '');
  };
  const operations = Array.from({ length: 20 }, (_, i) => ({
    operationType: 'Create',
    partitionKey: '["p"]',
    resourceBody: { id: String(i), text: 'река '.repeat(2_000) },
  }));
  const runtime = {
    monotonicMs: () => nowMs,
    soon: (task: () => void) => {
      turns++;
      queueMicrotask(task);
    },
  };
  const { body } = await handleBatch(bulkOf(operations, { items: { create }, runtime, startedMs: 0 }));
  expect(JSON.parse(String(body))).toMatchObject(operations.map(() => ({ statusCode: 409 })));
  const together = moments.filter((moment) => moment === 0).length;
  expect(together, 'items before the first turn of others').toBeLessThan(5);
  expect(moments.at(-1)).toBeGreaterThan(5);
});

test.each([
  ['["é"]', '["\\u00e9"]'],
  ['[1]', '[ 1.0 ]'],
  ['[{}]', '[]'],
  ['["p"]', undefined],
])('operations on one item keep their order when its key is given as %s and as %s', async (one, other) => {
  const written: number[] = [];
  const upsert = async ({ body }: { readonly body: Buffer }) => {
    written.push(JSON.parse(String(body)).place);
    throw new DatabaseError('Conflict', '');
  };
  const operations = [one, one, other].map((partitionKey, place) => ({
    operationType: 'Upsert',
    partitionKey,
    resourceBody: { id: 'x', place },
  }));
  const runtime = { monotonicMs: () => 0 };
  await handleBatch(bulkOf(operations, { items: { upsert }, runtime, startedMs: 0 }));
  expect(written).toEqual([0, 1, 2]);
});

test('a request is refused at its 101st operation, whatever follows', () => {
  const operations = [...Array(100).fill({ operationType: 'Read', id: 'x' }), {}, {}];
  const exchange = bulkOf(operations, { items: {}, runtime: {}, startedMs: 0 });
  expect(() => handleBatch(exchange)).toThrow('more operations than what is supported');
});

test('beyond 4 MiB in a bulk response, reads are refused and patches omit their item', async () => {
  const head = { containerRid: 'r', containerPath: 'dbs/d/colls/c', rangeId: '0', charge: 1, status: 200 };
  const item = Buffer.from(JSON.stringify({ text: 'x'.repeat(1_500_000) }));
  const operate = async () => ({ ...head, lsn: 1, sessionToken: '0:1#1#1=1', body: item });
  const operations = ['Read', 'Read', 'Read', 'Patch', 'Patch', 'Patch'].map((operationType, place) => ({
    operationType,
    partitionKey: '["p"]',
    id: String(place),
  }));
  const server = {
    items: { read: operate, patch: operate },
    runtime: { monotonicMs: () => 0 },
    startedMs: 0,
  };
  const { body } = await handleBatch(bulkOf(operations, server));
  const results: Record<string, unknown>[] = JSON.parse(String(body));
  expect(results.map(({ statusCode }) => statusCode)).toEqual([200, 200, 413, 200, 200, 200]);
  expect(results[2]?.subStatusCode).toBe(3402);
  expect(results.map((result) => 'resourceBody' in result)).toEqual([true, true, false, true, true, false]);
});
