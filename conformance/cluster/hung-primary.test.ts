/** PostgreSQL's primary hangs while its Patroni runs, a standby takes over, and the old primary wakes up. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { RealCluster, until } from './real-cluster.ts';

/** Debian 12's 3.0.2, which `orrery cluster up` refuses. */
const OLD_PATRONI = '/usr/bin/patroni';
const DOCS = '/dbs/d/colls/c/docs';
const WRITES = 20;

/** Returns the cluster, and a function that reads every write that the standby acknowledged as the primary. */
async function hangAndWake(patroni?: string) {
  const cluster = new RealCluster(['A'], { patroni });
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result?.state === 'fail' }));
  await cluster.start(['--nodes=3', '--shards=2']);
  const clients = cluster.local.nodes.all.map(
    ({ host, ports }) => new SqlClient(`http://${host}:${ports.sql}`),
  );
  onTestFinished(() => clients.forEach((client) => void client.close()));
  const ask = (client, method, path, id?, body?) => {
    const headers = id && {
      'x-ms-documentdb-partitionkey': `["${id}"]`,
      'x-ms-documentdb-is-upsert': 'true',
    };
    return client.ask(method, path, { body, headers }).then(
      ({ status }) => status,
      () => 503,
    );
  };
  await ask(clients[0], 'POST', '/dbs', undefined, { id: 'd' });
  const container = { id: 'c', partitionKey: { paths: ['/id'] } };
  await clients[0].ask('POST', '/dbs/d/colls', {
    body: container,
    headers: { 'x-ms-offer-throughput': '12000' },
  });

  await until(() => cluster.local.postgres.isHealthy());
  const { pid } = (await cluster.rows('postgres')).find(({ role }) => role === 'primary');
  process.kill(pid, 'SIGSTOP');
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g).map(Number);
  const signal = (name) =>
    execFileSync('sh', ['-c', `kill -${name} ${pid} ${children.join(' ')} 2>/dev/null || true`]);
  signal('STOP');
  const ids = Array.from({ length: WRITES }, (_, n) => `item-${n}`);
  try {
    for (const id of ids) await until(async () => (await ask(clients[0], 'POST', DOCS, id, { id })) < 300);
  } finally {
    signal('CONT');
  }
  const readAll = async () =>
    new Set(
      await Promise.all(
        clients.flatMap((client) => ids.map((id) => ask(client, 'GET', `${DOCS}/${id}`, id))),
      ),
    );
  return { cluster, readAll };
}

/** Resolves once PostgreSQL takes commits, and so would take a node's claim. */
async function commitAtPrimary({ local: { postgres } }: RealCluster): Promise<void> {
  const commitAt = async (address) => {
    const client = new pg.Client(postgres.url([address])).on('error', () => undefined);
    await client.connect();
    return client.query('CREATE TABLE IF NOT EXISTS probe ()').finally(() => client.end());
  };
  await until(() => Promise.any(postgres.addresses.map(commitAt)).catch(() => false));
}

test('under Patroni 4, the old primary returns as a standby, and every write stays', async () => {
  const { cluster, readAll } = await hangAndWake();
  await until(() => cluster.local.postgres.isHealthy());
  await expect.poll(readAll, { timeout: 30_000 }).toEqual(new Set([200]));
});

test("under Debian's old Patroni, the log goes back, and no node serves it", async () => {
  expect(execFileSync(OLD_PATRONI, ['--version'], { encoding: 'utf8' })).toContain('3.0.2');
  const { cluster, readAll } = await hangAndWake(OLD_PATRONI);
  const logs = () =>
    cluster.local.nodes.all.map(({ name }) => readFileSync(`${cluster.path}/logs/${name}.log`, 'utf8'));
  const refusesBoth = (log) =>
    [0, 1].every((shard) => log.includes(`shard ${shard}: the log has lost acknowledged`));
  // For each shard, one of the three nodes has neither led nor followed it.
  await until(async () => {
    expect(await readAll()).not.toContain(404);
    return logs().every(refusesBoth);
  });
  await commitAtPrimary(cluster);
  // A node that does not hold a shard would claim it after 10 s.
  for (const endMs = performance.now() + 15_000; performance.now() < endMs; await sleep(1_000))
    expect(await readAll()).toEqual(new Set([503]));
});
