import { afterEach, expect, test, vi } from 'vitest';
import { PATH, RegionDeployment } from '../../../test/kit/region-deployment.ts';
import type { ContainerRecord } from '../../account/index.ts';
import { PartitionHost } from '../../partition/index.ts';
import { RANGE_BYTES_MAX, Splits } from './splits.ts';

let deployment: RegionDeployment | undefined;

afterEach(async () => {
  const failures = deployment?.failures;
  await deployment?.close();
  expect(failures).toEqual([]);
});

async function open(options: Parameters<typeof RegionDeployment.open>[0] = {}): Promise<RegionDeployment> {
  deployment = await RegionDeployment.open(options);
  return deployment;
}

function container({ directory }: RegionDeployment): ContainerRecord {
  const [record] = Object.values(directory.state.containers);
  if (record === undefined) throw new RangeError('there is one container');
  return record;
}

const rangesOf = (world: RegionDeployment) => container(world).partitions.map(({ id }) => id);

function beginSplit(world: RegionDeployment, rangeId: string): Promise<unknown> {
  return world.until(
    world.directory.execute({ kind: 'beginSplit', containerRid: container(world).rid, rangeId }),
  );
}

async function fill(
  world: RegionDeployment,
  region: string,
  ids: readonly string[],
  text = '',
): Promise<void> {
  for (const id of ids) {
    const body = Buffer.from(JSON.stringify({ id, pk: id, text }));
    await world.until(world.items(region).upsert({ path: PATH, partitionKey: [id], body }));
  }
}

async function missing(world: RegionDeployment, region: string, ids: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const id of ids) {
    const reading = async () => world.items(region).read({ path: PATH, partitionKey: [id], id });
    if ((await world.refusal(reading)) !== undefined) found.push(id);
  }
  return found;
}

const names = (prefix: string) => Array.from({ length: 20 }, (_, at) => `${prefix}${at}`);

test('a region that is down is not waited for, and splits the range when it comes back', async () => {
  const world = await open({ multipleWriteRegions: true });
  await fill(world, 'A', names('a'));
  await world.run(1_000);
  world.crash('C');
  await beginSplit(world, '0');
  await world.run(5_000);
  expect(rangesOf(world)).toEqual(['0']);
  await world.run(10_000);
  expect(rangesOf(world)).toEqual(['1', '2']);
  await fill(world, 'B', names('b'));
  await world.start('C');
  await world.run(2_000);
  expect(await missing(world, 'C', [...names('a'), ...names('b')])).toEqual([]);
});

test('a range is split during a long round of garbage collection', async () => {
  const collect = vi.spyOn(PartitionHost.prototype, 'collect').mockReturnValue(new Promise(() => undefined));
  const world = await open({ multipleWriteRegions: true });
  await fill(world, 'A', names('a'));
  await world.run(1_500);
  collect.mockRestore();
  world.crash('C');
  await beginSplit(world, '0');
  await world.run(15_000);
  expect(rangesOf(world)).toEqual(['1', '2']);
});

test('a split waits for regions that are still preparing, even if they hear no peer', async () => {
  const world = await open();
  // Stand-ins replace the regions, without C, so that the test controls how long each prepares.
  for (const region of world.names) {
    await world.until(world.region(region).abandon());
    world.crash(region);
  }
  const atIt = new Promise<string[]>(() => undefined);
  const stand = (region: string, origin: number, prepare: () => Promise<string[]>) => {
    const machine = world.runtime.forRegion(region, { life: 99 });
    const splits = new Splits({
      runtime: machine,
      directory: world.directory,
      region,
      origin,
      prepare,
      bytesOf: () => 0,
      hasItems: async () => false,
      silenceMs: () => undefined,
      rangeBytesMax: RANGE_BYTES_MAX,
      onFailed: (reason) => world.failures.push(reason),
    });
    const tick = () => {
      void splits.tick();
      machine.after(1_000, tick);
    };
    tick();
    return machine;
  };
  const busy = stand('A', 1, () => atIt);
  stand('B', 2, async () => ['0']);
  await beginSplit(world, '0');
  await world.run(60_000);
  expect(rangesOf(world)).toEqual(['0']);
  busy.halt();
  await world.run(15_000);
  expect(rangesOf(world)).toEqual(['1', '2']);
});

test('writes of an isolated region to a range that was split reach all regions in the end', async () => {
  const world = await open({ multipleWriteRegions: true });
  world.isolate('C');
  await fill(world, 'C', names('alone'));
  await beginSplit(world, '0');
  await world.run(100);
  expect(rangesOf(world)).toEqual(['1', '2']);
  await fill(world, 'C', names('still'));
  await fill(world, 'A', names('a'));
  world.heal();
  await world.run(5_000);
  const all = [...names('alone'), ...names('still'), ...names('a')];
  for (const region of world.names) expect(await missing(world, region, all)).toEqual([]);
});

test.each(['Strong', 'BoundedStaleness'] as const)('at %s a split refuses no write', async (level) => {
  const consistency = { level, stalenessOperations: 100, stalenessSeconds: 5 };
  const world = await open({ consistency });
  await fill(world, 'A', names('before'));
  let isOver = false;
  const writing = (async () => {
    for (let n = 0; !isOver; n++) await world.write('A', 'busy', n);
  })();
  // More writes than the staleness bound, so the reports about the parent range must be kept.
  await world.run(1_000);
  await beginSplit(world, '0');
  await world.run(1_000);
  expect(rangesOf(world)).toEqual(['1', '2']);
  isOver = true;
  await world.until(writing);
  await fill(world, 'A', names('after'));
  await world.run(1_000);
  expect(await missing(world, 'B', [...names('before'), ...names('after')])).toEqual([]);
});

test('at Strong the token of a write that commits after a split is valid in both children', async () => {
  const consistency = { level: 'Strong', stalenessOperations: 100, stalenessSeconds: 5 } as const;
  const world = await open({ consistency, link: { delayMs: 100, jitterMs: 0 } });
  await fill(world, 'A', names('before'));
  const write = (id: string) => {
    const body = Buffer.from(JSON.stringify({ id, pk: id }));
    return world.items('A').upsert({ path: PATH, partitionKey: [id], body });
  };
  // Once C leaves the quorum set, the last write of the parent commits with the first write of a child.
  world.network.cut('C', 'A');
  const early = write('early');
  await beginSplit(world, '0');
  await world.run(500);
  const late = write('last');
  await world.run(4_000);
  const [{ sessionToken }, ofHalf] = await world.until(Promise.all([early, late]));
  expect([sessionToken[0], ofHalf.sessionToken[0]]).toEqual(['0', '1']);
  for (const id of names('before')) {
    const target = { path: PATH, partitionKey: [id], id, sessionToken };
    expect(await world.refusal(() => world.items('A').read(target))).toBeUndefined();
  }
});

test('a range that stores too much is split, until none does', async () => {
  const world = await open({ rangeBytesMax: 4_000 });
  await fill(world, 'A', names('large'), 'x'.repeat(300));
  await world.run(200_000);
  expect(rangesOf(world).length).toBeGreaterThan(2);
  expect(await missing(world, 'B', names('large'))).toEqual([]);
  const sizes = world
    .region('A')
    .status()
    .partitions.map(({ bytes }) => bytes);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(4_000);
});

test('one large tenant is cut at its second key, one large partition key not at all', async () => {
  const partitionKey = { paths: ['/tenant', '/pk'], kind: 'MultiHash', version: 2 };
  const world = await open({ rangeBytesMax: 4_000, container: { partitionKey } });
  const write = async (tenant: string, pk: string, id: string) => {
    const body = Buffer.from(JSON.stringify({ id, tenant, pk, text: 'x'.repeat(300) }));
    await world.until(world.items('A').upsert({ path: PATH, partitionKey: [tenant, pk], body }));
  };
  for (const id of names('i')) await write('large', id, id);
  for (const id of names('j')) await write('other', 'one', id);
  await world.run(200_000);
  const { partitions } = world.region('A').status();
  const large = partitions.filter(({ bytes }) => bytes > 4_000);
  expect(large).toHaveLength(1);
  expect(partitions.length).toBeLessThan(12);
  expect(Math.min(...partitions.map(({ bytes }) => bytes))).toBeGreaterThan(0);
});

test('more throughput brings more ranges', async () => {
  const world = await open();
  const offer = world.directory.offerFor(container(world).rid);
  const throughput = { kind: 'manual', throughput: 35_000 } as const;
  const timeMs = 1_700_000_000_000;
  await world.until(
    world.directory.execute({ kind: 'replaceOffer', rid: offer?.rid ?? '', throughput, timeMs }),
  );
  await world.run(5_000);
  expect(rangesOf(world)).toHaveLength(4);
});

test('a container that is deleted in the middle of a split leaves nothing behind', async () => {
  const world = await open();
  await fill(world, 'A', names('a'));
  await beginSplit(world, '0');
  await world.until(world.directory.execute({ kind: 'deleteContainer', rid: container(world).rid }));
  await world.run(15_000);
  for (const region of world.names) expect([...world.region(region).partitions.numbers()]).toEqual([]);
});
