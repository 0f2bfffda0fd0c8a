/** A scan with a sieve gives the same pages, at the same charges, as one without. */
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { Sieve } from '../../../src/base/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { runs } from '../../kit/properties.ts';
import { NAMES, SCALARS, spelledMembers } from '../../kit/sieve-cases.ts';
import { DOCS, sqlClient } from '../../kit/sql-client.ts';

/** Checks each case on both paths, and that the sieve has rejected many items in all. */
async function compare(cases, numRuns, run, between) {
  const sift = vi.spyOn(Sieve.prototype, 'sift');
  let rejected = 0;
  const property = fc.property(cases, fc.nat(), async (one, chance) => {
    await between(chance);
    const sifted = await run(one);
    for (const { value } of sift.mock.results) rejected += value.filter(Boolean).length;
    sift.mockClear();
    const none = vi.spyOn(Sieve, 'of').mockReturnValue(undefined);
    expect(sifted).toEqual(await run(one).finally(() => none.mockRestore()));
  });
  await fc.assert(property, { numRuns }).finally(() => sift.mockRestore());
  expect(rejected).toBeGreaterThan(30 * numRuns);
}

const pathOf = (names) => {
  const name = fc.constantFrom(...names, 'a', 'a', 'a', 'a', 'b');
  return fc.oneof(fc.tuple(name), fc.tuple(name), fc.tuple(name, name));
};

function sqlCases() {
  const property = pathOf(NAMES).map((names) => `c${names.map((name) => `["${name}"]`).join('')}`);
  const literal = fc.constantFrom(...SCALARS).map((value) => JSON.stringify(value));
  const term = fc
    .tuple(property, literal, literal, fc.nat(13))
    .map(
      ([p, x, y, form]) =>
        [
          ...['=', '=', '<', '<=', '>', '>=', '!='].map((operator) => `${p} ${operator} ${x}`),
          `${x} < ${p}`,
          `${p} IN (${x}, ${y})`,
          `(${p} BETWEEN ${x} AND ${y})`,
          `(${p} = ${x} OR ${p} > ${y})`,
          `STARTSWITH(${p}, ${x})`,
          `IS_DEFINED(${p})`,
          `ARRAY_CONTAINS(${p}, ${x})`,
        ][form],
    );
  const where = fc.array(term, { minLength: 1, maxLength: 2 }).map((terms) => terms.join(' AND '));
  const query = fc
    .tuple(where, fc.nat(6))
    .map(
      ([condition, form]) =>
        [
          `SELECT * FROM c WHERE ${condition}`,
          `SELECT c.id FROM c WHERE ${condition} AND c.kind = 1`,
          `SELECT TOP 5 c.id FROM c WHERE ${condition}`,
          `SELECT VALUE COUNT(1) FROM c WHERE ${condition}`,
          `SELECT DISTINCT VALUE c.b FROM c WHERE ${condition}`,
          `SELECT c.id, e FROM c JOIN e IN c.b WHERE ${condition}`,
          `SELECT c.id FROM c WHERE ${condition} ORDER BY c.kind`,
        ][form],
    );
  return fc.record({ query, size: fc.constantFrom('7', '1000'), key: fc.constantFrom(undefined, '["p1"]') });
}

test.each([400, 24_000])('NoSQL, with %i RU/s', async (throughput) => {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  const indexingPolicy = { includedPaths: [{ path: '/kind/?' }], excludedPaths: [{ path: '/*' }] };
  await deployment.makeContainer({ indexingPolicy }, throughput);
  const { send, query } = sqlClient(deployment);
  const members = await fc.sample(spelledMembers(NAMES.filter((name) => name !== 'ttl')), { numRuns: 900 });
  const write = async (n, text) => {
    const body = `{"id":"i${n}","pk":"p${n % 3}","kind":${n % 2}${text && ','}${text}}`;
    const headers = { 'x-ms-documentdb-partitionkey': `["p${n % 3}"]`, 'x-ms-documentdb-is-upsert': 'true' };
    return (await send(`POST ${DOCS}`, body, headers)).status;
  };
  let stored = 0;
  for (let n = 0; n < 600; n++) stored += Number((await write(n, members[n])) === 201);
  expect(stored).toBeGreaterThan(400);
  const { host } = deployment.region(0);
  await host.drain();
  const pagesOf = async ({ query: text, size, key }) => {
    const pages = [];
    do {
      const { status, headers, json } = await query(text, {
        'x-ms-max-item-count': size,
        'x-ms-documentdb-partitionkey': key,
        'x-ms-continuation': pages.at(-1)?.token,
      });
      const [charge, token] = [headers['x-ms-request-charge'], headers['x-ms-continuation']];
      pages.push({ status, rows: json.Documents, charge, token });
    } while (pages.at(-1).token !== undefined);
    return pages;
  };
  await compare(sqlCases(), runs(600), pagesOf, async (chance) => {
    await write(chance % 600, members[chance % 900]);
    if (chance % 5 === 0) await host.drain();
  });
  await deployment.close();
});

const FIELDS = [...NAMES, 'id', '~a', '0', '_id', '__proto__'];
const TYPED = [
  ...['1', '9007199254740993'].map(($numberLong) => ({ $numberLong })),
  ...['NaN', 'Infinity', '-0.0', '1.0'].map(($numberDouble) => ({ $numberDouble })),
  ...['1.00000000000000000001', '0.1', '1E+400'].map(($numberDecimal) => ({ $numberDecimal })),
  ...[{ $date: '2020-03-01T00:00:00Z' }, { $oid: 'a'.repeat(24) }, 'a'.repeat(24), { $symbol: 'a' }],
  ...[{ $minKey: 1 }, { $timestamp: { t: 1, i: 1 } }, { $binary: { base64: '/w==', subType: '00' } }],
];
/** What a write through the NoSQL API can leave beside the annotation of a date. */
const DATES = ['2020-03-01T00:00:00Z', '2020-02-29T24:00:00.000Z', '2020-02-30T00:00:00.000Z'];
const value = fc.constantFrom(...SCALARS.filter((one) => one !== '\ud83d'), ...TYPED, 1, 1, 'a', 'a');

function mongoCases() {
  const pattern = fc.constantFrom('^a', '^ab?', '^A', 'b$');
  const operator = fc.oneof(
    value,
    fc
      .tuple(fc.constantFrom('$eq', '$ne', '$gt', '$gte', '$lt', '$lte'), value)
      .map(([k, v]) => ({ [k]: v })),
    fc.record({ $gte: value, $lt: value }),
    fc
      .tuple(fc.constantFrom('$in', '$all', '$nin'), fc.array(value, { maxLength: 3 }))
      .map(([k, v]) => ({ [k]: v })),
    fc.record({ $exists: fc.boolean() }),
    fc.record({ $regex: pattern, $options: fc.constant('i') }, { requiredKeys: ['$regex'] }),
    fc.record({ $elemMatch: fc.oneof(fc.record({ a: value }), fc.record({ $gte: value })) }),
  );
  const term = fc.tuple(pathOf(FIELDS), operator).map(([path, operand]) => ({ [path.join('.')]: operand }));
  const terms = fc.array(term, { minLength: 2, maxLength: 2 });
  const filter = fc.oneof(term, term, term, fc.record({ $and: terms }), fc.record({ $or: terms }));
  const collation = fc.constantFrom(undefined, undefined, { locale: 'en', strength: 1 });
  return fc.tuple(filter, collation, fc.constantFrom('plain', 'sharded', 'wild'), fc.nat(4)).map(
    ([query, collation, name, form]) =>
      [
        { find: name, filter: query, collation, batchSize: 10_000 },
        { find: name, filter: query, collation, limit: 3 },
        { find: name, filter: { ...query, kind: 1 }, collation, sort: { b: 1, _id: 1 }, limit: 5 },
        { count: name, query, collation },
        { aggregate: name, pipeline: [{ $match: query }, { $count: 'n' }], collation, cursor: {} },
      ][form],
  );
}

test('MongoDB', async () => {
  const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
  const client = await regions.until(connectMongo(endpoint('A')));
  const run = (command) => regions.until(client.run(command));
  const nested = fc.oneof(value, value, value, fc.array(value, { maxLength: 2 }), fc.record({ a: value }));
  const field = fc.constantFrom(...FIELDS.filter((name) => name !== '_id'), 'a', 'a', 'b');
  const typed = await fc.sample(fc.dictionary(field, nested, { maxKeys: 5 }), { numRuns: 300 });
  const raw = await fc.sample(
    spelledMembers([...NAMES.filter((name) => name !== 'ttl'), '~a', '~b~', '~ttl']),
    { numRuns: 300 },
  );
  raw.push(...DATES.map((date) => `"a":"${date}","a@bson":"date"`));
  await run({
    customAction: 'CreateCollection',
    collection: 'sharded',
    shardKey: 'kind',
    offerThroughput: 24_000,
  });
  await run({ createIndexes: 'wild', indexes: [{ key: { 'kind.$**': 1 }, name: 'wild' }] });
  for (const name of ['plain', 'sharded', 'wild'])
    await run({ insert: name, documents: typed.map((one, _id) => ({ _id, kind: _id % 3, ...one })) });
  const writeRaw = (n, members) => {
    const body = Buffer.from(`{"id":"raw${n}"${members && ','}${members}}`);
    const scope = {
      path: { database: 'mongo', container: 'plain' },
      partitionKey: [undefined],
      id: `raw${n}`,
    };
    return regions.until(endpoint('A').engine.items.modify(scope, () => ({ kind: 'put', body })));
  };
  for (const [n, members] of raw.entries()) await writeRaw(n, members);
  await regions.run(60_000);
  const answerOf = async (command) => {
    const { cursor, n, errmsg } = await run(command).catch((error) => error);
    const { RequestCharge } = await run({ getLastRequestStatistics: 1 });
    expect(RequestCharge > 0 || errmsg !== undefined).toBe(true);
    return { rows: cursor?.firstBatch, n, errmsg, RequestCharge };
  };
  await compare(mongoCases(), runs(1_600), answerOf, async (chance) => {
    if (chance % 4 === 0) await writeRaw(chance % 300, raw[(chance >> 2) % 300]);
  });
  const dated = await run({ count: 'plain', query: { _id: { $type: 'string' }, a: { $date: DATES[0] } } });
  expect(dated.n).toBe(DATES.length);
  await regions.close();
  expect(regions.failures).toEqual([]);
});
