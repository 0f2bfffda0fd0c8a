// The Go driver for Cassandra.
// Needs: Go 1.27, and Debian's `golang-github-gocql-gocql-dev`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { start } from '../../../dist/cli/library.js';
import { notRun, requireToolchain } from '../../harness/requirements.mjs';

const GOPATH = '/usr/share/gocode';
requireToolchain('go');
if (!existsSync(`${GOPATH}/src/github.com/gocql/gocql`))
  notRun('gocql is missing: apt-get install golang-github-gocql-gocql-dev');
const server = await start({ regions: ['West US'] });
const regional = await start({ regions: ['West US', 'North Europe'] });
const servers = {
  CASSANDRA_SETTINGS: JSON.stringify(server.apis.cassandra),
  CASSANDRA_SETTINGS_WITH_REGIONS: JSON.stringify(regional.apis.cassandra),
  MANAGEMENT: new URL(regional.management).origin,
};
const tests = spawn('go', ['test', '-v', '-vet=off', '-count=1'], {
  cwd: new URL('.', import.meta.url),
  stdio: 'inherit',
  env: { ...process.env, GOPATH, GO111MODULE: 'off', CGO_ENABLED: '0', ...servers },
});
const [status] = await once(tests, 'exit');
await Promise.all([server.stop(), regional.stop()]);
process.exitCode = status ?? 1;
