// Moves data from mongod to Orrery through dumps, also of time series, and `mongoexport`'s CSV, and compares
// each document's bytes.
// Needs: `mongod` and MongoDB's database tools.
import { deepStrictEqual, ok } from 'node:assert';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { BSON, MongoClient } from 'mongodb';
import { start } from '../../../dist/cli/library.js';
import { startMongod } from '../../harness/mongo-servers.mjs';
import { makeDataFolder } from '../../harness/program.mjs';
import { requireProgram } from '../../harness/requirements.mjs';
import { randomMeasurements } from './measurements.mjs';

const LAUNCH = join(import.meta.dirname, '../../../dist/cli/launch.cjs');
const { values } = parseArgs({ options: { rounds: { type: 'string', default: '30' } } });
for (const tool of ['mongodump', 'mongorestore', 'mongoexport', 'mongoimport'])
  requireProgram(tool, 'conda-forge has it in the package mongo-tools');

const [mongod, server, cwd] = await Promise.all([
  startMongod(),
  start({ regions: ['West US'] }),
  makeDataFolder(),
]);
const orrery = await MongoClient.connect(server.apis.mongo);
const run = (program, ...argv) => promisify(execFile)(program, argv, { cwd });
const load = (...argv) => run(process.execPath, LAUNCH, 'import', ...argv, '--endpoint', server.endpoint);
const source = mongod.db('source');

/** A measurement's `_id` is not its first field in mongod, as it is in Orrery. */
function documentsIn(collection) {
  const idFirst = { $replaceWith: { $mergeObjects: [{ _id: '$_id' }, '$$ROOT'] } };
  return collection.aggregate([{ $sort: { _id: 1 } }, idFirst], { raw: true }).toArray();
}

async function compare(database, name) {
  const [found, wanted] = await Promise.all(
    [orrery.db(database), source].map((db) => documentsIn(db.collection(name))),
  );
  const shown = (bytes) =>
    BSON.EJSON.serialize(BSON.deserialize(bytes, { promoteValues: false }), { relaxed: false });
  deepStrictEqual(found.length, wanted.length);
  for (const [at, bytes] of found.entries()) {
    if (Buffer.compare(bytes, wanted[at]) === 0) continue;
    deepStrictEqual(shown(bytes), shown(wanted[at]));
    deepStrictEqual(bytes, wanted[at]);
  }
  console.log(`${database}.${name}: ${found.length} documents are equal.`);
}

const series = await source.createCollection('series', { timeseries: { timeField: 'at', metaField: 'tag' } });
await series.createIndex({ int: 1, at: -1 });
for (let seed = 1; seed <= Number(values.rounds); seed++) {
  const all = randomMeasurements(seed, 1100);
  // Only narrow measurements fill a bucket with enough of them for run-length encoding.
  const isKept = ([name], at) => seed % 3 === 0 || (at + seed) % 7 === 0 || name === 'at' || name === 'tag';
  const kept = all.map((one) => Object.fromEntries(Object.entries(one).filter(isKept)));
  await series.insertMany(kept, { ignoreUndefined: true });
}
const compressed = await source
  .collection('system.buckets.series')
  .countDocuments({ 'control.version': { $gt: 1 } });
ok(compressed > 0, 'mongod has compressed some buckets');
console.log(`mongod has compressed ${compressed} buckets.`);
await run('mongodump', '--uri', mongod.uri, '--db=source');
await run('mongodump', '--uri', mongod.uri, '--db=source', '--gzip', '--archive=archive');
await load('folder', 'dump');
await load('archive', 'archive');
await run('mongorestore', '--uri', server.apis.mongo, 'dump');
for (const database of ['folder', 'archive', 'source']) await compare(database, 'series');

const numbers = [5, 2n ** 40n, 2n ** 53n + 1n, -(2n ** 63n), 1.5];
await source.collection('plain').insertMany(numbers.map((n, _id) => ({ _id, n, at: new Date(_id) })));
const csv = ['--uri', mongod.uri, '--db=source', '--type=csv'];
await run('mongoexport', ...csv, '--collection=plain', '--fields=_id,n,at', '--out=plain.csv');
await run('mongoimport', ...csv, '--collection=csv', '--headerline', '--file=plain.csv');
await load('source/csv', 'plain.csv');
await compare('source', 'csv');
process.exit(0);
