// What `--workers` costs and gains: the CPU of an upsert that is routed to another process, and the scans per
// second of two workers. Each is measured in turns with its baseline. The rows `increments` compare each API's
// write to the first process's shard with one to the other's.
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds, processTree, settled } from '../../conformance/harness/process-figures.mjs';
import { measureIncrements } from '../lib/increments.mjs';
import { runLoad } from '../lib/load.mjs';
import { QUERY_HEADERS } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { median } from '../lib/statistics.mjs';
import { call, makeContainer, makeDatabase } from '../lib/wire.mjs';

const ROUNDS = 3;
const UPSERTS = { scenario: 'upsert', items: 2_000, warmupSeconds: 0 };
/** The flush after a turn belongs to that turn. */
const FLUSH_MS = 700;
const ITEMS = 10_000;
const SCAN_MS = 1_500;
/** No index can answer it, so it reads every item. */
const SCAN = "SELECT VALUE COUNT(1) FROM c WHERE INDEX_OF(c.filler, 'zz') >= 0";

/** The median of each measurement over several rounds, after one round to warm up. */
async function inTurns(measurements) {
  const figures = measurements.map(() => []);
  for (let round = 0; round <= ROUNDS; round++)
    for (const [place, measure] of measurements.entries()) figures[place].push(await measure());
  return figures.map((all) => median(all.slice(1)));
}

async function upserts(server, seconds) {
  // The region's own port: the global one adds a hop to both sides.
  const port = server.regionPort(0);
  const links = [await makeContainer(port, 'local', {}, 400), await makeContainer(port, 'routed', {}, 400)];
  const shards = await (await fetch(`http://127.0.0.1:${server.managementPort}/shards`)).json();
  if (!shards[0].containers.includes('bench/local') || !shards[1].containers.includes('bench/routed'))
    throw new Error(`unexpected placement: ${JSON.stringify(shards)}`);
  const pids = processTree(server.pid);
  const [local, routed] = await inTurns(
    links.map((containerLink) => async () => {
      const before = cpuSeconds(pids);
      const { operations } = await runLoad({ ...UPSERTS, seconds, port, containerLink });
      await sleep(FLUSH_MS);
      return ((cpuSeconds(pids) - before) * 1e6) / operations;
    }),
  );
  report('CPU of an upsert, µs', { local, routed }, 'at most 1.5');
}

/** Loads a container with two ranges, and returns the measurement of one client's scans. */
async function scanner(server) {
  const port = server.regionPort(0);
  const indexingPolicy = { indexingMode: 'consistent', excludedPaths: [{ path: '/*' }] };
  const link = await makeContainer(port, 'scanned', { indexingPolicy }, 12_000);
  await runLoad({ scenario: 'createEach', items: 'varied', port, containerLink: link, count: ITEMS });
  await settled(server.pid);
  const headers = { ...QUERY_HEADERS, 'x-orrery-merge-ranges': 'True' };
  const request = {
    method: 'POST',
    target: `/${link}/docs`,
    type: 'docs',
    link,
    headers,
    body: { query: SCAN },
  };
  return async () => {
    const startMs = performance.now();
    let count = 0;
    for (; performance.now() - startMs < SCAN_MS; count++) await call(port, request);
    return (count * 1_000) / (performance.now() - startMs);
  };
}

function report(title, figures, aim) {
  const [baseline, measured] = Object.values(figures);
  const list = Object.entries(figures).map(([name, value]) => `${name} ${value.toFixed(1)}`);
  console.log(`${title}: ${list.join(', ')}; ratio ${(measured / baseline).toFixed(2)} (aim: ${aim})`);
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureWorkers({ longSeconds, wants }) {
  const servers = [];
  async function start(workers) {
    const server = await startOrrery({
      flags: ['--isolation=process', `--workers=${workers}`, '--apis=sql'],
    });
    servers.push(server);
    await makeDatabase(server.port);
    return server;
  }
  try {
    await measureIncrements({ wants, inTurns, seconds: longSeconds / 30 });
    const pair = await start(2);
    if (wants('upserts')) await upserts(pair, longSeconds / ROUNDS);
    if (wants('scans')) {
      const [one, two] = await inTurns(await Promise.all([await start(1), pair].map(scanner)));
      report(`Scans of ${ITEMS} items per second`, { 'one worker': one, 'two workers': two }, 'at least 1.5');
    }
  } finally {
    await Promise.all(servers.map((server) => server.dispose()));
  }
}
