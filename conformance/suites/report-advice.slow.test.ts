/** The report counts what was read, and each piece of its advice lowers the charge. */
import { TableClient } from '@azure/data-tables';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { clientsOf } from '../fixtures/five-apis.ts';
import { processLayouts } from '../harness/deployment.ts';
import { connect, createGraph, GRAPHSON_2, submit } from '../harness/gremlin.mjs';
import { TestedServer } from '../harness/tested-server.ts';

const ITEMS = Array.from({ length: 300 }, (_, n) => ({
  id: `${n}`,
  pk: n % 2,
  a: n,
  b: n % 50,
  c: (7 * n) % 60,
  name: `Name ${n}`,
}));
const NESTED = ITEMS.map((item) => ({ ...item, o: { x: item.b }, list: [item.c] }));
const POLL = { timeout: 30_000, interval: 100 };

/** Seeded filters: an OR of ANDs of selective comparisons, each of which some item satisfies. */
const branch = fc
  .tuple(fc.shuffledSubarray(['a', 'b', 'c'], { minLength: 1, maxLength: 2 }), fc.nat(5), fc.boolean())
  .map(([fields, n, isRange]) =>
    fields.map((field) => [field, isRange && field === 'a' ? '<=' : '=', ITEMS[n][field]]),
  );
const FILTERS = await fc.sample(fc.array(branch, { minLength: 1, maxLength: 3 }), { seed: 99, numRuns: 8 });
const sqlOf = (filter, prefix) =>
  filter.map((terms) => terms.map((term) => prefix + term.join(' ')).join(' AND ')).join(' OR ');

/** Selective or not, and with or without a use for an index. */
const anyTerm = fc.constantFrom(
  ...['c.b = 7', 'c.o = {"x": 7}', 'c.list = [49]', 'c.o IN ({"x": 7}, {"x": 8})', "CONTAINS(c.name, '7')"],
  ...['ARRAY_CONTAINS(c.list, 49)', 'c.a >= 0', 'c.c != 1', 'IS_DEFINED(c.o)', "STARTSWITH(c.name, 'N')"],
  ...['c.b = c.c', "LOWER(c.name) = 'name 7'"],
);
const ANY_FILTERS = (
  await fc.sample(
    fc.tuple(
      anyTerm,
      fc.constantFrom('AND', 'AND', 'OR'),
      anyTerm,
      fc.constantFrom('', '', 'OFFSET 0 LIMIT 2'),
    ),
    { seed: 99, numRuns: 24 },
  )
).map((parts) => parts.join(' '));

describe.each(processLayouts(['one process', []], ['workers', ['--workers', '2']]))('%s', (_, flags) => {
  const server = TestedServer.during({ flags: ['--regions', 'West US', '--report', ...flags] });
  const filters = FILTERS.slice(0, flags.length > 0 ? 1 : undefined).map((filter) => [
    sqlOf(filter, ''),
    filter,
  ]);
  let clients: ReturnType<typeof clientsOf>;
  let made = 0;
  beforeAll(async () => {
    clients = clientsOf(server);
    await clients.cosmos.databases.create({ id: 'd' });
  });
  afterAll(() => clients.close());

  async function costsOf(work) {
    await fetch(`${server.management}/report`, { method: 'DELETE' });
    const result = await work();
    const { totals, operations, unusedIndexes } = await (await fetch(`${server.management}/report`)).json();
    const advice = operations.flatMap(({ indexes }) => indexes);
    return { ...totals, result, advice, unusedIndexes, azureScans: operations[0].azureScans };
  }

  async function expectAdviceToPay(work, apply) {
    const before = await costsOf(work);
    expect([before.scans, before.advice.length]).not.toContain(0);
    for (const piece of before.advice) await apply(piece);
    await expect
      .poll(async () => (await costsOf(work)).requestUnits, POLL)
      .toBeLessThan(0.8 * before.requestUnits);
    expect((await costsOf(work)).result).toEqual(before.result);
  }

  async function filled(definition = {}, items = ITEMS) {
    const { container } = await clients.cosmos
      .database('d')
      .containers.create({ id: `c${made++}`, partitionKey: '/pk', ...definition });
    await container.items.executeBulkOperations(
      items.map((item) => ({ operationType: 'Create', partitionKey: item.pk, resourceBody: item })),
    );
    const ids = async (where, options = {}) =>
      (
        await container.items
          .query(`SELECT * FROM c WHERE ${where}`, { maxItemCount: 100, ...options })
          .fetchAll()
      ).resources.map(({ id }) => id);
    const change = async (edit) => {
      const { resource } = await container.read();
      edit(resource);
      await container.replace(resource);
    };
    return { container, ids, change };
  }

  async function collection(items = ITEMS) {
    const documents = clients.db.collection(`c${made++}`);
    await documents.insertMany(items.map(({ id, ...fields }) => ({ _id: id, ...fields })));
    const apply = (command) =>
      documents.createIndex(Object.fromEntries(command.match(/\w+(?=: 1)/g).map((field) => [field, 1])));
    return { documents, apply };
  }

  test.each(filters)('NoSQL: the advice for %s pays', async (_, filter) => {
    const { ids, change } = await filled({
      indexingPolicy: { includedPaths: [], excludedPaths: [{ path: '/*' }] },
    });
    await expectAdviceToPay(
      () => ids(sqlOf(filter, 'c.')),
      (piece) =>
        change(({ indexingPolicy }) => indexingPolicy.includedPaths.push(...JSON.parse(piece).includedPaths)),
    );
  });

  test.each([
    ['c.o = {"x": 1}', true],
    ['c.b = 7 AND c.b = c.c', true],
    ['c.a >= 0', false],
    ['c.a >= 0 AND c.b = c.c', false],
    ...(flags.length > 0 ? [] : ANY_FILTERS.map((where) => [where, expect.any(Boolean)])),
  ])('NoSQL: %s is a scan, and any advice for it pays', async (where, isAdvised) => {
    const costsWith = async (includedPaths) => {
      const { ids } = await filled(
        { indexingPolicy: { includedPaths, excludedPaths: [{ path: '/*' }] } },
        NESTED,
      );
      return costsOf(() => ids(where, { maxItemCount: 1000 }));
    };
    const { scans, advice, requestUnits } = await costsWith([]);
    expect([scans, advice.length > 0]).toEqual([1, isAdvised]);
    for (const piece of advice) {
      const after = await costsWith(JSON.parse(piece).includedPaths);
      expect(after.requestUnits - 2.8).toBeLessThan(0.75 * (requestUnits - 2.8));
    }
  });

  test('MongoDB: no index is advised for a field that most documents match', async () => {
    const { documents } = await collection();
    const wide = { a: { $gte: 3 } };
    for (const work of [
      () => documents.find(wide).toArray(),
      () => documents.countDocuments(wide),
      () => documents.find(wide).sort({ b: 1 }).toArray(),
      () => documents.find({ $and: [wide, { $expr: { $eq: ['$b', '$c'] } }] }).toArray(),
      () => documents.find({ $or: [{ ...wide, $expr: { $eq: ['$b', '$c'] } }, { b: 1 }] }).toArray(),
      () => documents.find({ ...wide, $expr: { $eq: ['$b', '$c'] } }).toArray(),
    ])
      expect((await costsOf(work)).advice).toEqual([]);
  });

  test.each(filters)('MongoDB: the advice for %s pays', async (_, filter) => {
    const { documents, apply } = await collection();
    const $or = filter.map((terms) =>
      Object.fromEntries(
        terms.map(([field, operator, value]) => [field, operator === '=' ? value : { $lte: value }]),
      ),
    );
    await expectAdviceToPay(
      async () => (await documents.find({ $or }).toArray()).map(({ _id }) => _id).sort(),
      apply,
    );
  });

  test('MongoDB: a $lookup in the same collection and an $expr count as scans, and an indexed sum does not', async () => {
    const { documents, apply } = await collection();
    const $lookup = { from: documents.collectionName, localField: 'b', foreignField: 'a', as: 'others' };
    await expectAdviceToPay(
      () => documents.aggregate([{ $match: { _id: '7' } }, { $lookup }]).toArray(),
      apply,
    );
    const $expr = { $eq: [{ $toLower: '$name' }, 'name 7'] };
    expect(await costsOf(() => documents.find({ $expr }).toArray())).toMatchObject({ scans: 1, advice: [] });
    const sum = [{ $match: { a: { $lt: 140 } } }, { $group: { _id: 0, sum: { $sum: '$b' } } }];
    expect((await costsOf(() => documents.aggregate(sum).toArray())).scans).toBe(0);
  });

  test('MongoDB: the advice for a sort with a limit pays', async () => {
    const { documents, apply } = await collection();
    await expectAdviceToPay(() => documents.find().sort({ a: -1 }).limit(3).toArray(), apply);
  });

  test.each([1, 2, 4])(
    'with %d items, a filter is a scan, and gets advice only if that pays',
    async (count) => {
      const items = ITEMS.slice(0, count);
      const { ids, change } = await filled(
        { indexingPolicy: { includedPaths: [], excludedPaths: [{ path: '/*' }] } },
        items,
      );
      const { documents, apply } = await collection(items);
      for (const [work, index] of [
        [
          () => ids('c.a = 0'),
          (piece) => change(({ indexingPolicy }) => Object.assign(indexingPolicy, JSON.parse(piece))),
        ],
        [() => documents.find({ a: 0 }).toArray(), apply],
      ]) {
        const { scans, advice, requestUnits } = await costsOf(work);
        expect([scans, advice.length]).toEqual([1, Number(count > 1)]);
        for (const piece of advice) {
          await index(piece);
          await expect.poll(async () => (await costsOf(work)).requestUnits).toBeLessThan(requestUnits);
        }
      }
    },
  );

  test('Cassandra: the advice pays, and a sum of the table is a scan', async () => {
    const { cql } = clients;
    await cql("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await cql('CREATE TABLE k.t (a int PRIMARY KEY, b int)');
    await Promise.all(ITEMS.map(({ a, b }) => cql(`INSERT INTO k.t (a, b) VALUES (${a}, ${b})`)));
    expect((await costsOf(() => cql('SELECT sum(b) FROM k.t'))).scans).toBe(1);
    const wide = await costsOf(() => cql('SELECT count(*) FROM k.t WHERE b > 0 ALLOW FILTERING'));
    expect(wide).toMatchObject({ scans: 1, advice: [] });
    await expectAdviceToPay(
      async () => void (await cql('SELECT * FROM k.t WHERE b = 3 ALLOW FILTERING')),
      cql,
    );
  });

  test('Table: the advice to name a partition pays', async () => {
    const table = TableClient.fromConnectionString(server.apis.table, 'advised', {
      allowInsecureConnection: true,
    });
    await table.createTable();
    await Promise.all(
      ITEMS.map(({ id, b }) => table.createEntity({ partitionKey: `${b}`, rowKey: id, isUsual: id !== '7' })),
    );
    const most = table.listEntities({ queryOptions: { filter: 'not (isUsual eq false)' } });
    expect((await costsOf(() => most.byPage().next())).advice).toEqual([]);
    let filter = 'not (isUsual eq true)';
    await expectAdviceToPay(
      async () => [...(await table.listEntities({ queryOptions: { filter } }).byPage().next()).value],
      (piece) => {
        filter += ` and ${piece.replace('?', "'7'")}`;
      },
    );
  });

  test('Gremlin: a traversal that tests every vertex is a scan, and the advice pays', async () => {
    const container = await createGraph(server.endpoint, 'people');
    const graph = connect(server.apis.gremlin, 'people', { mimeType: GRAPHSON_2 });
    for (let n = 0; n < 120; n++) await submit(graph, `g.addV('v').property('pk', 'p').property('a', ${n})`);
    const scansOf = async (text) => (await costsOf(() => submit(graph, text))).scans;
    expect([
      await scansOf("g.V().has('a', 7)"),
      await scansOf("g.V().where(values('a').math('_ + 1').is(7))"),
    ]).toEqual([0, 1]);
    const index = async (includedPaths) => {
      const indexingPolicy = { includedPaths, excludedPaths: [{ path: '/*' }] };
      await container.replace({ ...(await container.read()).resource, indexingPolicy });
    };
    await index([]);
    expect(await costsOf(() => submit(graph, "g.V().has('a', gt(1)).count()"))).toMatchObject({
      scans: 1,
      advice: [],
    });
    await expectAdviceToPay(
      async () => void (await submit(graph, "g.V().has('a', 7)")),
      (piece) => index(JSON.parse(piece).includedPaths),
    );
    await graph.close();
  });

  test('NoSQL: scans count by what was read, here or in Azure', async () => {
    const { ids } = await filled();
    for (const [where, scans, azureScans] of [
      ['c.a = 7', 0, 0],
      ["STRINGEQUALS(c.name, 'name 7', true)", 0, 0],
      ["c.name = UPPER('x')", 0, 0],
      ["c.b = 7 AND LOWER(c.name) = 'name 7'", 0, 0],
      ['c.a = c.b + 500', 1, 0],
      ['c.pk = 1 AND c.a = c.b + 500', 1, 0],
      ["LOWER(c.name) = 'name 7'", 1, 1],
      ['ABS(c.a) = 7', 1, 1],
      ['floor(c.a / 2) = 7', 1, 1],
      ['c.a = ABS(-7)', 0, 0],
    ])
      expect.soft(await costsOf(() => ids(where)), where).toMatchObject({ scans, azureScans });
  });

  test('NoSQL: a count that tests every item is a scan', async () => {
    const { container } = await filled();
    const count = () => container.items.query('SELECT VALUE COUNT(1) FROM c WHERE c.b = c.c').fetchAll();
    expect((await costsOf(count)).scans).toBe(1);
  });

  test('NoSQL: the pages of a scan in Azure pay for each item once', async () => {
    const { ids } = await filled();
    const beyondPages = async (maxItemCount) => {
      const { requestUnits, requests } = await costsOf(() => ids('ABS(c.a) > 9', { maxItemCount }));
      return requestUnits - 2.8 * requests;
    };
    expect(await beyondPages(50)).toBeCloseTo(await beyondPages(1000), 0);
  });

  test('NoSQL: no index is advised for an OR that scans anyway', async () => {
    const { ids } = await filled({ indexingPolicy: { includedPaths: [], excludedPaths: [{ path: '/*' }] } });
    for (const other of ['c.b = c.c', "UPPER(c.name) = 'X'"])
      expect(await costsOf(() => ids(`c.a = 7 OR ${other}`))).toMatchObject({ scans: 1, advice: [] });
  });

  test('NoSQL: no index is advised beside an id', async () => {
    const { ids } = await filled({ indexingPolicy: { includedPaths: [], excludedPaths: [{ path: '/*' }] } });
    expect(await costsOf(() => ids("c.id = '7' AND c.a = 7"))).toMatchObject({ scans: 0, advice: [] });
  });

  test('NoSQL: a composite index is advised only where it pays', async () => {
    const { ids, change } = await filled();
    expect(
      (await costsOf(() => ids('c.pk = 1 AND c.b = 7 ORDER BY c.a DESC OFFSET 0 LIMIT 1'))).advice,
    ).toEqual([]);
    const work = () => ids('c.pk = 1 AND c.a > 9 AND c.b = c.c');
    const { advice, requestUnits } = await costsOf(work);
    await change(({ indexingPolicy }) => Object.assign(indexingPolicy, JSON.parse(advice[0])));
    await expect.poll(async () => (await costsOf(work)).requestUnits, POLL).toBeLessThan(requestUnits);
  });

  test('MongoDB: the advice for an $or beside a wide range pays, and a distinct is a scan', async () => {
    const { documents, apply } = await collection();
    expect((await costsOf(() => documents.distinct('pk'))).scans).toBe(1);
    await expectAdviceToPay(
      () => documents.countDocuments({ c: { $gte: 0 }, $or: [{ a: 7 }, { b: 9 }] }),
      apply,
    );
  });

  test('an indexed computed property cures a scan, and follows writes and its definition', async () => {
    const computed = (name) => [
      { name: 'cased', query: `SELECT VALUE ${name}(CONCAT(c.name, "/", c.id)) FROM c` },
    ];
    const { container, ids, change } = await filled({ computedProperties: computed('LOWER') });
    const expectIndexed = (where, result, options) =>
      expect
        .poll(() => costsOf(() => ids(where, options)), POLL)
        .toMatchObject({ result, scans: 0, requestUnits: expect.closeTo(3, 0) });
    expect(await costsOf(() => ids("c.cased = 'name 7/7'"))).toMatchObject({ scans: 1, result: ['7'] });
    await change(({ indexingPolicy }) => indexingPolicy.includedPaths.push({ path: '/cased/?' }));
    expect(await ids("c.cased = 'name 7/7'")).toEqual(['7']);
    await expectIndexed("c.cased = 'name 7/7'", ['7']);
    await expectIndexed("c.cased = 'name 7/7' ORDER BY c.a", ['7'], { forceQueryPlan: true });
    await container.items.upsert({ ...ITEMS[7], name: 'Other', cased: 'stored' });
    await expectIndexed("c.cased IN ('name 7/7', 'stored')", []);
    await change((definition) => Object.assign(definition, { computedProperties: computed('UPPER') }));
    expect(await ids("c.cased = 'OTHER/7'")).toEqual(['7']);
    await expectIndexed("STARTSWITH(c.cased, 'OTH')", ['7']);
  });

  test('excluding the unused paths saves what the report says', async () => {
    const work = (excluded) => async () => {
      const { container, ids } = await filled({
        indexingPolicy: {
          includedPaths: [{ path: '/*' }],
          excludedPaths: excluded.map(({ path }) => ({ path })),
        },
      });
      await container.items.upsert({ ...ITEMS[0], name: 'Other', 'odd name': { list: [1, 2] } });
      return ids('c.b = 7 ORDER BY c.a');
    };
    const before = await costsOf(work([]));
    expect(before.unusedIndexes.map(({ path }) => path)).toEqual(['/name/*', '/c/*', '/"odd name"/*']);
    const after = await costsOf(work(before.unusedIndexes));
    expect(after).toMatchObject({ result: before.result, scans: 0, unusedIndexes: [] });
    const promised = before.unusedIndexes.reduce((sum, { requestUnits }) => sum + requestUnits, 0);
    expect((before.requestUnits - after.requestUnits) / promised).toBeCloseTo(1, 1);
  });
});
