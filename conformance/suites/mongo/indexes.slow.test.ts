import { BSON } from 'mongodb';
import { expect, test } from 'vitest';
import RECORDED from '../../../test/integration/api/mongo/index-work.json' with { type: 'json' };
import { answerOf, COMMANDS, DOCUMENTS, INDEXES } from '../../../test/kit/mongo-index-cases.mjs';
import { mongoClients } from '../../harness/mongo.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions=A', '--workers=2'] });
const mongo = mongoClients();

test('indexes over both shards of --workers answer as mongod does', { timeout: 180_000 }, async () => {
  const db = mongo(server.apis.mongo).db('work');
  const run = async (command) =>
    BSON.EJSON.serialize(await db.command(BSON.EJSON.deserialize(command, { relaxed: false })));
  await run({ customAction: 'CreateCollection', collection: 'c', shardKey: 'e', offerThroughput: 40_000 });
  await run({ createIndexes: 'c', indexes: INDEXES });
  await run({ insert: 'c', documents: DOCUMENTS, ordered: false });
  const shards = await (await fetch(`${server.management}/shards`)).json();
  expect(shards[1].ranges['work/c'].length).toBeGreaterThan(1);
  for (const [name, given] of Object.entries(COMMANDS)) {
    if (given.sort?.$natural) continue;
    const command = { ...given, ...(given.find && { batchSize: 10_000 }) };
    const { keys, documents, ...answer } = RECORDED[name];
    const { executionStats } = await run({ explain: command, verbosity: 'executionStats' });
    expect.soft(answerOf(command, await run(command)), name).toEqual(answer);
    expect.soft(executionStats.totalKeysExamined, name).toBeLessThanOrEqual(2 * keys + 20);
    expect.soft(executionStats.totalDocsExamined, name).toBeLessThanOrEqual(2 * documents + 20);
  }
});
