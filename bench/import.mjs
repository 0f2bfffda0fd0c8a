// Import and export beside mongoimport and mongoexport: the rate, and the CPU and peak memory of each command.
// Usage: node bench/import.mjs [MEGABYTES…] [--item-kb N] [--only PATTERN]
// It needs Linux, a build, and mongod and its tools on PATH.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { settled } from './lib/process-figures.mjs';

const LAUNCH = 'dist/cli/launch.cjs';
const MONGO_PORT = '27117';
const options = { 'item-kb': { type: 'string', default: '1' }, only: { type: 'string', default: '' } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const sizes = positionals.length > 0 ? positionals.map(Number) : [10, 100];
const noteLength = Number(values['item-kb']) * 1000 - 260;
const isWanted = (label) => new RegExp(values.only).test(label);
const folder = mkdtempSync(join(tmpdir(), 'orrery-import-bench-'));

/** `name` is the member with the id. */
function writeOrders(path, megabytes, name) {
  let count = 0;
  for (let bytes = 0; bytes < megabytes * 1e6; ) {
    const orders = Array.from({ length: Math.ceil(370_000 / noteLength) }, () => ({
      [name]: `order-${++count}`,
      customer: `customer-${count % 5000}`,
      total: (count % 9973) + 0.25,
      isPaid: count % 3 === 0,
      address: { city: `city-${count % 100}`, zip: String(10_000 + (count % 9000)) },
      lines: [1, 2, 3].map((line) => ({ sku: `sku-${(count * line) % 2000}`, quantity: line })),
      note: ''.padEnd(noteLength, `note ${count} `),
    }));
    const text = `${orders.map((order) => JSON.stringify(order)).join('\n')}\n`;
    appendFileSync(path, text);
    bytes += text.length;
  }
}

const cpuSeconds = (pid) => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ');
  return (Number(fields[13]) + Number(fields[14])) / 100;
};

async function measure(label, megabytes, server, command, ...words) {
  if (!isWanted(label)) return;
  const [startMs, serverBefore] = [performance.now(), cpuSeconds(server.pid)];
  const child = spawn(command, words, { stdio: 'ignore' });
  let [peakKb, cpu] = [0, 0];
  const timer = setInterval(() => {
    peakKb = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? peakKb);
    cpu = cpuSeconds(child.pid);
  }, 20);
  const [code] = await once(child, 'exit').finally(() => clearInterval(timer));
  if (code !== 0) throw new Error(`${label} exited with ${code}`);
  const rate = (megabytes * 1000) / (performance.now() - startMs);
  // The server's CPU includes the indexing and flushing that follow an import.
  if (label.startsWith('import')) await settled(server.pid, 1);
  const serverCpu = cpuSeconds(server.pid) - serverBefore;
  console.log(
    `${megabytes} MB  ${label.padEnd(16)} ${rate.toFixed(1)} MB/s  ${Math.round(peakKb / 1024)} MB  ` +
      `CPU: command ${cpu.toFixed(1)} s, server ${serverCpu.toFixed(1)} s`,
  );
}

async function lineOf(child, pattern) {
  for await (const line of createInterface({ input: child.stdout })) if (pattern.test(line)) return line;
  throw new Error('a server has ended before it was ready');
}

mkdirSync(join(folder, 'mongod'));
const stdio = ['ignore', 'pipe', 'ignore'];
const mongodFlags = ['--dbpath', join(folder, 'mongod'), '--bind_ip', '127.0.0.1', '--port', MONGO_PORT];
const mongod = spawn('mongod', [...mongodFlags, '--nounixsocket'], { stdio });
const flags = ['start', '--data', join(folder, 'orrery'), '--regions', 'One', '--port', '0', '--json'];
const orrery = spawn(process.execPath, ['dist/cli/main.js', ...flags], { stdio });
try {
  const [ready] = await Promise.all([lineOf(orrery, /ready/), lineOf(mongod, /Waiting for connections/)]);
  mongod.stdout.resume();
  const at = ['--endpoint', JSON.parse(ready).endpoint];
  for (const size of sizes) {
    const [documents, items, out] = ['documents', 'items', 'out'].map((name) =>
      join(folder, `${name}${size}.jsonl`),
    );
    writeOrders(documents, size, '_id');
    if (isWanted('import, NoSQL')) writeOrders(items, size, 'id');
    const peer = ['--host', '127.0.0.1', '--port', MONGO_PORT, '-d', 'd', '-c', `c${size}`];
    const run = (label, ...words) => measure(label, size, orrery, process.execPath, LAUNCH, ...words, ...at);
    await measure('mongoimport', size, mongod, 'mongoimport', ...peer, '--file', documents);
    await measure('mongoexport', size, mongod, 'mongoexport', ...peer, '--out', out);
    await run('import, MongoDB', 'import', `m/c${size}`, documents, '--api', 'mongo');
    await run('export, MongoDB', 'export', `m/c${size}`, '--to', out);
    await run('import, NoSQL', 'import', `d/c${size}`, items);
    await run('export, NoSQL', 'export', `d/c${size}`, '--to', out);
  }
} finally {
  await Promise.all([mongod, orrery].map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  rmSync(folder, { recursive: true });
}
