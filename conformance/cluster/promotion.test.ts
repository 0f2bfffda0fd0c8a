/** How soon after PostgreSQL's promotion a region writes again, and the warning about its zones. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

const cluster = new RealCluster(['A']);
afterAll(() => cluster.close({ keepsFiles: false }));

const isStandby = async (client: pg.Client) =>
  (await client.query('SELECT pg_is_in_recovery() AS is')).rows[0].is;

test('writes resume after a promotion, and a synchronous standby in the same zone gets a warning', async () => {
  await cluster.start([]);
  const { postgres, nodes } = cluster.local;
  const load = new SdkLoad(nodes.all, false);
  await until(() =>
    load.setUp().then(
      () => true,
      () => false,
    ),
  );
  const standbys: pg.Client[] = [];
  for (const address of postgres.addresses) {
    const client = new pg.Client(postgres.url([address])).on('error', () => undefined);
    await client.connect();
    if (await isStandby(client)) standbys.push(client);
    else {
      await client.query(`ALTER DATABASE postgres SET orrery.zone = 'a';
        ALTER DATABASE postgres SET orrery.member_zones = 'postgres-1=a,postgres-2=a,postgres-3=a'`);
      await client.end();
    }
  }
  await until(() => postgres.isHealthy());
  await cluster.kill((await cluster.rows('postgres')).filter(({ role }) => role === 'primary'));
  const killedMs = performance.now();
  while ((await Promise.all(standbys.map(isStandby))).every(Boolean)) await sleep(20);
  const promotedMs = performance.now();
  await load.writeEverywhere(['A']);
  const seconds = (ms: number) => (ms / 1000).toFixed(1);
  process.stdout.write(
    `promoted after ${seconds(promotedMs - killedMs)} s; ` +
      `every shard writes ${seconds(performance.now() - promotedMs)} s later\n`,
  );
  await Promise.all(standbys.map((client) => client.end()));
  const storage = async () => (await cluster.local.manage('GET', '/storage')).text();
  await expect.poll(storage, { timeout: 20_000 }).toContain("is in the primary's zone a");
});
