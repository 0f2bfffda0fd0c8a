// Orrery, started as `npm start` starts it, and mongod from PATH, each with the official driver.
// The driver comes from `npm ci --prefix conformance`.
import { rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { startMongod } from '../../conformance/mongo-judges/servers.mjs';
import { startOrreryWithApis } from './api-bench.mjs';

export const driver = createRequire(new URL('../../conformance/', import.meta.url))('mongodb');

/** Returns a target for each server, whose client is what `clientOf` makes of a journaled database. */
export async function startMongoTargets(clientOf) {
  const [orrery, mongod] = await Promise.all([startOrreryWithApis(), startMongod()]);
  process.once('exit', () => {
    orrery.child.kill('SIGKILL');
    rmSync(orrery.data, { recursive: true, force: true, maxRetries: 5 });
  });
  const connections = [await driver.MongoClient.connect(orrery.apis.mongo), mongod];
  const [ours, theirs] = await Promise.all(
    connections.map((connection) => clientOf(connection.db('bench', { writeConcern: { journal: true } }))),
  );
  const checkpoint = () => mongod.db('admin').command({ fsync: 1 });
  return [
    { name: 'Orrery', pid: orrery.pid, client: ours },
    { name: 'mongod', pid: mongod.pid, client: theirs, checkpoint },
  ];
}
