import { afterEach, expect, test } from 'vitest';
import { type BlobStore, createFileBlobStore } from '../../../src/log/index.ts';
import { sleep } from '../../../src/runtime/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';
import { wrapped } from '../../kit/wrapped.ts';
import { SimulatedDisk } from '../../simulation/environment/simulated-disk.ts';

const QUOTA_BYTES = 100_000;
const VALUE = 'x'.repeat(2_000);
const WRITERS = 4;
/** Four quotas, and for each the writes that were under way. */
const BOUND_BYTES = 4 * (QUOTA_BYTES + WRITERS * 2_200);
let deployment: RegionDeployment;
/** By region: the most that its log has taken. As in shared segments, only compaction frees space. */
let peakBytes: Record<string, number>;
/** The checkpoint files of the region that started last. */
let files: BlobStore;

function measured(log, region, compacting) {
  const sizes = [];
  let freed = 0;
  return wrapped(log, {
    append(partition, tail, entries) {
      for (const { length } of entries) sizes.push(length);
      const bytes = sizes.slice(freed).reduce((sum, size) => sum + size, 0);
      peakBytes[region] = Math.max(peakBytes[region] ?? 0, bytes);
      return log.append(partition, tail, entries);
    },
    async compact() {
      const trimmed = Math.max(0, ...log.partitions().map((number) => log.head(number) - 1));
      await compacting();
      freed = trimmed;
    },
  });
}

/** `slow` is the region whose checkpoints and compactions take time. */
async function open({ slow = 'A', checkpointMs = 0, compactMs = 0, storage = {}, ...options }) {
  peakBytes = {};
  deployment = await RegionDeployment.open({
    regions: ['A'],
    ...options,
    interpose: ({ log, directory }, region, machine) => {
      const blobs = createFileBlobStore(new SimulatedDisk({ random: () => 0.5 }).mount(machine), 'blobs');
      files = blobs;
      const take = (ms) => sleep(machine, region === slow ? ms : 0);
      const rename = (from, to) => take(checkpointMs).then(() => blobs.rename(from, to));
      return {
        directory,
        log: measured(log, region, () => take(compactMs)),
        storage: { blobs: { ...blobs, rename }, checkpointBytes: 1, passQuotaBytes: QUOTA_BYTES, ...storage },
      };
    },
  });
}

afterEach(async () => {
  deployment.crash('A');
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** Overwrites a few items in A as fast as it admits. Rejects if a write does. */
function overwrite(bytes) {
  let left = bytes / VALUE.length;
  const write = async (_, id) => {
    while (left-- > 0) await deployment.write('A', `${id}`, VALUE);
  };
  return Promise.all(Array.from({ length: WRITERS }, write));
}

const flood = (bytes) => deployment.until(overwrite(bytes));

test.each([
  { cause: 'the pause between checkpoints' },
  { cause: 'slow checkpoints', checkpointMs: 3_000 },
  { cause: 'slow compaction', compactMs: 3_000 },
  { cause: 'a pass that outlasts the timeout of a write', checkpointMs: 8_000 },
])('the log stays bounded through $cause, and no write fails', async (options) => {
  await open(options);
  await flood(12 * QUOTA_BYTES);
  expect(peakBytes.A).toBeLessThan(BOUND_BYTES);
});

test('writers are not slowed while passes keep up', async () => {
  await open({});
  const startMs = deployment.runtime.elapsedMs;
  await flood(12 * QUOTA_BYTES);
  expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(1_000);
});

test('a load of new items is not slowed, however long a pass takes', async () => {
  await open({ checkpointMs: 60_000 });
  const startMs = deployment.runtime.elapsedMs;
  for (let id = 0; id < (3 * QUOTA_BYTES) / VALUE.length; id++)
    await deployment.until(deployment.write('A', `${id}`, VALUE));
  expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(5_000);
});

test('a dead region adds only --log-keep to the bound', async () => {
  await open({ regions: ['A', 'B'], compactMs: 3_000, storage: { logKeepBytes: QUOTA_BYTES } });
  deployment.crash('B');
  await flood(12 * QUOTA_BYTES);
  expect(peakBytes.A).toBeLessThan(BOUND_BYTES + QUOTA_BYTES);
});

test('a region that trims slowly takes replicated writes slowly, and gets them all', async () => {
  await open({ regions: ['A', 'B'], slow: 'B', compactMs: 20_000 });
  // Spread out, because a region takes each batch of replication whole.
  for (let round = 0; round < 30; round++) {
    await flood(QUOTA_BYTES / 5);
    await deployment.run(100);
  }
  const lsnIn = (region) => deployment.region(region).status().partitions[0].lsn;
  expect(lsnIn('B')).toBeLessThan(lsnIn('A'));
  expect(peakBytes.B).toBeLessThan(BOUND_BYTES);
  await deployment.run(180_000);
  expect(lsnIn('B')).toBe(lsnIn('A'));
});

test('writers do not wait for a log that a retention holds', async () => {
  await open({ container: { changeFeedPolicy: { retentionDuration: 60 } } });
  await flood(6 * QUOTA_BYTES);
  expect(peakBytes.A).toBeGreaterThan(6 * QUOTA_BYTES);
});

test('a pass that hangs refuses writes, except on a full disk, where it may be waiting for deletions', async () => {
  const space = { isFull: false, hasRoomFor: () => true, fits: () => true, demandRoom() {} };
  await open({ compactMs: 1e9, storage: { space } });
  expect(['TooManyRequests', 'RequestTimeout']).toContain(
    await deployment.refusal(overwrite(QUOTA_BYTES * 2)),
  );
  expect(peakBytes.A).toBeLessThan(BOUND_BYTES / 4);
  space.isFull = true;
  await flood(QUOTA_BYTES);
});

test('a checkpoint that is finished while its container is deleted goes with it', async () => {
  await open({ checkpointMs: 3_000 });
  await deployment.until(deployment.write('A', 'a', VALUE));
  const list = () => deployment.until(files.list());
  while (!(await list()).some((name) => name.endsWith('.writing'))) await deployment.run(100);
  await deployment.run(500);
  const { resources, account } = deployment.region('A').engine;
  await deployment.until(resources.deleteDatabase(Object.values(account.databases)[0].id));
  await deployment.run(20_000);
  expect((await list()).filter((name) => /checkpoint|writing/.test(name))).toEqual([]);
});
