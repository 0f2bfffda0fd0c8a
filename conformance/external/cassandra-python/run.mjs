// Python's Cassandra driver and cqlengine.
// Needs: Python with `cassandra-driver` and `lz4`.
import { start } from '../../../dist/cli/library.js';
import { pythonWith, runPython } from '../../harness/python.mjs';

const python = pythonWith('cassandra.cluster, lz4', 'python3-cassandra python3-lz4');
const server = await start({ regions: ['West US'] });
const variables = {
  CASSANDRA_SETTINGS: JSON.stringify(server.apis.cassandra),
  CQLENG_ALLOW_SCHEMA_MANAGEMENT: '1',
};
for (const file of ['test_driver.py', 'test_cqlengine.py']) {
  const code = await runPython(python, new URL(file, import.meta.url), variables);
  process.exitCode ||= code;
}
await server.stop();

const regional = await start({ regions: ['West US', 'North Europe'] });
const settings = {
  CASSANDRA_SETTINGS: JSON.stringify(regional.apis.cassandra),
  MANAGEMENT: regional.management,
};
const code = await runPython(python, new URL('test_regions.py', import.meta.url), settings);
process.exitCode ||= code;
await regional.stop();
