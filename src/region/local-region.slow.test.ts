import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { wrapped } from '../../test/kit/wrapped.ts';
import { initialAccountState, openEmbeddedDirectory } from '../account/index.ts';
import { loggerOf } from '../base/index.ts';
import { VersionVector } from '../causality/index.ts';
import { createMemoryLog } from '../log/index.ts';
import { PartitionHost, ViewsForgetfulError } from '../partition/index.ts';
import { createLocalNetwork, createNodeDisk, createNodeRuntime } from '../runtime/index.ts';
import { createInProcessRunner } from '../script/index.ts';
import { StoreFailedError } from '../store/index.ts';
import { LocalRegion } from './local-region.ts';

const PATH = { database: 'd', container: 'c' };
const runtime = createNodeRuntime();

/** The only region of a Strong account. `onListen` runs each time that it is about to open. */
async function openAlone(
  onListen = (): void => undefined,
  disk = createNodeDisk(),
  options = {},
): Promise<{ local: LocalRegion; root: string }> {
  const root = await mkdtemp(join(tmpdir(), 'orrery-region-'));
  const initial = initialAccountState({
    id: 'tested',
    tokenSecret: 'secret',
    regions: ['One'],
    multipleWriteRegions: false,
    consistency: { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  const network = createLocalNetwork(runtime);
  const addresses = { replication: 'replication', forwarding: 'forwarding' };
  const fatal: unknown[] = [];
  const local = new LocalRegion({
    runtime,
    disk,
    network: {
      connect: (address) => network.connect(address),
      listen: (address, accept) => {
        if (address === addresses.forwarding) onListen();
        return network.listen(address, accept);
      },
    },
    directory: await openEmbeddedDirectory({ runtime, log: createMemoryLog({ runtime }), initial }),
    region: 'One',
    runner: createInProcessRunner(runtime),
    paths: { root, log: join(root, 'log'), store: join(root, 'store') },
    listenAddresses: addresses,
    addressesOf: () => addresses,
    keys: { primary: Buffer.from('a key').toString('base64') },
    endpoints: () => [],
    operationTimeoutMs: 10_000,
    regionsInProcess: () => 1,
    logger: loggerOf(() => undefined),
    onFatal: (reason) => fatal.push(reason),
    ...options,
  });
  onTestFinished(async () => {
    await local.close();
    await rm(root, { recursive: true });
    expect(fatal).toEqual([]);
  });
  await local.open();
  return { local, root };
}

test.skipIf(process.platform === 'win32')('log and store are closed to other users', async () => {
  const { root } = await openAlone();
  for (const folder of ['log', 'store']) expect((await stat(join(root, folder))).mode & 0o077).toBe(0);
});

test('a region that is admitted while it rebuilds its store serves once that is done', async () => {
  let onListen = (): void => undefined;
  const { local } = await openAlone(() => onListen());
  onListen = () => local.admit();
  const forgetful = new ViewsForgetfulError('the views have forgotten too much', 2, new VersionVector());
  vi.spyOn(PartitionHost.prototype, 'collect').mockRejectedValueOnce(forgetful);
  await vi.waitUntil(() => local.isServing, { timeout: 30_000 });
  const engine = local.region?.engine;
  await engine?.resources.createDatabase({ id: 'd' }, undefined);
  const container = { id: 'c', partitionKey: { paths: ['/id'], kind: 'Hash' } };
  await engine?.resources.createContainer('d', container, undefined);
  const body = Buffer.from(JSON.stringify({ id: 'a' }));
  expect((await engine?.items.create({ path: PATH, partitionKey: ['a'], body }))?.status).toBe(201);
  expect((await engine?.items.read({ path: PATH, partitionKey: ['a'], id: 'a' }))?.status).toBe(200);
});

test('a region offers its checkpoints to the job thread, and otherwise compresses them in the pool', async () => {
  const attempt = vi.fn(async () => undefined);
  const compress = vi.fn(runtime.compression.compress);
  const { local } = await openAlone(undefined, undefined, {
    runtime: { ...runtime, jobThread: { attempt }, compression: { ...runtime.compression, compress } },
    settings: { checkpointBytes: 2 << 20 },
  });
  local.admit();
  const { resources, items } = local.region.engine;
  await resources.createDatabase({ id: 'd' }, undefined);
  await resources.createContainer('d', { id: 'c', partitionKey: { paths: ['/id'] } }, undefined);
  for (let n = 0; n < 600; n++) {
    const body = Buffer.from(JSON.stringify({ id: `${n}`, text: 'x'.repeat(4_000) }));
    await items.create({ path: PATH, partitionKey: [`${n}`], body });
  }
  await vi.waitUntil(() => local.status()?.storage?.checkpointBytes > 0, { timeout: 30_000 });
  expect(attempt).toHaveBeenCalledWith(expect.objectContaining({ name: 'checkpoint' }));
  expect(compress).toHaveBeenCalled();
});

test('a full disk refuses writes, serves reads, and recovers when there is room', async () => {
  const real = createNodeDisk();
  const space = { freeBytes: 2 ** 40, failsWrites: false };
  const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  const { local } = await openAlone(undefined, {
    ...real,
    freeBytes: async () => space.freeBytes,
    open: async (...args) => {
      const file = await real.open(...args);
      return wrapped(file, {
        writeDurably: (...written) =>
          space.failsWrites ? Promise.reject(full) : file.writeDurably(...written),
      });
    },
  });
  local.admit();
  await local.region?.engine.resources.createDatabase({ id: 'd' }, undefined);
  await local.region?.engine.resources.createContainer(
    'd',
    { id: 'c', partitionKey: { paths: ['/id'] } },
    undefined,
  );
  const create = async (id: string) =>
    local.region?.engine.items.create({
      path: PATH,
      partitionKey: [id],
      body: Buffer.from(`{"id":"${id}"}`),
    });
  const read = async (id: string) => local.region?.engine.items.read({ path: PATH, partitionKey: [id], id });
  const until = (isDiskFull: boolean) =>
    vi.waitUntil(() => local.status()?.storage?.isDiskFull === isDiskFull, { timeout: 30_000 });
  const expectOutage = async () => {
    await until(true);
    await expect(create('refused')).rejects.toThrow(/disk of the region 'One' is full/);
    expect((await read('first'))?.status).toBe(200);
    Object.assign(space, { freeBytes: 2 ** 40, failsWrites: false });
    await until(false);
  };
  await create('first');

  space.freeBytes = 1 << 20;
  await expectOutage();

  // The log meets the full disk before a measurement does.
  space.failsWrites = true;
  const waiting = create('waiting');
  await expectOutage();
  expect((await waiting)?.status).toBe(201);

  // So does the store, which is reopened once there is room.
  const { region } = local;
  vi.spyOn(PartitionHost.prototype, 'collect').mockImplementationOnce(async () => {
    space.freeBytes = 0;
    throw new StoreFailedError('the store failed', { cause: full });
  });
  await expectOutage();
  await vi.waitUntil(() => local.isServing && local.region !== region, { timeout: 30_000 });
  expect((await create('refused'))?.status).toBe(201);
  expect((await read('waiting'))?.status).toBe(200);
});
