// node bench/copy.mjs [ITEMS] [BYTES] [ROUNDS] [RANGES]: `orrery copy` beside `orrery import` of the same items
// into the same server. Needs `npm run build`.
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { start } from '../dist/cli/library.js';
import { median } from './lib/statistics.mjs';

const [ITEMS = 30_000, BYTES = 1000, ROUNDS = 3, RANGES = 1] = process.argv.slice(2).map(Number);
const LAUNCH = fileURLToPath(new URL('../dist/cli/launch.cjs', import.meta.url));
const REPORT_USAGE =
  'data:text/javascript,process.on("exit",()=>console.error(JSON.stringify(process.resourceUsage())))';

function* lines() {
  for (let n = 0; n < ITEMS; n++) {
    const id = `item-${n}`;
    yield `${JSON.stringify({ id, customer: id, text: id.padEnd(BYTES - 50, ' lorem ipsum') })}\n`;
  }
}

async function measure(...words) {
  const startMs = performance.now();
  const args = ['--import', REPORT_USAGE, LAUNCH, ...words, '--json'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: folder });
  const seconds = (performance.now() - startMs) / 1000;
  const { imported, copied } = JSON.parse(stdout);
  if ((imported ?? copied) !== ITEMS) throw new Error(`${words[0]} printed ${stdout}`);
  const usage = JSON.parse(stderr.trim().split('\n').at(-1));
  return {
    itemsPerSecond: Math.round(ITEMS / seconds),
    peakMegabytes: Math.round(usage.maxRSS / 1024),
    cpuMicrosecondsPerItem: Math.round((usage.userCPUTime + usage.systemCPUTime) / ITEMS),
  };
}

const folder = await mkdtemp(join(tmpdir(), 'orrery-bench-'));
const [file, seed] = [join(folder, 'items.jsonl'), join(folder, 'seed.json')];
const orders = { id: 'orders', partitionKey: '/customer', throughput: RANGES * 6000 };
await writeFile(file, lines());
await writeFile(seed, JSON.stringify({ databases: [{ id: 'shop', containers: [orders] }] }));
const [source, target] = await Promise.all([1, 2].map(() => start({ regions: ['West US'], seed })));
try {
  const importInto = ({ endpoint }) => measure('import', 'shop/orders', file, '--endpoint', endpoint);
  const commands = {
    import: () => importInto(target),
    copy: () => measure('copy', '--from', source.connectionString, '--to', target.connectionString),
  };
  // This also warms up both servers.
  await Promise.all([source, target].map(importInto));
  const runs = { import: [], copy: [] };
  for (let round = 0; round < ROUNDS; round++) {
    for (const name of round % 2 === 0 ? ['import', 'copy'] : ['copy', 'import']) {
      await target.reset();
      runs[name].push(await commands[name]());
    }
  }
  for (const [name, results] of Object.entries(runs)) {
    for (const figure of Object.keys(results[0])) {
      const values = results.map((result) => result[figure]);
      console.log(name, figure, median(values), `(${values.join(', ')})`);
    }
  }
} finally {
  await Promise.all([source.stop(), target.stop()]);
  await rm(folder, { recursive: true });
}
