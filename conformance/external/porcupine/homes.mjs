// Compare-and-set from every region through the official clients of NoSQL, MongoDB and Table.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';

const APPLIED_PER_STEP = 10;
/** All clients contend for one key, which changes so often that Porcupine's search stays short. */
const APPLIED_PER_KEY = 25;
/** Without a home a create is local, so the load only changes registers that exist. */
const KEYS_MAX = 200;
const STEP_MS_MAX = 60_000;
const ABSENT = { value: 0 };

/** The history leaves out a write that is `refused`, so Porcupine fails if one had an effect. */
const httpOutcome = (write) =>
  write.then(
    () => 'applied',
    ({ statusCode, code }) =>
      ({ 409: 'failed', 412: 'failed', 503: 'refused', ECONNREFUSED: 'refused' })[statusCode ?? code] ??
      'unknown',
  );

/** Each client talks to one region only. `read` is local, and `swap` expects what a read has found. */
const APIS = {
  nosql({ endpoint }, key) {
    const client = new CosmosClient({
      endpoint,
      key,
      consistencyLevel: 'Eventual',
      connectionPolicy: { enableEndpointDiscovery: false },
    });
    const container = client.database('nosql').container('registers');
    return {
      database: 'nosql',
      async create() {
        await client.databases.create({ id: 'nosql' });
        await container.database.containers.create({
          id: 'registers',
          partitionKey: '/id',
          throughput: 20_000,
        });
      },
      read: async (id) => (await container.item(id, id).read()).resource ?? ABSENT,
      swap(id, found, value) {
        if (found === ABSENT) return httpOutcome(container.items.create({ id, value }));
        const accessCondition = { type: 'IfMatch', condition: found._etag };
        return httpOutcome(container.item(id, id).replace({ id, value }, { accessCondition }));
      },
      close: () => client.dispose(),
    };
  },
  mongo({ apis }) {
    const client = new MongoClient(apis.mongo);
    const collection = client.db('mongo').collection('registers');
    return {
      database: 'mongo',
      create: () => client.db('mongo').createCollection('registers'),
      read: async (_id) => (await collection.findOne({ _id })) ?? ABSENT,
      swap: (_id, found, value) =>
        (found === ABSENT
          ? collection.insertOne({ _id, value })
          : collection.updateOne({ _id, value: found.value }, { $set: { value } })
        ).then(
          ({ matchedCount }) => (matchedCount === 0 ? 'failed' : 'applied'),
          ({ code }) => (code === 11000 ? 'failed' : 'unknown'),
        ),
      close: () => client.close(),
    };
  },
  table({ apis }) {
    // The client would repeat a write of unknown outcome, and then report its own success as a conflict.
    const options = { allowInsecureConnection: true, retryOptions: { maxRetries: 0 } };
    const client = TableClient.fromConnectionString(apis.table, 'registers', options);
    return {
      database: 'TablesDB',
      create: () => client.createTable(),
      read: (id) =>
        client
          .getEntity(id, id)
          .catch((error) => (error.statusCode === 404 ? ABSENT : Promise.reject(error))),
      swap(id, found, value) {
        const entity = { partitionKey: id, rowKey: id, value };
        return httpOutcome(
          found === ABSENT
            ? client.createEntity(entity)
            : client.updateEntity(entity, 'Replace', { etag: found.etag }),
        );
      },
      close: () => undefined,
    };
  },
};

class Load {
  history = [];
  applied = 0;
  isOver = false;
  #values = 0;

  constructor(api, server) {
    this.api = api;
    this.clients = server.regions.map((region) => ({
      region: region.name,
      decided: 0,
      ...APIS[api](region, server.key),
    }));
  }

  async createKeys() {
    for (let key = 0; key < KEYS_MAX; key++)
      assert.equal(await this.clients[0].swap(`k${key}`, ABSENT, ABSENT.value), 'applied');
  }

  async run(client) {
    const now = () => Math.round(performance.now() * 1000);
    let last;
    while (!this.isOver) {
      const key = Math.min(Math.floor(this.applied / APPLIED_PER_KEY), KEYS_MAX - 1);
      const found = await client.read(`k${key}`).catch(() => sleep(100));
      if (found === undefined) continue;
      // A region replies once it has applied the decision, so this read is no older than that request.
      if (last?.key === key)
        this.history.push({ key, outcome: 'read', found: found.value, call: last.call, return: now() });
      const swap = { key, expected: found.value, next: ++this.#values, call: now() };
      const outcome = await client.swap(`k${key}`, found, swap.next);
      if (outcome !== 'refused') this.history.push({ ...swap, outcome, return: now() });
      last = outcome === 'applied' || outcome === 'failed' ? swap : undefined;
      if (outcome === 'applied') this.applied++;
      if (last !== undefined) client.decided++;
      // The pause lets distant regions win at times.
      await sleep(last === undefined ? 500 : 150 * Math.random());
    }
  }

  /** Waits for further writes, and for an answer to each client outside the regions `absent`. */
  async serves(absent) {
    const [goal, endMs] = [this.applied + APPLIED_PER_STEP, Date.now() + STEP_MS_MAX];
    const before = this.clients.map(({ decided }) => decided);
    const waits = ({ region, decided }, at) => !absent.includes(region) && decided === before[at];
    for (; this.applied < goal || this.clients.some(waits); await sleep(20))
      assert(Date.now() < endMs, `${this.api} makes no progress`);
  }
}

/** Plays a scenario under the load of all three APIs, and has `program` judge each history. */
export async function playWithHomes({ home, merge, verdict, run }, server, program, post) {
  const loads = Object.keys(APIS).map((api) => new Load(api, server));
  const setHome = async (region) => {
    for (const { clients } of loads) await post('/homes', { database: clients[0].database, region });
  };
  const serves = (...absent) => Promise.all(loads.map((load) => load.serves(absent)));
  let running = [];
  try {
    for (const { clients } of loads) await clients[0].create();
    if (home !== undefined) await setHome(home);
    else await Promise.all(loads.map((load) => load.createKeys()));
    if (merge)
      for (const { clients } of loads) await post('/homes', { database: clients[0].database, merge });
    await post('/faults/quiesce', {});
    for (const { name: from } of server.regions)
      for (const { name: to } of server.regions)
        if (from !== to) await post('/faults', { kind: 'delay', from, to, ms: 20 });
    running = loads.flatMap((load) => load.clients.map((client) => load.run(client)));
    await serves();
    await run({ post, serves, setHome });
    await serves();
  } finally {
    for (const load of loads) load.isOver = true;
    await Promise.all(running);
    await Promise.all(loads.flatMap(({ clients }) => clients.map((client) => client.close())));
  }
  const summaries = loads.map(({ api, history, applied }) => {
    // With `merge`, the writes alone must show the fault. A local read may show a write that a takeover cancels.
    const acknowledged = history.filter(({ outcome }) => outcome === 'applied').map(({ next }) => next);
    const lasting = new Set([ABSENT.value, ...acknowledged]);
    const judged = history.filter(
      ({ outcome, found }) => outcome !== 'read' || (home !== undefined && lasting.has(found)),
    );
    const { stdout } = spawnSync(program, ['judge'], { input: JSON.stringify(judged), encoding: 'utf8' });
    assert.equal(stdout.trim(), verdict, `Porcupine's verdict on ${api} is ${stdout}`);
    const unknown = history.filter(({ outcome }) => outcome === 'unknown').length;
    return `${api} ${judged.length} operations, ${applied} applied, ${unknown} of unknown outcome`;
  });
  return summaries.join('; ');
}
