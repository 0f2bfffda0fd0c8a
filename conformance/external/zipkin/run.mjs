// Zipkin creates its schema in a default account of three regions, stores spans, and finds their traces.
// Needs: Java.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { start } from '../../../dist/cli/library.js';
import { freePort } from '../../../test/kit/ports.mjs';
import { mavenLibraries } from '../../harness/maven.mjs';
import { readyLine, startProcess } from '../../harness/program.mjs';

const START_MS_MAX = 90_000;

const libraries = mavenLibraries('zipkin');
if (process.argv.includes('--install')) process.exit();
const server = await start({ cassandraNoAuth: true });
const port = await freePort();
const { contactPoint, localDataCenter } = server.apis.cassandra;
const jar = join(libraries, readdirSync(libraries)[0]);
const address = ['ip=127.0.0.1', `port=${port}`, 'protocols[0]=http'].map(
  (one) => `--armeria.ports[0].${one}`,
);
const zipkin = startProcess(['java', '-XX:TieredStopAtLevel=1', '-jar', jar, ...address], {
  env: {
    STORAGE_TYPE: 'cassandra3',
    CASSANDRA_CONTACT_POINTS: contactPoint,
    CASSANDRA_LOCAL_DC: localDataCenter,
  },
});
after(async () => {
  zipkin.child.kill('SIGKILL');
  await Promise.all([zipkin.exited, server.stop()]);
});
await readyLine(zipkin, (line) => line.includes('Serving HTTP'), START_MS_MAX);

const call = (path, options) =>
  fetch(`http://127.0.0.1:${port}/${path}`, { signal: AbortSignal.timeout(30_000), ...options });
const get = async (path) => (await call(`api/v2/${path}`)).json();
const tracesOf = async (query) =>
  (await get(`traces?serviceName=shop&${query}`)).map(([{ traceId }]) => traceId[0]).sort();
const span = (digit, duration, tags) => ({
  traceId: digit.repeat(16),
  id: digit.repeat(16),
  name: 'get',
  timestamp: 1000 * (Date.now() - 1000),
  duration,
  localEndpoint: { serviceName: 'shop' },
  tags,
});

test('Zipkin starts, and stores spans', { timeout: START_MS_MAX }, async (context) => {
  const body = JSON.stringify([
    span('a', 2_000, { error: 'x', env: 'prod' }),
    span('b', 9_000, { env: 'prod' }),
    span('c', 9_000, { env: 'production' }),
  ]);
  await context.waitFor(async () => assert((await call('health')).ok), { timeout: 60_000, interval: 500 });
  const headers = { 'content-type': 'application/json' };
  assert.equal((await call('api/v2/spans', { method: 'POST', headers, body })).status, 202);
  await context.waitFor(async () => assert.deepEqual(await tracesOf(''), [...'abc']), { timeout: 10_000 });
  assert.deepEqual([await get('services'), await get('spans?serviceName=shop')], [['shop'], ['get']]);
});

for (const [query, expected] of Object.entries({
  'annotationQuery=error': 'a',
  'annotationQuery=env%3Dprod': 'ab',
  'annotationQuery=env%3Dprod and error': 'a',
  'minDuration=5000': 'bc',
}))
  test(`Zipkin finds the traces of ${query}`, async () =>
    assert.deepEqual(await tracesOf(query), [...expected]));
