// node bench/first-minute.mjs [ITEMS]: `start()` and `reset()` beside a bare node:http process, and
// `orrery import` beside single creates. Needs `npm run build`.
import { execFile, spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { start } from '../dist/cli/library.js';
import { median } from './lib/statistics.mjs';

const ITEMS = Number(process.argv[2] ?? 1_000_000);
const ROUNDS = 5;
const CREATES = 3200;
const LAUNCH = fileURLToPath(new URL('../dist/cli/launch.cjs', import.meta.url));
const SEED = fileURLToPath(new URL('../examples/seed.json', import.meta.url));
const BARE = `const server = require('node:http').createServer((_, response) => response.end());
  server.listen(0, '127.0.0.1', () => console.log(String(server.address().port)));`;
const REPORT_USAGE =
  'data:text/javascript,process.on("exit",()=>console.error(JSON.stringify(process.resourceUsage())))';

const itemOf = (id) => JSON.stringify({ id, customer: id, text: id.padEnd(970, ' lorem ipsum') });

async function milliseconds(action) {
  const startMs = performance.now();
  await action();
  return performance.now() - startMs;
}

async function measureStart() {
  const bare = [];
  const orrery = [];
  for (let round = 0; round < ROUNDS; round++) {
    let startMs = performance.now();
    const child = spawn(process.execPath, ['-e', BARE]);
    const [port] = await once(child.stdout, 'data');
    await fetch(`http://127.0.0.1:${Number(port)}/`);
    bare.push(performance.now() - startMs);
    child.kill();
    startMs = performance.now();
    const db = await start();
    await fetch(`${db.endpoint}ready`);
    orrery.push(performance.now() - startMs);
    await db.stop();
  }
  const db = await start({ seed: SEED });
  const resets = [];
  for (let round = 0; round < ROUNDS; round++) resets.push(await milliseconds(db.reset));
  await db.stop();
  return { bareMs: median(bare), startMs: median(orrery), resetMs: median(resets) };
}

async function createsPerSecond({ endpoint, key }, connections) {
  const date = new Date().toUTCString();
  const signature = createHmac('sha256', Buffer.from(key, 'base64'))
    .update(`post\ndocs\ndbs/shop/colls/orders\n${date.toLowerCase()}\n\n`)
    .digest('base64');
  const signed = {
    'x-ms-date': date,
    authorization: encodeURIComponent(`type=master&ver=1.0&sig=${signature}`),
  };
  let left = CREATES;
  const createAll = async () => {
    while (left-- > 0) {
      const id = `single-${connections}-${left}`;
      const headers = { ...signed, 'x-ms-documentdb-partitionkey': `["${id}"]` };
      const sent = request(`${endpoint}dbs/shop/colls/orders/docs`, { method: 'POST', headers });
      const [response] = await once(sent.end(itemOf(id)), 'response');
      await once(response.resume(), 'end');
      if (response.statusCode !== 201) throw new Error(`a create was answered ${response.statusCode}`);
    }
  };
  return (
    (CREATES * 1000) / (await milliseconds(() => Promise.all(Array.from({ length: connections }, createAll))))
  );
}

function* lines() {
  for (let from = 0; from < ITEMS; from += 1000) {
    const length = Math.min(1000, ITEMS - from);
    yield Array.from({ length }, (_, at) => `${itemOf(`item-${from + at}`)}\n`).join('');
  }
}

async function measureImport() {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-bench-'));
  const db = await start({ regions: ['West US'], seed: SEED });
  try {
    const file = join(folder, 'items.jsonl');
    await writeFile(file, lines());
    const args = ['--import', REPORT_USAGE, LAUNCH, 'import', 'shop/orders', file, '--endpoint', db.endpoint];
    const startMs = performance.now();
    const usage = JSON.parse((await promisify(execFile)(process.execPath, args)).stderr);
    return {
      items: ITEMS,
      importedPerSecond: (ITEMS * 1000) / (performance.now() - startMs),
      importerPeakMegabytes: usage.maxRSS / 1024,
      importerCpuMicrosecondsPerItem: (usage.userCPUTime + usage.systemCPUTime) / ITEMS,
      createsPerSecondOn1Connection: await createsPerSecond(db, 1),
      createsPerSecondOn16Connections: await createsPerSecond(db, 16),
    };
  } finally {
    await db.stop();
    await rm(folder, { recursive: true });
  }
}

for (const measure of [measureStart, measureImport]) {
  for (const [name, value] of Object.entries(await measure())) console.log(name, Math.round(value));
}
