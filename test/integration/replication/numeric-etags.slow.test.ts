// The change feed as the Java client reads it: one range at a time, with ETags that it parses as numbers.
import { afterEach, expect, test } from 'vitest';
import { raiseClusterVersion, rangesOf } from '../../../src/account/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
import { SeededRandom } from '../../simulation/environment/seeded-random.ts';
import { SimulatedDisk } from '../../simulation/environment/simulated-disk.ts';

let deployment: RegionDeployment;
afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function open(options = {}) {
  const container = { changeFeedPolicy: { retentionDuration: 60 } };
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, container, ...options });
  await deployment.until(raiseClusterVersion(deployment.directory));
}

const container = () => Object.values(deployment.directory.state.containers)[0];

/** As Java's `Long.parseLong` reads the text between the outer quotes. */
function numberOf(etag) {
  expect(etag).toMatch(/^"[+-]?0*\d{1,19}"$/);
  return BigInt(etag.slice(1, -1));
}

const sessionLsnOf = ({ sessionToken }) => BigInt(sessionToken.split(',')[0].split('#')[1]);

async function change(kind, rangeId) {
  const count = rangesOf(container()).length;
  await deployment.until(deployment.directory.execute({ kind, containerRid: container().rid, rangeId }));
  do await deployment.run(3_000);
  while (rangesOf(container()).length === count);
}

function write(region, id, value = 0) {
  const body = Buffer.from(JSON.stringify({ id, pk: id, value }));
  return deployment.until(deployment.items(region).upsert({ path: PATH, partitionKey: [id], body }));
}

async function writeAll(regions, name, count) {
  for (let n = 0; n < count; n++) await write(regions[n % regions.length], `${name}${n}`);
  await deployment.run(3_000);
}

async function page(region, start, more = {}) {
  const from = /^"/.test(start) ? { kind: 'etag', etag: start } : { kind: start };
  const request = { path: PATH, mode: 'latest', start: from, etagForm: 'number', ...more };
  const result = await deployment.until(deployment.items(region).changes(request));
  return { ...result, items: result.rows.map((row) => JSON.parse(`${row}`)) };
}

async function drain(region, start, more = {}) {
  const items = [];
  for (let etag = start; ;) {
    const result = await page(region, etag, more);
    items.push(...result.items);
    etag = result.etag;
    if (!result.isModified) return { items, etag };
  }
}

/** As `getCurrentState` computes it, with Java's cast to a 32-bit integer. */
async function lagOf(region, etag, more = {}) {
  const difference = numberOf((await page(region, 'now', more)).etag) - numberOf(etag);
  return difference > 2n ** 31n ? 2 ** 31 - 1 : Number(BigInt.asIntN(32, difference));
}

/** As `setCompleteAfterAllCurrentChangesRetrieved` reads. */
async function readCurrent(region, more = {}, start = 'beginning') {
  const pages = [await page(region, start, { itemCountMax: 3, ...more })];
  while (numberOf(pages.at(-1).etag) < sessionLsnOf(pages[0])) {
    expect(pages.length).toBeLessThan(50);
    pages.push(await page(region, pages.at(-1).etag, { itemCountMax: 3, ...more }));
  }
  return pages.flatMap(({ items }) => items);
}

test.each(['latest', 'all'])('in mode %s, two ETags differ by the writes between them', async (mode) => {
  await open();
  const { etag: first } = await page('B', 'now', { mode });
  await writeAll(['A', 'B', 'C'], 'old', 20);
  const { etag, items } = await drain('B', first, { mode, itemCountMax: 3 });
  expect(items).toHaveLength(20);
  await writeAll(['A', 'C'], 'new', 10);
  expect(await lagOf('B', etag, { mode })).toBe(10);
  expect((await drain('B', etag, { mode })).items).toHaveLength(10);
});

test('a numeric ETag is exact in its region after a restart, and repeats little in another', async () => {
  await open();
  await writeAll(['B'], 'quiet', 30);
  await writeAll(['A'], 'busy', 30);
  const { etag } = await drain('B', 'beginning');
  expect((await drain('C', etag)).items).toEqual([]);
  await writeAll(['A'], 'new', 10);
  expect((await drain('C', etag)).items).toHaveLength(10);
  deployment.crash('B');
  await deployment.start('B');
  expect((await drain('B', etag)).items).toHaveLength(10);
  expect(await readCurrent('B')).toHaveLength(70);
});

test('a merged range has a lag and an end, as a whole and in its former parts', async () => {
  await open();
  await change('beginSplit', '0');
  await writeAll(['A', 'B'], 'old', 20);
  const halves = rangesOf(container()).map(({ range }) => ({ epkRange: range }));
  const leases = [];
  for (const half of halves) leases.push((await drain('A', 'beginning', half)).etag);
  await change('beginMerge', '1');
  const whole = { rangeId: '3' };
  const { etag } = await drain('A', 'beginning', { ...whole, itemCountMax: 3 });
  await writeAll(['A', 'B'], 'new', 10);
  expect(await lagOf('A', etag, whole)).toBe(10);
  expect((await lagOf('A', leases[0], halves[0])) + (await lagOf('A', leases[1], halves[1]))).toBe(10);
  const next = await page('A', etag, { ...whole, itemCountMax: 1 });
  expect(sessionLsnOf(next) - BigInt(next.items[0]._lsn) + 1n).toBe(10n);
  expect((await drain('A', etag, whole)).items).toHaveLength(10);
  expect(await readCurrent('A', whole)).toHaveLength(30);
  expect([...(await readCurrent('A', halves[0])), ...(await readCurrent('A', halves[1]))]).toHaveLength(30);
});

const WHOLE_ALL = { rangeId: '3', mode: 'all' };
const idsIn = (changes) => changes.map(({ current }) => current.id);

async function restart(region) {
  deployment.crash(region);
  await deployment.start(region);
}

test('in mode all, a whole merged range has a lag and an end, and no region skips a change', async () => {
  await open();
  await change('beginSplit', '0');
  await change('beginMerge', '1');
  const { etag: first } = await page('A', 'now', WHOLE_ALL);
  const { etag: long } = await page('A', 'now', { ...WHOLE_ALL, etagForm: undefined });
  await writeAll(['A', 'B'], 'new', 10);
  expect(await lagOf('A', first, WHOLE_ALL)).toBe(10);
  expect(await readCurrent('A', WHOLE_ALL, first)).toHaveLength(10);
  expect(await readCurrent('B', WHOLE_ALL, long)).toHaveLength(10);
  const { etag, items } = await page('A', first, { ...WHOLE_ALL, itemCountMax: 3 });
  expect(await lagOf('A', etag, WHOLE_ALL)).toBeGreaterThanOrEqual(7);
  const rest = await drain('A', etag, WHOLE_ALL);
  expect(rest.items).toHaveLength(7);
  await restart('A');
  for (const region of ['A', 'B']) {
    expect(new Set(idsIn([...items, ...(await readCurrent(region, WHOLE_ALL, etag))])).size).toBe(10);
    expect(await readCurrent(region, WHOLE_ALL, rest.etag)).toEqual([]);
  }
});

/** A merged range that keeps versions for a minute. Returns an id in each of its two partitions. */
async function openTrimming() {
  const disks = {};
  await open({
    regions: ['A', 'B'],
    container: { changeFeedPolicy: { retentionDuration: 1 } },
    interpose: (own, region, machine) => {
      disks[region] ??= new SimulatedDisk({ random: () => 0.5 });
      const blobs = createFileBlobStore(disks[region].mount(machine), 'checkpoints');
      return { ...own, storage: { blobs, checkpointBytes: 1 } };
    },
  });
  await change('beginSplit', '0');
  await writeAll(['A', 'B'], 'old', 10);
  const [lower, upper] = [
    await drain('A', 'beginning', { rangeId: '1' }),
    await drain('A', 'beginning', { rangeId: '2' }),
  ];
  await change('beginMerge', '1');
  return { lower: lower.items[0].id, upper: upper.items[0].id };
}

const trimmedLsns = (region) =>
  deployment
    .region(region)
    .status()
    .partitions.map(({ trimmed }) => trimmed);

test('a forgotten position in a merged range resumes although its quiet partition is trimmed', async () => {
  const { upper } = await openTrimming();
  await deployment.run(70_000);
  const { etag: first } = await page('A', 'now', WHOLE_ALL);
  for (let value = 0; value < 20; value++) await write('A', upper, value);
  const { etag, items } = await page('A', first, { ...WHOLE_ALL, itemCountMax: 3 });
  await restart('A');
  await deployment.run(3_000);
  for (const region of ['A', 'B']) {
    expect(Math.min(...trimmedLsns(region))).toBeGreaterThan(0);
    const changes = [...items, ...(await readCurrent(region, WHOLE_ALL, etag))];
    expect(new Set(changes.map(({ current }) => current.value)).size).toBe(20);
  }
});

test('a forgotten position in a merged range is refused if a version that it lacks has expired', async () => {
  const { lower, upper } = await openTrimming();
  const { etag: first } = await page('A', 'now', WHOLE_ALL);
  for (let value = 0; value < 10; value++) await write('A', upper, value);
  await deployment.run(45_000);
  for (let value = 0; value < 20; value++) await write('A', lower, value);
  await deployment.run(3_000);
  const { etag, items } = await page('A', first, { ...WHOLE_ALL, itemCountMax: 20 });
  expect(idsIn(items)).toEqual(Array(20).fill(lower));
  // Another position with the same count needs another tag, which must not spoil the lag.
  const other = await page('A', first, { ...WHOLE_ALL, itemCountMax: 5 });
  expect([await lagOf('A', etag, WHOLE_ALL), await lagOf('A', other.etag, WHOLE_ALL)]).toEqual([30, 30]);
  await deployment.run(25_000);
  await restart('A');
  await expect(drain('A', etag, WHOLE_ALL)).rejects.toThrow(/retention period/);
});

test('a reader that names a merged range without bounds, as Go does, keeps to its former range', async () => {
  await open({ multipleWriteRegions: false });
  await change('beginSplit', '0');
  await writeAll(['A'], 'old', 10);
  const read = (start, rangeId, more) => drain('A', start, { rangeId, etagForm: 'bounding', ...more });
  const etags = [(await read('beginning', '1')).etag, (await read('beginning', '2')).etag];
  await change('beginMerge', '1');
  await writeAll(['A'], 'new', 10);
  const idsOf = async (more) => {
    const parts = [await read(etags[0], '3', more), await read(etags[1], '3', more)];
    return parts.flatMap(({ items }) => items.map(({ id }) => id)).sort();
  };
  expect(await idsOf({ itemCountMax: 2 })).toEqual(Array.from({ length: 10 }, (_, n) => `new${n}`));
  expect(await idsOf({ partitionKey: ['new3'] })).toEqual(['new3']);
});

test('after a forced failover the ETag is still a number', async () => {
  await open({ multipleWriteRegions: false });
  await writeAll(['A'], 'old', 5);
  expect((await drain('A', 'beginning')).etag).toBe('"5"');
  await deployment.until(deployment.changes.takeOffline('A'));
  await writeAll(['B'], 'new', 5);
  expect(await readCurrent('B')).toHaveLength(10);
});

test('a version that was left out for a lost write is delivered by another region', async () => {
  await open();
  await write('A', 'x', 1);
  await writeAll(['A'], 'other', 5);
  deployment.isolate('A');
  await write('A', 'x', 2);
  const { etag } = await drain('A', 'beginning', { itemCountMax: 2 });
  expect((await drain('B', etag)).items).toContainEqual(expect.objectContaining({ id: 'x', value: 1 }));
});

test('a plain LSN, as Spark makes one from an ETag, skips nothing in any region', async () => {
  await open();
  await writeAll(['A', 'B'], 'old', 10);
  const bare = ({ etag }) => `"${numberOf(etag)}"`;
  const before = bare(await page('A', 'now'));
  expect((await drain('A', before)).items).toEqual([]);
  deployment.isolate('A');
  await writeAll(['A'], 'a', 3);
  await writeAll(['B'], 'b', 3);
  const { items } = await drain('B', bare(await page('A', 'now')));
  expect(items.map(({ id }) => id)).toEqual(['b0', 'b1', 'b2']);
});

test.each([1, 2, 3, 4, 5, 6])('seed %i: a reader that changes regions misses nothing', async (seed) => {
  await open({ seed });
  const random = new SeededRandom(seed);
  const below = (count) => Math.floor(random.next() * count);
  const anyRegion = () => deployment.names[below(3)];
  const received = new Set();
  let readers = [{ epkRange: container().partitions[0].range, etag: 'beginning' }];
  const receive = (reader, { items, etag }) => {
    for (const { id, value } of items) received.add(`${id}=${value}`);
    reader.etag = etag;
  };
  const divide = (reader) =>
    rangesOf(container())
      .map(({ range }) => range)
      .filter(({ min, max }) => min < reader.epkRange.max && max > reader.epkRange.min)
      .map((range) => ({ ...reader, epkRange: range }));
  let region = 'A';
  for (let step = 1; step <= 400; step++) {
    if (step % 100 === 0 && step < 400) {
      deployment.heal();
      await change(step === 200 ? 'beginMerge' : 'beginSplit', rangesOf(container())[0].id);
      // After the merge, odd seeds read the range as a whole.
      if (step !== 200)
        readers = rangesOf(container()).length > readers.length ? readers.flatMap(divide) : readers;
      else if (seed % 2 === 1) readers = [{ epkRange: rangesOf(container())[0].range, etag: 'beginning' }];
    }
    const choice = below(40);
    if (choice < 24) await write(anyRegion(), below(3) === 0 ? `hot${below(5)}` : `once${step}`, step);
    else if (choice < 35) {
      const reader = readers[below(readers.length)];
      receive(
        reader,
        await page(region, reader.etag, { epkRange: reader.epkRange, itemCountMax: 1 + below(12) }),
      );
      expect(reader.etag).toMatch(/^"[+-]0*\d{1,19}"$/);
    } else if (choice < 37) region = anyRegion();
    else if (choice === 37) deployment.isolate(anyRegion());
    else deployment.heal();
    await deployment.run(below(60));
  }
  deployment.heal();
  await deployment.run(10_000);
  for (const reader of readers)
    receive(reader, await drain(region, reader.etag, { epkRange: reader.epkRange }));
  const { items } = await drain('A', 'beginning', { etagForm: undefined });
  expect(items.map(({ id, value }) => `${id}=${value}`).filter((one) => !received.has(one))).toEqual([]);
});

test.each([1, 2, 3])('seed %i: a reader of all versions of a merged range misses none', async (seed) => {
  await open({ seed });
  await change('beginSplit', '0');
  await change('beginMerge', '1');
  const random = new SeededRandom(seed);
  const below = (count) => Math.floor(random.next() * count);
  const anyRegion = () => deployment.names[below(3)];
  const missing = new Set();
  let region = 'A';
  let { etag } = await page(region, 'now', WHOLE_ALL);
  const receive = (result) => {
    for (const { current } of result.items) missing.delete(current.value);
    etag = result.etag;
  };
  for (let step = 1; step <= 200; step++) {
    const choice = below(40);
    if (choice < 24) {
      await write(anyRegion(), `item${below(20)}`, step);
      missing.add(step);
    } else if (choice < 35) receive(await page(region, etag, { ...WHOLE_ALL, itemCountMax: 1 + below(6) }));
    else if (choice < 37) region = anyRegion();
    else if (choice === 37) deployment.isolate(anyRegion());
    else deployment.heal();
    await deployment.run(below(60));
  }
  deployment.heal();
  await deployment.run(10_000);
  receive(await drain(region, etag, WHOLE_ALL));
  expect([...missing]).toEqual([]);
});
