// The Java client resumes a sorted query without the server's continuation: it fills the plan's placeholder
// with a filter on the last sort values, and drops the ties that it has seen by their rids.
import { afterEach, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { sqlClient } from '../../../kit/sql-client.ts';

const PLACEHOLDER = '{documentdb-formattableorderbyquery-filter}';
const JAVA = { 'user-agent': 'azsdk-java-cosmos/4.70.0', 'x-ms-documentdb-partitionkeyrangeid': '0' };
const VALUES = [undefined, null, false, true, 1, 2, 'a', 'b'];
/** In the order of their types. */
const TYPE_TESTS = [
  'NOT IS_DEFINED',
  'IS_NULL',
  'IS_BOOL',
  'IS_NUMBER',
  'IS_STRING',
  'IS_ARRAY',
  'IS_OBJECT',
];
let deployment: EngineDeployment;
afterEach(() => deployment.close());

/** Selects the rows from `value` on. */
function filterFrom(path, value, isDescending) {
  const rank = value === null ? 1 : ['undefined', '', 'boolean', 'number', 'string'].indexOf(typeof value);
  const later = isDescending ? TYPE_TESTS.slice(0, rank) : TYPE_TESTS.slice(rank + 1);
  const own =
    value === undefined
      ? `NOT IS_DEFINED(${path})`
      : `${path} ${isDescending ? '<=' : '>='} ${JSON.stringify(value)}`;
  return `(${[own, ...later.map((name) => `${name}(${path})`)].join(' OR ')})`;
}

const numberOf = ({ _rid }) => Buffer.from(_rid.replaceAll('-', '/'), 'base64').readBigInt64LE(8);

test.each(['ASC', 'DESC'])(
  'a query sorted %s resumes at every row, over all types and ties',
  async (direction) => {
    deployment = await EngineDeployment.open({ regions: ['A'] });
    await deployment.makeContainer();
    const client = sqlClient(deployment);
    for (let id = 0; id < 24; id++) {
      await client.upsert({ id: `${id}`, pk: `${id}`, v: VALUES[id % 8] });
      if (id === 11) await deployment.region(0).host.drain();
    }
    const query = `SELECT VALUE c.id FROM c ORDER BY c.v ${direction}`;
    const { queryInfo } = (await client.query(query, { 'x-ms-cosmos-is-query-plan-request': 'true' })).json;
    const rowsWhere = (filter) => client.rows(queryInfo.rewrittenQuery.replace(PLACEHOLDER, filter), 5, JAVA);
    const all = await rowsWhere('true');
    expect(all).toHaveLength(24);
    const isDescending = direction === 'DESC';
    for (const [place, next] of all.entries()) {
      const { item } = next.orderByItems[0];
      const rows = await rowsWhere(filterFrom(queryInfo.orderByExpressions[0], item, isDescending));
      const wasSeen = (row) =>
        row.orderByItems[0].item === item &&
        (isDescending ? numberOf(row) > numberOf(next) : numberOf(row) < numberOf(next));
      expect(rows.filter((row) => !wasSeen(row))).toEqual(all.slice(place));
    }
  },
);
