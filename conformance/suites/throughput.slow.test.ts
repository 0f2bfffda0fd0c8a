import { TableClient } from '@azure/data-tables';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { connect as connectGremlin, createGraph, GRAPHSON_2 } from '../harness/gremlin.mjs';
import { mongoClients } from '../harness/mongo.ts';
import { connect, KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';
import { listenForAlerts } from '../harness/webhook-listener.ts';

const [{ sdk }] = SDKS;
/** Writing it costs more than a second of 400 RU/s. */
const LARGE = 'x'.repeat(900_000);
const eventually = (work) => expect.poll(work, { timeout: 30_000, interval: 200 });

/** Repeats a write until it fails, and returns the error. */
async function overload(write) {
  try {
    for (let n = 0; n < 50; n++) await write(n);
  } catch (error) {
    return error;
  }
}

describe('with --rate-limit', () => {
  const server = TestedServer.during({ flags: ['--regions', 'A,B', '--rate-limit', '--probe-seconds', '1'] });
  const mongo = mongoClients();
  const cassandra = cassandraClients();
  const manage = async (path, method = 'GET', body = undefined) =>
    (await fetch(server.management + path, { method, body: JSON.stringify(body) })).json();

  test('the prober reads in every region and shows in no list', async () => {
    const client = connect(sdk, server);
    await makeContainer(await makeDatabase(client));
    const consistency = async () => (await manage('/slas')).regions.map(({ summary }) => summary.consistency);
    await eventually(consistency).toEqual([100, 100]);
    await server.faults.quiesce();
    expect((await client.databases.readAll().fetchAll()).resources).toHaveLength(1);
    expect((await manage('/overview')).containers).toHaveLength(1);
    expect(await manage('/replication')).toHaveLength(2);
    expect((await manage('/slas')).account.summary.requests).toBe(0);
  });

  test('NoSQL answers 429, which fires an alert; the SDK retries through it', async () => {
    const { url, received } = await listenForAlerts(1);
    const conditions = [{ metric: 'ThrottledRequests', operator: 'GreaterThan', threshold: 0 }];
    const rule = { conditions, webhooks: [url] };
    expect(await manage('/alerts/hot', 'PUT', rule)).toMatchObject({ state: 'ok' });
    const container = await makeContainer(await makeDatabase(connect(sdk, server)));
    const connectionPolicy = { retryOptions: { maxRetryAttemptCount: 0 } };
    const impatient = new sdk.CosmosClient({ endpoint: server.endpoint, key: KEY, connectionPolicy });
    onTestFinished(() => impatient.dispose());
    const { items } = impatient.database(container.database.id).container(container.id);
    const error = await overload(() => items.create({ pk: 'p', LARGE }));
    expect(error).toMatchObject({ code: 429, substatus: 3200, retryAfterInMs: expect.any(Number) });
    expect((await container.items.create({ pk: 'p' })).statusCode).toBe(201);

    expect((await manage('/alerts')).rules).toMatchObject([{ state: 'firing' }]);
    const page = await (await fetch(`${server.management}/metrics`)).text();
    expect(page).toContain('orrery_alert_firing{rule="hot"} 1');
    expect(page).toContain('orrery_sla_throughput_ratio{region="A"} 1');
    expect(page).toContain('orrery_request_duration_seconds_bucket{region="A",operation="create",le="0.01"}');
    await manage('/alerts/hot', 'PUT', { ...rule, enabled: false });
    await eventually(() => received).toEqual(['hot Fired', 'hot Resolved']);
  });

  test('Cassandra answers Overloaded', async () => {
    const client = cassandra(server.apis.cassandra);
    await client.execute(CREATE_KEYSPACE);
    await client.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)');
    const error = await overload((n) => client.execute('INSERT INTO ks.t (k, v) VALUES (?, ?)', [n, LARGE]));
    const [cause = error] = Object.values(error.innerErrors ?? {});
    expect(cause).toMatchObject({ code: 0x1001, message: expect.stringMatching(/RetryAfterMs=[1-9]/) });
  });

  test('Gremlin answers with the status attribute 429', async () => {
    await createGraph(server.endpoint, 'g');
    const client = connectGremlin(server.apis.gremlin, 'g', { mimeType: GRAPHSON_2 });
    onTestFinished(() => client.close());
    const error = await overload(() => client.submit("g.addV().property('v', text).id()", { text: LARGE }));
    expect(error.statusAttributes).toMatchObject({
      'x-ms-status-code': 429,
      'x-ms-retry-after-ms': expect.stringMatching(/^00:00:/),
    });
  });

  test('Table answers 429', async () => {
    const options = { allowInsecureConnection: true, retryOptions: { maxRetries: 0 } };
    const table = TableClient.fromConnectionString(server.apis.table, 'things', options);
    await table.createTable();
    const values = Object.fromEntries([...'abcdefghijklmn'].map((name) => [name, LARGE.slice(0, 30_000)]));
    const error = await overload(() => table.upsertEntity({ partitionKey: 'p', rowKey: 'r', ...values }));
    expect(error.statusCode).toBe(429);
    expect(Number(error.response.headers.get('x-ms-retry-after-ms'))).toBeGreaterThan(0);
  });

  test('MongoDB answers 16500, until rate limiting is turned off', async () => {
    const collection = mongo(server.apis.mongo).db('m').collection('c');
    const error = await overload(() => collection.insertOne({ LARGE }));
    expect(error).toMatchObject({ code: 16500, message: expect.stringMatching(/RetryAfterMs=[1-9]/) });
    expect(await manage('/account', 'PATCH', { rateLimit: false })).toMatchObject({ rateLimit: false });
    const insertTwo = async () => (await collection.insertMany([{ LARGE }, { LARGE }])).insertedCount;
    await eventually(insertTwo).toBe(2);
  });
});
