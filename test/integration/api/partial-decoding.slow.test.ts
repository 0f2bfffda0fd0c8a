/** Scans build only the items that they return. The NoSQL API's cases are in execution.test.ts. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import type { RegionDeployment } from '../../kit/region-deployment.ts';
import { tableClient } from '../../kit/table-client.ts';
import { watchBuilding } from '../../kit/watched-building.ts';

const NUMBERS = Array.from({ length: 200 }, (_, n) => n);
/** The items whose `m`, which is `n % 50`, is 7. */
const MATCHES = [7, 57, 107, 157];

/** Loads and flushes the items once. `watch` runs a request of the client that `load` returned. */
function deployed(api, load) {
  let regions: RegionDeployment;
  let client: unknown;
  beforeAll(async () => {
    const deployment = await openApiDeployment(api, { regions: ['A'] });
    regions = deployment.regions;
    client = await regions.until(load(deployment.endpoint('A')));
    await regions.run(60_000);
  });
  afterAll(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  return (request) => watchBuilding(() => regions.until(request(client)));
}

/** An item that is sent from its stored bytes is not built either. */
function expectOnly(built, allowed) {
  expect(built.filter((n) => !allowed.includes(n))).toEqual([]);
}

describe('MongoDB', () => {
  const watch = deployed('mongo', async (endpoint) => {
    const client = await connectMongo(endpoint);
    const documents = NUMBERS.map((n) => ({
      _id: n,
      n,
      m: n % 50,
      in: { m: [n % 50] },
      notes: [`built ${n}`],
    }));
    await client.run({ insert: 'c', documents });
    return client;
  });
  const aggregate = (...pipeline) => ({ aggregate: 'c', pipeline, cursor: {} });
  const notes = (numbers) => numbers.map((n) => ({ notes: [`built ${n}`] }));
  const batch = (firstBatch) => ({ cursor: { firstBatch } });
  const $match = { m: 7 };

  test.each([
    [{ find: 'c', filter: { m: 7, n: { $gte: 0 } } }, batch(notes(MATCHES)), MATCHES],
    [{ find: 'c', filter: { 'in.m': 7, $comment: 'why' } }, batch(notes(MATCHES)), MATCHES],
    [{ find: 'c', filter: { $expr: { $eq: ['$m', 7] } } }, batch(notes(MATCHES)), MATCHES],
    [{ find: 'c', sort: { n: -1 }, limit: 2 }, batch(notes([199, 198])), [198, 199]],
    [{ count: 'c', query: $match }, { n: 4 }, []],
    [{ count: 'c', query: $match, limit: 3 }, { n: 3 }, []],
    [{ distinct: 'c', key: 'n', query: $match }, { values: MATCHES }, []],
    [aggregate({ $match }, { $set: { x: 1 } }), batch(notes(MATCHES)), MATCHES],
    [aggregate({ $group: { _id: null, n: { $sum: '$m' } } }), batch([{ n: 4_900 }]), []],
    [aggregate({ $match }, { $group: { _id: 0, notes: { $last: '$notes' } } }), batch(notes([157])), MATCHES],
    [aggregate({ $sort: { n: -1 } }, { $limit: 1 }, { $set: { x: 1 } }), batch(notes([199])), [199]],
    [{ findAndModify: 'c', sort: { n: -1 }, update: { $set: { x: 1 } } }, { value: { n: 199 } }, [199]],
    [
      { update: 'c', updates: [{ q: $match, u: { $set: { x: 1 } }, multi: true }] },
      { n: 4 },
      [...MATCHES, 199],
    ],
    [{ delete: 'c', deletes: [{ q: $match, limit: 0 }] }, { n: 4 }, [...MATCHES, 199]],
  ])('%j', async (command, reply, allowed) => {
    const { result, built } = await watch(({ run }) => run(command));
    expect(result).toMatchObject(reply);
    expectOnly(built, allowed);
  });

  test('a filter that may read any field builds all', async () => {
    const { built } = await watch(({ find }) => find('c', { filter: { $jsonSchema: { required: ['y'] } } }));
    expect(built.length).toBeGreaterThanOrEqual(NUMBERS.length - MATCHES.length);
  });
});

describe('Table', () => {
  const watch = deployed('table', async (endpoint) => {
    const client = tableClient(endpoint);
    await client.send('POST', '/Tables', { TableName: 'things' });
    const entity = (n) => ({ PartitionKey: 'p', RowKey: `${1000 + n}`, n, m: n % 50, note: `built ${n}` });
    await Promise.all(NUMBERS.map((n) => client.send('POST', '/things', entity(n))));
    return client;
  });

  test.each(['not (m ne 7)', "PartitionKey eq 'p' and not (m lt 7 or m gt 7)", 'm gt 6 and m lt 8'])(
    '%s',
    async ($filter) => {
      const { result, built } = await watch((client) =>
        client.send('GET', `/things()?${new URLSearchParams({ $filter })}`),
      );
      expect(result.json.value.map(({ n }) => n)).toEqual(MATCHES);
      expectOnly(built, MATCHES);
    },
  );
});

describe('Cassandra', () => {
  const watch = deployed('cassandra', async (endpoint) => {
    const run = (text) => cqlRows(endpoint, text);
    await run(CREATE_KEYSPACE);
    await run(
      'CREATE TABLE ks.t (k int, n int, m int, half int, s int static, note text, PRIMARY KEY (k, n))',
    );
    await run('CREATE INDEX ON ks.t (half)');
    const insert = (n) =>
      `INSERT INTO ks.t (k, n, m, half, s, note) VALUES (0, ${n}, ${n % 50}, ${n % 2}, 1, 'built ${n}')`;
    await run(`BEGIN UNLOGGED BATCH USING TIMESTAMP 5 ${NUMBERS.map(insert).join(';')} APPLY BATCH`);
    return run;
  });

  test.each([
    ['n FROM ks.t WHERE m = 7 ALLOW FILTERING', MATCHES.map((n) => [n]), MATCHES],
    ['n FROM ks.t WHERE k = 0 AND m = 7 AND s = 1 ALLOW FILTERING', MATCHES.map((n) => [n]), MATCHES],
    ['n FROM ks.t WHERE half = 1 AND m = 7 ALLOW FILTERING', MATCHES.map((n) => [n]), MATCHES],
    ['sum(m), max(n), min(s) FROM ks.t', [[4_900, 199, 1]], []],
    ['n, sum(half) FROM ks.t WHERE m = 7 GROUP BY k, n ALLOW FILTERING', MATCHES.map((n) => [n, 1]), []],
    ['max(writetime(note)) FROM ks.t WHERE m = 7 ALLOW FILTERING', [[5]], MATCHES],
  ])('SELECT %s', async (text, rows, allowed) => {
    const { result, built } = await watch((run) => run(`SELECT ${text}`));
    expect(result.map((row) => row.map(Number))).toEqual(rows);
    expectOnly(built, allowed);
  });
});

describe('Gremlin', () => {
  const watch = deployed('gremlin', async (endpoint) => {
    await createGraph(endpoint);
    const partitionKey = { paths: ['/pk'], kind: 'Hash', version: 2 };
    const indexingPolicy = { indexingMode: 'none', automatic: false };
    await endpoint.engine.resources.createContainer(
      'db',
      { id: 'bare', partitionKey, indexingPolicy },
      undefined,
    );
    const write = (container, item) =>
      endpoint.engine.items.modify(
        { path: { database: 'db', container }, partitionKey: ['p'], id: item.id },
        () => ({
          kind: 'put',
          body: Buffer.from(JSON.stringify({ pk: 'p', ...item })),
        }),
      );
    const values = (_value) => [{ id: '0', _value }];
    const ends = { _isEdge: true, _vertexId: '7', _sink: '7', _sinkPartition: 'p' };
    for (const graph of ['graph', 'bare']) {
      await Promise.all(
        NUMBERS.map((n) => write(graph, { id: `${n}`, m: values(n % 50), note: values(`built ${n}`) })),
      );
      await Promise.all(
        NUMBERS.map((n) => write(graph, { id: `e${n}`, ...ends, m: n % 50, note: `built ${n}` })),
      );
    }
    return (graph, script) => gremlinClient(endpoint, graph).submit(script);
  });
  const others = NUMBERS.slice(0, 50).filter((m) => m !== 7);

  describe.each(['graph', 'bare'])('in %s', (graph) => {
    test.each([
      ["V().has('m', 7).id()", MATCHES.map(String), MATCHES],
      [`V().has('m', without(${others})).id()`, MATCHES.map(String), MATCHES],
      [`E().has('m', without(${others})).id()`, MATCHES.map((n) => `e${n}`), MATCHES],
      ["V().has('m', neq(7)).values('m').sum()", [4_900 - 28], []],
    ])('g.%s', async (steps, rows, allowed) => {
      const { result, built } = await watch((submit) => submit(graph, `g.${steps}`));
      expect(result).toEqual(rows);
      expectOnly(built, allowed);
    });
  });
});
