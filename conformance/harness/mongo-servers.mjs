// Starts Orrery or mongod on loopback, and talks to either through the official driver.
import { setTimeout as sleep } from 'node:timers/promises';
import { BSON, MongoClient, MongoServerError } from 'mongodb';
import { start } from '../../dist/cli/library.js';
import { freePort } from '../../test/kit/ports.mjs';
import { makeDataFolder, readyLine, startProcess } from './program.mjs';
import { quit, requireProgram } from './requirements.mjs';

/** For the benchmarks, whose package does not have the driver. */
export { BSON, GridFSBucket, MongoClient } from 'mongodb';

const EXACT_TYPES = { promoteValues: false, bsonRegExp: true };

/**
 * A connected client with the server's `uri`. The server has one region unless told, and ends with the
 * process.
 */
export async function startOrrery(options = { regions: ['West US'] }) {
  const uri = (await start(options)).apis.mongo;
  return Object.assign(await MongoClient.connect(uri), { uri });
}

/** A connected client with the server's `uri` and `pid`. The server ends at `stop`, or with the process. */
export async function startMongod(...flags) {
  requireProgram('mongod', 'conda-forge has it in the package mongodb=7.0');
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  const port = await freePort(10);
  const place = ['--dbpath', await makeDataFolder(), '--port', `${port}`, '--bind_ip', '127.0.0.1'];
  const mongod = startProcess(['mongod', ...place, '--nounixsocket', ...flags]);
  await readyLine(mongod, (line) => line.includes('Waiting for connections'));
  const onExit = () => quit('mongod ended early.');
  mongod.child.once('exit', onExit);
  const uri = `mongodb://127.0.0.1:${port}/?directConnection=true`;
  const client = await MongoClient.connect(uri);
  const stop = async () => {
    await client.close();
    mongod.child.off('exit', onExit).kill('SIGKILL');
    await mongod.exited;
  };
  return Object.assign(client, { uri, pid: mongod.child.pid, stop });
}

/** A mongod with transactions and change streams. */
export async function startReplicaSet() {
  const client = await startMongod('--replSet', 'globaldb');
  const admin = client.db('admin');
  await admin.command({ replSetInitiate: {} });
  while (!(await admin.command({ hello: 1 })).isWritablePrimary) await sleep(100);
  return client;
}

/**
 * For a program of `runScenarios`: the connection string that finds every region, and the first two's names.
 */
export function replicaSetVariables({ apis, regions }) {
  const MONGO_URI = apis.mongo.replace('directConnection=true', 'replicaSet=globaldb');
  return { MONGO_URI, FIRST_REGION: regions[0].name, SECOND_REGION: regions[1].name };
}

/** Gives `{ rows }`, the documents of the cursor or else the reply, or `{ code, error }`. */
export async function run(db, command) {
  try {
    if ('find' in command || 'aggregate' in command)
      return { rows: await db.runCursorCommand(command, EXACT_TYPES).toArray() };
    return { rows: [await db.command(command, EXACT_TYPES)] };
  } catch (error) {
    if (!(error instanceof MongoServerError)) throw error;
    return { code: Number(error.code), error: error.message };
  }
}

/** Canonical Extended JSON, so types and field order count. Doubles keep 14 digits: math libraries differ. */
export function canonical(value) {
  const rounded = (name, field) =>
    name === '$numberDouble' ? `${Number(Number(field).toPrecision(14))}` : field;
  return JSON.stringify(BSON.EJSON.serialize(value, { relaxed: false }), rounded);
}
