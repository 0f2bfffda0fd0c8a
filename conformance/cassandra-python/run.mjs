// Runs the Python driver's tests against a built server: `npm run test:external cassandra-python`.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { startOrreryWithApis } from '../../bench/lib/api-bench.mjs';

if (spawnSync('python3', ['-c', 'import cassandra.cluster']).status !== 0) {
  console.error('python3 with the package cassandra-driver is not on PATH.');
  process.exit(1);
}
const server = await startOrreryWithApis();
const { status } = spawnSync('python3', [fileURLToPath(new URL('test_driver.py', import.meta.url))], {
  stdio: 'inherit',
  env: {
    ...process.env,
    CASSANDRA_SETTINGS: JSON.stringify(server.apis.cassandra),
    CQLENG_ALLOW_SCHEMA_MANAGEMENT: '1',
  },
});
await server.dispose();
process.exit(status ?? 1);
