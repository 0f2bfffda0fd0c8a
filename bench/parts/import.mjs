// Import and export beside mongoimport and mongoexport: the rate, and the CPU and peak memory of each command.
// It needs Linux, a build, and mongod and its tools on PATH.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startMongod } from '../../conformance/harness/mongo-servers.mjs';
import { ownCpuSeconds, settled } from '../../conformance/harness/process-figures.mjs';
import { makeDataFolder } from '../../conformance/harness/program.mjs';
import { requireProgram } from '../../conformance/harness/requirements.mjs';
import { CHECKOUT, startOrrery } from '../lib/servers.mjs';

const LAUNCH = join(CHECKOUT, 'dist/cli/launch.cjs');
/** Makes an order of 1 KB. */
const NOTE_LENGTH = 740;
const ORDERS_PER_WRITE = 500;

/** `name` is the member with the id. */
function writeOrders(path, megabytes, name) {
  let count = 0;
  for (let bytes = 0; bytes < megabytes * 1e6;) {
    const orders = Array.from({ length: ORDERS_PER_WRITE }, () => ({
      [name]: `order-${++count}`,
      customer: `customer-${count % 5000}`,
      total: (count % 9973) + 0.25,
      isPaid: count % 3 === 0,
      address: { city: `city-${count % 100}`, zip: String(10_000 + (count % 9000)) },
      lines: [1, 2, 3].map((line) => ({ sku: `sku-${(count * line) % 2000}`, quantity: line })),
      note: ''.padEnd(NOTE_LENGTH, `note ${count} `),
    }));
    const text = `${orders.map((order) => JSON.stringify(order)).join('\n')}\n`;
    appendFileSync(path, text);
    bytes += text.length;
  }
}

async function measure(label, megabytes, server, command, ...words) {
  const [startMs, serverBefore] = [performance.now(), ownCpuSeconds(server.pid)];
  const child = spawn(command, words, { stdio: 'ignore' });
  let [peakKb, cpu] = [0, 0];
  const timer = setInterval(() => {
    peakKb = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? peakKb);
    cpu = ownCpuSeconds(child.pid);
  }, 20);
  const [code] = await once(child, 'exit').finally(() => clearInterval(timer));
  if (code !== 0) throw new Error(`${label} exited with ${code}`);
  const rate = (megabytes * 1000) / (performance.now() - startMs);
  // The server's CPU includes the indexing and flushing that follow an import.
  if (label.startsWith('import')) await settled(server.pid, 1);
  const serverCpu = ownCpuSeconds(server.pid) - serverBefore;
  console.log(
    `${megabytes} MB  ${label.padEnd(16)} ${rate.toFixed(1)} MB/s  ${Math.round(peakKb / 1024)} MB  ` +
      `CPU: command ${cpu.toFixed(1)} s, server ${serverCpu.toFixed(1)} s`,
  );
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureImport({ sized }) {
  requireProgram('mongoimport', 'conda-forge has it in the package mongo-tools');
  const [orrery, mongod, folder] = await Promise.all([startOrrery(), startMongod(), makeDataFolder()]);
  const size = sized(40, 1);
  const [documents, items, out] = ['documents', 'items', 'out'].map((name) => join(folder, `${name}.jsonl`));
  writeOrders(documents, size, '_id');
  writeOrders(items, size, 'id');
  const at = ['--endpoint', `http://127.0.0.1:${orrery.port}/`];
  const peer = ['--host', new URL(mongod.uri).host, '-d', 'd', '-c', 'c'];
  const run = (label, ...words) => measure(label, size, orrery, process.execPath, LAUNCH, ...words, ...at);
  await measure('mongoimport', size, mongod, 'mongoimport', ...peer, '--file', documents);
  await measure('mongoexport', size, mongod, 'mongoexport', ...peer, '--out', out);
  await run('import, MongoDB', 'import', 'm/c', documents, '--api', 'mongo');
  await run('export, MongoDB', 'export', 'm/c', '--to', out);
  await run('import, NoSQL', 'import', 'd/c', items);
  await run('export, NoSQL', 'export', 'd/c', '--to', out);
}
