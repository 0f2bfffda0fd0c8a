// Runs the MongoDB drivers' CRUD specification tests (unified format): results, errors and final contents.
// Expected command events are not compared, because they test the driver.
// Needs: `mongo/specjson.tgz`.
import { deepStrictEqual, ok } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BSON, MongoClient } from 'mongodb';
import { startOrrery } from '../../harness/mongo-servers.mjs';
import { requireData } from '../../harness/requirements.mjs';

/** The arguments that precede the options, in the order in which the driver's methods take them. */
const POSITIONAL = [
  'collection',
  'fieldName',
  'filter',
  'update',
  'replacement',
  'document',
  'documents',
  'requests',
  'pipeline',
  'keys',
];

function readSuites(archive) {
  const unpacked = mkdtempSync(join(tmpdir(), 'orrery-specification-'));
  try {
    execFileSync('tar', ['xzf', archive, '-C', unpacked]);
    const crud = join(unpacked, 'specjson/crud/unified');
    return readdirSync(crud).map((name) => BSON.EJSON.parse(readFileSync(join(crud, name), 'utf8')));
  } finally {
    rmSync(unpacked, { recursive: true });
  }
}

/** Whether an authenticated replica set of version 7.0 meets the requirements. */
function applies({ runOnRequirements = [{}], operations = [], skipReason }) {
  const isMet = ({
    minServerVersion = '0',
    maxServerVersion = '99',
    topologies = ['replicaset'],
    serverless,
    auth,
  }) =>
    Number.parseFloat(minServerVersion) <= 7 &&
    Number.parseFloat(maxServerVersion) >= 7 &&
    topologies.includes('replicaset') &&
    serverless !== 'require' &&
    auth !== false;
  return !skipReason && runOnRequirements.some(isMet) && !operations.some(({ name }) => name === 'failPoint');
}

/** Root documents may have more fields than expected. */
function match(actual, expected, isRoot = true) {
  if (Array.isArray(expected)) {
    deepStrictEqual(actual?.length, expected.length);
    for (const [at, element] of expected.entries()) match(actual[at], element, isRoot);
  } else if (expected?.constructor !== Object) deepStrictEqual(actual, expected);
  else if ('$$type' in expected) deepStrictEqual(typeof actual, expected.$$type.replace('double', 'number'));
  else if ('$$exists' in expected) deepStrictEqual(actual !== undefined, expected.$$exists);
  else if ('$$unsetOrMatches' in expected) {
    if (actual !== undefined) match(actual, expected.$$unsetOrMatches, isRoot);
  } else {
    for (const [name, value] of Object.entries(expected)) match(actual[name], value, false);
    if (!isRoot)
      deepStrictEqual(
        Object.keys(actual).filter((name) => !(name in expected)),
        [],
      );
  }
}

function entitiesOf(client, { createEntities }) {
  const entities = {};
  for (const { client: named, database, collection } of createEntities) {
    if (named) entities[named.id] = client;
    if (database) entities[database.id] = client.db(database.databaseName, database.databaseOptions);
    if (collection)
      entities[collection.id] = entities[collection.database].collection(
        collection.collectionName,
        collection.collectionOptions,
      );
  }
  return entities;
}

async function perform(target, name, given = {}) {
  const positional = POSITIONAL.filter((key) => key in given).map((key) => given[key]);
  const options = Object.fromEntries(Object.entries(given).filter(([key]) => !POSITIONAL.includes(key)));
  options.returnDocument &&= options.returnDocument.toLowerCase();
  if (name === 'modifyCollection') return target.command({ collMod: given.collection, ...options });
  if (name === 'createCollection')
    return target.createCollection(given.collection, {
      ...options,
      ...(given.viewOn && { pipeline: given.pipeline }),
    });
  if (name === 'clientBulkWrite')
    return target.bulkWrite(
      given.models.flatMap(Object.entries).map(([name, model]) => ({ name, ...model })),
    );
  const result = await target[name](...positional, options);
  return result?.toArray ? result.toArray() : result;
}

async function check(
  entities,
  { object, name, arguments: given, expectResult, expectError, ignoreResultAndError },
) {
  const { value, reason } = (await Promise.allSettled([perform(entities[object], name, given)]))[0];
  if (ignoreResultAndError) return;
  if (expectError === undefined) {
    if (reason) throw reason;
    if (expectResult !== undefined) match(value, expectResult);
    return;
  }
  ok(reason?.name.startsWith('Mongo'), `expected an error, got ${reason ?? 'none'}`);
  const { errorCode = reason.code, errorContains = '', errorResponse = {} } = expectError;
  deepStrictEqual(reason.code, errorCode);
  ok(
    reason.message.toLowerCase().includes(errorContains.toLowerCase()),
    `"${reason.message}" lacks "${errorContains}"`,
  );
  match(reason.errorResponse, errorResponse);
  match(reason.result, expectError.expectResult ?? {});
}

async function runTest(client, suite, { operations, outcome = [] }) {
  for (const { databaseName, collectionName, documents, createOptions } of suite.initialData ?? []) {
    await client.db(databaseName).dropCollection(collectionName);
    const collection = await client.db(databaseName).createCollection(collectionName, createOptions);
    if (documents.length > 0) await collection.insertMany(documents);
  }
  const entities = entitiesOf(client, suite);
  for (const operation of operations) await check(entities, operation);
  for (const { databaseName, collectionName, documents } of outcome)
    deepStrictEqual(
      await client.db(databaseName).collection(collectionName).find().sort({ _id: 1 }).toArray(),
      documents,
    );
}

const suites = readSuites(requireData(process.argv[2], 'mongo', 'specjson.tgz'));
// One connection keeps an unacknowledged write ahead of the reads that follow it.
const client = new MongoClient((await startOrrery()).uri, { maxPoolSize: 1 });
let [applicable, passed] = [0, 0];
for (const suite of suites.filter(applies)) {
  for (const test of suite.tests.filter(applies)) {
    applicable++;
    try {
      await runTest(client, suite, test);
      passed++;
    } catch (error) {
      console.log(`${suite.description}: ${test.description}: ${error.message.replace(/\s+/g, ' ')}`);
    }
  }
}
console.log(
  `${passed} of ${applicable} applicable tests pass, of ${suites.flatMap(({ tests }) => tests).length}.`,
);
process.exit(passed >= 0.95 * applicable ? 0 : 1);
