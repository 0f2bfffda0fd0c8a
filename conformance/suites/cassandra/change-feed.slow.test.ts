import { expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { connect as connectSdk, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions', 'West US', '--workers', '2'] });
const connect = cassandraClients();
const FEED = 'SELECT k, v FROM ks.fed WHERE COSMOS_CHANGEFEED_START_TIME() = ?';

test('the change feed and the size estimates of a table on two shards, through splits', async () => {
  const client = connect(server.apis.cassandra);
  await client.execute(CREATE_KEYSPACE);
  await client.execute(`CREATE TABLE ks.fed (k int, c int, v int, PRIMARY KEY (k, c))
    WITH cosmosdb_provisioned_throughput = 20000`);
  let pageState: string | undefined;
  const catchUp = async (query = FEED) => {
    for (const changes = []; ;) {
      const page = await client.execute(query, [new Date(1000)], { pageState, fetchSize: 7 });
      expect(page.rows.length).toBeLessThanOrEqual(7);
      pageState = page.pageState;
      if (page.rows.length === 0) return changes.sort((a, b) => a.k - b.k);
      changes.push(...page.rows.map(({ k, v }) => ({ k, v })));
    }
  };
  const write = async (count, v) => {
    const rows = Array.from({ length: count }, (_, k) => ({ k, v }));
    await Promise.all(
      rows.map((row) => client.execute('INSERT INTO ks.fed (k, c, v) VALUES (?, 0, ?)', row)),
    );
    return rows;
  };
  expect(await catchUp()).toEqual([]);
  const first = await write(60, 1);
  expect(await catchUp()).toEqual(first);

  await client.execute('ALTER TABLE ks.fed WITH cosmosdb_provisioned_throughput = 40000');
  const container = connectSdk(SDKS[0].sdk, { endpoint: server.endpoint }).database('ks').container('fed');
  const ranges = async () => (await container.readPartitionKeyRanges().fetchAll()).resources;
  await expect.poll(ranges, { timeout: 60_000, interval: 200 }).toHaveLength(4);
  const second = await write(30, 2);
  expect(await catchUp()).toEqual(second);
  for (const k of [0, 1, 2, 3]) {
    pageState = undefined;
    expect(await catchUp(`${FEED} AND k = ${k}`)).toEqual([{ k, v: 2 }]);
  }
  const estimate = await client.execute("SELECT * FROM system.size_estimates WHERE keyspace_name = 'ks'");
  expect(estimate.first().partitions_count.toNumber()).toBe(60);
});
