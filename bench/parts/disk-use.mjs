// What a region takes on the disk after a load of orders, and what the repair of one container costs.
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from '../../conformance/harness/process-figures.mjs';
import { orderOf } from '../lib/orders.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const CLIENTS = 64;
const FOLDERS = ['store', 'checkpoints', 'log'];
/** Longer than the pauses before an idle compaction and a last checkpoint. */
const REST_MS = 8_000;
const FLAGS = ['--cache-size', '1MB'];

const regionOf = ({ data }) => `${data}/regions/${readdirSync(`${data}/regions`)[0]}`;
const pathsIn = (folder) => readdirSync(folder).map((name) => `${folder}/${name}`);
const sizeOf = (path) => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
const megabytesIn = (folder) => pathsIn(folder).reduce((sum, path) => sum + sizeOf(path), 0) / 1e6;

/** Returns the container's client, and the size of its items as they were sent. */
async function load(server, container, count) {
  const sql = new SqlClient(server.port, await makeContainer(server.port, container));
  let [next, bytes] = [0, 0];
  const work = async () => {
    for (let n = next++; n < count; n = next++) {
      const order = { id: idOf(n), pk: keyOf(n), mark: `<${container} ${n}>`, ...orderOf(n, count) };
      const text = JSON.stringify(order);
      bytes += text.length;
      await sql.send(sql.writeRequest(n, text, false));
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, work));
  return { container, count, sql, megabytes: bytes / 1e6 };
}

/** The size of each folder, once none changes any more. */
async function atRest(server) {
  for (let before; ; await sleep(REST_MS)) {
    const sizes = FOLDERS.map((folder) => megabytesIn(`${regionOf(server)}/${folder}`));
    if (String(sizes) === String(before)) return sizes;
    before = sizes;
  }
}

/** Flips a bit of one stored item, and reads it until it is back. A client reads `other` meanwhile. */
async function repair(server, { container, count, sql, megabytes }, other) {
  const n = Math.floor(count / 2);
  for (const path of pathsIn(`${regionOf(server)}/store`).filter((one) => one.endsWith('.run'))) {
    const content = readFileSync(path);
    const at = content.indexOf(`<${container} ${n}>`);
    if (at < 0) continue;
    content[at] ^= 1;
    writeFileSync(path, content, { flag: 'r+' });
  }
  const before = { ms: performance.now(), cpu: cpuSeconds([server.pid]) };
  let [reads, errors] = [0, 0];
  let isRepaired = false;
  const reading = (async () => {
    for (; !isRepaired; await sleep(20))
      if ((await other.sql.send(other.sql.readRequest(reads++ % other.count), [503])) !== 200) errors++;
  })();
  while ((await sql.send(sql.readRequest(n), [503])) !== 200) await sleep(20);
  isRepaired = true;
  console.log(
    `repair of ${megabytes.toFixed(0)} MB beside ${other.megabytes.toFixed(0)} MB: ` +
      `${((performance.now() - before.ms) / 1000).toFixed(1)} s, ` +
      `${(cpuSeconds([server.pid]) - before.cpu).toFixed(1)} s of CPU; ` +
      `${errors} of ${reads} reads of the other container failed`,
  );
  await reading;
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureDiskUse({ sized, checkout }) {
  const server = await startOrrery({ checkout, flags: FLAGS });
  try {
    await makeDatabase(server.port);
    const small = await load(server, 'small', sized(10_000));
    const large = await load(server, 'large', sized(100_000));
    const sizes = await atRest(server);
    const json = small.megabytes + large.megabytes;
    const shares = sizes.map((size, place) => `${FOLDERS[place]} ${(size / json).toFixed(2)}`);
    const total = sizes.reduce((sum, size) => sum + size) / json;
    console.log(`${json.toFixed(0)} MB of JSON take ${total.toFixed(2)} times as much: ${shares.join(', ')}`);
    await repair(server, small, large);
    await atRest(server);
    await repair(server, large, small);
  } finally {
    await server.dispose();
  }
}
