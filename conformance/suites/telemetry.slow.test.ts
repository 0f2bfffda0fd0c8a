/** OTLP export to a collector of the test's own. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import cassandra from 'cassandra-driver';
import gremlin from 'gremlin';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WELL_KNOWN_KEY as key } from '../../src/config/index.ts';
import { ServerProcess } from '../harness/server-process.ts';

const [TRACE, PARENT] = ['4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'];
const traceparent = `00-${TRACE}-${PARENT}-01`;
const SECRET = 'private-value';
const eventually = (check) => vi.waitFor(check, { timeout: 30_000, interval: 100 });
const attribute = ({ attributes }, name) => attributes.find((one) => one.key === name)?.value.stringValue;

async function start(flags: string[], variables = {}, regions = 'A') {
  const requests = [];
  const collector = createServer(async (request, response) => {
    requests.push({
      url: request.url,
      headers: request.headers,
      body: await buffer(request).catch(() => ''),
    });
    response.end();
  });
  await once(collector.listen(0, '127.0.0.1'), 'listening');
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
    OTEL_BSP_SCHEDULE_DELAY: '100',
    OTEL_METRIC_EXPORT_INTERVAL: '1000',
    ...variables,
  };
  const server = await ServerProcess.startAlone({ flags: [`--regions=${regions}`, ...flags], env });
  onTestFinished(async () => {
    await server.stop();
    collector.close().closeAllConnections();
  });
  const client = new CosmosClient({ endpoint: server.endpoint, key });
  onTestFinished(() => client.dispose());
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/pk' });
  const sent = (signal) => requests.filter(({ url }) => url === `/v1/${signal}`);
  return { server, container, sent };
}

test("all five APIs export spans, which continue the client's trace and hold no value", async () => {
  const { server, container, sent } = await start([], {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_SERVICE_NAME: 'shop-db',
  });
  const { apis } = server;
  await container.items.create({ id: SECRET, pk: SECRET }, { initialHeaders: { traceparent } });
  const unsampled = { initialHeaders: { traceparent: `00-${TRACE}-${PARENT}-00` } };
  await container.items.upsert({ id: SECRET, pk: SECRET }, unsampled);
  await container.item('missing', SECRET).read();
  const mongo = await MongoClient.connect(apis.mongo);
  await mongo.db('m').collection('c').insertOne({ a: SECRET }, { comment: traceparent });
  await expect(
    mongo
      .db('m')
      .collection('c')
      .insertMany([{ _id: 1 }, { _id: 1 }]),
  ).rejects.toThrow();
  await mongo.close();
  const table = TableClient.fromConnectionString(apis.table, 'people', { allowInsecureConnection: true });
  await table.createTable();
  const requestOptions = { customHeaders: { traceparent } };
  await table.createEntity({ partitionKey: SECRET, rowKey: SECRET }, { requestOptions });
  await expect(table.createEntity({ partitionKey: SECRET, rowKey: SECRET })).rejects.toThrow();
  const { contactPoint, localDataCenter, ...credentials } = apis.cassandra;
  const cql = new cassandra.Client({ contactPoints: [contactPoint], localDataCenter, credentials });
  await cql.execute("CREATE KEYSPACE k WITH replication = {'class':'SimpleStrategy','replication_factor':1}");
  await cql.execute('CREATE TABLE k.t (id text PRIMARY KEY)');
  await cql.execute(`INSERT INTO k.t (id) VALUES ('${SECRET}')`, [], {
    customPayload: { traceparent: Buffer.from(traceparent) },
  });
  await expect(cql.execute('INSERT INTO k.t (id) VALUES (?)', [null])).rejects.toThrow();
  await cql.shutdown();
  const graph = new gremlin.driver.Client(apis.gremlin, {
    authenticator: new gremlin.driver.auth.PlainTextSaslAuthenticator('/dbs/d/colls/c', key),
    mimeType: 'application/vnd.gremlin-v2.0+json',
  });
  await graph.submit(`g.V().has('name', '${SECRET}')`);
  await expect(graph.submit('g.V().fail()')).rejects.toThrow();
  await graph.close();

  const resources = () => sent('traces').flatMap(({ body }) => JSON.parse(body).resourceSpans);
  const spans = () => resources().flatMap(({ scopeSpans }) => scopeSpans.flatMap((scope) => scope.spans));
  await eventually(() => expect(new Set(spans().map((span) => attribute(span, 'orrery.api'))).size).toBe(5));
  const continued = spans().filter(({ traceId }) => traceId === TRACE);
  expect(continued.map(({ name, parentSpanId }) => [name, parentSpanId])).toEqual(
    ['create c', 'insert c', 'insert people', 'insert t'].map((name) => [name, PARENT]),
  );
  expect(spans().find(({ name }) => name === 'read c').status.code).toBe(2);
  const names = ['orrery.api', 'error.type', 'db.response.status_code'];
  await eventually(() =>
    expect(spans().map((span) => names.map((name) => attribute(span, name)))).toEqual(
      expect.arrayContaining(
        Object.entries({ sql: '404', mongo: '11000', table: '409', cassandra: '8704', gremlin: '1000' }).map(
          ([api, code]) => [api, code, code],
        ),
      ),
    ),
  );
  expect(attribute(resources()[0].resource, 'service.name')).toBe('shop-db');
  expect(JSON.stringify(resources())).not.toContain(SECRET);

  await eventually(() => {
    const [{ metrics }] = JSON.parse(sent('metrics').at(-1).body).resourceMetrics[0].scopeMetrics;
    const named = (name) => metrics.find((metric) => metric.name === name);
    expect(named('orrery_region_up').gauge.dataPoints).toMatchObject([{ asDouble: 1 }]);
    expect(named('orrery_requests_total').sum.isMonotonic).toBe(true);
    const durations = named('orrery_request_duration_seconds').histogram.dataPoints;
    const created = durations.find((point) => attribute(point, 'operation') === 'create');
    expect(Number(created.count)).toBeGreaterThan(0);
    expect(created.bucketCounts).toHaveLength(created.explicitBounds.length + 1);
  });
}, 90_000);

test('the span of a decided write names its decider', async () => {
  const { server, container, sent } = await start([], { OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json' }, 'A,B');
  const { etag } = await container.items.create({ id: 'a', pk: 'a' });
  await container.item('a', 'a').delete({ accessCondition: { type: 'IfMatch', condition: etag } });
  const mongo = await MongoClient.connect(server.regions[1].apis.mongo);
  await mongo.db('m').collection('c').insertOne({ n: 1 });
  await mongo.db('m').collection('c').deleteOne({ n: 1 });
  await mongo.close();
  await eventually(() => {
    const spans = sent('traces')
      .flatMap(({ body }) => JSON.parse(body).resourceSpans)
      .flatMap(({ scopeSpans }) => scopeSpans.flatMap((scope) => scope.spans))
      .filter(({ name }) => /^(create|insert|delete) c$/.test(name));
    expect(spans.map((span) => `${span.name}: ${attribute(span, 'orrery.decided_in')}`).sort()).toEqual([
      'create c: undefined',
      'delete c: A',
      'delete c: A',
      'insert c: undefined',
    ]);
  });
});

test('with --workers, the default protocol carries spans and metrics, with the given headers', async () => {
  const { container, sent } = await start(['--workers=2'], { OTEL_EXPORTER_OTLP_HEADERS: 'x-tenant=shop' });
  await container.items.create({ id: 'a', pk: 'a' }, { initialHeaders: { traceparent } });
  await eventually(() => {
    const traced = sent('traces').find(({ body }) => body.includes(Buffer.from(TRACE, 'hex')));
    expect(traced.headers).toMatchObject({ 'content-type': 'application/x-protobuf', 'x-tenant': 'shop' });
    expect(sent('metrics').some(({ body }) => body.includes('orrery_requests_total'))).toBe(true);
  });
}, 90_000);

test('gRPC carries spans and metrics, with the given headers', async () => {
  const calls = [];
  const collector = createHttp2Server(async (request, response) => {
    calls.push({ headers: request.headers, body: await buffer(request).catch(() => '') });
    response.addTrailers({ 'grpc-status': '0' });
    response.writeHead(200, { 'content-type': 'application/grpc' }).end(Buffer.alloc(5));
  });
  await once(collector.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void collector.close());
  await start([], {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_HEADERS: 'x-otlp-api-key=k',
  });
  for (const [service, text] of Object.entries({ Trace: 'orrery.api', Metrics: 'orrery_region_up' }))
    await eventually(() =>
      expect(calls.find(({ body }) => body.includes(text)).headers).toMatchObject({
        ':path': expect.stringContaining(`${service}Service/Export`),
        'x-otlp-api-key': 'k',
      }),
    );
}, 90_000);
