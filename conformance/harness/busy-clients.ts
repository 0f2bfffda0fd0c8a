/** Default clients of all five APIs, which write and read in a loop and never give up on a request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CosmosClient } from '@azure/cosmos';
import { expect } from 'vitest';
import { clientsOf } from '../fixtures/five-apis.ts';
import { CREATE_KEYSPACE } from './cassandra.ts';
import { createGraph, KEY } from './gremlin.mjs';

const CLIENTS_PER_API = 8;
const THINK_MS = 250;

/** Each writes `n` under `id`, and returns what it reads back. */
const ROUND_TRIPS = {
  async sql({ items }, id, n) {
    await items.items.upsert({ id, n });
    return (await items.item(id, id).read()).resource.n;
  },
  async mongo({ users }, _id, n) {
    await users.updateOne({ _id }, { $set: { n } }, { upsert: true });
    return (await users.findOne({ _id })).n;
  },
  async cassandra({ cql }, id, n) {
    await cql('INSERT INTO ks.busy (id, n) VALUES (?, ?)', [id, n]);
    return (await cql('SELECT n FROM ks.busy WHERE id = ?', [id]))[0].n;
  },
  async gremlin({ gremlin }, id, n) {
    await gremlin(`g.mergeV([(id): '${id}', pk: 'p']).property('n', ${n})`);
    return (await gremlin(`g.V(['p', '${id}']).values('n')`))[0];
  },
  async table({ table }, rowKey, n) {
    await table.upsertEntity({ partitionKey: 'p', rowKey, n });
    return (await table.getEntity('p', rowKey)).n;
  },
};

function connect(server) {
  // Unlike the client of `clientsOf`, this one discovers the regions.
  const discovering = new CosmosClient({ endpoint: server.endpoint, key: KEY });
  return { ...clientsOf(server), discovering, items: discovering.database('graphs').container('busy') };
}

/**
 * With each outage of its only host, `cassandra-driver` 4.10 gains one more concurrent reconnection, and these
 * can throw when they overlap, whatever the server does. This does what docs/reference/clients.md asks of applications.
 * `cassandra/reconnection.slow.test.ts` checks the overlap that a server can prevent.
 */
function surviveReconnectionRace(error) {
  const isOfDriver = /Cannot read properties of null.*control-connection\.js/s.test(error?.stack);
  // Vitest leaves rejections to a test's own listener, and reports what that listener throws.
  if (!isOfDriver) throw error;
}

export async function startBusyClients(server) {
  const all = Array.from({ length: CLIENTS_PER_API }, () => connect(server));
  const [{ cql, table, users }] = all;
  await createGraph(server.endpoint, 'busy', '/id');
  await createGraph(server.endpoint, 'people', '/pk');
  await cql(CREATE_KEYSPACE);
  await cql('CREATE TABLE ks.busy (id text PRIMARY KEY, n int)');
  await table.createTable();
  await users.insertOne({});
  // The listener stays, because a reconnection may outlast its client.
  process
    .off('unhandledRejection', surviveReconnectionRace)
    .on('unhandledRejection', surviveReconnectionRace);
  let phase = 0;
  let isOver = false;
  /** By client: the last phase in which it began a round trip that succeeded, and its last error. */
  const states = new Map();
  async function loop(name, thinkMs, roundTrip) {
    const state = { phase: -1, error: undefined };
    states.set(name, state);
    for (let n = 0; !isOver; n++) {
      const began = phase;
      try {
        expect(await roundTrip(n)).toBe(n);
        state.phase = began;
        await sleep(thinkMs);
      } catch (error) {
        state.error = error;
        await sleep(THINK_MS);
      }
    }
  }
  for (const [at, clients] of all.entries()) {
    // The MongoDB driver is most at risk when all its connections close during a request.
    for (const [api, roundTrip] of Object.entries(ROUND_TRIPS))
      void loop(`${api} ${at}`, api === 'mongo' ? 5 : THINK_MS, (n) => roundTrip(clients, `c${at}`, n));
  }
  return {
    /** Waits until every client has completed a round trip that began after this call. */
    async expectAllToWork(when: string) {
      phase++;
      const stuck = () =>
        [...states].filter(([, one]) => one.phase < phase).map(([name, { error }]) => `${name}: ${error}`);
      await expect.poll(stuck, { message: when, timeout: 45_000 }).toEqual([]);
    },
    async close() {
      isOver = true;
      for (const { discovering } of all) discovering.dispose();
      await Promise.all(all.map(({ close }) => close()));
    },
  };
}
