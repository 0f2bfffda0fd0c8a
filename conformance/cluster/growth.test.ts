/** A cluster on etcd and one PostgreSQL gains a second PostgreSQL, and shards in both. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isSettled } from '../../src/cluster/index.ts';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { ENTRY, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';
import { SingleServers } from './single-servers.ts';

const REGIONS = ['A', 'B'];
const HOST = '127.0.0.1';
const eventually = (work) => vi.waitFor(work, { timeout: 180_000, interval: 1_000 });
const urlOf = ({ port }) => `postgres://plain@${HOST}:${port}/orrery`;

/** What the command prints, also when it fails. */
async function orrery(...args: string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [ENTRY, ...args]).catch(
    (error) => error,
  );
  return stdout + stderr;
}

class Node {
  readonly host = HOST;
  readonly region: string;
  readonly ports;
  log = '';
  readonly #folder: string;
  #child;

  constructor(folder: string, region: string, [sql, management, peers]: number[]) {
    this.#folder = folder;
    this.region = region;
    this.ports = { sql, management, peers };
  }

  async start(flags: string[]): Promise<void> {
    const { sql, management, peers } = this.ports;
    this.#child = spawn(process.execPath, [
      ...[ENTRY, 'node', '--json', '--apis=sql', '--log-durability=managed', '--no-rate-limit', ...flags],
      ...[`--cluster=${this.#folder}/prod/${this.region}.json`, `--data=${this.#folder}/node-${peers}`],
      ...[`--port=${sql}`, `--management-port=${management}`, `--advertise=${HOST}:${peers}`],
    ]);
    this.#child.stderr.on('data', (chunk) => {
      this.log += chunk;
    });
    await Promise.race([once(this.#child.stdout, 'data'), once(this.#child, 'exit')]);
    expect(this.#child.exitCode, this.log).toBeNull();
  }

  async stop(signal = 'SIGTERM'): Promise<void> {
    if (this.#child?.kill(signal)) await once(this.#child, 'exit');
  }
}

test('under load a cluster gains a log group and shards, and outlives that group', {
  timeout: 900_000,
}, async () => {
  const servers = new SingleServers();
  const nodes: Node[] = [];
  onTestFinished(async ({ task }) => {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
    await servers.close();
    if (task.result.state === 'fail') process.stderr.write(nodes.map(({ log }) => log).join('\n'));
  });
  const [etcd, etcdPeer] = [`${HOST}:${await freePort()}`, `http://${HOST}:${await freePort()}`];
  servers.run('etcd', [
    ...[`--listen-client-urls=http://${etcd}`, `--advertise-client-urls=http://${etcd}`, '--data-dir=etcd'],
    `--listen-peer-urls=${etcdPeer}`,
  ]);
  const [first, second] = [await servers.postgres('first'), await servers.postgres('second')];
  await until(() =>
    fetch(`http://${etcd}/health`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  for (const region of [...REGIONS, ...REGIONS])
    nodes.push(new Node(servers.path, region, [await freePort(), await freePort(), await freePort()]));
  await orrery(
    ...['cluster', 'init', `${servers.path}/prod`, `--directory=etcd://${etcd}`, `--key=${WELL_KNOWN_KEY}`],
    ...nodes.slice(0, 2).map(({ region, ports }) => `--region=${region}=http://${HOST}:${ports.sql}`),
  );
  const [log, group] = [`--log=${urlOf(first)}`, `--log-group=second=${urlOf(second)}`];
  await Promise.all(nodes.map((node) => node.start([log])));
  const management = `http://${HOST}:${nodes[0].ports.management}`;
  const order = (...words: string[]) => orrery(...words, `--management=${management}`);
  const get = async (path: string) => (await fetch(management + path)).json();
  const load = new SdkLoad(nodes, false);
  await eventually(() => load.setUp());
  const { acknowledged, statuses } = load.history;
  const moreWrites = (goal = acknowledged.length + 30) => until(() => acknowledged.length >= goal);

  const missedInB = (addresses) =>
    eventually(async () => expect((await get('/log-groups'))[1].regions[1].missedBy).toEqual(addresses));

  await load.during(async () => {
    await moreWrites();
    for (const node of nodes) {
      if (node === nodes.at(-1)) {
        await missedInB([`${HOST}:${node.ports.peers}`]);
        expect(await order('shards', 'add', '2')).toContain('needs --log-group second=URL');
      }
      await node.stop();
      await node.start([log, group]);
    }
    await missedInB([]);
    expect(await order('shards', 'add', '2')).toContain(
      'added shards 1 to 2 in the log groups second, default',
    );
    const ranges = await eventually(async () => {
      const rows = await get('/shards');
      expect(rows.map(({ ranges }) => ranges['d/c']?.length).sort()).toEqual([1, 1, 2]);
      expect(isSettled((await get('/cluster')).nodes)).toBe(true);
      return rows.map(({ ranges }) => ranges['d/c']);
    });
    expect(await order('shards', 'list')).toContain(`shard 1  log group second  d/c ${ranges[1]}`);
    for (const region of REGIONS) await load.writeEverywhere([region]);
    await moreWrites();

    await second.crash();
    await eventually(async () =>
      expect(await order('status')).toMatch(/second +shards 1 +A: NO LEADER for 1/),
    );
    for (const region of REGIONS) await load.writeEverywhere([region], [...ranges[0], ...ranges[2]]);
    await moreWrites();
    second.start();
    for (const region of REGIONS) await load.writeEverywhere([region]);
    await moreWrites();
  });
  await eventually(() => load.check());

  const shardsIn = async ({ admin }) => {
    const client = await admin();
    const { rows } = await client.query("SELECT name FROM orrery_stream WHERE name LIKE '%/shard-%'");
    await client.end();
    return rows
      .map(({ name }) => name.at(-1))
      .sort()
      .join('');
  };
  expect([await shardsIn(first), await shardsIn(second)]).toEqual(['0022', '11']);
  process.stdout.write(`${acknowledged.length} writes were acknowledged; statuses: ${[...statuses]}\n`);
});
