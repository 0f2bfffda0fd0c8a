/** Stories in which a seed brings a region one part of a transaction before the other (I14). */
import { afterEach, expect, test } from 'vitest';
import { createFileBlobStore } from '../../src/log/index.ts';
import { RegionDeployment } from '../kit/region-deployment.ts';
import { SimulatedDisk } from './environment/simulated-disk.ts';
import { createBank } from './workloads/bank.ts';

const CONTAINERS = ['checking', 'savings'];
const UNAVAILABLE = 'ServiceUnavailable';
let deployment: RegionDeployment;
/** Regions that have copied a seed, and must be opened again. */
let seeded: string[];
/** Runs in the step in which a region has copied a seed. */
let onSeed: (region: string) => void;

async function open(regions: string[]) {
  const disks = {};
  [seeded, onSeed] = [[], () => undefined];
  deployment = await RegionDeployment.open({
    regions,
    multipleWriteRegions: true,
    interpose: (own, region, machine) => {
      disks[region] ??= new SimulatedDisk({ random: () => 0.5 });
      disks[region].powerLoss();
      const blobs = createFileBlobStore(disks[region].mount(machine), 'checkpoints');
      const rename = async (from, to) => {
        await blobs.rename(from, to);
        if (!to.endsWith('.seed')) return;
        seeded.push(region);
        onSeed(region);
      };
      return { ...own, storage: { blobs: { ...blobs, rename }, checkpointBytes: 1, logKeepBytes: 25_000 } };
    },
  });
  await deployment.until(createBank(deployment.directory, 0));
  await run(1_000);
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures.filter(({ name }) => name !== 'SeedsReadyError')).toEqual([]);
});

async function restart(region: string) {
  deployment.crash(region);
  await deployment.start(region);
}

/** Lets time pass, and reopens regions for their seeds as a server does. */
async function run(ms: number, look = async () => undefined) {
  for (let left = ms; left > 0; left -= 250) {
    await deployment.run(250);
    await look();
    for (const region of new Set(seeded.splice(0))) await restart(region);
  }
}

const scopeOf = (container: string) => ({ path: { database: 'bank', container }, partitionKey: ['p'] });
const bodyOf = (id: string, pad = '') => Buffer.from(JSON.stringify({ id, pk: 'p', pad }));

function transfer(region: string, id: string) {
  const [first, second] = CONTAINERS.map(scopeOf);
  return deployment.until(
    deployment.items(region).transactMany({ ...first, others: [second] }, (parts) => {
      for (const part of parts) part.write(id, { kind: 'put', body: bodyOf(id) });
    }),
  );
}

/** Makes each region trim the log of its container past the regions that it cannot reach. */
async function churn(containers: Record<string, string>) {
  for (let second = 0; second < 10; second++) {
    for (const [region, container] of Object.entries(containers))
      for (let n = 0; n < 8; n++) {
        const body = bodyOf('filler', 'x'.repeat(1000));
        await deployment.until(deployment.items(region).upsert({ ...scopeOf(container), body }));
      }
    await run(1_000);
  }
}

/** For each container: `present`, or the code of the refusal, for a point read of the transfer. */
function sides(region: string, id: string) {
  const read = async (container: string) => {
    try {
      await deployment.items(region).read({ ...scopeOf(container), id, consistency: 'Eventual' });
      return 'present';
    } catch (error) {
      return error.code;
    }
  };
  return deployment.until(Promise.all(CONTAINERS.map(read)));
}

const takeOffline = (region: string) =>
  deployment.until(deployment.directory.execute({ kind: 'takeOffline', region }));
const incomplete = (region: string) => deployment.region(region).storage.status().incompleteRanges;

/** B gets `checking` as a seed from A, and then loses all its links before `savings` can follow. */
async function seedHalf(write: () => Promise<unknown>) {
  deployment.isolate('B');
  await write();
  await churn({ A: 'checking' });
  onSeed = () => {
    deployment.isolate('B');
    deployment.crash('B');
  };
  deployment.network.heal('A', 'B');
  deployment.network.heal('B', 'A');
  await run(20_000);
  onSeed = () => undefined;
}

test('a region whose source goes offline refuses the half that it lacks, until the source returns', async () => {
  await open(['A', 'B']);
  await seedHalf(() => transfer('A', 't'));
  await takeOffline('A');
  for (const _ of ['before a restart', 'after it']) {
    await run(2_000);
    expect(await sides('B', 't')).toEqual(['present', UNAVAILABLE]);
    const snapshot = { ...scopeOf('checking'), transaction: 's', lifetimeMs: 1_000 };
    expect(await deployment.refusal(deployment.items('B').beginTransaction(snapshot))).toBe(UNAVAILABLE);
    expect(incomplete('B')).toEqual(['range 0 of bank/savings']);
    await restart('B');
  }
  deployment.heal();
  await run(10_000);
  expect(await sides('B', 't')).toEqual(['present', 'present']);
  expect(incomplete('B')).toEqual([]);
});

test('it takes that half from a third region, and waits for no other write of its source', async () => {
  await open(['A', 'B', 'C']);
  await seedHalf(async () => {
    await transfer('A', 't');
    await run(1_000);
    deployment.isolate('C');
    await deployment.until(deployment.items('A').upsert({ ...scopeOf('savings'), body: bodyOf('lost') }));
  });
  deployment.crash('A');
  await takeOffline('A');
  expect(await sides('B', 't')).toEqual(['present', UNAVAILABLE]);
  deployment.heal();
  await run(20_000);
  for (const region of 'BC') expect(await sides(region, 't')).toEqual(['present', 'present']);
});

test('if that half is lost for good, the region serves without it and counts the loss', async () => {
  await open(['A', 'B']);
  await seedHalf(() => transfer('A', 't'));
  deployment.crash('A');
  await deployment.wipe('A');
  await deployment.start('A');
  deployment.heal();
  await run(20_000);
  for (const region of 'AB') expect(await sides(region, 't')).toEqual(['present', 'NotFound']);
  const { partitions } = deployment.region('B');
  expect([...partitions.numbers()].map((one) => partitions.get(one).items.losses.counts.failover)).toContain(
    1,
  );
  const snapshot = { ...scopeOf('checking'), transaction: 's', lifetimeMs: 1_000 };
  expect(await deployment.refusal(deployment.items('B').beginTransaction(snapshot))).toBeUndefined();
});

test.each([false, true])('two regions seed each other, with an outage midway: %s', async (hasOutage) => {
  await open(['A', 'B']);
  deployment.isolate('B');
  for (const region of 'AB') await transfer(region, region);
  await churn({ A: 'checking', B: 'savings' });
  const expectNoHalf = async () => {
    for (const region of 'AB')
      for (const id of 'AB') {
        // Of two reads at one time, either may be the later.
        const [first, second] = [await sides(region, id), await sides(region, id)];
        if (first.includes('present')) expect(second, `${id} in ${region}`).not.toContain('NotFound');
      }
  };
  const receivers = new Set<string>();
  onSeed = (region) => receivers.add(region);
  deployment.heal();
  if (hasOutage) {
    // A has applied the part of B's transfer that is in the log, and needs a seed for the other.
    const vector = () => deployment.region('A').status().partitions[1].vector;
    while (vector().length < 2) await deployment.run(5);
    await deployment.run(5);
    deployment.isolate('A');
    await restart('A');
    await takeOffline('B');
    expect(await sides('A', 'B')).toEqual(['present', UNAVAILABLE]);
    await deployment.until(deployment.directory.execute({ kind: 'bringOnline', region: 'B' }));
    deployment.heal();
  }
  await run(15_000, expectNoHalf);
  expect(receivers).toEqual(new Set('AB'));
  for (const region of 'AB')
    for (const id of 'AB') expect(await sides(region, id)).toEqual(['present', 'present']);
});
