import { expect, test } from 'vitest';
import { createCassandraApi } from '../../../../src/api/cassandra/index.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';
import { RegionDeployment } from '../../../kit/region-deployment.ts';

test('writes through several nodes of one region in the same microsecond all count', async () => {
  const regions = await RegionDeployment.open({ regions: ['A'] });
  const { engine, runtime } = regions.region('A');
  const nodes = [0, 1, 2].map(() => createCassandraApi({ engine, runtime, addresses: () => [] }));
  const run = (text) => regions.until(cqlRows(nodes[0], text));
  const race = (text) => regions.until(Promise.all(nodes.map((node) => cqlRows(node, text))));
  await run(CREATE_KEYSPACE);
  await run('CREATE TABLE lists (k int PRIMARY KEY, l list<int>, version int)');
  await run('CREATE TABLE counters (k int PRIMARY KEY, n counter)');

  await race('UPDATE lists SET l = l + [2] WHERE k = 1');
  await race('UPDATE lists SET l = [1] + l WHERE k = 1');
  expect(await run('SELECT l FROM lists')).toEqual([[[1, 1, 1, 2, 2, 2]]]);
  await regions.run(10);
  await race('DELETE l[0] FROM lists WHERE k = 1');
  expect(await run('SELECT l FROM lists')).toEqual([[[2, 2, 2]]]);
  await race('UPDATE counters SET n = n + 1 WHERE k = 1');
  expect(await run('SELECT n FROM counters')).toEqual([[3]]);
  const outcomes = await race('UPDATE lists SET version = 1 WHERE k = 1 IF version = null');
  expect(outcomes.filter(([[isApplied]]) => isApplied)).toHaveLength(1);
  await regions.close();
});
