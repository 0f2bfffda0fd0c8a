// Runs gocql against a built server: `npm run test:external gocql`.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { startOrreryWithApis } from '../../bench/lib/api-bench.mjs';

const GOPATH = '/usr/share/gocode';
if (spawnSync('go', ['version']).status !== 0 || !existsSync(`${GOPATH}/src/github.com/gocql/gocql`)) {
  console.error('gocql is missing: apt-get install golang-go golang-github-gocql-gocql-dev');
  process.exit(1);
}
const server = await startOrreryWithApis();
const CASSANDRA_SETTINGS = JSON.stringify(server.apis.cassandra);
const { status } = spawnSync('go', ['test', '-v', '-vet=off', '-count=1'], {
  cwd: new URL('.', import.meta.url),
  stdio: 'inherit',
  env: { ...process.env, GOPATH, GO111MODULE: 'off', CGO_ENABLED: '0', CASSANDRA_SETTINGS },
});
await server.dispose();
process.exitCode = status ?? 1;
