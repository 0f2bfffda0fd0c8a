import { expect, onTestFinished, test } from 'vitest';
import { unpack } from '../../../test/fixtures/recorded-data.ts';
import { JOB_COUNT, jobOf, QUERIES } from '../../fixtures/indexed-jobs.ts';
import { FaultClient } from '../../harness/fault-client.ts';
import { codeOf, mongoClients } from '../../harness/mongo.ts';
import { makeDataFolder, ServerProcess } from '../../harness/server-process.ts';

const connect = mongoClients();

async function startOn(fixture) {
  const data = await makeDataFolder();
  const recorded = unpack(new URL(`../../../test/fixtures/${fixture}`, import.meta.url), data);
  const server = await ServerProcess.start({ data });
  onTestFinished(async () => {
    await connect.closeAll();
    await server.dispose();
  });
  return { server, recorded };
}

/** Checks the answers. Returns, for each query, the keys or documents examined beyond twice its results. */
async function excessOfQueries(jobs, expected): Promise<number[]> {
  const excess = QUERIES.map(async ({ filter, sort, limit, answer }) => {
    const found = await jobs.find(filter, { sort, limit }).toArray();
    expect(found).toEqual(answer(expected).slice(0, limit));
    const { executionStats } = await jobs.find(filter, { sort, limit }).explain('executionStats');
    return Math.max(executionStats.totalKeysExamined, executionStats.totalDocsExamined) - 2 * found.length;
  });
  return Promise.all(excess);
}

test('the indexes of f91c152 are rebuilt online in both regions, and answer correctly meanwhile', async () => {
  const { server, recorded: listed } = await startOn('f91c152-indexes.json.br');
  const regions = server.regions.map(({ apis }) => connect(apis.mongo).db('app').collection('jobs'));
  const faults = new FaultClient(server.management);
  const expected = Array.from({ length: JOB_COUNT }, (_, n) => jobOf(n));

  // The rounds follow each other without a pause, from the start until one after the rebuild has ended.
  for (let round = 0, cheapRounds = 0; cheapRounds < 2; round++) {
    const jobs = regions[round % 2];
    const added = jobOf(JOB_COUNT + round);
    const head = QUERIES[0].answer(expected)[0];
    const [gone] = expected.splice(expected.indexOf(QUERIES[1].answer(expected)[0]), 1);
    const change = { state: 'done', tags: round < 3 ? ['t7'] : [] };
    await jobs.insertOne(added);
    await jobs.updateOne({ _id: head._id }, { $set: change });
    await jobs.deleteOne({ _id: gone._id });
    expected.push(added);
    Object.assign(head, change);
    expect(await codeOf(jobs.insertOne({ email: expected[round].email }))).toBe(11000);
    await faults.quiesce();
    const excess = await Promise.all(regions.map((one) => excessOfQueries(one, expected)));
    cheapRounds = Math.max(...excess.flat()) <= 20 ? cheapRounds + 1 : 0;
  }

  for (const jobs of regions) {
    expect(await jobs.indexes()).toEqual(listed);
    expect(await jobs.db.command({ validate: 'jobs' })).toMatchObject({ valid: true, nrecords: JOB_COUNT });
  }
}, 120_000);

test('the text and geospatial indexes of b77b74bc give its answers, until and after they narrow the search', async () => {
  const { server, recorded } = await startOn('b77b74bc-search.json.br');
  const regions = server.regions.map(({ apis }) => connect(apis.mongo).db('shop'));
  expect(recorded.filter(({ found }) => found.length > 0)).toHaveLength(5);
  for (let isNarrow = false; !isNarrow;) {
    isNarrow = true;
    for (const db of regions)
      for (const { command, readMax, found } of recorded) {
        const { executionStats } = await db.command({ explain: command });
        isNarrow &&= executionStats.totalDocsExamined <= readMax;
        expect(new Set((await db.command(command)).cursor.firstBatch)).toEqual(new Set(found));
      }
  }
}, 120_000);
