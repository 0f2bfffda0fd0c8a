// The work that runs beside the point operations of `bench/turns.mjs`.
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { runLoad } from '../lib/load.mjs';
import { orderOf } from '../lib/orders.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEMS = 10_000;
const POINT_ITEMS = 1_000;
const BATCH = 1_000;
const BATCH_PAUSE_MS = 5_000;
/** A collection is dropped after so many batches, so that a long run does not grow. */
const BATCHES_KEPT = 10;
const CUT_MS = 8_000;
const PAUSE_MS = 4_000;
const NEW_REGION = 'East US';
const SQL = [
  'SELECT VALUE COUNT(1) FROM c WHERE CONTAINS(UPPER(c.filler), "ZEBRA")',
  'SELECT TOP 100 c.id FROM c WHERE LENGTH(c.filler) < 10 ORDER BY c.name',
  'SELECT LOWER(c.address.city) AS city, COUNT(1) AS n FROM c GROUP BY LOWER(c.address.city)',
];
const PIPELINES = [
  [{ $match: { channel: 'c3', coupon: 'k7' } }],
  [{ $project: { total: 1, email: 1 } }, { $sort: { total: -1, email: 1 } }, { $skip: ITEMS - 10 }],
  [{ $group: { _id: '$coupon', sum: { $sum: '$total' } } }],
];

const batchFrom = (first) =>
  Array.from({ length: BATCH }, (_, at) => ({ _id: first + at, ...orderOf(first + at, ITEMS) }));

export class MixedLoad {
  /** How often each kind of work has ended, and the seconds that it took in all. */
  done = new Map();

  static async start(server) {
    const load = Object.assign(new MixedLoad(), { server, port: server.regionPort(0) });
    const { port } = load;
    await makeDatabase(port);
    load.points = { port, containerLink: await makeContainer(port, 'points'), items: POINT_ITEMS };
    await runLoad({ ...load.points, scenario: 'create', count: POINT_ITEMS });
    // At the measured rates, V8 would take minutes to compile the point operations.
    for (const scenario of ['read', 'upsert'])
      await runLoad({ ...load.points, scenario, warmupSeconds: 0, seconds: 2 });
    const containerLink = await makeContainer(port, 'scanned');
    await runLoad({ port, containerLink, scenario: 'createEach', items: 'varied', count: ITEMS });
    load.sql = new SqlClient(port, containerLink);
    load.mongo = await MongoClient.connect(server.regions[0].apis.mongo);
    load.orders = load.mongo.db('documents').collection('orders');
    for (let first = 0; first < ITEMS; first += BATCH) await load.orders.insertMany(batchFrom(first));
    return load;
  }

  /** Steps that each run again and again: a SQL and a MongoDB caller that scan, sort and group without a pause. */
  get scans() {
    const sql = (n) => this.sql.rows(this.sql.queryRequest(SQL[n % SQL.length]));
    const mongo = (n) => this.orders.aggregate(PIPELINES[n % PIPELINES.length]).toArray();
    return [(n) => this.#timed('SQL query', () => sql(n)), (n) => this.#timed('pipeline', () => mongo(n))];
  }

  get all() {
    return [...this.scans, (n) => this.#insert(n), () => this.#buildIndex(), () => this.#cutAndSeed()];
  }

  async #timed(name, work) {
    const startMs = performance.now();
    await work();
    const { count = 0, seconds = 0 } = this.done.get(name) ?? {};
    this.done.set(name, { count: count + 1, seconds: seconds + (performance.now() - startMs) / 1_000 });
  }

  async #insert(n) {
    const collection = this.mongo.db('documents').collection('batches');
    if (n > 0 && n % BATCHES_KEPT === 0) await collection.drop();
    await this.#timed('insertMany of 1,000', () => collection.insertMany(batchFrom(n * BATCH)));
    await sleep(BATCH_PAUSE_MS);
  }

  async #buildIndex() {
    await this.#timed('index build', () => this.orders.createIndex({ tenant: 1, at: -1 }, { name: 'built' }));
    await sleep(2 * PAUSE_MS);
    await this.orders.dropIndex('built');
    await sleep(2 * PAUSE_MS);
  }

  async #manage(method, path, body) {
    const headers = { 'content-type': 'application/json' };
    const url = `http://127.0.0.1:${this.server.managementPort}/${path}`;
    const answer = await fetch(url, { method, headers, body: body && JSON.stringify(body) });
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return answer.text();
  }

  async #until(isDone) {
    do await sleep(500);
    while (!(await isDone()));
  }

  async #cutAndSeed() {
    const region = this.server.regions.at(-1).name;
    await this.#manage('POST', 'faults', { kind: 'isolate', region });
    await sleep(CUT_MS);
    await this.#manage('DELETE', 'faults');
    await this.#timed('catching up', () => this.#until(async () => (await this.#lagMsOf(region)) < 2_000));
    await sleep(PAUSE_MS);
    const status = async () =>
      JSON.parse(await this.#manage('GET', 'regions')).find((one) => one.region === NEW_REGION)?.status;
    await this.#timed('seeding', async () => {
      await this.#manage('POST', 'regions/add', { region: NEW_REGION });
      await this.#until(async () => (await status()) === 'online');
    });
    await this.#manage('POST', 'regions/remove', { region: NEW_REGION });
    await this.#until(async () => (await status()) === undefined);
    await sleep(PAUSE_MS);
  }

  /** The age of the oldest write that `region` lacks. */
  async #lagMsOf(region) {
    const lines = (await this.#manage('GET', 'metrics')).split('\n');
    const own = lines.filter((line) => line.startsWith(`orrery_replication_lag_seconds{region="${region}"`));
    return 1000 * Math.max(...own.map((line) => Number(line.split(' ').at(-1))));
  }
}
