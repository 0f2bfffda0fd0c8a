/**
 * Follows docs/operating/cluster.md block by block, with the files of deploy/ as they are shipped. Needs
 * root.
 */
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { CosmosClient } from '@azure/cosmos';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { accountResourceId } from '../../src/api/protocol/index.ts';
import { blocksIn, createMachines, SET_UP, sectionOf } from './documented-set-up.ts';

const machines = createMachines();
const eventually = (work) => vi.waitFor(work, { timeout: 90_000, interval: 2_000 });
const fileOf = (path: string) => readFileSync(`${machines.path}/${path}`, 'utf8');
const keyOf = () => JSON.parse(fileOf('admin/home/prod/admin.json')).key;
let hasFailed = false;

async function manage(path: string, method = 'GET', body = {}): Promise<string> {
  const data = method === 'GET' ? '' : `-H 'content-type: application/json' -d '${JSON.stringify(body)}'`;
  const flags = `-sS --fail-with-body -X ${method} ${data} -H 'authorization: Bearer ${keyOf()}'`;
  const query = path.startsWith('/subscriptions') ? '?api-version=2025-10-15' : '';
  return machines.shell('us-1', `curl ${flags} 'http://127.0.0.1:8090${path}${query}'`);
}

async function writeAndRead(...args: (string | number)[]) {
  const client = 'NODE_EXTRA_CA_CERTS=prod/ca.pem node /run/checkout/conformance/cluster/global-client.mjs';
  return JSON.parse(await machines.shell('admin', `${client} ${args.join(' ')}`));
}

/** A client of West US only, outside the machines. */
function westClient(): CosmosClient {
  const agent = new Agent({ ca: fileOf('admin/home/prod/ca.pem'), servername: 'us.example.com' });
  const connectionPolicy = { enableEndpointDiscovery: false, requestTimeout: 3_000 };
  return new CosmosClient({
    endpoint: `https://${machines.addressOf('us-1')}:8081`,
    key: keyOf(),
    agent,
    connectionPolicy,
  });
}

/** Repeats the work until it succeeds, and prints how long that took. */
async function measure(what: string, work: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now();
  await vi.waitFor(work, { timeout: 90_000, interval: 250 });
  process.stdout.write(`${what}: ${((performance.now() - startMs) / 1000).toFixed(1)} s\n`);
}

/** The members of West US by their role: `leader`, `sync_standby` and `replica`. */
const westRoles = () =>
  eventually(async () => {
    const request = 'curl -fsS --cacert /etc/orrery/engines-ca.pem https://pg1.internal:8008/cluster';
    const { members } = JSON.parse(await machines.shell('admin', request));
    const roles = Object.fromEntries(members.map(({ role, name }) => [role, name]));
    expect(Object.keys(roles).sort()).toEqual(['leader', 'replica', 'sync_standby']);
    return roles;
  });

const sql = (member: string, text: string) =>
  machines.shell(member, `cd /; echo "${text}" | setpriv --reuid postgres psql -v ON_ERROR_STOP=1 -At`);
const standbysAre = (count: number) =>
  eventually(async () =>
    expect(await manage('/metrics')).toContain(`postgres_streaming_standbys{region="West US"} ${count}`),
  );

beforeAll(() => machines.boot());
afterEach(({ task }) => {
  hasFailed ||= task.result.state === 'fail';
});
afterAll(() => machines.close({ keepsFiles: hasFailed }));

test('every command of the set-up succeeds, and ends in a ready cluster', async () => {
  for (const block of SET_UP.slice(0, -1)) await machines.run(block);
  // The last block only looks. A region answers as soon as its first shard does.
  await eventually(async () => expect(await machines.run(SET_UP.at(-1))).toMatch(/\}ready\n\nRegions/));
  await standbysAre(2);
});

test('official clients write through the global DNS name, and each region has the item', async () => {
  await eventually(async () =>
    expect(await writeAndRead('orrery', keyOf(), 443, 10255)).toEqual({
      'https://us.example.com/': 'orrery',
      'https://eu.example.com/': 'orrery',
      mongo: 'orrery',
    }),
  );
});

test('a standby that missed 160 MB of WAL is reported, and catches up when it returns', async () => {
  const { leader, replica } = await westRoles();
  await machines.signal(replica, 'orrery-patroni', 'TERM');
  await standbysAre(1);
  await eventually(async () => {
    expect(fileOf('logs/us-1-orrery-node.log')).toContain('streams to 1 of 2 standbys');
    expect(await sql(leader, 'SELECT slot_name FROM pg_replication_slots')).not.toContain(replica);
    expect(await machines.shell('admin', 'orrery status --cluster prod/admin.json')).toMatch(
      /West US .*streaming standbys 1 {2}WARNING: .*patronictl reinit/,
    );
  });
  // Each switch skips the rest of a segment of 2 MB.
  await sql(leader, `${'SELECT txid_current(); SELECT pg_switch_wal();'.repeat(80)} CHECKPOINT;`);
  const end = (await sql(leader, 'SELECT pg_current_wal_lsn()')).trim();
  await machines.start(replica, 'orrery-patroni');
  await eventually(async () =>
    expect(await sql(replica, `SELECT pg_last_wal_replay_lsn() >= '${end}'`)).toBe('t\n'),
  );
  await standbysAre(2);
});

test("the page's command gives a member a new copy", async () => {
  const { replica } = await westRoles();
  const [block] = blocksIn(sectionOf('PostgreSQL'));
  expect(await machines.run(block.replace('pg3', replica))).toContain(`is completed on: ${replica}`);
  await standbysAre(2);
});

test("metadata changes go on when the leader of the directory's etcd hangs", async () => {
  const flags = '--cacert engines-ca.pem --cert /etc/orrery/host.pem --key /etc/orrery/host.key -d {}';
  const leaders = [];
  for (const name of ['e-us', 'e-eu', 'e-asia']) {
    const request = `curl -fsS ${flags} https://${name}.internal:2379/v3/maintenance/status`;
    const { leader, header } = JSON.parse(await machines.shell('admin', request));
    if (leader === header.member_id) leaders.push(name);
  }
  expect(leaders).toHaveLength(1);
  const { databases } = westClient();
  await machines.signal(leaders[0], 'orrery-etcd', 'STOP');
  await measure("a metadata change without etcd's leader", () => databases.createIfNotExists({ id: 'late' }));
  await machines.signal(leaders[0], 'orrery-etcd', 'CONT');
  expect((await databases.readAll().fetchAll()).resources.map(({ id }) => id)).toContain('late');
});

test("a region stops while Patroni's etcd hangs, and returns by itself with its items", async () => {
  const { leader } = await westRoles();
  const container = westClient().database('d').container('c');
  const signalAll = (signal) =>
    Promise.all(['pg1', 'pg2', 'pg3'].map((name) => machines.signal(name, 'orrery-etcd', signal)));
  await eventually(() => container.items.upsert({ id: 'before' }));
  await signalAll('STOP');
  await measure("the primary's demotion without Patroni's etcd", async () =>
    expect(await sql(leader, 'SELECT pg_is_in_recovery()')).toBe('t\n'),
  );
  await signalAll('CONT');
  await measure("a write after Patroni's etcd returned", () => container.items.upsert({ id: 'after' }));
  await eventually(async () =>
    expect((await container.item('before', 'before').read()).statusCode).toBe(200),
  );
});

test("a further account is reached at the page's ports", async () => {
  const locations = [
    { locationName: 'West US', failoverPriority: 0 },
    { locationName: 'North Europe', failoverPriority: 1 },
  ];
  const id = accountResourceId('shop');
  const properties = { databaseAccountOfferType: 'Standard', locations };
  await manage(id, 'PUT', { location: 'West US', properties });
  await eventually(async () => {
    const { primaryMasterKey } = JSON.parse(await manage(`${id}/listKeys`, 'POST'));
    expect(await writeAndRead('shop', primaryMasterKey, 9081, 9091)).toEqual({
      'https://us.example.com:9081/': 'shop',
      'https://eu.example.com:9081/': 'shop',
      mongo: 'shop',
    });
  });
});
