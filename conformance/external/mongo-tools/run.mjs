// Runs mongosh, pymongo, mongodump, mongorestore, mongostat and mongotop from PATH against a fresh server.
// Needs: `mongosh`, `mongodump`, `mongorestore`, `mongostat`, `mongotop`, and Python with `pymongo`.
import { deepStrictEqual, match } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startOrrery } from '../../harness/mongo-servers.mjs';
import { pythonWith } from '../../harness/python.mjs';
import { quit, requireProgram } from '../../harness/requirements.mjs';

const SHELL_SCRIPT = `
db = db.getSiblingDB('shop');
db.createCollection('items', { validator: { $jsonSchema: { required: ['n'] } } });
const item = (n) => ({ n, price: NumberDecimal('1.50'), at: new Date(n) });
db.items.insertMany(Array.from({ length: 300 }, (_, n) => item(n)));
db.items.createIndex({ n: 1 }, { unique: true });
db.items.createIndex({ title: 'text' });
db.items.createIndex({ place: '2dsphere' });
db.createView('cheap', 'items', [{ $match: { n: { $lt: 5 } } }], { collation: { locale: 'en' } });
const { stage } = db.items.find({ n: 1 }).explain().queryPlanner.winningPlan.inputStage;
print(db.version(), stage, db.items.stats().count, db.stats().objects, rs.status().set, db.currentOp().ok);
`;

const PYTHON_SCRIPT = `
import sys, pymongo
client = pymongo.MongoClient(sys.argv[1], compressors='zlib')
items = client.shop['items']
with items.watch() as stream, client.start_session() as session:
    session.with_transaction(lambda s: items.update_one({'n': 1}, {'$set': {'whole': 2.0}}, session=s))
    event = stream.next()
items.bulk_write([pymongo.InsertOne({'n': 2 ** 60}), pymongo.DeleteOne({'n': 0})])
total = items.aggregate([{'$group': {'_id': None, 'sum': {'$sum': '$price'}}}]).next()['sum']
updated = event['updateDescription']['updatedFields']
print(updated, len(list(items.find())), total, client.list_database_names())
`;

requireProgram('mongosh', 'npm install --global mongosh@2.12.0');
for (const tool of ['mongodump', 'mongorestore', 'mongostat', 'mongotop'])
  requireProgram(tool, 'conda-forge has it in the package mongo-tools');
const python = pythonWith('pymongo', 'python3-pymongo');

// Without this configuration, mongosh sends telemetry and looks for updates.
const home = mkdtempSync(join(tmpdir(), 'orrery-mongo-tools-'));
process.on('exit', () => rmSync(home, { recursive: true }));
mkdirSync(join(home, '.mongodb/mongosh'), { recursive: true });
const offline = { enableTelemetry: false, telemetryEndpoint: '', updateURL: '', snippetIndexSourceURLs: '' };
writeFileSync(join(home, '.mongodb/mongosh/config'), JSON.stringify(offline));

function run(program, ...args) {
  const env = program === 'mongosh' ? { ...process.env, HOME: home } : process.env;
  const { error, status, stdout, stderr } = spawnSync(program, args, {
    env,
    encoding: 'utf8',
    timeout: 170_000,
  });
  if (status !== 0) quit(`${program} failed: ${error ?? stderr + stdout}`);
  return stdout.trim();
}

async function contentsOf(db) {
  const contents = {};
  for (const { name, type, options } of await db.listCollections().toArray()) {
    const collection = db.collection(name);
    const indexes = type === 'view' ? [] : await collection.indexes();
    // A time series does not keep the order of fields.
    const documents = await collection.find({}, { sort: { n: 1 }, raw: type !== 'timeseries' }).toArray();
    contents[name] = [documents, Object.fromEntries(indexes.map((index) => [index.name, index])), options];
  }
  return contents;
}

async function addSpecialCollections(db) {
  for (const [name, options] of Object.entries({
    capped: { capped: true, size: 4096, max: 2 },
    series: { timeseries: { timeField: 'at', metaField: 'tag' }, expireAfterSeconds: 3600 },
    clustered: { clusteredIndex: { key: { _id: 1 }, unique: true, name: 'main' }, expireAfterSeconds: 3600 },
  })) {
    const collection = await db.createCollection(name, options);
    await collection.insertMany([1, 2, 3].map((n) => ({ n, tag: 'a', at: new Date() })));
  }
}

const client = await startOrrery();
const uri = client.uri.replace(/\?.*/, '?replicaSet=globaldb');
const shell = run('mongosh', '--quiet', uri, '--eval', SHELL_SCRIPT, '--eval', 'show dbs');
match(shell, /^7.0.0 IXSCAN 300 300 globaldb 1\s+shop/);
deepStrictEqual(run(python, '-c', PYTHON_SCRIPT, uri), "{'whole': 2.0} 300 448.50 ['shop']");
await addSpecialCollections(client.db('shop'));
const archive = `--archive=${join(home, 'dump')}`;
run('mongodump', '--uri', uri, archive);
run('mongorestore', '--uri', uri, archive, '--drop', '--nsFrom=shop.*', '--nsTo=copy.*');
deepStrictEqual(await contentsOf(client.db('copy')), await contentsOf(client.db('shop')));
match(run('mongostat', '--uri', client.uri, '--rowcount=1'), /insert query update/);
match(run('mongotop', '--uri', client.uri, '--rowcount=1', '--json'), /shop\.items/);
console.log('mongosh, pymongo and the database tools work.');
process.exit(0);
