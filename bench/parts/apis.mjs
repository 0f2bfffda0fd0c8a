// The scripts of `bench/apis` and `ycsb.mjs`, as parts of a run.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { number } from '../lib/report.mjs';

const APIS = {
  mongo: { title: 'MongoDB, # documents', peer: 'mongod', program: 'mongod' },
  replicaSet: {
    title: 'MongoDB, # documents, 3 regions',
    peer: 'replica set of 3',
    program: 'mongod',
    script: 'apis/replica-set',
  },
  gridfs: { title: 'GridFS, files of # MiB', peer: 'mongod', program: 'mongod' },
  table: { title: 'Table, # entities', peer: 'Azurite', program: 'azurite-table' },
  cassandra: { title: 'Cassandra, # rows', peer: 'Cassandra', program: 'mvn' },
  gremlin: { title: 'Gremlin, # edges', peer: 'Gremlin Server', program: 'mvn' },
  ycsbMongo: {
    title: 'YCSB on MongoDB, # records',
    peer: 'mongod',
    program: 'go-ycsb',
    script: 'ycsb',
    driver: 'mongodb',
  },
  ycsbCassandra: {
    title: 'YCSB on Cassandra, # records',
    peer: 'Cassandra',
    program: 'go-ycsb',
    script: 'ycsb',
    driver: 'cassandra',
  },
};

/** A comparison; see `lib/ratios.mjs`. */
export async function measureApi(api, size, { seconds }) {
  const { peer, program, script = `apis/${api}`, driver = [] } = APIS[api];
  const title = APIS[api].title.replace('#', number(size, 0));
  if (program !== undefined && folderOnPath(program) === undefined)
    return { title, peer, skipped: `${program} is not on PATH` };
  const argv = api === 'gridfs' ? [size] : [seconds, size].concat(driver);
  const child = fork(new URL(`../${script}.mjs`, import.meta.url), argv.map(String));
  const comparison = { title, peer, rows: [] };
  child.on('message', ({ rows = [], ...rest }) => Object.assign(comparison, rest).rows.push(...rows));
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`${script}.mjs exited with ${code}`);
  return comparison;
}
