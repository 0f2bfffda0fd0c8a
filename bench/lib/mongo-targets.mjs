// Orrery, started as `npm start` starts it, and mongod from PATH, each with the official driver.
// The driver comes from `npm ci --prefix conformance`.
import { MongoClient, startMongod } from '../../conformance/harness/mongo-servers.mjs';
import { startOrrery } from './servers.mjs';

/** Returns a target for each server, whose client is what `clientOf` makes of a journaled database. */
export async function startMongoTargets(clientOf) {
  const [orrery, mongod] = await Promise.all([startOrrery(), startMongod()]);
  const connections = [await MongoClient.connect(orrery.apis.mongo), mongod];
  const [ours, theirs] = await Promise.all(
    connections.map((connection) => clientOf(connection.db('bench', { writeConcern: { journal: true } }))),
  );
  const checkpoint = () => mongod.db('admin').command({ fsync: 1 });
  return [
    { name: 'Orrery', pid: orrery.pid, client: ours },
    { name: 'mongod', pid: mongod.pid, client: theirs, checkpoint },
  ];
}
