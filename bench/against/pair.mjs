// Two builds that serve the same requests at the same time on one core, so that whatever slows the machine slows both.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const WAVE = 32;
/** After this many waves, the faster server waits for the slower one. */
const WAVES_PER_BARRIER = 10;
const POLL_MS = 500;
/** A server is idle below this share of a core, for longer than a flush is delayed. */
const IDLE = { share: 0.05, polls: 5 };
const POLLS_MAX = 120;

/** @typedef {Awaited<ReturnType<typeof startSide>>} Side */

/** @param {string} checkout @param {import('./workloads.mjs').Workload} workload @param {number} core */
async function startSide(checkout, { regions, items, flags }, core) {
  const launcher = ['taskset', '--cpu-list', String(core)];
  const server = await startOrrery({ checkout, regions, launcher, flags: ['--probe-seconds=0', ...flags] });
  await makeDatabase(server.port);
  const sql = new SqlClient(server.port, await makeContainer(server.port, 'items'));
  const mongo = await MongoClient.connect(server.apis.mongo);
  return { server, items, sql, mongo, collection: mongo.db('app').collection('items') };
}

/** @param {Side[]} sides @param {import('./workloads.mjs').Row} row @param {number} from @param {number} to */
async function send(sides, { call, wave = WAVE }, from, to) {
  const order = [...sides];
  for (let first = from; first < to; first += wave * WAVES_PER_BARRIER) {
    const end = Math.min(to, first + wave * WAVES_PER_BARRIER);
    const sendWaves = async (side) => {
      for (let n = first; n < end; n += wave)
        await Promise.all(Array.from({ length: Math.min(wave, end - n) }, (_, at) => call(side, n + at)));
    };
    await Promise.all(order.reverse().map(sendWaves));
  }
}

/** @param {() => boolean | Promise<boolean>} isDone @param {string} failure */
async function poll(isDone, failure) {
  for (let polls = 0; !(await isDone()); polls++) {
    assert(polls < POLLS_MAX, failure);
    await sleep(POLL_MS);
  }
}

/** @param {Side[]} sides */
function idle(sides) {
  const meters = sides.map(({ server }) => cpuMeter(server.pid));
  let idlePolls = 0;
  return poll(() => {
    const share = Math.max(...meters.map((cpuUs) => cpuUs())) / (1_000 * POLL_MS);
    idlePolls = share < IDLE.share ? idlePolls + 1 : 0;
    return idlePolls === IDLE.polls;
  }, 'a server does not become idle');
}

/** How many of the servers have written a checkpoint. @param {Side[]} sides */
async function checkpointed(sides) {
  const ask = async ({ server }) => (await fetch(new URL('/storage', server.management))).json();
  return (await Promise.all(sides.map(ask))).filter(([region]) => region.checkpointBytes > 0).length;
}

/** Each side's microseconds of CPU for an operation. @param {Side[]} sides @param {import('./workloads.mjs').Row} row */
async function measureRow(sides, row) {
  const { warmUp, count, operations = 1, isWrite, hasCheckpoint } = row;
  assert.equal(await checkpointed(sides), 0, 'a server has written its checkpoint too early');
  const meters = sides.map(({ server }) => cpuMeter(server.pid));
  for (const cpuUs of meters) cpuUs();
  await send(sides, row, warmUp, warmUp + count);
  if (hasCheckpoint)
    await poll(async () => (await checkpointed(sides)) === sides.length, 'a server writes no checkpoint');
  if (isWrite) await idle(sides);
  return meters.map((cpuUs) => cpuUs() / (count * operations));
}

/**
 * Runs a workload on a fresh server of each checkout.
 *
 * @param {string[]} checkouts @param {import('./workloads.mjs').Workload} workload @param {number} core
 * @returns {Promise<[name: string, cpuUs: number[]][]>} the costs of each row, in the order of `checkouts`
 */
export async function measurePair(checkouts, workload, core) {
  const sides = await Promise.all(checkouts.map((checkout) => startSide(checkout, workload, core)));
  try {
    const costs = [];
    for (const row of workload.rows) {
      await send(sides, row, 0, row.warmUp);
      if (row.isWrite) await idle(sides);
      if (row.name !== undefined) costs.push([row.name, await measureRow(sides, row)]);
    }
    return costs;
  } finally {
    await Promise.all(sides.map(({ mongo, server }) => mongo.close().then(() => server.dispose())));
  }
}
