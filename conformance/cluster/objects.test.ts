/** `--objects` and `backup --to s3://…` against real SeaweedFS and PostgreSQL. */
import { execFile } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { loggerOf } from '../../src/base/index.ts';
import { remoteHome } from '../../src/cluster/index.ts';
import { readOptions, WELL_KNOWN_KEY } from '../../src/config/index.ts';
import {
  BlobWriter,
  ENTRY_BYTES_MAX,
  loadLogEngine,
  ObjectEngine,
  ObjectOutageError,
  ObjectStorage,
  openObjectStore,
} from '../../src/log/index.ts';
import { createNodeRuntime } from '../../src/runtime/index.ts';
import { startServer } from '../../src/server/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { ENTRY, HOST, REGIONS, RealCluster, until } from './real-cluster.ts';
import { clientAt, SdkLoad } from './sdk-load.ts';
import { Seaweed } from './seaweed.ts';
import { SingleServers } from './single-servers.ts';

const runtime = createNodeRuntime();
const servers = new SingleServers();
const seaweed = new Seaweed(servers);
const logger = loggerOf(() => undefined);
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

/** Random, because checkpoints are compressed and the tests wait for large ones. */
const padOf = (length: number) => randomBytes(length).toString('base64').slice(0, length);

const orrery = (...args: string[]) =>
  promisify(execFile)(process.execPath, [ENTRY, ...args], { env: { ...process.env, ...seaweed.env } });
/** Of a single PostgreSQL. */
let url: string;

beforeAll(async () => {
  const [{ port }] = await Promise.all([servers.postgres(), seaweed.open(HOST)]);
  url = `postgres://orrery@127.0.0.1:${port}/orrery`;
});
afterAll(async () => {
  seaweed.close();
  await servers.close();
});

async function keysBelow(bucket: string, prefix: string): Promise<string[]> {
  const store = await openObjectStore(runtime, seaweed.location(bucket, prefix));
  const keys = [];
  for await (const { key } of store.list('')) if (!key.startsWith('probe')) keys.push(key);
  store.close();
  return keys.sort();
}

describe('one stream', () => {
  const RULES = { mayPack: () => true, isFinal: () => true };

  /** Claims the stream at once. Every batch is due, and every unreferenced object is garbage. */
  async function lead(stream: string) {
    const store = await openObjectStore(runtime, seaweed.location('cluster', stream));
    const limits = { packAfterMs: 1, collectAfterMs: -60_000, collectEveryMs: 0 };
    const storage = new ObjectStorage({ runtime, logger, store, limits });
    const database = (await loadLogEngine(url))({ runtime, stream, durability: 'managed' });
    for (const one of [storage, database]) onTestFinished(() => one.close());
    const engine = new ObjectEngine(database, storage, stream);
    const head = await engine.peek();
    await engine.swap(head, { ...head, seq: head.seq + 1, owner: '' }, { batches: [], extents: [] });
    const term = await remoteHome({ runtime, engine, owner: 't', leaseMs: 3_600_000 }).poll();
    const rows = engine.objectRows(term.log.position.claim);
    const settle = () =>
      eventually(async () => {
        await term.offloader.tick();
        expect(await rows.heldBytes()).toBeLessThan(200_000);
        expect(await keysBelow('cluster', stream)).toEqual((await rows.keys()).sort());
      });
    return { ...term, database, store, rows, settle };
  }

  test('blobs are uploaded, moved out, cut, renamed and collected, and only by the leader', async () => {
    const stream = randomUUID();
    const { blobs, offloader, database, store, rows, settle } = await lead(stream);
    const bytes = randomBytes(20 << 20);
    const copy = async (name: string, from: number, to: number, step: number) => {
      const writer = new BlobWriter(blobs, name, from);
      for (let at = from; at < to; at += step)
        await writer.append(bytes.subarray(at, Math.min(at + step, to)));
      await writer.sync();
    };
    const has = async (name: string, size: number) =>
      (await blobs.size(name)) === size &&
      (await blobs.read(name, 0, 1 << 30)).equals(bytes.subarray(0, size));
    await copy('inline', 0, 1_000_000, 50_000);
    offloader.enable(RULES);
    await copy('new', 0, bytes.length, 700_000);
    await copy('new', 18_000_000, 19_000_000, 700_000);
    await copy('new', 19_000_000, 19_000_100, 100);
    await blobs.rename('new', 'done');
    await copy('gone', 0, 100_000, 100_000);
    await blobs.remove('gone');
    await settle();
    expect([await has('inline', 1_000_000), await has('done', 19_000_100)]).toEqual([true, true]);
    await expect(database.blobs('').read('done', 0, 8)).rejects.toThrow('without --objects');
    const next = await lead(stream);
    await expect(copy('late', 0, 100_000, 100_000)).rejects.toThrow('only the leader');
    expect(await next.blobs.list()).toEqual(['done', 'inline']);
    for (const key of await rows.keys()) await store.remove(key);
    await expect(next.blobs.read('done', 0, 8)).rejects.toThrow(ObjectOutageError);
    expect(await next.blobs.read('done', 19_000_000, 200)).toEqual(bytes.subarray(19_000_000, 19_000_100));
  });

  test('batches are packed with their slices, read by the next leader, and trimmed', async () => {
    const stream = randomUUID();
    const { log, offloader, settle } = await lead(stream);
    const entries = Array.from({ length: 1_200 }, (_, at) =>
      randomBytes(at === 1_100 ? ENTRY_BYTES_MAX + 1 : 900),
    );
    for (const [at, entry] of entries.entries()) await log.append(7, at, [entry]);
    offloader.enable(RULES);
    await settle();
    const next = await lead(stream);
    const read = [];
    while (read.length < next.log.tail(7)) read.push(...(await next.log.read(7, read.length + 1, 100_000)));
    expect(Buffer.concat(read).equals(Buffer.concat(entries))).toBe(true);
    next.offloader.enable(RULES);
    await next.log.trim(7, 1_150);
    await next.log.compact();
    await next.settle();
    expect(await next.rows.keys()).toHaveLength(1);
    expect(await next.log.read(7, 1_151, 1)).toEqual([entries[1_150]]);
  });
});

test('two nodes lose no write when the store, then the leader, and then both disks are lost', async () => {
  const folder = `${servers.path}/pair`;
  const common = ['--log-durability=managed'];
  const plan = [`--directory=${url}`, '--region=A=http://127.0.0.1', `--key=${WELL_KNOWN_KEY}`];
  await orrery('cluster', 'init', folder, ...plan, ...common);
  const nodeOf = async (name: string) => {
    const [peer, sql, management] = [await freePort(), await freePort(), await freePort()];
    const flags = [
      ...[`--cluster=${folder}/A.json`, `--data=${folder}/${name}`, `--advertise=127.0.0.1:${peer}`],
      ...[`--port=${sql}`, `--management-port=${management}`, '--apis=sql', '--no-rate-limit', ...common],
      ...[`--log=${url}`, '--checkpoint-bytes=300000', '--objects=s3://cluster/pair', '--pack-seconds=1'],
    ];
    const start = () => servers.run(process.execPath, [ENTRY, 'node', ...flags], { env: seaweed.env });
    const get = async (path: string) => (await fetch(`http://127.0.0.1:${management}${path}`)).json();
    return { name, region: 'A', host: '127.0.0.1', ports: { sql }, start, kill: start(), get };
  };
  const nodes = [await nodeOf('one'), await nodeOf('two')];
  onTestFinished(() => Promise.all(nodes.map((node) => node.kill())).then(() => undefined));
  const load = new SdkLoad(nodes, false);
  await eventually(() => load.setUp());
  const { database } = clientAt(`http://127.0.0.1:${nodes[0].ports.sql}/`).database('d').container('c');
  const { container } = await database.containers.create({ id: 'bulk', partitionKey: '/id' });
  const fill = async (from: number) => {
    for (let id = from; id < from + 10; id++)
      await eventually(() => container.items.upsert({ id: `${id}`, pad: padOf(100_000) }));
  };
  const status = (node, holds: (row) => boolean) =>
    eventually(async () => expect((await node.get('/storage'))[0]).toSatisfy(holds));
  const isDrained = ({ objects }) => objects.outageMs === 0 && objects.waitingBytes < 400_000;
  await load.during(async () => {
    await fill(0);
    await status(nodes[0], (row) => row.checkpointBytes > 300_000 && isDrained(row));
    await seaweed.kill();
    await fill(10);
    const isLeader = (await nodes[0].get('/cluster')).nodes[0].leads.length > 0;
    const [leader, standby] = isLeader ? nodes : nodes.toReversed();
    await leader.kill();
    await load.writeEverywhere(['A']);
    await status(standby, ({ objects }) => objects.outageMs > 0 && objects.waitingBytes > 1_000_000);
    await seaweed.start();
    await status(standby, isDrained);
    await standby.kill();
    for (const node of nodes) {
      rmSync(`${folder}/${node.name}`, { recursive: true });
      node.kill = node.start();
    }
    await load.writeEverywhere(['A']);
  });
  await eventually(() => load.check());
  const { resources } = await container.items.query('SELECT VALUE SUM(LENGTH(c.pad)) FROM c').fetchAll();
  expect(resources).toEqual([2_000_000]);
  process.stdout.write(`${load.history.acknowledged.length} writes were acknowledged\n`);
});

describe('a cluster under load', () => {
  const cluster = new RealCluster();
  const PAD_LENGTH = 200_000;
  const storage = () =>
    until(() =>
      cluster.local.manage('GET', '/storage').then(
        (response) => response.ok && response.json(),
        () => undefined,
      ),
    );
  const leaderOfA = () =>
    until(async () => (await cluster.nodes()).find((node) => node.region === 'A' && node.isLeader));
  let load: SdkLoad;
  let unfinished = 0;

  beforeAll(async () => {
    await cluster.start(
      ['--shards=1', '--objects=s3://cluster/up', '--pack-seconds=2'],
      undefined,
      seaweed.env,
    );
    load = new SdkLoad(cluster.local.nodes.all, false);
    await eventually(() => load.setUp());
  });
  afterAll(() => cluster.close({ keepsFiles: unfinished > 0 }));

  const bulkAt = (endpoint: string) => clientAt(endpoint).database('d').container('bulk');

  /** Writes 200 KB for each id, in region A. */
  async function fill(from: number, to: number) {
    const { host, ports } = await leaderOfA();
    const container = bulkAt(`http://${host}:${ports.sql}/`);
    const definition = { id: 'bulk', partitionKey: '/id', throughput: 10_000 };
    await eventually(() => container.database.containers.createIfNotExists(definition));
    for (let id = from; id < to; id++)
      await eventually(() => container.items.upsert({ id: `${id}`, PAD: padOf(PAD_LENGTH) }));
  }

  const countIn = async (container) =>
    (
      await container.items
        .query(`SELECT VALUE COUNT(1) FROM c WHERE LENGTH(c.PAD) = ${PAD_LENGTH}`)
        .fetchAll()
    ).resources[0];

  const drained = () =>
    eventually(async () => {
      const rows = await storage();
      for (const { objects } of rows) expect(objects).toMatchObject({ outageMs: 0 });
      for (const { objects } of rows) expect(objects.waitingBytes).toBeLessThan(1_500_000);
      return rows[0];
    });

  test('an outage, a takeover within it and the loss of all disks of a region lose no write', async () => {
    unfinished++;
    await load.during(async () => {
      await fill(0, 90);
      await eventually(async () => expect((await drained()).checkpointBytes).toBeGreaterThan(5_000_000));
      await seaweed.kill();
      await fill(90, 115);
      const restart = await cluster.kill([await leaderOfA()]);
      await load.writeEverywhere(['A']);
      const during = await eventually(async () => {
        const [{ objects }] = await storage();
        expect([objects.waitingBytes > 4_000_000, objects.outageMs > 0]).toEqual([true, true]);
        return objects;
      });
      restart();
      await seaweed.start();
      const after = await drained();
      process.stdout.write(`${JSON.stringify({ during, after })}\n`);
      const nodes = cluster.local.nodes.all.filter(({ region }) => region === 'A');
      const restartBoth = await cluster.kill(nodes);
      for (const { name } of nodes) rmSync(`${cluster.path}/nodes/${name}`, { recursive: true });
      restartBoth();
      await load.writeEverywhere(['A']);
      await until(() => cluster.local.isReady());
      await load.awaitWrites(10);
    });
    await eventually(() => load.check());
    const { host, ports } = await leaderOfA();
    expect(await countIn(bulkAt(`http://${host}:${ports.sql}/`))).toBe(115);
    const logs = readdirSync(`${cluster.path}/logs`).map((name) =>
      readFileSync(`${cluster.path}/logs/${name}`),
    );
    expect(logs.join('')).toContain('works again');
    for (const secret of Object.values(seaweed.keys)) expect(logs.join('')).not.toContain(secret);
    process.stdout.write(`${load.history.acknowledged.length} writes in ${REGIONS} were acknowledged\n`);
    unfinished--;
  });

  test('a backup in another bucket restores after the cluster and its objects are gone', async () => {
    unfinished++;
    const staged = (await keysBelow('cluster', 'up')).length;
    const admin = `--cluster=${cluster.path}/credentials/admin.json`;
    const backup = await orrery('backup', '--to=s3://backups/b', admin);
    expect(backup.stderr).not.toContain('management listener');
    expect((await keysBelow('cluster', 'up')).length).toBeGreaterThan(staged);
    await cluster.local.nodes.stop();
    const store = await openObjectStore(runtime, seaweed.location('cluster', 'up'));
    for (const key of await keysBelow('cluster', 'up')) await store.remove(key);
    store.close();
    const data = `${servers.path}/restored`;
    await orrery('restore', '--from=s3://backups/b', `--data=${data}`);
    const { options } = readOptions(['--data', data, '--port=0', '--apis=sql'], {});
    const server = await startServer(options, { logger, entry: '' });
    onTestFinished(() => server.close());
    expect(await countIn(bulkAt(server.endpoint))).toBe(115);
    const { items } = clientAt(server.endpoint).database('d').container('c');
    load.history.check([(await items.readAll().fetchAll()).resources]);
    unfinished--;
  });
});
