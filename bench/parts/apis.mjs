// The scripts of `bench/apis`, as parts of a run.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { installedPostgres } from '../lib/postgres.mjs';
import { folderOnPath } from '../lib/servers.mjs';

const APIS = {
  mongo: { title: 'MongoDB, 100,000 documents', peer: 'mongod', program: 'mongod' },
  table: { title: 'Table, 1,000 entities', peer: 'Azurite', program: 'azurite-table' },
  cassandra: { title: 'Cassandra, 100,000 rows', peer: 'PostgreSQL', more: ['100000'] },
  gremlin: { title: 'Gremlin, 100,000 edges', peer: "Orrery's NoSQL API", more: ['100000'] },
};

/** A comparison; see `lib/ratios.mjs`. */
export async function measureApi(api, { seconds, postgres = installedPostgres() }) {
  const { title, peer, program, more = [] } = APIS[api];
  if (program !== undefined && folderOnPath(program) === undefined)
    return { title, peer, skipped: `${program} is not on PATH` };
  if (peer === 'PostgreSQL' && postgres === undefined)
    return { title, peer, skipped: 'PostgreSQL is missing' };
  const argv = [String(seconds), ...more, ...(peer === 'PostgreSQL' ? [postgres] : [])];
  const child = fork(new URL(`../apis/${api}.mjs`, import.meta.url), argv);
  const rows = [];
  child.on('message', (measured) => rows.push(...measured));
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`apis/${api}.mjs exited with ${code}`);
  return { title, peer, rows };
}
