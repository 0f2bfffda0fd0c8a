import { TableClient } from '@azure/data-tables';
import { types } from 'cassandra-driver';
import { Long } from 'mongodb';
import { expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { mongoClients, replicaSetUri } from '../harness/mongo.ts';
import { TestedServer } from '../harness/tested-server.ts';

const server = TestedServer.shared('--regions', 'West US');
const [connectMongo, connectCassandra] = [mongoClients(), cassandraClients()];

const around = (centre: bigint) => [-2n, -1n, 0n, 1n, 2n].map((offset) => centre + offset);
const SORTED = [3n - 2n ** 63n, -(2n ** 53n), 2n ** 53n, 638676324052177511n, 2n ** 63n - 3n]
  .flatMap(around)
  .map(String);
const SHUFFLED = SORTED.map((_, n) => SORTED[(7 * n) % SORTED.length]);
/** With so many small values beside them, aggregates read columns from the index. */
const SMALL = Array.from({ length: 300 }, () => '1');

/** `find` gives the values that compare with a bound by `=`, `<` or `>`, in any order. */
async function expectExactFilters(find: (operator: string, bound: string) => Promise<unknown[]>) {
  for (const [at, bound] of SORTED.entries()) {
    const expected = { '=': [bound], '<': SORTED.slice(0, at), '>': SORTED.slice(at + 1) };
    for (const [operator, values] of Object.entries(expected))
      expect((await find(operator, bound)).map(String).sort(), `${operator} ${bound}`).toEqual(values.sort());
  }
}

test('MongoDB tells neighbouring values of Long apart', async () => {
  const things = connectMongo(replicaSetUri(server.apis.mongo))
    .db('longs')
    .collection('things', { useBigInt64: true });
  await things.createIndex({ n: 1 });
  await things.insertMany(SHUFFLED.map((n) => ({ n: Long.fromString(n) })));
  const values = (cursor) => cursor.map(({ n }) => String(n)).toArray();
  await expectExactFilters(async (operator, bound) => {
    const filter = { n: { [{ '=': '$eq', '<': '$lt', '>': '$gt' }[operator]]: Long.fromString(bound) } };
    const found = await values(things.find(filter));
    expect(await things.countDocuments(filter)).toBe(found.length);
    return found;
  });
  expect(await values(things.find().sort({ n: 1 }).batchSize(3))).toEqual(SORTED);
  expect(await values(things.find().sort({ n: -1 }).limit(4))).toEqual(SORTED.slice(-4).reverse());
  await things.insertMany(SMALL.map((n) => ({ n: Long.fromString(n) })));
  expect((await things.distinct('n')).map(String).sort()).toEqual([...SORTED, '1'].sort());
  const extreme = (operator) =>
    values(things.aggregate([{ $group: { _id: null, n: { [operator]: '$n' } } }]));
  expect([...(await extreme('$min')), ...(await extreme('$max'))]).toEqual([SORTED[0], SORTED.at(-1)]);
  expect(await things.aggregate([{ $group: { _id: '$n' } }]).toArray()).toHaveLength(SORTED.length + 1);
});

test.each([
  ['bigint', types.Long],
  ['varint', types.Integer],
])('Cassandra tells neighbouring values of %s apart', async (type, integers) => {
  const client = connectCassandra(server.apis.cassandra);
  if (type === 'bigint') await client.execute(CREATE_KEYSPACE);
  const table = `ks.of_${type}`;
  const run = async (text, values = []) => {
    const found = [];
    const bound = values.map((value) => integers.fromString(value));
    for await (const row of await client.execute(text, bound, { prepare: true, fetchSize: 7 }))
      found.push(...row.values().map(String));
    return found;
  };
  await client.execute(`CREATE TABLE ${table} (p int, c ${type}, n ${type}, PRIMARY KEY (p, c))`);
  for (const n of SHUFFLED) await run(`INSERT INTO ${table} (p, c, n) VALUES (0, ?, ?)`, [n, n]);
  for (const column of ['p = 0 AND c', 'n'])
    await expectExactFilters((operator, bound) =>
      run(`SELECT n FROM ${table} WHERE ${column} ${operator} ? ALLOW FILTERING`, [bound]),
    );
  expect(await run(`SELECT c FROM ${table} WHERE p = 0 ORDER BY c DESC`)).toEqual([...SORTED].reverse());
  await Promise.all(
    SMALL.map((n, c) => run(`INSERT INTO ${table} (p, c, n) VALUES (1, ?, ?)`, [String(c), n])),
  );
  expect(await run(`SELECT min(n), max(n) FROM ${table}`)).toEqual([SORTED[0], SORTED.at(-1)]);
  expect(await run(`SELECT count(*) FROM ${table} WHERE n > ? ALLOW FILTERING`, [SORTED.at(-3)])).toEqual([
    '2',
  ]);
});

test('Table tells neighbouring values of Int64 apart', async () => {
  const table = TableClient.fromConnectionString(server.apis.table, 'longs', {
    allowInsecureConnection: true,
  });
  await table.createTable();
  for (const value of SHUFFLED)
    await table.createEntity({ partitionKey: 'p', rowKey: value, n: { type: 'Int64', value } });
  await expectExactFilters(async (operator, bound) => {
    const filter = `n ${{ '=': 'eq', '<': 'lt', '>': 'gt' }[operator]} ${bound}L`;
    const found = [];
    for await (const { n } of table.listEntities({ queryOptions: { filter } })) found.push(n);
    return found;
  });
});
