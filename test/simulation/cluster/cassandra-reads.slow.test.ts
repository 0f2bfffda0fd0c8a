import { expect, test } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { placement } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
const create = await API_LOADERS.cassandra();
const range = (length) => Array.from({ length }, (_, n) => n);

test('a table in two shards is scanned in token order, and SQL hides its dead cells', () => {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2, regions: ['A'], nodes: ['A1', 'A2'] });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    const engine = cluster.engine('A1');
    const api = create({
      ...{ engine, runtime: cluster.running.get('A1').machine },
      ...{ addresses: () => [], onFault: (error) => cluster.fatal.push(error) },
    });
    const run = (text) => cqlRows(api, text);
    await run(CREATE_KEYSPACE);
    await run(`CREATE TABLE t (k int, c int, s int STATIC, v int, w int, PRIMARY KEY (k, c))
      WITH cosmosdb_provisioned_throughput = 12000`);
    expect(new Set(placement(cluster, 't')).size).toBe(2);
    await run(`UPDATE t SET s = 7, v = 1 WHERE k IN (${range(8)}) AND c IN (${range(35)})`);
    await run(`UPDATE t USING TTL 1 SET w = 1 WHERE k IN (${range(8)}) AND c = 0`);
    await cluster.sleep(3_000);
    const listed = await run(`SELECT token(k), c, s FROM t WHERE k IN (${range(8)})`);
    expect(listed.map((row) => row[2])).toEqual(range(280).map(() => 7));
    expect(await run('SELECT token(k), c, s FROM t')).toEqual(
      listed.toSorted(([a], [b]) => Number(BigInt(a) - BigInt(b))),
    );
    const spec = { query: 'SELECT COUNT(c.v) AS v, COUNT(c.w) AS w FROM c', parameters: [] };
    const path = { database: 'ks', container: 't' };
    const { rows } = await engine.items.query({ path, spec, mergesRanges: true });
    expect(rows.map((row) => JSON.parse(row))).toEqual([{ v: 280, w: 0 }]);
  });
});
