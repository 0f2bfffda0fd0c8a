// The CPU of patches in two write regions: without a conflict, and of healing a cut.
import { cpuMeter, settled } from '../../conformance/harness/process-figures.mjs';
import { number } from '../lib/report.mjs';
import { variedText } from '../lib/requests.mjs';
import { builds, startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEMS = 2000;
const CALLERS = 32;
const ROUNDS = 3;
const IDLE_SECONDS = 2;
/** The cost of plain replication does not depend on the backlog, so a part of it is enough. */
const PLAIN_MAX = 100_000;
export const INCREMENT = { op: 'incr', path: '/n', value: 1 };
const APPEND = { op: 'add', path: '/list/-', value: 1 };

async function open({ name, checkout }) {
  const server = await startOrrery({ checkout, regions: 2 });
  await makeDatabase(server.port);
  const link = await makeContainer(server.port, 'items');
  const clients = [1, 2].map((offset) => new SqlClient(server.port + offset, link));
  const side = { name, server, clients, samples: [] };
  const textOf = (item) => variedText(item, 10).replace('{', '{"n":0,"list":[],');
  await sendAll(ITEMS, (item) => clients[0].send(clients[0].writeRequest(item, textOf(item), false)));
  await manage(side, 'faults/quiesce', {});
  return side;
}

export async function manage({ server }, path, body) {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  };
  const response = await fetch(`http://127.0.0.1:${server.managementPort}/${path}`, request);
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
}

export async function sendAll(count, send) {
  let sent = 0;
  const call = async () => {
    while (sent < count) await send(sent++);
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
}

export function patch(client, item, operation, condition) {
  const read = client.readRequest(item);
  const headers = { ...read.headers, 'content-type': 'application/json', prefer: 'return=minimal' };
  const body = JSON.stringify({ condition, operations: [operation] });
  return client.send({ ...read, method: 'PATCH', headers, body });
}

/** The server's CPU for each of `count` operations, in microseconds, until it is idle again. */
async function cpuOf({ server }, count, work) {
  await settled(server.pid, IDLE_SECONDS);
  const cpuUs = cpuMeter(server.pid);
  cpuUs();
  await work();
  await settled(server.pid, IDLE_SECONDS);
  return cpuUs() / count;
}

/** `writers` regions patch one item behind a cut. Only the healing is measured. */
async function healing(side, { item, operation, count, writers }) {
  await manage(side, 'faults', { kind: 'isolate', region: 'West US' });
  await sendAll(count, (at) => patch(side.clients[at % writers], item, operation));
  const us = await cpuOf(side, count, () => manage(side, 'faults/quiesce', { timeoutMs: 600_000 }));
  const [{ n, list }] = await side.clients[1].rows(side.clients[1].readRequest(item));
  if (n + list.length !== count) throw new Error(`${n + list.length} of ${count} patches are left`);
  return us;
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureMerging({ sized }) {
  const sides = [];
  try {
    for (const build of builds()) sides.push(await open(build));
    const patches = sized(15_000);
    for (let round = 0; round < ROUNDS; round++) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        // The first items are left for the cuts.
        const work = () =>
          sendAll(patches, (at) => patch(side.clients[0], 4 + (at % (ITEMS - 4)), INCREMENT));
        side.samples.push(number(await cpuOf(side, patches, work), 0));
      }
    }
    for (const { name, samples } of sides) console.log(`${name}: uncontended patch ${samples.join(', ')} µs`);
    const cuts = [
      ['increments', INCREMENT, sized(1_000_000)],
      ['appends', APPEND, sized(10_000, 100)],
    ];
    for (const [at, [name, operation, count]] of cuts.entries()) {
      const part = Math.min(count, PLAIN_MAX);
      const plain = await healing(sides[0], { item: 2 * at, operation, count: part, writers: 1 });
      const merged = await healing(sides[0], { item: 2 * at + 1, operation, count, writers: 2 });
      console.log(
        `${count} ${name}: healing ${number(merged, 0)} µs each, plain replication ${number(plain, 0)} µs`,
      );
    }
  } finally {
    await Promise.all(sides.map(({ server }) => server.dispose()));
  }
}
