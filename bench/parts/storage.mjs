// Disk use and written bytes under overwrites, and seeding beside a plain copy.
import { once } from 'node:events';
import {
  createReadStream,
  createWriteStream,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from '../../conformance/harness/process-figures.mjs';
import { runLoad } from '../lib/load.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const manage = async (server, path, init) =>
  (await fetch(`http://127.0.0.1:${server.managementPort}${path}`, init)).json();

/** Hard links count once. */
function folderMb(folder) {
  const files = readdirSync(folder, { recursive: true }).flatMap(
    (name) => statSync(`${folder}/${name}`, { throwIfNoEntry: false }) ?? [],
  );
  return (
    [...new Map(files.map(({ ino, size }) => [ino, size])).values()].reduce((sum, size) => sum + size, 0) /
    1e6
  );
}

/**
 * The bytes that the folder's device has taken from all processes. The kernel's count for one process would
 * not do: it charges a small append with the whole folio of the page cache, which can have 256 KiB.
 */
function writtenBytes(folder) {
  const { dev } = statSync(folder);
  const name = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  return 512 * Number(readFileSync(`/sys/dev/block/${name}/stat`, 'utf8').trim().split(/\s+/)[6]);
}

async function overwrite(items, count, checkout) {
  const server = await startOrrery({ checkout });
  await makeDatabase(server.port);
  const job = { port: server.port, containerLink: await makeContainer(server.port, 'items'), items };
  await runLoad({ ...job, scenario: 'create', count: items });
  let peakMb = 0;
  const timer = setInterval(() => {
    peakMb = Math.max(peakMb, folderMb(`${server.data}/regions`));
  }, 200);
  const cpuBefore = cpuSeconds([server.pid]);
  const writtenBefore = writtenBytes(server.data);
  await runLoad({ ...job, scenario: 'upsert', count });
  await sleep(3000);
  clearInterval(timer);
  const cpuUs = ((cpuSeconds([server.pid]) - cpuBefore) * 1e6) / count;
  const liveMb = (await manage(server, '/replication'))[0].bytes / 1e6;
  const amplification = (writtenBytes(server.data) - writtenBefore) / ((liveMb * 1e6 * count) / items);
  console.log(
    `overwrites: ${cpuUs.toFixed(0)} µs an upsert, ${liveMb.toFixed(1)} MB live, ` +
      `at most ${peakMb.toFixed(0)} MB on disk, ${amplification.toFixed(1)} bytes written for each item byte`,
  );
  return { server, liveMb };
}

async function timed(title, megabytes, pid, work) {
  const before = { ms: performance.now(), cpu: cpuSeconds([pid]) };
  await work();
  const perSecond = (megabytes * 1000) / (performance.now() - before.ms);
  const perCpuSecond = megabytes / (cpuSeconds([pid]) - before.cpu);
  console.log(
    `${title}: ${perSecond.toFixed(1)} MB/s, ${perCpuSecond.toFixed(1)} MB a CPU second of both sides`,
  );
}

async function copyOverLoopback(from, to) {
  const listener = createServer((socket) => createReadStream(from).pipe(socket)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  await pipeline(connect(listener.address().port, '127.0.0.1'), createWriteStream(to, { flush: true }));
  listener.close();
}

async function seed(server, region) {
  await manage(server, '/regions/add', { method: 'POST', body: JSON.stringify({ region }) });
  while ((await manage(server, '/regions')).some(({ status }) => status !== 'online')) await sleep(50);
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureStorage({ sized, checkout }) {
  const { server, liveMb } = await overwrite(sized(50_000), sized(200_000), checkout);
  try {
    await timed('seeding', liveMb, server.pid, () => seed(server, 'First'));
    await timed('seeding from a current checkpoint', liveMb, server.pid, () => seed(server, 'Second'));
    console.log(`peak memory of all regions: ${server.memory().peakMb.toFixed(0)} MB`);
    // The copy moves as many bytes as the items have, although a seed is compressed.
    writeFileSync(`${server.data}/items`, Buffer.alloc(Math.round(liveMb * 1e6), 'item'), { flush: true });
    await timed('plain copy', liveMb, process.pid, () =>
      copyOverLoopback(`${server.data}/items`, `${server.data}/copy`),
    );
  } finally {
    await server.dispose();
  }
}
