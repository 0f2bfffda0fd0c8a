// The scripts of `bench/apis`, as parts of a run.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { folderOnPath } from '../lib/servers.mjs';

const APIS = {
  mongo: { title: 'MongoDB, 100,000 documents', peer: 'mongod', program: 'mongod' },
  table: { title: 'Table, 1,000 entities', peer: 'Azurite', program: 'azurite-table' },
  cassandra: { title: 'Cassandra, 100,000 rows', peer: "Orrery's NoSQL API" },
  gremlin: { title: 'Gremlin, 100,000 edges', peer: "Orrery's NoSQL API", more: ['100000'] },
};

/** A comparison; see `lib/ratios.mjs`. */
export async function measureApi(api, { seconds }) {
  const { title, peer, program, more = [] } = APIS[api];
  if (program !== undefined && folderOnPath(program) === undefined)
    return { title, peer, skipped: `${program} is not on PATH` };
  const child = fork(new URL(`../apis/${api}.mjs`, import.meta.url), [String(seconds), ...more]);
  const rows = [];
  child.on('message', (measured) => rows.push(...measured));
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`apis/${api}.mjs exited with ${code}`);
  return { title, peer, rows };
}
