// Requests in flight on a partition while it is split, or deleted with its container.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { ContainerRecord } from '../../../src/account/index.ts';
import { LogDamagedError } from '../../../src/log/index.ts';
import { type Partition, RETIRED_VIEWS_MS } from '../../../src/partition/index.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';

const PATH = { database: 'd', container: 'c' };
const COUNT = `function () {
  __.queryDocuments(__.getSelfLink(), 'SELECT VALUE c.id FROM c WHERE c.n = 1', function (error, ids) {
    getContext().getResponse().setBody(error ? 'error ' + error.number : ids.length);
  });
}`;

const READ = `function () {
  __.readDocument(__.getAltLink() + '/docs/i0', function (error, item) {
    getContext().getResponse().setBody(error ? 'error ' + error.number : item.n);
  });
}`;

let deployment: EngineDeployment;
/** Runs before the first answer to a script. */
let meanwhile: (() => Promise<void>) | undefined;

beforeEach(async () => {
  const beforeAnswer = () => {
    const work = meanwhile;
    meanwhile = undefined;
    return work?.();
  };
  deployment = await EngineDeployment.open({ regions: ['A'], multipleWriteRegions: false, beforeAnswer });
  await deployment.makeContainer();
  await region().engine.scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'count', body: COUNT });
});

afterEach(async () => {
  const { failures } = region();
  await deployment.close();
  expect(failures).toEqual([]);
});

const region = () => deployment.region(0);

function container(): ContainerRecord {
  const [record] = Object.values(deployment.directory.state.containers);
  if (record === undefined) throw new RangeError('there is one container');
  return record;
}

function whole(): Partition {
  const partition = region().host.get(container().partitions[0]?.number ?? -1);
  if (partition === undefined) throw new RangeError('the first range is open');
  return partition;
}

/** The store has them when this resolves. */
async function fill(count: number): Promise<void> {
  const writes = Array.from({ length: count }, (_, at) => {
    const body = Buffer.from(JSON.stringify({ id: `i${at}`, pk: 'p', n: 1 }));
    return region().items.create({ path: PATH, partitionKey: ['p'], body });
  });
  await Promise.all(writes);
  await region().host.drain();
}

async function split(): Promise<void> {
  const range = { containerRid: container().rid, rangeId: '0' };
  await deployment.directory.execute({ kind: 'beginSplit', ...range });
  await deployment.directory.execute({ kind: 'finishSplit', ...range });
  await region().parts.open(container());
}

async function deleteContainer(): Promise<void> {
  await region().engine.resources.deleteContainer(PATH);
  await region().settleDrops();
}

async function run(id: string): Promise<unknown> {
  const execution = { path: PATH, id, partitionKey: ['p'], arguments: [], isLogging: false };
  return JSON.parse(String((await region().engine.scripts.execute(execution)).body));
}

test('a script whose range is split and then deleted gets OwnerNotFound', async () => {
  await fill(20);
  meanwhile = async () => {
    await split();
    await deleteContainer();
  };
  await expect(run('count')).rejects.toEqual(expect.objectContaining({ code: 'OwnerNotFound' }));
});

test('a script that only reads an item gets OwnerNotFound when its container is deleted', async () => {
  await fill(1);
  await region().engine.scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'read', body: READ });
  expect(await run('read')).toBe(1);
  meanwhile = deleteContainer;
  await expect(run('read')).rejects.toEqual(expect.objectContaining({ code: 'OwnerNotFound' }));
});

test('a script is run again when a split interrupts the build of the expiry index', async () => {
  await fill(20);
  meanwhile = async () => {
    const parent = whole();
    const definition = { ...container().definition, defaultTtl: 1_000 };
    await deployment.directory.execute({
      kind: 'replaceContainer',
      rid: container().rid,
      definition,
      timeMs: 1,
    });
    await split();
    // The state after a split interrupted the build: time to live is on, and the store has no marker.
    parent.expiry.defaultTtl = 1_000;
  };
  expect(await run('count')).toBe(20);
});

test('log damage that is found by the search for a start time fails the region', async () => {
  await fill(600);
  const damage = new LogDamagedError('a frame is not what it was');
  vi.spyOn(whole(), 'read').mockRejectedValueOnce(damage);
  const reading = region().items.changes({ path: PATH, mode: 'latest', start: { kind: 'time', ms: 1 } });
  await expect(reading).rejects.toEqual(expect.objectContaining({ code: 'ServiceUnavailable' }));
  expect(region().failures.splice(0)).toEqual([damage]);
});

test.each([true, false])(
  'a store error while a split range is deleted fails only a running region (stopped: %s)',
  async (isStopped) => {
    await fill(20);
    await split();
    const closed = new Error('the store is closed');
    const clear = vi.spyOn(region().store, 'clear').mockImplementationOnce(async () => {
      await deployment.sleep(2_000);
      throw closed;
    });
    await deployment.sleep(RETIRED_VIEWS_MS + 1_000);
    expect(clear).toHaveBeenCalledOnce();
    if (isStopped) await region().host.abandon();
    await deployment.sleep(2_000);
    expect(region().failures.splice(0)).toEqual(isStopped ? [] : [closed]);
  },
);
