import { createHash } from 'node:crypto';
import { afterEach, expect, test } from 'vitest';
import { DatabaseError } from '../../../src/errors/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
import { wrapped } from '../../kit/wrapped.ts';
import { SimulatedDisk } from '../../simulation/environment/simulated-disk.ts';

const KEY = { path: PATH, partitionKey: ['p'] };
const STRONG = { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 };
/** Writes of `churn` in each second. The limit is reached in the third. */
const BURST = 8;
let deployment: RegionDeployment;
/** Regions that have copied a seed, and must be opened again. */
let seeded: string[];
let warnings: string[];

async function open({
  wrapLog = (log) => log,
  wrapBlobs = (blobs) => blobs,
  wrapDirectory = (directory) => directory,
  storage = { logKeepBytes: 25_000 },
  ...options
} = {}) {
  const disks = {};
  seeded = [];
  warnings = [];
  deployment = await RegionDeployment.open({
    regions: ['A', 'B'],
    multipleWriteRegions: options.consistency === undefined,
    ...options,
    interpose: ({ log, directory }, region, machine) => {
      const { origin } = directory.state.regions.find(({ name }) => name === region);
      disks[origin] ??= new SimulatedDisk({ random: () => 0.5 });
      disks[origin].powerLoss();
      const blobs = createFileBlobStore(disks[origin].mount(machine), 'checkpoints');
      const rename = async (from, to) => {
        await blobs.rename(from, to);
        if (to.endsWith('.seed')) seeded.push(region);
      };
      return {
        directory: wrapDirectory(directory),
        log: wrapLog(log),
        warn: (line) => warnings.push(line),
        storage: { blobs: wrapBlobs({ ...blobs, rename }), checkpointBytes: 1, ...storage },
      };
    },
  });
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures.filter(({ name }) => name !== 'SeedsReadyError')).toEqual([]);
});

const write = (region, id, value) => deployment.until(deployment.write(region, id, value));
const read = (region, id) => deployment.until(deployment.read(region, id, { consistency: 'Eventual' }));
const position = (region) => deployment.region(region).status().partitions[0];
const kept = (region) => position(region).lsn - position(region).trimmed;
const holders = (region) => deployment.region(region).storage.status().logHolders;
const container = () => Object.values(deployment.directory.state.containers)[0];

/** Lets time pass, and reopens regions for their seeds as a server does. */
async function run(ms) {
  for (let left = ms; left > 0; left -= 250) {
    await deployment.run(Math.min(left, 250));
    for (const region of new Set(seeded.splice(0))) {
      deployment.crash(region);
      await deployment.start(region);
    }
  }
}

async function churn(regions, seconds = 10) {
  for (let left = seconds; left > 0; left--) {
    for (const region of regions)
      for (let n = 0; n < BURST; n++) await write(region, 'filler', 'x'.repeat(1000));
    await run(1_000);
  }
}

async function expectEverywhere(items) {
  await run(20_000);
  for (const region of deployment.names) {
    expect(position(region).vector).toEqual(position(deployment.names[0]).vector);
    for (const [id, value] of Object.entries(items))
      expect(await read(region, id), `${id} in ${region}`).toEqual(value);
  }
  expect(container().partitions.flatMap(({ trims }) => trims ?? [])).toEqual([]);
}

test.each([
  ['A', 'B'],
  ['B', 'A'],
])('%s trims past %s, which returns with a write of its own', async (up, down) => {
  await open();
  await write(up, 'deleted', 1);
  await run(1_000);
  deployment.isolate(down);
  await write(down, 'own', 1);
  deployment.crash(down);
  await deployment.until(deployment.items(up).delete({ ...KEY, id: 'deleted' }));
  await write(up, 'missed', 2);
  await churn([up]);
  expect(kept(up)).toBeLessThanOrEqual(4 * BURST);
  expect(holders(up)).toEqual([{ kind: 'region', name: down }]);
  deployment.heal();
  await deployment.start(down);
  await expectEverywhere({ own: 1, missed: 2, deleted: undefined });
  expect(holders(up)).toEqual([]);
});

test('the limit costs no further read of the log, which would fall behind sustained writes', async () => {
  let readCount = 0;
  const wrapLog = (log) =>
    wrapped(log, {
      async read(...args) {
        const entries = await log.read(...args);
        readCount += entries.length;
        return entries;
      },
    });
  await open({ wrapLog });
  deployment.crash('B');
  await churn(['A']);
  expect(kept('A')).toBeLessThanOrEqual(4 * BURST);
  // The change index reads each entry once.
  expect(readCount).toBeLessThan(1.5 * 10 * BURST);
});

test('a slow compaction of the log does not hold up checkpoints and trims', async () => {
  let finish: () => void;
  const compacted = new Promise<void>((resolve) => {
    finish = resolve;
  });
  await open({ regions: ['A'], wrapLog: (log) => wrapped(log, { compact: () => compacted }) });
  await churn(['A'], 6);
  finish();
  expect(kept('A')).toBeLessThanOrEqual(4 * BURST);
});

test('the log from before a restart counts towards the limit', async () => {
  await open({ storage: { logKeepBytes: 60_000 } });
  deployment.crash('B');
  await churn(['A'], 5);
  expect(position('A').trimmed).toBe(0);
  deployment.crash('A');
  await deployment.start('A');
  await churn(['A'], 4);
  expect(position('A').trimmed).toBeGreaterThan(0);
});

test('a lack of room for checkpoints is logged once each time it begins', async () => {
  let hasRoom = false;
  const space = { hasRoomFor: () => hasRoom, fits: () => hasRoom, demandRoom() {}, awaitRoom() {} };
  await open({ regions: ['A'], storage: { space } });
  for (hasRoom of [false, true, false]) await churn(['A'], 3);
  expect(warnings.filter((line) => line.includes('no room'))).toHaveLength(2);
});

test('by default the log is kept until the disk runs short', async () => {
  let roomBytes = 1 << 30;
  const space = {
    hasRoomFor: (bytes) => bytes < roomBytes,
    fits: () => true,
    demandRoom() {},
    awaitRoom() {},
  };
  await open({ storage: { space } });
  deployment.crash('B');
  await churn(['A']);
  expect(kept('A')).toBe(10 * BURST);
  roomBytes = 0;
  await churn(['A'], 2);
  expect(kept('A')).toBeLessThanOrEqual(4 * BURST);
});

test.each([[['A', 'B']], [['A', 'B', 'C']]])(
  '%j all pass the limit while isolated, and every increment counts',
  async (regions) => {
    await open({ regions });
    await write('A', 'counter', 0);
    await run(1_000);
    for (const region of regions) deployment.isolate(region);
    const patch = Buffer.from('{"operations":[{"op":"incr","path":"/value","value":1}]}');
    for (const region of regions)
      await deployment.until(deployment.items(region).patch({ ...KEY, id: 'counter' }, patch));
    await churn(regions, 6);
    const [{ region: first }, ...more] = container().partitions[0].trims;
    expect(more).toEqual([]);
    for (const region of regions.filter((name) => name !== first))
      expect(holders(region)).toContainEqual({ kind: 'handover', name: first });
    deployment.heal();
    await expectEverywhere({ counter: regions.length });
  },
);

/** Writes in each region for `seconds`, and gives the last acknowledged values and the refusals. */
async function press(regions, seconds) {
  const [acknowledged, refusals] = [{}, new Set()];
  for (let n = 0; n < seconds * BURST; n++) {
    for (const region of regions) {
      const value = `${n}`.padEnd(1000);
      const code = await deployment.refusal(deployment.write(region, region, value));
      if (code === undefined) acknowledged[region] = value;
      else refusals.add(`${region} ${code}`);
    }
    if (n % BURST === BURST - 1) await run(1_000);
  }
  return { acknowledged, refusals: [...refusals] };
}

const fullRanges = (region) => deployment.region(region).storage.status().fullRanges;

test('the second side of a cut refuses writes to the range at twice the limit, until the sides meet', async () => {
  await open({ storage: { logKeepBytes: 50_000 } });
  deployment.isolate('B');
  const { acknowledged, refusals } = await press(['A', 'B'], 30);
  const [{ region: first }] = container().partitions[0].trims;
  const second = first === 'A' ? 'B' : 'A';
  expect(refusals).toEqual([`${second} ServiceUnavailable`]);
  expect(kept(second)).toBeGreaterThanOrEqual(10 * BURST);
  expect(kept(second)).toBeLessThanOrEqual(12 * BURST);
  expect([fullRanges(first), fullRanges(second)]).toEqual([[], ['range 0 of d/c']]);
  expect(warnings.filter((line) => line.includes('refuses writes'))).toHaveLength(1);
  deployment.heal();
  await expectEverywhere(acknowledged);
  expect(fullRanges(second)).toEqual([]);
  expect((await press(['A', 'B'], 1)).refusals).toEqual([]);
});

test('a region that cannot announce a trim refuses writes until the directory answers', async () => {
  let isReached = false;
  const wrapDirectory = (directory) =>
    wrapped(directory, {
      execute: (command) =>
        isReached
          ? directory.execute(command)
          : Promise.reject(new DatabaseError('ServiceUnavailable', 'cut')),
    });
  await open({ wrapDirectory });
  deployment.crash('B');
  expect((await press(['A'], 15)).refusals).toEqual(['A ServiceUnavailable']);
  isReached = true;
  await run(2_000);
  expect((await press(['A'], 10)).refusals).toEqual([]);
});

test('two connected regions both trim past a third, through a split and the loss of one of them', async () => {
  await open({ regions: ['A', 'B', 'C'] });
  deployment.isolate('C');
  for (const region of deployment.names) await write(region, `own ${region}`, 1);
  await churn(['A', 'B']);
  for (const region of ['A', 'B']) expect(kept(region)).toBeLessThanOrEqual(6 * BURST);
  await deployment.until(
    deployment.directory.execute({ kind: 'beginSplit', containerRid: container().rid, rangeId: '0' }),
  );
  const { acknowledged } = await press(['C'], 10);
  expect(container().partitions).toHaveLength(2);
  deployment.crash('A');
  await deployment.wipe('A');
  deployment.heal();
  await deployment.start('A');
  await expectEverywhere({ ...acknowledged, 'own A': 1, 'own B': 1, 'own C': 1 });
});

test.each([
  { pauseMs: 100, refusals: [] },
  { pauseMs: 2, refusals: ['ServiceUnavailable'] },
])('a region that writes every $pauseMs ms is seeded meanwhile', async ({ pauseMs, refusals }) => {
  await open();
  deployment.isolate('B');
  await churn(['A'], 5);
  deployment.heal();
  const [acknowledged, codes] = [{}, new Set()];
  for (let n = 0; position('B').trimmed === 0; n++) {
    expect(n).toBeLessThan(5_000);
    const code = await deployment.refusal(deployment.write('B', `i${n % 20}`, n));
    if (code === undefined) acknowledged[`i${n % 20}`] = n;
    else codes.add(code);
    await run(pauseMs);
  }
  expect([...codes]).toEqual(refusals);
  await expectEverywhere(acknowledged);
});

test.each(['startAt', 'append'])('a write that the seed lacks survives a crash after %s', async (step) => {
  let isFailing = false;
  const wrapLog = (log) =>
    wrapped(log, {
      async [step](...args) {
        const result = await log[step](...args);
        if (isFailing) throw new Error('crashed');
        return result;
      },
    });
  await open({ wrapLog });
  deployment.isolate('B');
  await churn(['A'], 5);
  deployment.heal();
  await deployment.run(5_000);
  expect(seeded.splice(0)).toEqual(['B']);
  deployment.isolate('B');
  await write('B', 'late', 1);
  deployment.crash('B');
  isFailing = true;
  await expect(deployment.start('B')).rejects.toThrow('crashed');
  isFailing = false;
  await deployment.start('B');
  expect(kept('B')).toBe(1);
  deployment.heal();
  await expectEverywhere({ late: 1 });
});

test('steady writes pay for fewer checkpoints with a busy allowance, and a pause trims as far', async () => {
  const results = [];
  for (const busyLogBytes of [0, 40_000]) {
    let checkpoints = 0;
    const wrapBlobs = (blobs) => ({
      ...blobs,
      rename(from, to) {
        if (to.endsWith('.checkpoint')) checkpoints++;
        return blobs.rename(from, to);
      },
    });
    if (results.length > 0) await deployment.close();
    await open({ regions: ['A'], wrapBlobs, storage: { busyLogBytes } });
    await churn(['A'], 21);
    const whileBusy = checkpoints;
    await run(10_000);
    results.push({ whileBusy, kept: kept('A') });
  }
  const [eager, lazy] = results;
  expect(lazy.whileBusy).toBeGreaterThan(1);
  expect(lazy.whileBusy).toBeLessThan(eager.whileBusy / 3);
  expect(lazy.kept).toBeLessThanOrEqual(eager.kept);
});

test('new large values start no round of checkpoints, but their overwrites do', async () => {
  let checkpoints = 0;
  const wrapBlobs = (blobs) => ({
    ...blobs,
    rename(from, to) {
      if (to.endsWith('.checkpoint')) checkpoints++;
      return blobs.rename(from, to);
    },
  });
  await open({ regions: ['A'], wrapBlobs, storage: { checkpointBytes: 300_000, busyLogBytes: 1 } });
  const writeAll = async (letter) => {
    for (let id = 0; id < 10; id++)
      await write(
        'A',
        `large ${id}`,
        createHash('shake128', { outputLength: 100_000 })
          .update(letter + id)
          .digest('hex'),
      );
    await run(10_000);
  };
  await writeAll('a');
  expect(checkpoints).toBe(0);
  for (const letter of 'bcd') await writeAll(letter);
  expect(checkpoints).toBeGreaterThan(1);
  expect(kept('A')).toBeLessThanOrEqual(20);
});

/** Leaves B empty, with a seed that it has yet to install. */
async function copySeedToEmptyRegion() {
  deployment.isolate('B');
  await write('A', 'early', 1);
  await churn(['A'], 5);
  deployment.heal();
  await deployment.run(5_000);
  expect(seeded.splice(0)).toEqual(['B']);
  expect(position('B').lsn).toBe(0);
  deployment.crash('B');
}

test('an empty region reads its seed once', async () => {
  let passes = 0;
  const wrapBlobs = (blobs) => ({
    ...blobs,
    read(name, offset, length) {
      if (offset === 0) passes++;
      return blobs.read(name, offset, length);
    },
  });
  await open({ wrapBlobs });
  await copySeedToEmptyRegion();
  passes = 0;
  await deployment.start('B');
  expect(passes).toBe(1);
  await expectEverywhere({ early: 1 });
});

test('an empty region that crashes after loading its seed, and then finds it damaged, copies another', async () => {
  let [isFailing, isDamaged] = [false, false];
  const wrapLog = (log) =>
    wrapped(log, {
      startAt: (...args) => (isFailing ? Promise.reject(new Error('crashed')) : log.startAt(...args)),
    });
  const wrapBlobs = (blobs) => ({
    ...blobs,
    read: async (name, offset, length) =>
      isDamaged && name.endsWith('.seed') && offset === 0
        ? Buffer.alloc(length)
        : blobs.read(name, offset, length),
  });
  await open({ wrapLog, wrapBlobs });
  await copySeedToEmptyRegion();
  isFailing = true;
  await expect(deployment.start('B')).rejects.toThrow('crashed');
  [isFailing, isDamaged] = [false, true];
  await deployment.start('B');
  expect(position('B').lsn).toBe(0);
  isDamaged = false;
  await expectEverywhere({ early: 1 });
});

test('at Strong, committed writes are trimmed past a region, and uncommitted ones are not', async () => {
  await open({ regions: ['A', 'B', 'C'], consistency: STRONG });
  deployment.isolate('C');
  await run(10_000);
  await write('A', 'x', 1);
  await churn(['A']);
  for (const region of ['A', 'B']) expect(kept(region)).toBeLessThanOrEqual(4 * BURST);
  const committed = position('A').lsn;
  deployment.isolate('A');
  for (let n = 0; n < 4; n++) await deployment.refusal(deployment.write('A', 'x', 'x'.repeat(30_000)));
  expect(position('A').lsn).toBeGreaterThan(committed);
  expect(position('A').trimmed).toBeLessThanOrEqual(committed);
  await deployment.until(deployment.changes.takeOffline('A'));
  await run(1_000);
  deployment.heal();
  await expectEverywhere({ x: 1 });
});

test('a backup holds the log beyond the limit only while it reports', async () => {
  await open({ regions: ['A'] });
  const request = { kind: 'list', id: 'b', origin: 1, tails: {}, revision: -1 };
  for (let n = 0; n < 10; n++) {
    await deployment.until(deployment.region('A').storage.backup(request));
    await churn(['A'], 1);
  }
  expect(kept('A')).toBe(10 * BURST);
  expect(holders('A')).toEqual([{ kind: 'backup', name: 'b' }]);
  await churn(['A']);
  expect(kept('A')).toBeLessThanOrEqual(4 * BURST);
  expect(holders('A')).toEqual([]);
});

test('the limit does not shorten a retention, and a retention does not delay a seed', async () => {
  await open({ container: { changeFeedPolicy: { retentionDuration: 1 } } });
  deployment.isolate('B');
  await write('B', 'own', 1);
  await write('A', 'missed', 1);
  await churn(['A']);
  expect(position('A').trimmed).toBe(0);
  expect(holders('A')).toContainEqual({ kind: 'retention', name: 'd/c' });
  await run(60_000);
  expect(position('A').trimmed).toBeGreaterThan(0);
  deployment.heal();
  await expectEverywhere({ own: 1, missed: 1 });
});

test('a deposed decider trims nothing past its unconfirmed write, and so can roll it back', async () => {
  await open({ regions: ['A', 'B', 'C'] });
  await write('A', 'stock', 'confirmed');
  await run(1_000);
  deployment.watchDeciders();
  deployment.isolate('A');
  const body = Buffer.from(JSON.stringify({ id: 'stock', pk: 'p', value: 'unconfirmed' }));
  const decided = deployment.items('A').upsert({ ...KEY, body, isSerial: true });
  const refusal = decided.catch(({ code }) => code);
  await churn(['A'], 16);
  expect([await refusal, position('A').trimmed <= 1]).toEqual(['RequestTimeout', true]);
  deployment.heal();
  await expectEverywhere({ stock: 'confirmed', filler: 'x'.repeat(1000) });
  await churn(['A'], 4);
  expect(position('A').trimmed).toBeGreaterThan(2);
});
