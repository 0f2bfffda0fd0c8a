import { expect, test, vi } from 'vitest';
import { createCassandraApi } from '../../../../src/api/cassandra/index.ts';
import { withoutSystemProperties } from '../../../../src/resource/index.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';
import { RegionDeployment } from '../../../kit/region-deployment.ts';

const listed = (textOf) => Array.from({ length: 300 }, (_, n) => textOf(n)).join();
const FILLED = `m = {${listed((n) => `${2 * n}: 'v${n}'`)}}, s = {${listed((n) => n)}}, v = 0`;
const EDITS = [
  "UPDATE t USING TIMESTAMP 11 SET m[7] = 'new', s = s + {-1, 1000}",
  // The first element gives its timestamp to all that state none.
  "UPDATE t USING TIMESTAMP 12 SET m[0] = 'first'",
  'DELETE m[100], v FROM t USING TIMESTAMP 13',
  "UPDATE t USING TIMESTAMP 5 SET m[100] = 'late', m[102] = 'late', s = s - {5}",
  'UPDATE t USING TIMESTAMP 14 SET m = m - {0, 2, 598}, s = s - {5}',
  'DELETE FROM t USING TIMESTAMP 9',
  'DELETE s FROM t USING TIMESTAMP 12',
];

async function open() {
  const regions = await RegionDeployment.open({ regions: ['A'] });
  const { engine, runtime } = regions.region('A');
  const newNode = () => createCassandraApi({ engine, runtime, addresses: () => [] });
  const node = newNode();
  const run = (text, on = node) => regions.until(cqlRows(on, text));
  await run(CREATE_KEYSPACE);
  await run('CREATE TABLE t (k int PRIMARY KEY, v int, m map<int, text>, s set<int>, l list<int>)');
  /** The items from their first column on. */
  const stored = async () => {
    const { rows } = await regions.until(
      engine.items.scan({ path: { database: 'ks', container: 't' }, itemCountMax: 10 }),
    );
    return rows.map((row) => withoutSystemProperties(row).replace(/^.*?"k":\d+/, ''));
  };
  return { regions, run, newNode, stored };
}

test('a node that remembers a row stores the same bytes as one that does not', async () => {
  const { regions, run, newNode, stored } = await open();
  for (const statement of [`UPDATE t USING TIMESTAMP 10 SET ${FILLED}`, ...EDITS]) {
    await run(`${statement} WHERE k = 1`);
    await run(`${statement} WHERE k = 2`, newNode());
    const [remembered, parsed] = await stored();
    expect(remembered.replace(/"expiry":\d+|,\d+,null/g, '')).toBe(
      parsed.replace(/"expiry":\d+|,\d+,null/g, ''),
    );
  }
  await regions.close();
});

test('a write of one element neither parses nor prints the others, and sees the writes of other nodes', async () => {
  const { regions, run, newNode } = await open();
  await run(`UPDATE t SET ${FILLED}, l = [${listed((n) => n)}] WHERE k = 1`);
  const [parse, stringify] = [vi.spyOn(JSON, 'parse'), vi.spyOn(JSON, 'stringify')];
  await run("UPDATE t SET m[301] = 'one', s = s + {1000}, l[200] = -1 WHERE k = 1 IF v = 0");
  await run('DELETE m[300], l[250] FROM t WHERE k = 1');
  const texts = [
    ...parse.mock.calls.map(([text]) => text),
    ...stringify.mock.results.map(({ value }) => value),
  ];
  vi.restoreAllMocks();
  expect(texts.filter((text) => /"v10"/.test(text))).toEqual([]);
  // A write that fails leaves no trace in what the node remembers.
  await expect(run("UPDATE t SET m[1] = 'lost', l[999] = 0 WHERE k = 1")).rejects.toThrow('out of bound');
  await run("UPDATE t SET m[3] = 'own' WHERE k = 1");
  await run("UPDATE t SET m[598] = 'v000' WHERE k = 1", newNode());
  await run("UPDATE t SET m[5] = 'own' WHERE k = 1");
  expect(await run('SELECT m[1], m[3], m[5], m[300], m[301], m[598] FROM t')).toEqual([
    [null, 'own', 'own', null, 'one', 'v000'],
  ]);
  await regions.close();
});
