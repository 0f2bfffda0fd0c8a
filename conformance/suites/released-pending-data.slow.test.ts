/** Directory format 4 and backup format 2: retry records, merge state, compacted segments, announced trims. */
import { readFileSync, rmSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { unpack } from '../../test/fixtures/recorded-data.ts';
import {
  clientsOf,
  hasAnnouncedTrim,
  observe,
  segmentFormats,
  sendRetryable,
  upsert,
} from '../fixtures/pending-writes.ts';
import { openAt } from '../fixtures/reopened.ts';
import { makeDataFolder, runCommand } from '../harness/server-process.ts';

const MINUTE_MS = 60_000;
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS;
const fixture = (kind: string) => new URL(`../../test/fixtures/2a84dbc7-${kind}.json.br`, import.meta.url);

/** Every region converges as the released build did, and the merged counters go on counting. */
async function expectWhole({ regions, quiesce }, answers) {
  await quiesce();
  // Upserts by a unique index are combined in the background.
  for (const region of regions)
    await vi.waitFor(async () => expect(await observe(region)).toEqual(answers), { timeout: 60_000 });

  for (const region of regions) await upsert(region, 'logged', 1_000);
  await quiesce();
  const { byId, byIndex } = await observe(regions[2]);
  expect([byId.at(-1).n, byIndex.at(-1).n]).toEqual([3_022, 3_022]);
}

/** Every region answers a retry with the first reply, and writes nothing. */
async function expectRetriesRecognized({ regions, quiesce }, { replies, answers }) {
  for (const region of regions)
    for (const [round, first] of replies.entries()) expect(await sendRetryable(region, round)).toEqual(first);
  await quiesce();
  expect((await observe(regions[0])).retried).toEqual(answers.retried);
}

test('a data directory of 2a84dbc7 merges its upserts and recognizes retries, with and without its stores', async () => {
  const data = await makeDataFolder();
  const recorded = unpack(fixture('data'), data);
  expect(readFileSync(`${data}/format`, 'utf8')).toBe('4\n');
  for (const region of ['One', 'Two']) expect(segmentFormats(data, region)).toContain(2);
  expect(hasAnnouncedTrim(data)).toBe(true);
  expect(recorded.answers.byIndex.map(({ n }) => n)).toEqual([22, 122, 22]);
  rmSync(`${data}/regions/Two/store`, { recursive: true });

  const account = await openAt(data, recorded.writtenMs + MINUTE_MS, clientsOf);
  await expectWhole(account, recorded.answers);
  await expectRetriesRecognized(account, recorded);
});

test('a data directory of 2a84dbc7 opens whole after its retry records and retentions have expired', async () => {
  const data = await makeDataFolder();
  const { writtenMs, answers } = unpack(fixture('data'), data);
  rmSync(`${data}/regions/One/store`, { recursive: true });
  await expectWhole(await openAt(data, writtenMs + YEAR_MS, clientsOf), answers);
});

test('a pruned backup of 2a84dbc7 restores its upserts and retry records', async () => {
  const [backup, data] = [await makeDataFolder(), await makeDataFolder()];
  const recorded = unpack(fixture('backup'), backup);
  const restore = (...flags) => runCommand(['restore', '--from', backup, '--data', data, ...flags]);
  const early = await restore('--at', new Date(recorded.writtenMs - MINUTE_MS).toISOString());
  expect(early).toMatchObject({ code: 1, stderr: expect.stringContaining('--keep has pruned') });
  // The fixture was taken while a region was cut off.
  const { code, stderr } = await restore('--allow-partial');
  expect(code, stderr).toBe(0);

  const account = await openAt(data, recorded.writtenMs + MINUTE_MS, clientsOf);
  await expectWhole(account, recorded.answers);
  await expectRetriesRecognized(account, recorded);
});
