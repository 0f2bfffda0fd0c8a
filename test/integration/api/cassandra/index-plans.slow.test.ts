import { expect, test } from 'vitest';
import { containerBody } from '../../../../src/resource/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';
import { seeds } from '../../../kit/properties.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const POOLS = {
  n: ['-3', '0', '1', '2', '7', '2147483647', 'blobAsInt(0x)', 'null'],
  big: ['1', '9007199254740991', '9007199254740993', 'null'],
  f: ['0.1', '9e15', '-9e15', '-0.0', '0.0', 'null'],
  s: ["''", "'a'", "'b'", "'c'", "'～'", "'😀'", `'${'x'.repeat(300)}'`, 'null'],
};
const COVERED = [
  'count(*) FROM $',
  'count(n), sum(n), avg(n), min(n) FROM $',
  'sum(big), max(big), min(f), max(s) FROM $',
  'count(*) FROM $ WHERE big >= 1 AND f <= 9e15 ALLOW FILTERING',
  'count(*), min(s) FROM $ WHERE n < 8 AND f >= 0 ALLOW FILTERING',
];
const NARROWED = [
  'n < 0',
  'n > 1 AND n <= 7',
  "s > '～'",
  "s < 'b'",
  'big < 0',
  'f < -1',
  'n IN (0, 3)',
  'n = 1 AND big = 1',
  "n > 2 AND s < 'c'",
].map((where) => `k FROM $ WHERE ${where} ALLOW FILTERING`);
const SCANNED = ['sum(f) FROM $', 'n, count(*) FROM $', 'max(k) FROM $'];

test.each(seeds(4))('a table with indexes answers as one without, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('cassandra', { seed, regions: ['A'] });
  const random = regions.random.split('rows');
  const run = (text) => watchScans(endpoint('A'), () => regions.until(cqlRows(endpoint('A'), text)));
  const both = async (text) => [
    await run(text.replaceAll('$', 'ks.indexed')),
    await run(text.replaceAll('$', 'ks.plain')),
  ];
  const insert = (k) => {
    const values = Object.values(POOLS).map((pool) => random.pick(pool));
    return `INSERT INTO $ (k, n, big, f, s) VALUES (${k}, ${values}) USING TTL ${k % 20 === 0 ? 100 : 0}`;
  };
  await run(CREATE_KEYSPACE);
  await both('CREATE TABLE $ (k int PRIMARY KEY, n int, big bigint, f double, s text)');
  for (const column in POOLS) await run(`CREATE INDEX ON ks.indexed (${column})`);
  for (let k = 0; k < 300; k += 20)
    await both(
      `BEGIN UNLOGGED BATCH ${Array.from({ length: 20 }, (_, at) => insert(k + at)).join(';')} APPLY BATCH`,
    );
  for (let round = 0; round < 3; round++) {
    await regions.run(60_000);
    await both(`UPDATE $ USING TTL 30 SET n = 5, s = 'z' WHERE k IN (${random.integer(0, 299)}, 1000)`);
    await both(`DELETE FROM $ WHERE k = ${random.integer(0, 299)}`);
    for (const query of [...COVERED, ...NARROWED, ...SCANNED]) {
      const [indexed, plain] = await both(`SELECT ${query}`);
      expect(indexed.result, query).toEqual(plain.result);
      expect(indexed.hasTable, query).toBe(COVERED.includes(query));
      expect(indexed.loaded < 200, query).toBe(!SCANNED.includes(query));
    }
  }
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test('aggregates skip expired cells in a table from before expiries were indexed', async () => {
  const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
  const run = (text) => watchScans(endpoint('A'), () => regions.until(cqlRows(endpoint('A'), text)));
  await run(CREATE_KEYSPACE);
  await run('CREATE TABLE ks.t (k int PRIMARY KEY, n int, other int)');
  await run('CREATE INDEX ON ks.t (n)');
  const { resources } = endpoint('A').engine;
  const path = { database: 'ks', container: 't' };
  const body = containerBody(resources.containerOf(path).definition);
  const indexingPolicy = { ...body.indexingPolicy, includedPaths: [{ path: '/n/*' }] };
  await regions.until(resources.replaceContainer(path, { ...body, indexingPolicy }));
  await run(`UPDATE ks.t SET n = 1, other = 1 WHERE k IN (${[...Array(150).keys()]})`);
  await run('UPDATE ks.t USING TTL 30 SET n = 1000 WHERE k = 7');
  const expectMax = async (hasTable) => {
    await regions.run(60_000);
    const answer = await run('SELECT max(n) FROM ks.t');
    expect([Object.values(answer.result[0]), answer.hasTable]).toEqual([[1], hasTable]);
  };
  await expectMax(false);
  await run('ALTER TABLE ks.t ADD more int');
  await expectMax(true);
  await regions.close();
  expect(regions.failures).toEqual([]);
});
