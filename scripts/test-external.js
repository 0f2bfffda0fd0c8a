// `npm run test:external NAME [-- ARGUMENTS]` runs a suite that needs another program or public test data.
import { spawnSync } from 'node:child_process';

const SUITES = {
  python: 'python/run.mjs',
  dotnet: 'dotnet/run.mjs',
  az: 'az/run.mjs',
  helm: 'helm/run.mjs',
  terraform: 'terraform/run.mjs',
  'cassandra-python': 'cassandra-python/run.mjs',
  'mongo-apps': 'mongo-apps/run.mjs',
  cqlsh: 'cqlsh/run.mjs',
  gocql: 'gocql/run.mjs',
  'table-python': 'table-python/run.mjs',
  'mongo-tools': 'mongo-judges/tools.mjs',
  'mongo-crud': 'mongo-judges/crud-specification.mjs',
  'mongo-oracle': 'mongo-judges/oracle.mjs',
  mongod: 'mongo-judges/differential.mjs',
  gremlin: 'gremlin-judges/main.mjs',
  azurite: 'differential/table.mjs',
};

const [name, ...rest] = process.argv.slice(2);
if (!Object.hasOwn(SUITES, name)) {
  console.error(`Usage: npm run test:external NAME [-- ARGUMENTS]\nNames: ${Object.keys(SUITES).join(', ')}`);
  process.exit(2);
}
const { status } = spawnSync(process.execPath, [`conformance/${SUITES[name]}`, ...rest], {
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
