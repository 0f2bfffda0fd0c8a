import { expect, test } from 'vitest';
import { SimulatedDisk } from '../../../test/simulation/environment/simulated-disk.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { openFileLog, replaceFileLog } from '../file-log.ts';
import { LogSurvey } from './survey.ts';

const runtime = createNodeRuntime();
const FIRST = 'log/000000000001.segment';
const optionsOn = (disk: SimulatedDisk) => ({
  runtime,
  disk: disk.mount(runtime),
  directory: 'log',
  segmentBytes: 8 << 10,
  confirmAfterMs: 60_000,
});

/** Partition 2 gets five entries, and then partition 3 one. */
async function written(closes: boolean) {
  const disk = new SimulatedDisk({ random: () => 0.5 });
  const log = await openFileLog(optionsOn(disk));
  for (let lsn = 1; lsn <= 5; lsn++) await log.append(2, lsn - 1, [Buffer.from(`entry ${lsn}`)]);
  await log.append(3, 0, [Buffer.from('other')]);
  const left = closes ? disk : disk.copy();
  await log.close();
  return left;
}

async function readable(survey: LogSurvey, partition: number) {
  const lsns = Array.from({ length: survey.tail(partition) }, (_, at) => at + 1);
  const reads = lsns.map((lsn) => survey.read(partition, lsn, 1).then(String, () => 'lost'));
  return Promise.all(reads);
}

test('after any flipped bit, a confirmed log shows its true tails, and loses at most one entry', async () => {
  const sound = await written(true);
  const end = sound.contents(FIRST).indexOf('other') + 5;
  const header = Array.from({ length: 50 }, (_, at) => at);
  for (const offset of [...header, ...Array.from({ length: end - 4096 }, (_, at) => 4096 + at)]) {
    const disk = sound.copy();
    disk.flipBit(FIRST, offset, offset % 8);
    const survey = await LogSurvey.of(disk.mount(runtime), 'log');
    expect([survey.doubt, survey.tail(2), survey.tail(3)], `offset ${offset}`).toEqual([undefined, 5, 1]);
    const entries = [...(await readable(survey, 2)), ...(await readable(survey, 3))];
    expect(entries.filter((entry) => !/^(entry \d|other)$/.test(entry)).length).toBeLessThan(2);
  }
});

test('a hole that no confirmation follows leaves a doubt', async () => {
  const disk = await written(false);
  disk.flipBit(FIRST, disk.contents(FIRST).indexOf('entry 5'));
  const survey = await LogSurvey.of(disk.mount(runtime), 'log');
  expect([survey.tail(2), survey.doubt]).toEqual([4, expect.stringContaining(`${FIRST} is unreadable`)]);
});

test('a replacement that fails at any step leaves the old log, or the new one beside the old files', async () => {
  const sound = await written(true);
  const outcomes = new Set<string>();
  for (const operation of ['rename', 'sync-directory', 'remove'] as const) {
    for (let skip = 0; skip < 12; skip++) {
      const disk = sound.copy();
      disk.failNext({ operation, code: 'EIO', skip });
      const fill = async (log) => void (await log.append(7, 0, [Buffer.from('new')]));
      await replaceFileLog(optionsOn(disk), fill).catch(() => undefined);
      disk.mend();
      disk.powerLoss();
      const log = await openFileLog(optionsOn(disk));
      outcomes.add(`${log.partitions()} ${disk.paths().includes(`${FIRST}.1.damaged`)}`);
      await log.close();
    }
  }
  expect([...outcomes].sort()).toEqual(['2,3 false', '7 true']);
});
