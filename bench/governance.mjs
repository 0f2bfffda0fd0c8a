// How a server shares itself: `node bench/governance.mjs balance|neighbour`.
// balance: the time until two hot containers of one shard are apart. neighbour: a reader beside a heavy tenant.
import { setTimeout as sleep } from 'node:timers/promises';
import { number } from './lib/report.mjs';
import { itemText, QUERY_HEADERS } from './lib/requests.mjs';
import { startOrrery } from './lib/servers.mjs';
import { SqlClient } from './lib/sql-client.mjs';
import { call, makeContainer, makeDatabase, signedHeaders } from './lib/wire.mjs';

const CALLERS = 4;
const READ_GAP_MS = 3;
const PHASE_MS = 12_000;

const manage = async (server, path) =>
  (await fetch(`http://127.0.0.1:${server.managementPort}${path}`)).json();

async function balance(server) {
  const links = [];
  for (const id of 'abcd') links.push(await makeContainer(server.port, id, {}, 400));
  const areApart = async () => {
    const [{ containers }] = await manage(server, '/shards');
    return containers.includes('bench/a') !== containers.includes('bench/c');
  };
  if (await areApart()) throw new Error('the containers begin in different shards');
  const counts = { writes: 0, errors: 0 };
  let isLoading = true;
  const load = async (client) => {
    while (isLoading) {
      const n = counts.writes++ % 5_000;
      await client.send(client.writeRequest(n, itemText(n, 10), true)).catch(() => counts.errors++);
    }
  };
  const startMs = performance.now();
  const clients = [links[0], links[2]].map((link) => new SqlClient(server.regionPort(0), link));
  const loads = clients.flatMap((client) => Array.from({ length: CALLERS }, () => load(client)));
  while (!(await areApart())) await sleep(250);
  const seconds = (performance.now() - startMs) / 1_000;
  await sleep(3_000);
  isLoading = false;
  await Promise.all(loads);
  console.log(`apart after ${number(seconds, 1)} s; ${counts.errors} of ${counts.writes} writes failed`);
}

/** Sends a request, and waits as long as a 429 asks. Returns its charge. */
async function send(port, request) {
  const { method, target, body } = request;
  const response = await fetch(`http://127.0.0.1:${port}${target}`, {
    method,
    headers: signedHeaders(request),
    body,
  });
  const text = await response.text();
  if (response.status === 429) await sleep(Number(response.headers.get('x-ms-retry-after-ms')));
  else if (!response.ok) throw new Error(text);
  return response.ok ? Number(response.headers.get('x-ms-request-charge')) : undefined;
}

/** The requests of a tenant who scans, joins and computes. */
async function heavyRequests(port) {
  const link = await makeContainer(port, 'heavy', {}, 400);
  const client = new SqlClient(port, link);
  const key = { 'x-ms-documentdb-partitionkey': '["p"]' };
  for (let n = 0; n < 2_000; n++) await client.send(client.writeRequest(n, itemText(n, 10), false));
  const item = { id: 'join', pk: 'p', a: Array.from({ length: 50 }, (_, n) => n) };
  await call(port, { method: 'POST', target: `/${link}/docs`, type: 'docs', link, headers: key, body: item });
  const script = { id: 'loop', body: 'function () { let sum = 0; for (let n = 0; n < 3e6; n++) sum += n; }' };
  await call(port, { method: 'POST', target: `/${link}/sprocs`, type: 'sprocs', link, body: script });
  const join = 'SELECT VALUE COUNT(1) FROM c JOIN x IN c.a JOIN y IN c.a JOIN z IN c.a WHERE x + y + z < 0';
  const procedure = `${link}/sprocs/loop`;
  return {
    scan: client.queryRequest("SELECT VALUE COUNT(1) FROM c WHERE INDEX_OF(c.filler, 'zz') >= 0"),
    join: { ...client.queryRequest(join), headers: { ...QUERY_HEADERS, ...key } },
    script: {
      method: 'POST',
      target: `/${procedure}`,
      type: 'sprocs',
      link: procedure,
      headers: key,
      body: '[]',
    },
  };
}

async function readP99(client, ms) {
  const times = [];
  for (const endMs = performance.now() + ms; performance.now() < endMs; await sleep(READ_GAP_MS)) {
    const startMs = performance.now();
    await client.send(client.readRequest(0));
    times.push(performance.now() - startMs);
  }
  return times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)];
}

async function neighbour(server) {
  const { port } = server;
  const reader = new SqlClient(port, await makeContainer(port, 'calm'));
  await reader.send(reader.writeRequest(0, itemText(0, 10), false));
  const requests = await heavyRequests(port);
  for (const [name, request] of Object.entries(requests)) {
    for (let warmUp = 0; warmUp < 2; warmUp++) await send(port, request);
    const startMs = performance.now();
    const charge = await send(port, request);
    console.log(`${name}: ${number(performance.now() - startMs, 0)} ms, ${charge} RU`);
  }
  await fetch(`http://127.0.0.1:${server.managementPort}/account`, {
    method: 'PATCH',
    body: '{"rateLimit":true}',
  });
  await readP99(reader, 3_000);
  const calmMs = await readP99(reader, PHASE_MS);
  const counts = { served: 0, throttled: 0 };
  let isLoading = true;
  const loads = Object.values(requests).map(async (request) => {
    while (isLoading) counts[(await send(port, request)) === undefined ? 'throttled' : 'served']++;
  });
  const besideMs = await readP99(reader, PHASE_MS);
  isLoading = false;
  await Promise.all(loads);
  const { readP99Ms, queryP99Ms } = (await manage(server, '/slas')).account.summary;
  console.log(`read P99: ${number(calmMs, 2)} ms calm, ${number(besideMs, 2)} ms beside the tenant`);
  console.log(`the tenant: ${counts.served} served, ${counts.throttled} throttled`);
  console.log(`/slas over the whole run: read P99 ${readP99Ms} ms, query P99 ${queryP99Ms} ms`);
}

const PARTS = { balance: [balance, ['--workers', '2']], neighbour: [neighbour, []] };
const [measure, flags] = PARTS[process.argv[2]] ?? [];
if (measure === undefined) throw new Error('Name a part: balance or neighbour.');
const server = await startOrrery({ flags });
try {
  await makeDatabase(server.port);
  await measure(server);
} finally {
  await server.dispose();
}
