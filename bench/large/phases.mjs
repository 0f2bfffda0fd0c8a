// The phases of bench/large.mjs, in their order. Each ends with a check of the items.
import { deepStrictEqual } from 'node:assert';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { portOf, until } from './engines.mjs';
import { createOrders, INDEXING, ITEM_BYTES, query, readRandomOrders, sum, verifyOrders } from './items.mjs';

/** Gives the container eight ranges. */
const THROUGHPUT = '80000';
/** The load notes its position after this many items. */
const STEP_ORDERS = 10_000;
const READS = { warmingRounds: 6, rounds: 5, count: 8_000 };
const QUIET = { ms: 2_000, cores: 0.25, checks: 2 };
/** With less log in PostgreSQL than this, packing has caught up. */
const PACKED_BYTES = 4e6;
const COPIES_IN_FLIGHT = 8;
const BACKUP = 's3://backups/large';

const unless = (status) => (error) =>
  error.message.includes(`: ${status} `) ? undefined : Promise.reject(error);

/** Waits for the indexing, compaction, checkpoints and packing that writes leave behind. */
async function settle({ engines, meter }) {
  const used = () => meter.read().cpu.nodes ?? 0;
  const isPacked = ({ objects }) => objects?.waitingBytes < PACKED_BYTES;
  await until(async () => (await engines.manage('GET', 'storage')).every(isPacked), 1_000);
  for (let quiet = 0; quiet < QUIET.checks;) {
    const before = used();
    await sleep(QUIET.ms);
    quiet = used() - before < (QUIET.cores * QUIET.ms) / 1000 ? quiet + 1 : 0;
  }
}

/** The time includes `settle`; "seconds of writing" does not. */
async function load(run, to) {
  const { engines, meter, state, save, timed } = run;
  const [port] = engines.ports;
  if (state.loaded === 0) {
    await engines.manage('PATCH', 'account', { rateLimit: false });
    await makeDatabase(port).catch(unless(409));
    await makeContainer(port, 'orders', INDEXING, THROUGHPUT).catch(unless(409));
  }
  await timed((to - state.loaded) * ITEM_BYTES, async () => {
    const figures = {};
    while (state.loaded < to) {
      const stop = Math.min(to, state.loaded + STEP_ORDERS);
      for (const [status, count] of Object.entries(await createOrders(engines.ports, state.loaded, stop)))
        figures[`repeats after ${status}`] = (figures[`repeats after ${status}`] ?? 0) + count;
      state.loaded = stop;
      save();
      const megabytes = [stop * ITEM_BYTES, await engines.postgresBytes()].map((bytes) => bytes / 1e6);
      const [items, postgres] = megabytes.map(Math.round);
      process.stderr.write(`${Math.round(meter.read().seconds)} s: ${items} MB, PostgreSQL ${postgres} MB\n`);
    }
    figures['seconds of writing'] = meter.read().seconds;
    await settle(run);
    const objects = await engines.objectsOf('cluster');
    return { ...figures, 'MB in the store': sum(objects.map(({ size }) => size)) / 1e6 };
  });
  await verifyOrders(port, to);
}

/** Random keys over all items, sent to both nodes, so half of the reads are passed on. */
async function read({ engines, meter, state, timed }) {
  const round = () => readRandomOrders(engines.ports, state.loaded, READS.count);
  for (let warming = 0; warming < READS.warmingRounds; warming++) await round();
  await timed(0, async () => {
    const rounds = [];
    while (rounds.length < READS.rounds) {
      const before = meter.read();
      await round();
      const { cpu, seconds } = meter.read();
      rounds.push({ cpu: cpu.nodes - (before.cpu.nodes ?? 0), seconds: seconds - before.seconds });
    }
    return {
      'reads a second': READS.count / median(rounds.map(({ seconds }) => seconds)),
      'µs of node CPU a read': (1e6 * median(rounds.map(({ cpu }) => cpu))) / READS.count,
    };
  });
}

async function queries({ engines, meter, state: { orders }, timed }) {
  const [port] = engines.ports;
  const numbers = Array.from({ length: orders }, (_, number) => number);
  const ask = (text) => query(port, `SELECT ${text}`);
  const count = async (filter) => sum(await ask(`VALUE COUNT(1) FROM c WHERE ${filter}`));
  const cases = {
    'a filter': [
      () => ask('VALUE c.number FROM c WHERE c.address.city = "city 5"'),
      numbers.filter((number) => number % 997 === 5),
    ],
    'the top 10': [
      async () => (await ask('TOP 10 VALUE c.number FROM c ORDER BY c.number DESC')).slice(-10),
      numbers.slice(-10),
    ],
    'an indexed count': [() => count('c.status = "open"'), Math.ceil(orders / 4)],
    'a count that reads all items': [() => count('c.lines[38].quantity > 0'), orders],
    'a scan of all items': [() => ask('VALUE c.number FROM c WHERE c.lines[38].quantity > 0'), numbers],
  };
  await timed(2 * orders * ITEM_BYTES, async () => {
    const figures = {};
    for (const [name, [answer, expected]] of Object.entries(cases)) {
      const before = meter.read().seconds;
      deepStrictEqual(await answer(), expected, name);
      figures[`seconds for ${name}`] = meter.read().seconds - before;
    }
    return figures;
  });
  await verifyOrders(port, orders);
}

/** Stops and starts the nodes, PostgreSQL and etcd. */
async function restart({ engines, meter, state, timed }) {
  await timed(0, async () => {
    await engines.stopCluster();
    const stopped = meter.read().seconds;
    await engines.startCluster();
    return { 'seconds to stop': stopped };
  });
  await verifyOrders(engines.ports[0], state.orders);
}

async function backup({ engines, state, timed }) {
  await engines.makeBucket('backups');
  await timed(state.orders * ITEM_BYTES, async () => {
    const flags = [`--to=${BACKUP}`, `--management=${engines.management}`];
    await engines.orrery('backup', 'commands', ['backup', ...flags]).succeeded();
    const objects = await engines.objectsOf('backups');
    return { 'MB in the backup': sum(objects.map(({ size }) => size)) / 1e6 };
  });
  await verifyOrders(engines.ports[0], state.orders);
}

/** Until one server answers from the restored folder. */
async function restore({ engines, meter, folder, state, timed }) {
  const data = `${folder}/restored`;
  rmSync(data, { recursive: true, force: true });
  let [server, port] = [];
  await timed(state.orders * ITEM_BYTES, async () => {
    await engines
      .orrery('restore', 'commands', ['restore', `--from=${BACKUP}`, `--data=${data}`])
      .succeeded();
    const restored = meter.read().seconds;
    server = engines.orrery('start', 'commands', ['start', '--json', '--port=0', `--data=${data}`]);
    port = portOf((await server.ready()).endpoint);
    return { 'seconds before the first start': restored };
  });
  await verifyOrders(port, state.orders);
  await server.stop();
  rmSync(data, { recursive: true });
  await removeBucket(engines, 'backups');
}

async function removeBucket(engines, bucket) {
  for (const { key } of await engines.objectsOf(bucket)) await engines.s3('DELETE', `${bucket}/${key}`);
  await engines.s3('DELETE', bucket);
}

/** The peer of seeding: a client copies as many bytes of the region's objects into another bucket. */
async function copy({ engines, state, timed }) {
  await engines.makeBucket('copy');
  const queue = (await engines.objectsOf('cluster')).values();
  const bytes = state.orders * ITEM_BYTES;
  let begun = 0;
  const work = async () => {
    for (const { key } of queue) {
      if (begun >= bytes) return;
      // What the nodes uploaded for the backup expires meanwhile.
      const body = await engines.s3('GET', `cluster/${key}`).catch(unless(404));
      begun += body?.length ?? 0;
      if (body !== undefined) await engines.s3('PUT', `copy/${key}`, body);
    }
  };
  await timed(bytes, async () => {
    await Promise.all(Array.from({ length: COPIES_IN_FLIGHT }, work));
    return { 'MB copied': begun / 1e6 };
  });
  await removeBucket(engines, 'copy');
}

/** Until the new region serves. Its standbys may still be loading then. */
async function seed(run) {
  const { engines, meter, state, timed } = run;
  const ports = await engines.startSecondRegion();
  const answers = (path) => async () =>
    (await Promise.all(ports.map((port) => fetch(`http://127.0.0.1:${port}/${path}`)))).every(({ ok }) => ok);
  const rowOf = async (path) => (await engines.manage('GET', path)).find(({ region }) => region === 'B');
  await until(answers('alive'));
  await timed(state.orders * ITEM_BYTES, async () => {
    const figures = {};
    const flags = [`--management=${engines.management}`];
    const adding = (await rowOf('regions'))
      ? undefined
      : engines.orrery('add', 'other', ['regions', 'add', 'B', ...flags]);
    await until(async () => {
      const { seeding } = await rowOf('storage');
      if (seeding?.copiedBytes > (figures['MB copied'] ?? 0) * 1e6 + 1)
        Object.assign(figures, {
          'MB copied': seeding.copiedBytes / 1e6,
          'seconds of copying': meter.read().seconds,
        });
      return (await rowOf('regions')).status === 'online';
    }, 1_000);
    await adding?.succeeded();
    return figures;
  });
  for (const port of ports) await verifyOrders(port, state.orders);
}

export const PHASES = {
  'load-tenth': (run) => load(run, Math.round(run.state.orders / 10)),
  'read-tenth': read,
  load: (run) => load(run, run.state.orders),
  read,
  query: queries,
  restart,
  backup,
  restore,
  copy,
  seed,
};
