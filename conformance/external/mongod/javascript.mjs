// Records what mongod 7 answers to the commands that run JavaScript, one line for each:
// `node conformance/external/mongod/javascript.mjs`.
import { writeFileSync } from 'node:fs';
import { BSON, MongoServerError } from 'mongodb';
import { answerOf, COMMANDS } from '../../../test/kit/mongo-script-cases.mjs';
import { startMongod } from '../../harness/mongo-servers.mjs';

const RECORD = new URL('../../../test/integration/api/mongo/javascript-answers.txt', import.meta.url);

const db = (await startMongod()).db('mongo');
let record = '';
for (const command of COMMANDS) {
  const sent = BSON.EJSON.parse(JSON.stringify(command), { relaxed: false });
  const reply = await db.command(sent, { promoteValues: false, bsonRegExp: true }).catch((error) => {
    if (error instanceof MongoServerError) return { code: error.code };
    throw error;
  });
  record += `${JSON.stringify(answerOf(command, BSON.EJSON.serialize(reply, { relaxed: false })))}\n`;
}
writeFileSync(RECORD, record);
process.exit(0);
