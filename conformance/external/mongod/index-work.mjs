// Records what mongod 7 answers and examines for the index cases:
// `node conformance/external/mongod/index-work.mjs`.
import { writeFileSync } from 'node:fs';
import { BSON } from 'mongodb';
import { answerOf, COMMANDS, DOCUMENTS, INDEXES } from '../../../test/kit/mongo-index-cases.mjs';
import { startMongod } from '../../harness/mongo-servers.mjs';

const RECORD = new URL('../../../test/integration/api/mongo/index-work.json', import.meta.url);

const db = (await startMongod()).db('work');
const run = async (command) =>
  BSON.EJSON.serialize(await db.command(BSON.EJSON.deserialize(command, { relaxed: false })));
await run({ createIndexes: 'c', indexes: INDEXES });
await run({ insert: 'c', documents: DOCUMENTS });
await run({ profile: 2 });
const record = {};
for (const [comment, command] of Object.entries(COMMANDS)) {
  const reply = await run({ ...command, ...(command.find && { batchSize: 10_000 }), comment });
  const profiled = await db.collection('system.profile').findOne({ 'command.comment': comment });
  record[comment] = {
    keys: profiled.keysExamined,
    documents: profiled.docsExamined,
    ...answerOf(command, reply),
  };
}
writeFileSync(RECORD, `${JSON.stringify(record, undefined, 2)}\n`);
process.exit(0);
