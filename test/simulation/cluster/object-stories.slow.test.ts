/** A cluster with `--objects`. The seeds of cluster-faults.slow.test.ts mix these faults with the others. */
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { openEmbeddedDirectory } from '../../../src/account/index.ts';
import {
  BackupWriter,
  BucketBlobs,
  planRestore,
  restoreRegion,
  signBackupRequest,
} from '../../../src/backup/index.ts';
import { createNodeManagement } from '../../../src/cluster/index.ts';
import { createFileBlobStore, createMemoryLog, packReferenceOf } from '../../../src/log/index.ts';
import { openRegion } from '../../../src/region/index.ts';
import { createMemoryStore } from '../../kit/memory-store.ts';
import { SimulatedDisk } from '../environment/simulated-disk.ts';
import { DOCS, KEY, SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedObjects } from './simulated-objects.ts';
import { bytesIn, keysIn } from './simulated-rows.ts';

const IDS = Array.from({ length: 16 }, (_, index) => `item-${index}`);
const ONE_REGION = { regions: ['A'], nodes: ['A1', 'A2'] };
const ignore = () => undefined;
/** Text that a checkpoint can hardly compress. */
const noise = (seed: string, length: number) =>
  createHash('shake256', { outputLength: length }).update(seed).digest('base64').slice(0, length);

class World {
  readonly cluster: SimulatedCluster;
  readonly store: SimulatedObjects;
  value = 0;

  constructor(plan: object) {
    this.cluster = new SimulatedCluster(1, 'Session', plan);
    this.store = new SimulatedObjects(this.cluster.runtime, this.cluster.random.split('objects'));
    this.cluster.objects = this.store;
  }

  /** Shard 0 of region A. */
  get stream() {
    return this.cluster.logs.A.streams.get('origin-1/shard-0');
  }

  get leader(): string {
    return this.cluster.leader('A');
  }

  get region() {
    return this.cluster.running.get(this.leader).node.shards.get(0).leased.region;
  }

  get checkpoints(): string[] {
    return [...this.stream.blobs.keys()].filter((name) => name.endsWith('.checkpoint'));
  }

  get packedKeys(): string[] {
    return this.stream.batches
      .flatMap((batch) => packReferenceOf(batch) ?? [])
      .map(({ key }) => `cluster/${key}`);
  }

  /** The stream's objects in the store. */
  get stored(): string[] {
    return [...this.store.objects.keys()].filter((key) => key.includes('/origin-1/shard-0/'));
  }

  get referenced(): string[] {
    return keysIn(this.stream).map((key) => `cluster/${key}`);
  }

  /** Overwrites every item. Each write must be acknowledged. */
  async write(rounds = 1, padBytes = 700): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const value = ++this.value;
      const itemOf = (id: string) => ({ id, value, pad: noise(`${id} ${value}`, padBytes) });
      const client = this.cluster.client(this.leader);
      for (const status of await Promise.all(IDS.map((id) => client.upsert(itemOf(id)))))
        expect([200, 201]).toContain(status);
      await this.cluster.sleep(1_000);
    }
  }

  writeUntil(isDone: () => unknown): Promise<number> {
    return this.cluster.until(() => this.write().then(isDone));
  }

  async hasAll(node = this.leader): Promise<boolean> {
    const items = await this.cluster.items(node);
    return items.length === IDS.length && items.every(({ value }) => value === this.value);
  }

  /** Restarts region A without its disks, so that it has only its database and the store. */
  async restartEmpty(): Promise<void> {
    const nodes = this.cluster.nodes.filter((name) => name[0] === 'A');
    for (const name of nodes)
      if (this.cluster.running.has(name)) this.cluster.crash(name, { losesDisk: true });
    for (const name of nodes) await this.cluster.start(name);
  }

  async expectWhole(): Promise<void> {
    expect(this.stored).toEqual(expect.arrayContaining(this.referenced));
    await this.restartEmpty();
    await this.cluster.until(() => this.leader && this.cluster.running.get(this.leader).node.isReady);
    expect(await this.hasAll()).toBe(true);
  }

  logs(text: string): Promise<number> {
    return this.cluster.until(() => this.cluster.lines.some((line) => line.includes(text)));
  }

  /** Holds back the response to the leader's next upload. Resolves with its key and its release. */
  holdUpload(): Promise<{ key: string; release: () => void }> {
    return new Promise((held) => {
      this.store.afterEffect = ({ kind, key }) => {
        if (kind !== 'put' || !key.includes('/origin-1/')) return undefined;
        this.store.afterEffect = ignore;
        return new Promise((release) => held({ key, release }));
      };
    });
  }
}

function story(
  name: string,
  plan: object,
  play: (world: World) => Promise<void>,
  prepare = (_world: World) => {},
) {
  test(name, async () => {
    const world = new World(plan);
    prepare(world);
    await world.cluster.play(() => play(world));
    const harm = /stays down|Writing another|AssertionError|TypeError/;
    expect(world.cluster.lines.filter((line) => harm.test(line))).toEqual([]);
  });
}

const withoutCheckpoints = ({ cluster }: World) => {
  cluster.settings.checkpointBytes = Number.MAX_VALUE;
};

story(
  'the database keeps only the tail, and the store only what rows point to',
  ONE_REGION,
  async (world) => {
    const { cluster, store } = world;
    await world.write(12);
    await cluster.sleep(store.limits.collectAfterMs + 10_000);
    expect(world.region.storage.status().checkpointBytes).toBeGreaterThan(20_000);
    expect(store.counts.remove).toBeGreaterThan(5);
    expect(world.stored.sort()).toEqual(world.referenced.sort());
    const account = world.stream.batches.filter(({ partition }) => partition === 1);
    expect(bytesIn(world.stream) - Buffer.concat(account.map(({ data }) => data)).length).toBeLessThan(3_000);
    expect(world.region.storage.status().objects).toEqual({
      waitingBytes: bytesIn(world.stream),
      outageMs: 0,
    });
    await world.expectWhole();
  },
);

for (const state of ['refusing', 'hanging'] as const)
  story(
    `while the store is ${state}, writes and takeovers go on, and a split waits`,
    ONE_REGION,
    async (world) => {
      const { cluster, store } = world;
      await world.write(6);
      store.state = state;
      await world.write(25);
      const before = world.checkpoints;
      cluster.crash(world.leader);
      expect(await cluster.until(() => world.leader)).toBeLessThan(3_000);
      const { term } = world.stream.head;
      await cluster.until(async () => (await cluster.manage(world.leader, 'GET', '/account')).status === 200);
      void cluster.manage(world.leader, 'POST', '/split', { container: 'c' });
      await world.write(25);
      expect(world.checkpoints).toEqual(before);
      const { waitingBytes, outageMs, problem } = world.region.storage.status().objects;
      expect([waitingBytes > 300_000, outageMs > 1_000, problem]).toEqual([true, true, expect.any(String)]);
      const ranges = () =>
        cluster.running.get(world.leader).node.directory.findContainer('d', 'c').partitions;
      expect(ranges()).toHaveLength(1);
      store.state = 'up';
      await world.writeUntil(() => ranges().length === 2 && bytesIn(world.stream) < 100_000);
      await world.logs('works again');
      expect(world.stream.head.term).toBe(term);
      await world.expectWhole();
    },
  );

story('a live object that gives 404 is an outage, and nothing is deleted', ONE_REGION, async (world) => {
  const { cluster, store } = world;
  await world.write(6);
  await cluster.sleep(5_000);
  const before = world.checkpoints;
  for (const key of world.stored) store.hidden.add(key);
  await world.restartEmpty();
  await world.logs('is missing');
  await cluster.sleep(store.limits.collectAfterMs + 5_000);
  expect(world.checkpoints).toEqual(before);
  store.hidden.clear();
  await world.expectWhole();
});

test('a checkpoint whose object is lost is replaced once its rows are deleted', async () => {
  const world = new World(ONE_REGION);
  await world.cluster.play(async () => {
    await world.write(4);
    const lost = world.checkpoints;
    for (const key of world.referenced) if (!world.packedKeys.includes(key)) world.store.objects.delete(key);
    await world.write(4);
    await world.logs('is missing');
    for (const name of lost) world.stream.blobs.delete(name);
    await world.write(6);
    await world.expectWhole();
  });
});

story(
  'a region that was away gets packed log, after an outage that ends no term',
  {},
  async (world) => {
    const { cluster, store } = world;
    const heal = cluster.isolate(['B1', 'B2']);
    await world.write(4);
    await cluster.sleep(5_000);
    expect(world.packedKeys.length).toBeGreaterThan(3);
    // A new leader has no recent batches in memory.
    cluster.crash(world.leader);
    await cluster.until(() => world.leader);
    const { term } = world.stream.head;
    store.state = 'refusing';
    heal();
    await cluster.sleep(10_000);
    expect(await cluster.items('B1')).toEqual([]);
    const feed = () => cluster.request(world.leader, 'GET', DOCS, undefined, { 'a-im': 'Incremental feed' });
    expect((await feed()).status).toBe(503);
    store.state = 'up';
    await cluster.until(() => world.hasAll('B1'));
    expect((await feed()).status).toBe(200);
    expect(world.stream.head.term).toBe(term);
  },
  withoutCheckpoints,
);

story(
  'a pack with wrong bytes is an outage, and not damage to the log',
  ONE_REGION,
  async (world) => {
    await world.write(3);
    await world.cluster.sleep(5_000);
    const { bytes } = world.store.objects.get(world.referenced[0]);
    bytes[100] ^= 1;
    await world.restartEmpty();
    await world.logs('fails its checksum');
    bytes[100] ^= 1;
    await world.expectWhole();
  },
  withoutCheckpoints,
);

for (const [what, prepare] of [
  ['checkpoint', ({ store }: World) => Object.assign(store.limits, { packAfterMs: 30_000 })],
  ['pack', withoutCheckpoints],
] as const) {
  const interrupted = (name: string, interrupt: (world: World, release: () => void) => Promise<unknown>) =>
    story(
      `${name} of a ${what} leaves an object that is collected`,
      ONE_REGION,
      async (world) => {
        const holding = world.holdUpload();
        await world.write(2);
        const { key, release } = await holding;
        await interrupt(world, release);
        await world.write(2);
        expect(world.stored).toContain(key);
        expect(world.referenced).not.toContain(key);
        await world.cluster.until(() => !world.stored.includes(key));
        await world.expectWhole();
      },
      prepare,
    );

  interrupted('a crash between the upload and the commit', async (world) => {
    world.cluster.crash(world.leader);
    await world.cluster.until(() => world.leader);
  });

  interrupted('a leader that is fenced during the upload', async (world, release) => {
    const { cluster, leader } = world;
    cluster.logs.A.cut.add(leader);
    await cluster.until(() => ![undefined, leader].includes(world.leader));
    cluster.logs.A.cut.clear();
    release();
  });

  interrupted('an overlong upload', async (world, release) => {
    await world.cluster.sleep(world.store.limits.commitWithinMs);
    release();
    await world.logs('too old to be committed');
  });
}

story(
  'garbage collection spares an upload whose commit is still to come, whatever the clocks say',
  ONE_REGION,
  async (world) => {
    const { cluster, store } = world;
    const holding = world.holdUpload();
    await world.write(2);
    const { key, release } = await holding;
    store.objects.get(key).modifiedMs = 0;
    const { list } = store.counts;
    await cluster.until(() => store.counts.list > list + 1);
    release();
    await cluster.until(() => world.referenced.includes(key));
    await cluster.sleep(5_000);
    await world.expectWhole();
  },
  // Packing shares its loop with the collection, so the upload is a checkpoint's.
  ({ store }) => Object.assign(store.limits, { inlineBytes: 9_000, packAfterMs: 4_000 }),
);

story(
  'garbage collection spares the objects of rows that a failover brings back',
  ONE_REGION,
  async (world) => {
    const { cluster, store } = world;
    await world.write(6);
    await cluster.sleep(store.limits.collectAfterMs);
    const { referenced } = world;
    // As a deletion that no standby has got, just before the collector reads the rows.
    await new Promise<void>((resolve) => {
      store.afterEffect = ({ kind }) => {
        if (kind !== 'list') return;
        store.afterEffect = ignore;
        cluster.logs.A.loseQuorum();
        world.stream.blobs.clear();
        resolve();
      };
    });
    await cluster.sleep(1_000);
    cluster.logs.A.regainQuorum({ byFailover: true });
    await cluster.sleep(15_000);
    expect(world.stored).toEqual(expect.arrayContaining(referenced));
    await world.expectWhole();
  },
);

story(
  'a cluster that gets --objects moves its checkpoints out, and a node without it deletes nothing',
  ONE_REGION,
  async (world) => {
    const { cluster, store } = world;
    await world.write(4, 40_000);
    await cluster.sleep(5_000);
    const [before, bytes] = [world.checkpoints, bytesIn(world.stream)];
    expect(store.objects.size).toBe(0);
    cluster.objects = store;
    await world.restartEmpty();
    await cluster.until(() => bytesIn(world.stream) < bytes / 4);
    expect(world.checkpoints).toEqual(expect.arrayContaining(before.slice(-1)));
    const moved = world.checkpoints;
    cluster.objects = undefined;
    await world.restartEmpty();
    await world.logs('started without --objects');
    expect(world.checkpoints).toEqual(moved);
    cluster.objects = store;
    await world.expectWhole();
  },
  ({ cluster }) => Object.assign(cluster, { objects: undefined }),
);

story('a node with another bucket writes nothing to it', ONE_REGION, async (world) => {
  const { cluster, store } = world;
  await world.write(4);
  const standby = cluster.nodes.find((name) => name !== world.leader);
  store.bucket = 'other';
  cluster.crash(standby);
  await cluster.start(standby);
  await cluster.sleep(2_000);
  cluster.crash(world.leader);
  await cluster.until(() => world.leader);
  await world.write(8);
  expect([...store.objects.keys()].filter((key) => key.startsWith('other/'))).toEqual(['other/probe']);
  expect(world.region.storage.status().objects.problem).toMatch(/s3:\/\/other/);
  store.bucket = 'cluster';
  await world.expectWhole();
});

async function openBackup({ cluster, store }: World) {
  const runtime = cluster.runtime.forRegion('backup');
  const bucket = store.store(runtime, 'backups');
  const [relayed, warnings] = [{ bytes: 0 }, []];
  const ask = async (request) => {
    const body = Buffer.from(JSON.stringify(request));
    const headers = {
      authorization: signBackupRequest(KEY, body, cluster.running.get('A1').machine.nowMs()),
    };
    const manage = createNodeManagement(cluster.running.get('A1').node);
    const response = await manage({ method: 'POST', target: '/backup', headers, body });
    expect(response.status).toBe(200);
    relayed.bytes += response.body.length;
    return Buffer.from(response.body);
  };
  const restoredValues = async () => {
    const plan = await planRestore(await BucketBlobs.read(runtime, bucket), undefined, ignore);
    const disk = new SimulatedDisk({ random: cluster.random.split('backup') }).mount(runtime);
    const [log, blobs] = [createMemoryLog({ runtime }), createFileBlobStore(disk, 'restored')];
    await restoreRegion(plan, { log, blobs }, ignore);
    const region = await openRegion({
      runtime,
      log,
      region: 'A',
      network: cluster.network.forRegion(runtime),
      store: createMemoryStore({ runtime }),
      storage: { blobs, checkpointBytes: Number.MAX_VALUE },
      directory: await openEmbeddedDirectory({
        runtime,
        log: createMemoryLog({ runtime }),
        initial: plan.state,
      }),
      listenAddresses: { replication: 'backup:1', forwarding: 'backup:2' },
      addressesOf: ignore,
      onFailed: (reason) => cluster.fatal.push(reason),
    });
    const keys = IDS.map((id) => ({ id, partitionKey: [id] }));
    const { rows } = await region.engine.items.readMany({ path: { database: 'd', container: 'c' }, keys });
    await region.close();
    return rows.map((row) => JSON.parse(String(row)).value);
  };
  const blobs = await BucketBlobs.write(runtime, bucket);
  const options = { blobs, bucket: blobs, ask, onProgress: ignore, onWarning: (line) => warnings.push(line) };
  return { writer: await BackupWriter.open(options, 'id'), relayed, warnings, restoredValues };
}

for (const refusesCopies of [false, true])
  story(
    refusesCopies
      ? 'a backup whose copies the store refuses goes through the coordinator'
      : 'shard leaders upload a backup, which outlives the database and its objects',
    { ...ONE_REGION, shards: 2 },
    async (world) => {
      const { cluster, store } = world;
      await cluster.until(() => cluster.isSettled());
      await world.write(4, 400_000);
      await cluster.sleep(5_000);
      const { writer, relayed, warnings, restoredValues } = await openBackup(world);
      let { copiedBytes } = await writer.pass();
      await world.write(1, 400_000);
      copiedBytes += (await writer.pass()).copiedBytes;
      expect(relayed.bytes / copiedBytes < 0.5).toBe(!refusesCopies);
      expect(warnings.length > 0).toBe(refusesCopies);
      for (const name of cluster.nodes) cluster.crash(name);
      for (const key of store.objects.keys()) if (key.startsWith('cluster/')) store.objects.delete(key);
      expect(await restoredValues()).toEqual(IDS.map(() => world.value));
    },
    ({ store }) => {
      store.refusesCopies = refusesCopies;
      Object.assign(store.limits, { packBytes: 4 << 20 });
    },
  );
