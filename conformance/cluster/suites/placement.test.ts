import { expect, test } from 'vitest';
import { connect, makeContainer, makeDatabase, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions', 'West US'] });
const manage = async (path: string) => (await fetch(server.management + path)).json();

test('the suites meet containers and ranges in shards that different nodes lead', async () => {
  const database = await makeDatabase(connect(SDKS[0].sdk, server));
  const made = [];
  for (const throughput of [400, 400, 12_000]) made.push(await makeContainer(database, { throughput }));
  const shards = await manage('/shards');
  const [first, second, spread] = made.map(({ id }) =>
    [0, 1].filter((shard) => `${database.id}/${id}` in shards[shard].ranges),
  );
  expect([[...first, ...second].sort(), spread]).toEqual([
    [0, 1],
    [0, 1],
  ]);
  const { nodes } = await manage('/cluster');
  expect(nodes.map(({ leads }) => leads.map(({ shard }) => shard)).sort()).toEqual([[0], [1]]);
});
