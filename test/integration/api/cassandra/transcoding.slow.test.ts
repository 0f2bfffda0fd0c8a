import { afterEach, expect, test, vi } from 'vitest';
import { RowTranscoder } from '../../../../src/api/cassandra/rows/row-transcoder.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, frame, signIn, sized } from '../../../kit/cql-client.ts';
import { seeds } from '../../../kit/properties.ts';

afterEach(() => vi.restoreAllMocks());

const TEXTS = ["''", "'a'", "'é😀'", `'"\\}],'`, "'\n\t'", `'${'x'.repeat(300)}'`, `'${'y'.repeat(300)}\\'`];
/** By type: the literals that a column takes. */
const POOLS = {
  ascii: ["'abc'", "''"],
  bigint: ['-1', '9007199254740993', '-9223372036854775808', 'blobAsBigint(0x)'],
  blob: ['0x', '0x00ff', `0x${'ab'.repeat(200)}`],
  boolean: ['true', 'false'],
  date: ["'1969-12-31'", '0'],
  decimal: ['1.50', '-1E+30'],
  double: ['0.1', '-0.0', 'NaN', '1e300', '-Infinity'],
  duration: ['1mo2d3ns', '-5h'],
  float: ['0.1', '3'],
  inet: ["'127.0.0.1'", "'::1'"],
  int: ['0', '-2147483648', 'blobAsInt(0x)'],
  smallint: ['-3'],
  text: TEXTS,
  time: ["'23:59:59.999999999'"],
  timestamp: ["'2020-02-29 01:02:03.004'", '-1'],
  timeuuid: ['50554d6e-29bb-11e5-b345-feff819cdc9f'],
  tinyint: ['127'],
  uuid: ['123e4567-e89b-42d3-a456-426614174000'],
  varint: ['1', '-123456789012345678901234567890'],
  'list<text>': ['[]', `[${TEXTS}]`],
  'set<int>': ['{3, 1}'],
  'map<text, frozen<list<int>>>': [`{'}': [], 'k': [1, 2]}`],
  'frozen<map<frozen<set<text>>, double>>': ['{}', "{{'a'}: 1.5, {}: NaN}"],
  'tuple<int, text, frozen<list<text>>>': ["(1, null, ['a'])", '(null, null, null)', '(2)'],
  'frozen<place>': ["{city: 'a'}", "{zip: 5, city: ']'}"],
  place: ['{zip: 1}', "{city: 'b'}"],
  'vector<float, 2>': ['[1, 0.5]'],
};
const COLUMNS = Object.keys(POOLS).map((type, at) => ({ name: `c${at}`, type }));
const SELECTS = [
  '* FROM ks.t',
  '* FROM ks.t WHERE k = 1',
  '* FROM ks.t WHERE k = 1 AND n IN (0, 2)',
  'c12, s, c12 AS again, n FROM ks.t WHERE k = 2 AND n > 0 ORDER BY n DESC',
  'k, n, c19 FROM ks.t WHERE c3 = true ALLOW FILTERING',
  'k, c12 FROM ks.t WHERE k = 0 AND n IN (1, 2, 3) AND c10 = 0 ALLOW FILTERING',
  'k, n FROM ks.t WHERE c10 = 0',
  'c25 FROM ks.t PER PARTITION LIMIT 2 LIMIT 5',
  'DISTINCT k, s FROM ks.t',
];

async function open(seed) {
  const { regions, endpoint } = await openApiDeployment('cassandra', { seed, regions: ['A'] });
  const run = (text) => regions.until(cqlRows(endpoint('A'), text));
  await run(CREATE_KEYSPACE);
  const connection = await regions.until(signIn(endpoint('A')));
  /** The first page as it is on the wire. */
  const select = async (text, pageSize = 1000) => {
    const options = Buffer.of(0, 6, 4, 0, 0, pageSize >> 8, pageSize & 255);
    const response = await regions.until(connection.request(frame(7, sized(4, `SELECT ${text}`), options)));
    expect(errorCodeOf(response), String(response)).toBeUndefined();
    // Without the custom payload, whose charge depends on what is flushed.
    return response.subarray(response.indexOf('\0\x02ks')).toString('hex');
  };
  return { regions, run, select };
}

test.each(seeds(8))('transcoded rows are the bytes of parsed rows, seed %i', async (seed) => {
  const { regions, run, select } = await open(seed);
  const random = regions.random.split('rows');
  await run('CREATE TYPE ks.place (zip int, city text)');
  const definitions = COLUMNS.map(({ name, type }) => `${name} ${type}`);
  await run(`CREATE TABLE ks.t (k int, n int, s text STATIC, gone int, ${definitions}, PRIMARY KEY (k, n))`);
  await run('CREATE INDEX ON ks.t (c10)');
  const literal = ({ type }) => random.pick([...POOLS[type], 'null']);
  const change = () => {
    const [k, n] = [random.pick([0, 1, 2, 3]), random.pick([0, 1, 2, 3, 4])];
    const using = random.pick(['TTL 0', 'TTL 0', 'TTL 0', 'TTL 20', 'TTL 9999', 'TIMESTAMP 1']);
    const column = random.pick(COLUMNS);
    const [names, values] = [COLUMNS.map(({ name }) => name), COLUMNS.map(literal)];
    const insert = `INSERT INTO ks.t (k, n, ${names}) VALUES (${k}, ${n}, ${values}) USING ${using}`;
    return random.pick([
      ...Array(5).fill(insert),
      `UPDATE ks.t USING ${using} SET ${column.name} = ${literal(column)} WHERE k = ${k} AND n = ${n}`,
      `UPDATE ks.t USING ${using} SET c19 = c19 + ['z'], c21['m'] = [7] WHERE k = ${k} AND n = ${n}`,
      `UPDATE ks.t SET gone = 1 WHERE k = ${k} AND n = ${n + 3}`,
      `UPDATE ks.t USING ${using} SET s = 'static' WHERE k = ${k}`,
      `DELETE FROM ks.t WHERE k = ${k} AND n ${random.pick(['=', '>'])} ${n}`,
    ]);
  };
  for (let step = 0; step < 50; step++) await run(change());
  for (const next of ['ALTER TYPE ks.place ADD street text', 'ALTER TABLE ks.t DROP gone', 'USE ks']) {
    for (const [text, pageSize] of SELECTS.flatMap((one) => [[one], [one, 3]])) {
      const transcoded = await select(text, pageSize);
      vi.spyOn(RowTranscoder.prototype, 'skim').mockReturnValue(undefined);
      vi.spyOn(RowTranscoder.prototype, 'encode').mockReturnValue(undefined);
      expect(await select(text, pageSize), text).toBe(transcoded);
      vi.restoreAllMocks();
    }
    await run(next);
    await regions.run(30_000);
  }
  await regions.close();
});

test('ordinary reads parse no row', async () => {
  const { regions, run, select } = await open(1);
  await run('CREATE TABLE ks.t (k int, n int, tags list<text>, note text, PRIMARY KEY (k, n))');
  await run('CREATE TABLE ks.counts (k int PRIMARY KEY, hits counter)');
  await run('UPDATE ks.counts SET hits = hits + 258 WHERE k = 1');
  for (let n = 0; n < 5; n++)
    await run(`INSERT INTO ks.t (k, n, tags, note) VALUES (1, ${n}, ['a'], 'sent') USING TTL ${n * 999}`);
  await regions.run(5_000);
  const parse = vi.spyOn(JSON, 'parse');
  for (const where of ['', 'WHERE k = 1', 'WHERE k = 1 AND n = 2', "WHERE note = 'sent' ALLOW FILTERING"])
    expect(await select(`* FROM ks.t ${where}`)).toContain(Buffer.from('sent').toString('hex'));
  expect(await select('hits FROM ks.counts')).toMatch(/000000080000000000000102$/);
  expect(parse.mock.calls.filter(([text]) => text.includes('"_cql":'))).toEqual([]);
  await regions.close();
});
