import { afterAll, expect, test } from 'vitest';
import { KEYS, openApiDeployment } from '../../../test/kit/api-deployment.ts';
import { runs } from '../../../test/kit/properties.ts';
import { changeset, tableClient } from '../../../test/kit/table-client.ts';
import { SeededRandom } from '../../../test/simulation/environment/seeded-random.ts';
import { formatEtag } from '../../resource/index.ts';
import { Entity, ticksOf } from './entity.ts';
import { matches } from './filter.ts';
import { parseFilter } from './filter-parser.ts';
import { pathOf } from './tables.ts';

const { regions, endpoint } = await openApiDeployment('table', { regions: ['A'] });
const client = tableClient(endpoint('A'));
const send = (...request) => regions.until(client.send(...request));
for (const TableName of ['things', 'mixed']) await send('POST', '/Tables', { TableName });
afterAll(() => regions.close());

const ONE = "/things(PartitionKey='p',RowKey='r')";
const KEY = { PartitionKey: 'p', RowKey: 'r' };
const typed = (type, v) => ({ v, 'v@odata.type': `Edm.${type}` });
const many = (count, prefix) => Object.fromEntries(Array.from({ length: count }, (_, n) => [prefix + n, n]));

test.each([
  ['{"v":5}', '5'],
  [' { "a" : "5.0" , "v" : 5.0 } ', '5.0'],
  ['{"v":1e3}', '1000.0'],
  ['{"v":3000000000}', '3000000000.0'],
  ['{"v":9007199254740993}', '"9007199254740993"'],
  [typed('Int64', '-9223372036854775808'), '"-9223372036854775808"'],
  [typed('Double', '-INF'), '"-Infinity"'],
  [typed('DateTime', '1601-01-01T02:00:00.1234567+02:00'), '"1601-01-01T00:00:00.1234567Z"'],
])('%j is read back as %s', async (body, expected) => {
  expect((await send('PUT', ONE, body)).status).toBe(204);
  const { text } = await send('GET', `${ONE}?$select=v`, '', { accept: 'application/json;odata=nometadata' });
  expect(text).toBe(`{"v":${expected}}`);
});

test.each([
  ['InvalidInput', 'PUT', ONE, typed('Int32', '2147483648')],
  ['InvalidInput', 'PUT', ONE, typed('DateTime', '2021-02-30T00:00:00Z')],
  ['InvalidInput', 'PUT', ONE, `{"v":${'['.repeat(100_000)}${']'.repeat(100_000)},"n":1}`],
  ['InvalidInput', 'POST', '/things', { ...KEY, RowKey: 'a?b' }],
  ['InvalidInput', 'GET', `/things?$filter=${'('.repeat(10_000)}`],
  ['InvalidInput', 'GET', '/things?$orderby=v'],
  ['InvalidInput', 'GET', '/things?NextPartitionKey=x'],
  ['PropertiesNeedValue', 'POST', '/things', { RowKey: 'r' }],
  ['PropertyNameInvalid', 'PUT', ONE, { $pk: 'x' }],
  ['PropertyNameTooLong', 'PUT', ONE, { ['n'.repeat(256)]: 1 }],
  ['TooManyProperties', 'PUT', ONE, many(253, 'a')],
  ['KeyValueTooLarge', 'POST', '/things', { ...KEY, RowKey: 'r'.repeat(1024) }],
  ['EntityTooLarge', 'PUT', ONE, { v: 'x'.repeat(3 << 20) }],
  ['MissingRequiredHeader', 'DELETE', ONE],
  ['TableNotFound', 'POST', '/absent', KEY],
  ['TableNotFound', 'GET', '/absent()'],
  ['AtomFormatNotSupported', 'GET', ONE, '', { accept: 'application/atom+xml' }],
  ['AuthenticationFailed', 'GET', ONE, '', { 'x-ms-date': 'Sat, 01 Jan 2000 00:00:00 GMT' }],
  ['AuthenticationFailed', 'GET', ONE, '', { authorization: undefined }],
])('refusal %#: %s', async (code, ...request) => {
  expect((await send(...request)).header('x-ms-error-code')).toBe(code);
});

test('a merge cannot exceed the number of properties', async () => {
  await send('PUT', ONE, many(252, 'a'));
  expect((await send('MERGE', ONE, { b: 1 })).text).toContain('TooManyProperties');
});

test('a read-only key reads, and writes neither directly nor in a batch', async () => {
  const reader = tableClient(endpoint('A'), KEYS.primaryReadOnly);
  expect((await regions.until(reader.send('GET', '/things'))).status).toBe(200);
  expect((await regions.until(reader.send('PUT', ONE, {}))).status).toBe(403);
  expect((await regions.until(reader.send('DELETE', "/Tables('things')"))).status).toBe(403);
  expect((await regions.until(reader.batch(changeset([['PUT', ONE, {}]])))).text).toContain('403 Forbidden');
});

test('--strict refuses what the hosted service refuses', async () => {
  const strict = await openApiDeployment('table', { regions: ['A'], settings: { strict: true, cors: [] } });
  for (const more of [{ RowKey: '' }, { RowKey: 'r'.repeat(256) }, { RowKey: 'new', id: 'x' }]) {
    const request = ['POST', '/things', { ...KEY, ...more }];
    expect((await send(...request)).status).toBe(201);
    expect((await strict.regions.until(tableClient(strict.endpoint('A')).send(...request))).status).toBe(400);
  }
  await strict.regions.close();
});

test('Timestamps grow with the hybrid time, and differ between regions', () => {
  const ticks = (time, origin) => ticksOf(formatEtag({ origin, n: 1, time }));
  for (let time = 0; time < 4200; time++) expect(ticks(time, 15) < ticks(time + 1, 16)).toBe(true);
  expect(ticks(0, 1)).not.toBe(ticks(0, 2));
  const merged = (n) => ticksOf(formatEtag({ origin: 0, n, time: 0 }));
  expect(merged(1)).not.toBe(merged(2));
});

test('paging through the index finds what a full scan finds, in key order', async () => {
  const random = new SeededRandom(1);
  const long = 'x'.repeat(600);
  const texts = ['', ' ', 'a', 'a b', 'ab', 'a\uffff', 'a😀', `${long}1`, `${long}2`];
  const doubles = ['-1e30', '-2.5', '-2', '0', '2.5', '9007199254740992', '1e30'];
  const longs = ['-9223372036854775808', '-3', '-2', '0', '2', '9007199254740993'];
  const values = [
    ...[{}, { v: true }, { v: false }, { v: 2 }, typed('Binary', '/w=='), typed('DateTime', '2020-01-01')],
    ...texts.map((v) => ({ v })),
    ...[...doubles, 'NaN', 'Infinity', '-Infinity'].map((v) => typed('Double', v)),
    ...longs.map((v) => typed('Int64', v)),
  ];
  const times = [];
  const keys = texts.flatMap((PartitionKey) => texts.map((RowKey) => ({ PartitionKey, RowKey })));
  for (const [n, key] of random.shuffled(keys).entries()) {
    const { json } = await send('POST', '/mixed', { ...key, ...values[n % values.length] });
    times.push(`datetime'${json.Timestamp}'`);
    await regions.run(100);
  }
  const quoted = texts.map((text) => `'${text}'`);
  const v = [...quoted, ...doubles, ...longs.map((n) => `${n}L`), 'true', "X'01'", "datetime'2020-01-01'"];
  const literals = { PartitionKey: quoted, RowKey: quoted, Timestamp: times, v };
  const filterOf = (depth) => {
    if (depth > 0)
      return `(${filterOf(depth - 1)}) ${random.pick(['and', 'and', 'or', 'and not'])} (${filterOf(0)})`;
    const name = random.pick([...Object.keys(literals), 'v']);
    return `${name} ${random.pick(['eq', 'eq', 'ne', 'lt', 'le', 'gt', 'ge'])} ${random.pick(literals[name])}`;
  };
  const all = (await regions.until(regions.items('A').scan({ path: pathOf('mixed') }))).rows.map(
    (row) => new Entity(row),
  );
  expect(all).toHaveLength(keys.length);
  const rank = (partition, row) => texts.indexOf(partition) * 100 + texts.indexOf(row);
  for (let run = 0; run < runs(600); run++) {
    const $filter = filterOf(run % 3);
    const condition = parseFilter($filter);
    const expected = all
      .filter((entity) => matches(condition, entity))
      .map((entity) => rank(entity.partitionKey, entity.rowKey));
    const found = await regions.until(client.query('mixed', { $filter, $top: random.integer(4, 40) }));
    expect(
      found.map((entity) => rank(entity.PartitionKey, entity.RowKey)),
      $filter,
    ).toEqual(expected.sort((a, b) => a - b));
  }
});

test('fuzz: damaged paths, filters, entities and batches cause no server error', async () => {
  const random = new SeededRandom(2);
  const pieces = [...'\'"(){}[]%\\\n\r\0,:-. 9eL', '', '\ud800', '%00', '__proto__', '--c', 'null'];
  const damage = (text) => {
    const at = random.integer(0, text.length);
    const damaged = text.slice(0, at) + random.pick(pieces) + text.slice(at + random.integer(0, 3));
    return random.chance(0.5) ? damage(damaged) : damaged;
  };
  const entity = { ...KEY, n: 1.5, ...typed('DateTime', '2020-01-01T00:00:00Z') };
  const filter = "PartitionKey eq 'p' and RowKey ge 'a' and (n lt 1.5 or not n eq 3L or v gt X'00')";
  for (let run = 0; run < runs(1200); run++) {
    const responses = [
      await send('GET', damage(`${ONE}?$select=v`)),
      await send('GET', `/things?$filter=${damage(filter)}`),
      await send('PUT', ONE, damage(JSON.stringify(entity))),
      await regions.until(client.batch(damage(changeset([['PUT', ONE, entity]])))),
    ];
    expect(regions.failures).toEqual([]);
    expect(responses.filter(({ status }) => status >= 500)).toEqual([]);
  }
});

test('a whole double is annotated only for the JavaScript client', async () => {
  await send('PUT', ONE, '{"v":2.0}');
  for (const target of [ONE, `${ONE}?$select=v`]) {
    const read = async (agent) => (await send('GET', target, '', { 'user-agent': agent })).text;
    expect(await read('azsdk-net-Data.Tables/12.13.0')).not.toContain('Edm.Double');
    expect(await read('azsdk-js-data-tables/13.3.2')).toContain('"v@odata.type":"Edm.Double","v":2.0');
  }
});

test('a statement writes entities with their types, and checks the ETag', async () => {
  await send('POST', '/Tables', { TableName: 'edited' });
  const run = (text, more = {}) =>
    regions.until(
      endpoint('A').runStatement({ database: '', container: 'edited', text, isTyped: true, ...more }),
    );
  const write = (write, entity, more = {}) => run(JSON.stringify(entity), { write, ...more });
  const entity = { ...KEY, ...typed('Int64', '9007199254740993'), share: 2.5 };
  await expect(write('insert', entity, { isReadOnly: true })).rejects.toThrow('read-only');
  await write('insert', entity);
  await expect(write('insert', entity)).rejects.toThrow('already exists');
  const first = JSON.parse((await run('')).rows[0]);
  expect(first).toMatchObject({ ...entity, 'share@odata.type': 'Edm.Double' });
  const { rows } = await write('replace', { ...first, share: 3 });
  expect(rows[0]).toContain('"share@odata.type":"Edm.Double","share":3.0');
  for (const kind of ['replace', 'delete']) await expect(write(kind, first)).rejects.toThrow('condition');
  await expect(write('delete', KEY)).rejects.toThrow('odata.etag');
  await expect(write('merge', KEY)).rejects.toThrow('insert, replace, delete or create');
  await expect(write('insert', [KEY])).rejects.toThrow('JSON object');
  await write('delete', JSON.parse(rows[0]));
  expect((await run('')).rows).toEqual([]);
});
