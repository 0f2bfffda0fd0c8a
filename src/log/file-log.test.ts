import { describe, expect, test, vi } from 'vitest';
import { createSimulatedClock } from '../../test/kit/simulated-clock.ts';
import { SeededRandom } from '../../test/simulation/environment/seeded-random.ts';
import { type Latency, SimulatedDisk } from '../../test/simulation/environment/simulated-disk.ts';
import { type Disk, sleep } from '../runtime/index.ts';
import { type FileLog, openFileLog } from './file-log.ts';
import { GROUP_HEADER_BYTES } from './frame.ts';
import { LogDamagedError, LogLockedError, LogVersionError } from './log.ts';
import { SegmentFiles } from './segment-files.ts';
import { DATA_START, encodeSegmentHeader, segmentPath } from './segment-header.ts';

const runtime = createSimulatedClock();
const DIRECTORY = '/log';

function newDisk(options: { seed?: number; latency?: Latency } = {}): SimulatedDisk {
  const random = new SeededRandom(options.seed ?? 1);
  return new SimulatedDisk({ random: () => random.next(), latency: options.latency ?? {} });
}

function openOn(
  disk: SimulatedDisk,
  options: { segmentBytes?: number; tailCacheBytes?: number } = {},
): Promise<FileLog> {
  const { segmentBytes = 16_384, tailCacheBytes = 4096 } = options;
  return openFileLog({
    disk: disk.mount(runtime),
    directory: DIRECTORY,
    runtime,
    segmentBytes,
    tailCacheBytes,
  });
}

/** Appends `count` entries of 1000 bytes, each in its own group. */
async function fill(log: FileLog, partition: number, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const tail = log.tail(partition);
    await log.append(partition, tail, [Buffer.alloc(1000, `${partition}/${tail + 1};`)]);
  }
}

async function readAll(log: FileLog, partition: number): Promise<string[]> {
  const found: string[] = [];
  for (let next = log.head(partition); next <= log.tail(partition);) {
    const entries = await log.read(partition, next, 3000);
    for (const entry of entries) found.push(Buffer.from(entry).toString());
    next += entries.length;
  }
  return found;
}

/** Where the n-th group of a segment starts, from 0, by its mark. */
function groupOffsets(disk: SimulatedDisk, segment: number): number[] {
  const bytes = disk.contents(segmentPath(DIRECTORY, segment));
  const mark = bytes.subarray(22, 30);
  const offsets: number[] = [];
  for (let at = bytes.indexOf(mark, DATA_START); at >= 0; at = bytes.indexOf(mark, at + 1)) {
    // A footer carries the mark as well, but no group header in front of it.
    if (bytes.readUInt32BE(at - 15) === 19 && bytes[at - 11] === 1) offsets.push(at - 19);
  }
  return offsets;
}

describe('groups', () => {
  test('appends that arrive during a sync share the next one', async () => {
    const disk = newDisk({ latency: { syncMs: [2, 2] } });
    const log = await openOn(disk, { segmentBytes: 1 << 20 });
    await log.append(1, 0, [Buffer.from('first')]);
    const before = disk.counts.sync;
    const appends = Array.from({ length: 100 }, (_, index) => log.append(index + 2, 0, [Buffer.from('x')]));
    await Promise.all(appends);
    expect(disk.counts.sync - before).toBe(1);
    const loop = async (partition: number): Promise<void> => {
      for (let tail = log.tail(partition); tail < 10;)
        tail = await log.append(partition, tail, [Buffer.from('y')]);
    };
    await Promise.all(Array.from({ length: 50 }, (_, index) => loop(index + 2)));
    // 450 appends by 50 callers: each group holds one of each.
    expect(disk.counts.sync - before).toBe(10);
    await log.close();
  });

  test('a group ends at 1 MiB, and the rest goes into the next', async () => {
    const disk = newDisk();
    const log = await openOn(disk, { segmentBytes: 16 << 20 });
    const before = disk.counts.write;
    const appends = Array.from({ length: 10 }, (_, index) =>
      log.append(index + 1, 0, [Buffer.alloc(400 << 10, 7)]),
    );
    await Promise.all(appends);
    expect(disk.counts.write - before).toBeGreaterThanOrEqual(5);
    await log.close();
  });
});

describe('segments', () => {
  test('an empty log is small, and is preallocated only as it fills', async () => {
    const disk = newDisk();
    const log = await openOn(disk, { segmentBytes: 64 << 20 });
    await log.append(1, 0, [Buffer.from('a')]);
    expect(log.retention()).toMatchObject({ segments: 1, sizeBytes: 4 << 20 });
    expect(disk.paths()).toEqual([segmentPath(DIRECTORY, 1)]);
    await log.close();
  });

  test('full segments are sealed, and opening reads their footers only', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 100);
    const expected = await readAll(log, 1);
    await log.close();
    const old = disk.paths().slice(0, -1);
    expect(old.length).toBeGreaterThan(6);
    // An old entry is not verified until it is read.
    disk.flipBit(segmentPath(DIRECTORY, 3), DATA_START + 5000);
    const again = await openOn(disk);
    expect(again.tail(1)).toBe(100);
    await expect(readAll(again, 1)).rejects.toThrow(/000000000003\.segment is damaged at offset \d+/);
    await again.close();
    disk.flipBit(segmentPath(DIRECTORY, 3), DATA_START + 5000);
    const repaired = await openOn(disk);
    expect(await readAll(repaired, 1)).toEqual(expected);
    await repaired.close();
  });

  test('a segment without its footer is scanned and gets a new one', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 40);
    await fill(log, 2, 10);
    const expected = [await readAll(log, 1), await readAll(log, 2)];
    await log.close();
    const path = segmentPath(DIRECTORY, 2);
    const whole = disk.contents(path);
    disk.cut(path, whole.length - 10);
    const again = await openOn(disk);
    expect([await readAll(again, 1), await readAll(again, 2)]).toEqual(expected);
    await again.close();
    expect(disk.contents(path).equals(whole)).toBe(true);
  });

  test('damaged seek points of a footer are rebuilt from the entries', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 3, 2);
    await log.drop(3);
    await fill(log, 1, 40);
    const expected = await readAll(log, 1);
    await log.close();
    const path = segmentPath(DIRECTORY, 1);
    // The trailer has 56 bytes, the points stand before it.
    disk.flipBit(path, disk.contents(path).length - 60);
    const again = await openOn(disk);
    expect(await readAll(again, 1)).toEqual(expected);
    await again.close();
    // Unless the entries are damaged as well.
    disk.flipBit(path, DATA_START + 5000);
    const last = await openOn(disk);
    await expect(readAll(last, 1)).rejects.toThrow(/000000000001\.segment is damaged at offset \d+/);
    await last.close();
  });

  test('damaged rows of a footer are rebuilt', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 40);
    const expected = await readAll(log, 1);
    await log.close();
    const path = segmentPath(DIRECTORY, 2);
    const bytes = disk.contents(path);
    disk.flipBit(path, bytes.readUInt32BE(bytes.length - 16));
    const again = await openOn(disk);
    expect(await readAll(again, 1)).toEqual(expected);
    await again.close();
  });
});

describe('damage', () => {
  async function filled(entries: number): Promise<SimulatedDisk> {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, entries);
    // As after a crash: no last group marks the log as closed.
    disk.processCrash();
    return disk;
  }

  test('a torn last group is dropped, and its space is zeroed before reuse', async () => {
    const disk = await filled(3);
    const path = segmentPath(DIRECTORY, 1);
    const [, , third = 0] = groupOffsets(disk, 1);
    disk.flipBit(path, third + 500);
    const log = await openOn(disk);
    expect(log.tail(1)).toBe(2);
    expect(
      disk
        .contents(path)
        .subarray(third)
        .every((byte) => byte === 0),
    ).toBe(true);
    expect(await log.append(1, 2, [Buffer.from('new')])).toBe(3);
    await log.close();
    const again = await openOn(disk);
    expect((await readAll(again, 1)).at(-1)).toBe('new');
    await again.close();
  });

  test.each([
    ['its header', 10],
    ['its body', 300],
    ['its last byte', 1044],
  ])('a group that is damaged in %s is not dropped when one follows', async (_, place) => {
    const disk = await filled(4);
    const offset = groupOffsets(disk, 1)[2] ?? 0;
    disk.flipBit(segmentPath(DIRECTORY, 1), offset + place);
    await expect(openOn(disk)).rejects.toThrow(
      `log segment 000000000001.segment is damaged at offset ${offset}: a later group`,
    );
    await expect(openOn(disk), 'and nothing was changed').rejects.toThrow(LogDamagedError);
  });

  test('a group that was overwritten with zeros is noticed when one follows', async () => {
    const disk = await filled(5);
    const offset = groupOffsets(disk, 1)[1] ?? 0;
    disk.overwrite(segmentPath(DIRECTORY, 1), offset, Buffer.alloc(2000));
    await expect(openOn(disk)).rejects.toThrow(`damaged at offset ${offset}`);
  });

  test('a frame of another partition whose length leads beyond the last group is damage', async () => {
    const disk = newDisk();
    const log = await openOn(disk, { tailCacheBytes: 0 });
    for (const partition of [1, 2, 1]) await log.append(partition, log.tail(partition), [Buffer.from('a')]);
    // 256 bytes longer. Readers pass over the frames of others by their lengths, unchecked.
    const foreign = (groupOffsets(disk, 1)[1] ?? 0) + GROUP_HEADER_BYTES;
    disk.flipBit(segmentPath(DIRECTORY, 1), foreign + 6);
    const read = log.read(1, 1, 1000);
    await expect(read, 'a RangeError would say that it is trimmed').rejects.toThrow(LogDamagedError);
    await expect(read).rejects.toThrow(`damaged at offset ${foreign}`);
    await log.close();
  });

  test('damage in the last group of a cleanly closed log is not taken for a torn write', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 3);
    await log.close();
    const offset = groupOffsets(disk, 1)[2] ?? 0;
    disk.flipBit(segmentPath(DIRECTORY, 1), offset + 500);
    await expect(openOn(disk)).rejects.toThrow(`damaged at offset ${offset}`);
  });

  test('a payload that looks like a group is not taken for one', async () => {
    const disk = await filled(3);
    const groups = groupOffsets(disk, 1);
    const image = disk.contents(segmentPath(DIRECTORY, 1)).subarray(groups[1], groups[2]);
    const other = newDisk({ seed: 2 });
    const log = await openOn(other);
    await log.append(1, 0, [Buffer.from('a')]);
    await log.append(1, 1, [Buffer.concat([Buffer.alloc(100), image, image])]);
    other.processCrash();
    other.flipBit(segmentPath(DIRECTORY, 1), (groupOffsets(other, 1)[1] ?? 0) + 60);
    const again = await openOn(other);
    expect(again.tail(1)).toBe(1);
    await again.close();
  });

  test.each([1, 3, 6])('a log without segment %i of 7 is refused', async (number) => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 75);
    expect(log.retention().segments).toBe(7);
    await log.close();
    disk.lose(segmentPath(DIRECTORY, number));
    await expect(openOn(disk)).rejects.toThrow(
      `00000000000${number}.segment is damaged at offset 0: it is missing`,
    );
  });

  test('a log without its newest segment, or the first group of it, is refused', async () => {
    for (const harm of ['lose', 'zero'] as const) {
      const disk = newDisk();
      const log = await openOn(disk);
      await fill(log, 1, 75);
      await log.close();
      const path = segmentPath(DIRECTORY, 7);
      if (harm === 'lose') disk.lose(path);
      else disk.overwrite(path, DATA_START, Buffer.alloc(disk.contents(path).length - DATA_START));
      await expect(openOn(disk)).rejects.toThrow(/000000000007\.segment is damaged/);
    }
  });

  test('an open that is refused for the first group of the newest segment leaves it intact', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    while (log.retention().segments === 1) await fill(log, 1, 1);
    const acknowledged = await readAll(log, 1);
    // The footer of the first segment proves that this group was durable.
    await vi.waitUntil(() => disk.contents(segmentPath(DIRECTORY, 1)).includes('ORRERYFT'));
    disk.processCrash();
    disk.flipBit(segmentPath(DIRECTORY, 2), DATA_START + 500);
    await expect(openOn(disk)).rejects.toThrow('its first group is gone');
    disk.flipBit(segmentPath(DIRECTORY, 2), DATA_START + 500);
    const repaired = await openOn(disk);
    expect(await readAll(repaired, 1)).toEqual(acknowledged);
    await repaired.close();
  });

  test('a segment that was cut short at a group is noticed', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 40);
    await log.close();
    const offset = groupOffsets(disk, 2)[5] ?? 0;
    disk.cut(segmentPath(DIRECTORY, 2), offset);
    await expect(openOn(disk)).rejects.toThrow(`000000000002.segment is damaged at offset ${offset}`);
  });

  test('a segment of another log, or under the wrong name, is not read', async () => {
    const [disk, other] = [newDisk(), newDisk({ seed: 2 })];
    for (const one of [disk, other]) {
      const log = await openOn(one);
      await fill(log, 1, 40);
      await log.close();
    }
    const foreign = other.contents(segmentPath(DIRECTORY, 2));
    const own = disk.contents(segmentPath(DIRECTORY, 1));
    const path = segmentPath(DIRECTORY, 2);
    disk.overwrite(path, 0, foreign);
    await expect(openOn(disk)).rejects.toThrow('it belongs to another log');
    disk.overwrite(path, 0, own);
    await expect(openOn(disk)).rejects.toThrow('it says that it is segment 1');
  });

  test('a damaged header is reported as damage, and a newer format as a version error', async () => {
    const disk = await filled(3);
    const path = segmentPath(DIRECTORY, 1);
    disk.flipBit(path, 20);
    await expect(openOn(disk)).rejects.toThrow('000000000001.segment is damaged at offset 0');
    disk.flipBit(path, 20);
    const header = disk.contents(path);
    const parts = { number: 1, mark: header.subarray(22, 30), logId: header.subarray(30, 46) };
    disk.overwrite(path, 0, encodeSegmentHeader({ ...parts, format: 3 }));
    const attempt = openOn(disk);
    await expect(attempt).rejects.toBeInstanceOf(LogVersionError);
    await expect(attempt).rejects.toMatchObject({ found: 3, supported: 2 });
    disk.overwrite(path, 0, encodeSegmentHeader(parts));
    const log = await openOn(disk);
    expect(log.tail(1)).toBe(3);
    await log.close();
  });
});

describe('trimming', () => {
  test('a segment is deleted exactly when all its entries are trimmed', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 5);
    await fill(log, 2, 60);
    const segments = (): number => disk.paths().filter((path) => path.endsWith('.segment')).length;
    expect(log.retention().segments).toBeGreaterThan(2);
    await log.trim(2, 60);
    // Partition 1 stands in the first segment, 2 alone in all others but the newest.
    expect(log.retention()).toMatchObject({ segments: 2 });
    await log.trim(1, 5);
    expect(log.retention()).toMatchObject({ segments: 1 });
    expect([log.head(1), log.tail(1), log.head(2), log.tail(2)]).toEqual([6, 5, 61, 60]);
    await log.close();
    expect(segments()).toBe(1);
    const again = await openOn(disk);
    expect([again.head(1), again.tail(1), again.head(2), again.tail(2)]).toEqual([6, 5, 61, 60]);
    expect(await again.append(1, 5, [Buffer.from('next')])).toBe(6);
    expect(await readAll(again, 1)).toEqual(['next']);
    await again.close();
  });

  test('a dropped partition retains no segment', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 5);
    await fill(log, 2, 60);
    await log.trim(2, 60);
    await log.drop(1);
    expect(log.retention().segments).toBe(1);
    await fill(log, 2, 40);
    await log.close();
    const again = await openOn(disk);
    expect(again.partitions()).toEqual([2]);
    await again.close();
  });

  test('a segment that could not be deleted is deleted on the next open', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 60);
    disk.failNext({ operation: 'remove', code: 'EACCES', path: /000000000002\.segment$/ });
    await log.trim(1, 60);
    await log.close();
    expect(disk.paths()).toContain(segmentPath(DIRECTORY, 2));
    const again = await openOn(disk);
    expect(disk.paths()).toHaveLength(1);
    expect(again.head(1)).toBe(61);
    await again.close();
  });

  test('a read that races with a trim gets valid entries or a RangeError', async () => {
    const disk = newDisk({ latency: { readMs: [1, 1] } });
    const log = await openOn(disk);
    await fill(log, 1, 60);
    const read = log.read(1, 1, 50_000);
    await log.trim(1, 60);
    const outcome = await read.then(
      (entries) => entries.map((entry) => Buffer.from(entry).toString('latin1', 0, 4)),
      (error: unknown) => error,
    );
    if (!(outcome instanceof RangeError)) {
      expect(outcome).toEqual(
        Array.from({ length: (outcome as string[]).length }, (_, i) => `1/${i + 1};`.slice(0, 4)),
      );
    }
    await log.close();
  });
});

describe('crashes', () => {
  test.each(Array.from({ length: 12 }, (_, seed) => seed))(
    'an unsynced entry of a killed process is durable once it was read (seed %i)',
    async (seed) => {
      const disk = newDisk({ seed, latency: { syncMs: [3, 3] } });
      const log = await openOn(disk);
      await log.append(1, 0, [Buffer.from('a')]);
      void log.append(1, 1, [Buffer.from('b')]);
      await sleep(runtime, 1);
      disk.processCrash();
      const next = await openOn(disk);
      const shown = await readAll(next, 1);
      expect(shown).toEqual(['a', 'b']);
      disk.powerLoss();
      const last = await openOn(disk);
      expect(await readAll(last, 1)).toEqual(shown);
      await last.close();
    },
  );

  test.each(Array.from({ length: 12 }, (_, seed) => seed))(
    'an unsynced rename of a killed process is durable once it is used (seed %i)',
    async (seed) => {
      const disk = newDisk({ seed, latency: { syncMs: [3, 3] } });
      void openOn(disk);
      while (disk.counts.rename === 0) await sleep(runtime, 1);
      disk.processCrash();
      const log = await openOn(disk);
      await log.append(1, 0, [Buffer.from('a')]);
      disk.powerLoss();
      const again = await openOn(disk);
      expect(await readAll(again, 1)).toEqual(['a']);
      await again.close();
    },
  );

  test('a footer that is torn in the middle is not taken for whole', async () => {
    for (let seed = 0; seed < 10; seed++) {
      const disk = newDisk({ seed, latency: { syncMs: [5, 5] } });
      const log = await openOn(disk, { segmentBytes: 100_000 });
      // So many partitions, and so often, that the footer takes several pages.
      const append = (): Promise<unknown> =>
        Promise.all(
          Array.from({ length: 60 }, (_, index) =>
            log.append(index + 1, log.tail(index + 1), [Buffer.alloc(60, 7)]),
          ),
        );
      while (log.retention().segments === 1) await append();
      const tail = log.tail(1);
      // Sleeps into the first or the second sync of the footer.
      await sleep(runtime, seed % 2 === 0 ? 3 : 8);
      disk.powerLoss();
      const again = await openOn(disk, { segmentBytes: 100_000 });
      for (let partition = 1; partition <= 60; partition++) {
        expect(await readAll(again, partition)).toHaveLength(again.tail(partition));
      }
      expect(again.tail(1)).toBeGreaterThanOrEqual(tail);
      await again.close();
    }
  });

  test('a half-created segment does not block the next open', async () => {
    const disk = newDisk({ latency: { syncMs: [2, 2] } });
    void openOn(disk);
    while (disk.paths().length === 0) await sleep(runtime, 1);
    expect(disk.paths()).toEqual([`${segmentPath(DIRECTORY, 1)}.new`]);
    disk.processCrash();
    const log = await openOn(disk);
    await fill(log, 1, 30);
    await log.close();
  });
});

describe('a scrub', () => {
  test('finds bit rot in each segment before any read, and the log stays usable', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 60);
    expect(await log.scrub()).toEqual([]);
    for (const segment of [1, 3]) disk.flipBit(segmentPath(DIRECTORY, segment), DATA_START + 5000);
    disk.failNext({ operation: 'read', code: 'EIO', path: /000000000002\.segment/ });
    const found = await log.scrub();
    expect(found.map(({ message }) => message)).toEqual([
      expect.stringMatching(/000000000001\.segment is damaged at offset \d+/),
      expect.stringMatching(/000000000002\.segment cannot be read: .*EIO/),
      expect.stringMatching(/000000000003\.segment is damaged at offset \d+/),
    ]);
    await fill(log, 1, 1);
    await log.close();
  });

  test('finds a damaged header, which would prevent the next open', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 30);
    disk.flipBit(segmentPath(DIRECTORY, 1), 25);
    const finding = 'log segment 000000000001.segment is damaged at offset 0: its header does not check out';
    expect((await log.scrub()).map(({ message }) => message)).toEqual([`${finding} (in ${DIRECTORY})`]);
    await log.close();
    await expect(openOn(disk)).rejects.toThrow(finding);
  });

  test('ignores a segment that is deleted meanwhile, and stops when the log closes', async () => {
    const disk = newDisk({ latency: { readMs: [2, 2] } });
    const log = await openOn(disk);
    await fill(log, 1, 60);
    const scrub = log.scrub();
    await log.trim(1, 60);
    expect(await scrub).toEqual([]);
    await fill(log, 1, 60);
    const cut = log.scrub();
    await log.close();
    const { read } = disk.counts;
    expect(await cut).toEqual([]);
    await sleep(runtime, 50);
    expect(disk.counts.read, 'nothing is read of a closed log').toBe(read);
  });
});

describe('the disk fails', () => {
  test('no room for the next segment: appends go on while the active one has room', async () => {
    const disk = newDisk();
    const log = await openOn(disk, { segmentBytes: 40_000 });
    disk.capacityBytes = 40_000;
    await fill(log, 1, 25);
    const failing = fill(log, 1, 25);
    await expect(failing).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(await log.failed).toMatchObject({ code: 'ENOSPC' });
    const acknowledged = log.tail(1);
    expect(acknowledged).toBeGreaterThanOrEqual(30);
    await log.close();
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    const again = await openOn(disk);
    expect(again.tail(1)).toBe(acknowledged);
    await fill(again, 1, 25);
    await again.close();
  });

  test('appends go on if disk space is freed before the active segment fills', async () => {
    const disk = newDisk();
    const log = await openOn(disk, { segmentBytes: 40_000 });
    disk.capacityBytes = 40_000;
    await fill(log, 1, 30);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await fill(log, 1, 30);
    expect(log.tail(1)).toBe(60);
    await log.close();
  });

  test('a failed read fails only its caller', async () => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 40);
    disk.failNext({ operation: 'read', code: 'EIO', path: /segment$/ });
    await expect(log.read(1, 1, 100)).rejects.toMatchObject({ code: 'EIO' });
    expect(await log.read(1, 1, 100)).toHaveLength(1);
    await fill(log, 1, 1);
    await log.close();
  });

  test('a footer that cannot be synced fails the whole log', async () => {
    const disk = newDisk({ latency: { syncMs: [1, 1] } });
    const log = await openOn(disk);
    disk.failNext({ operation: 'truncate', code: 'EIO' });
    const atFailure = log.failed.then(() => log.tail(1));
    await expect(fill(log, 1, 60)).rejects.toMatchObject({ code: 'EIO' });
    const acknowledged = await atFailure;
    await sleep(runtime, 10);
    expect(log.tail(1), 'not even what was under way').toBe(acknowledged);
    await log.close();
    disk.powerLoss();
    const again = await openOn(disk);
    expect(again.tail(1)).toBeGreaterThanOrEqual(acknowledged);
    await again.close();
  });
});

test.each([0, 1, 2])(
  'a group whose sync failed is written again, also after %i more failures',
  async (more) => {
    const disk = newDisk();
    const log = await openOn(disk);
    await fill(log, 1, 3);
    disk.failNext({ operation: 'sync', code: 'EIO' });
    await expect(fill(log, 1, 1)).rejects.toMatchObject({ code: 'EIO' });
    // The machine stays up, so the data is readable from the page cache, although it is not durable.
    disk.processCrash();
    for (let left = more; left > 0; left--) {
      disk.failNext({ operation: 'sync', code: 'EIO' });
      await expect(openOn(disk)).rejects.toMatchObject({ code: 'EIO' });
      disk.processCrash();
    }
    const second = await openOn(disk);
    expect(second.tail(1)).toBe(4);
    await fill(second, 1, 2);
    disk.powerLoss();
    const third = await openOn(disk);
    expect(await readAll(third, 1)).toHaveLength(6);
    await third.close();
  },
);

test('closing a failed log waits for the group write in flight', async () => {
  const disk = newDisk({ latency: { writeMs: [1, 1], syncMs: [5, 5] } });
  const mounted = disk.mount(runtime);
  const underWay = new Set<string>();
  const closedUnder: string[] = [];
  const watched: Disk = {
    ...bound(mounted),
    open: async (path, mode) => {
      const file = await mounted.open(path, mode);
      return {
        ...bound(file),
        writeDurably: async (position, bytes) => {
          underWay.add(path);
          await file.writeDurably(position, bytes).finally(() => underWay.delete(path));
        },
        close: () => {
          if (underWay.has(path)) closedUnder.push(path);
          return file.close();
        },
      };
    },
  };
  const log = await openFileLog({ disk: watched, directory: DIRECTORY, runtime, segmentBytes: 16_384 });
  disk.failNext({ operation: 'truncate', code: 'EIO' });
  fill(log, 1, 60).catch(() => undefined);
  await log.failed;
  expect(underWay.size, 'the footer failed beside a group').toBe(1);
  await log.close();
  expect(closedUnder).toEqual([]);
});

test('a read that is under way when the log is closed leaves no file open', async () => {
  const disk = newDisk({ latency: { readMs: [2, 2] } });
  const log = await openOn(disk);
  await fill(log, 1, 200);
  const read = log.read(1, 1, 1 << 20);
  await log.close();
  expect(await read).toHaveLength(200);
  // The lock counts as opened, and never as closed.
  await sleep(runtime, 100);
  expect(disk.counts.open - disk.counts.close).toBe(1);
});

/** A plain object with the bound methods of `whole`, whatever its class. */
function bound<T extends object>(whole: T): T {
  const copy: Record<string, unknown> = {};
  for (const name of Object.getOwnPropertyNames(Object.getPrototypeOf(whole))) {
    const member: unknown = Reflect.get(whole, name);
    if (typeof member === 'function') copy[name] = member.bind(whole);
  }
  return copy as T;
}

test('a log cannot be opened twice at once', async () => {
  const disk = newDisk();
  const log = await openOn(disk);
  await expect(openOn(disk)).rejects.toBeInstanceOf(LogLockedError);
  await log.close();
  await (await openOn(disk)).close();
  disk.failNext({ operation: 'read', code: 'EIO' });
  await expect(openOn(disk)).rejects.toMatchObject({ code: 'EIO' });
  await (await openOn(disk)).close();
});

test('the tail is read from memory, old entries from disk', async () => {
  const disk = newDisk();
  const log = await openOn(disk, { segmentBytes: 1 << 20, tailCacheBytes: 40_000 });
  await fill(log, 1, 200);
  const before = disk.counts.read;
  expect(await log.read(1, 190, 1 << 20)).toHaveLength(11);
  expect(disk.counts.read).toBe(before);
  expect(await log.read(1, 2, 1)).toHaveLength(1);
  expect(disk.counts.read).toBe(before + 1);
  await log.close();
});

test('entries read from the tail cache stay intact while much more is written', async () => {
  const log = await openOn(newDisk(), { segmentBytes: 1 << 20, tailCacheBytes: 40_000 });
  const given: Uint8Array[] = [];
  for (let round = 0; round < 20; round++) {
    await fill(log, 1, 15);
    given.push(...(await log.read(1, given.length + 1, 1 << 20)));
  }
  expect(given).toHaveLength(300);
  expect(given).toEqual(await log.read(1, 1, 1 << 20));
  await log.close();
});

test.each([1_000, 12_000])(
  'scattered entries of %i bytes are read from the disk in a few rounds',
  async (bytes) => {
    const log = await openOn(newDisk({ latency: { readMs: [2, 2] } }), { segmentBytes: 8 << 20 });
    const entries = Array.from({ length: 40 }, (_, n) => Buffer.alloc(bytes + n, n));
    for (const [lsn, entry] of entries.entries())
      await Promise.all([log.append(1, lsn, [entry]), log.append(2, lsn, [Buffer.alloc(50_000)])]);
    const { read } = SegmentFiles.prototype;
    let [running, rounds] = [0, 0];
    const spy = vi.spyOn(SegmentFiles.prototype, 'read').mockImplementation(function (...all) {
      if (running++ === 0) rounds++;
      return read.apply(this, all).finally(() => running--);
    });
    const found = await log.read(1, 1, 1 << 20).finally(() => spy.mockRestore());
    expect(found.length).toBe(entries.length);
    expect(Buffer.concat(found).equals(Buffer.concat(entries))).toBe(true);
    expect(rounds).toBeLessThan(5);
    await log.close();
  },
);
