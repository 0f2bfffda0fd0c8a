// Starts Orrery or mongod on loopback, and talks to either through the official driver.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { BSON, MongoClient, MongoServerError } from 'mongodb';

const LAUNCHER = fileURLToPath(new URL('../../dist/cli/launch.cjs', import.meta.url));
const EXACT_TYPES = { promoteValues: false, bsonRegExp: true };

async function start(program, argumentsFor, uriIn) {
  const folder = mkdtempSync(join(tmpdir(), 'orrery-judge-'));
  const child = spawn(program, argumentsFor(folder), { stdio: ['ignore', 'pipe', 'inherit'] });
  process.once('exit', () => {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  child.once('error', () => quit(`${program} is not on PATH; conda-forge has it in the package mongodb.`));
  child.once('exit', () => quit(`${program} ended early.`));
  const uri = await new Promise((resolve) =>
    createInterface(child.stdout).on('line', (line) => uriIn(line) && resolve(uriIn(line))),
  );
  return Object.assign(await MongoClient.connect(uri), { uri, pid: child.pid });
}

export function quit(message) {
  console.error(message);
  process.exit(1);
}

export function startOrrery(...flags) {
  return startDefaultOrrery('--regions', 'West US', ...flags);
}

export function startDefaultOrrery(...flags) {
  return start(
    process.execPath,
    (folder) => [LAUNCHER, 'start', '--data', folder, '--port', '0', '--json', ...flags],
    (line) => JSON.parse(line).apis?.mongo,
  );
}

export async function startMongod(...flags) {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address();
  await once(probe.close(), 'close');
  return start(
    'mongod',
    (folder) => [
      '--dbpath',
      folder,
      '--port',
      `${port}`,
      '--bind_ip',
      '127.0.0.1',
      '--nounixsocket',
      ...flags,
    ],
    (line) =>
      line.includes('Waiting for connections') && `mongodb://127.0.0.1:${port}/?directConnection=true`,
  );
}

/** A mongod with transactions and change streams. */
export async function startReplicaSet() {
  const client = await startMongod('--replSet', 'globaldb');
  const admin = client.db('admin');
  await admin.command({ replSetInitiate: {} });
  while (!(await admin.command({ hello: 1 })).isWritablePrimary) await sleep(100);
  return client;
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
