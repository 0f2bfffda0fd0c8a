import { describe, expect, test } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';
import { connect, makeContainer, makeDatabase, SDKS, type Sdk } from '../harness/sdks.ts';
import { ServerProcess } from '../harness/server-process.ts';
import { send } from '../harness/wire.ts';

const KILL_ROUNDS = 5;
const WRITERS = 8;

const [{ sdk: currentSdk }] = SDKS;

/** What the clients were told, which the server must remember. */
interface Ledger {
  /** Ids of creates that were acknowledged. */
  readonly created: string[];
  /** Per counter: the last acknowledged value, and the last that was sent. */
  readonly counters: Map<string, { acknowledged: number; sent: number }>;
}

async function write(
  endpoint: string,
  containerLink: string,
  body: { id: string; pk: string; [name: string]: unknown },
): Promise<boolean> {
  try {
    const answer = await send(endpoint, {
      method: 'POST',
      target: `/${containerLink}/docs`,
      resourceType: 'docs',
      resourceLink: containerLink,
      headers: {
        'content-type': 'application/json',
        'x-ms-documentdb-partitionkey': JSON.stringify([body.pk]),
        'x-ms-documentdb-is-upsert': 'True',
      },
      body: JSON.stringify(body),
    });
    return answer.status === 200 || answer.status === 201;
  } catch {
    // The server was killed under our hands: nobody knows whether this write happened.
    return false;
  }
}

/** Writes until told to stop; notes only what was acknowledged. */
async function load(
  endpoints: readonly string[],
  containerLink: string,
  round: number,
  ledger: Ledger,
  isOver: () => boolean,
): Promise<void> {
  const writer = async (worker: number): Promise<void> => {
    const endpoint = endpoints[worker % endpoints.length] ?? '';
    const id = `counter-${worker}`;
    const counter = ledger.counters.get(id) ?? { acknowledged: 0, sent: 0 };
    ledger.counters.set(id, counter);
    for (let n = 0; !isOver(); n++) {
      const created = `item-${round}-${worker}-${n}`;
      const filler = 'x'.repeat(200 + ((n * 97) % 3000));
      if (await write(endpoint, containerLink, { id: created, pk: `p${n % 5}`, filler }))
        ledger.created.push(created);
      counter.sent++;
      const value = counter.sent;
      if (await write(endpoint, containerLink, { id, pk: 'counters', value })) counter.acknowledged = value;
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, worker) => writer(worker)));
}

/** Resolves when more creates have been acknowledged than before: a busy machine takes its time. */
async function isUnderWay({ created }: Ledger): Promise<void> {
  const enough = created.length + WRITERS;
  while (created.length < enough) await new Promise((resolve) => setTimeout(resolve, 20));
}

async function check(sdk: Sdk, endpoint: string, containerLink: string, ledger: Ledger): Promise<number> {
  const [, database, , container] = containerLink.split('/');
  const items = connect(sdk, { endpoint, isPinned: true })
    .database(String(database))
    .container(String(container)).items;
  const { resources } = await items
    .query('SELECT c.id, c["value"], LENGTH(c.filler) AS size FROM c')
    .fetchAll();
  const found = new Map(resources.map((row) => [row.id, row]));
  const lost = ledger.created.filter((id) => !found.has(id));
  expect(lost, 'acknowledged creates that are gone').toEqual([]);
  for (const [id, row] of found) {
    const n = Number(/^item-\d+-\d+-(\d+)$/.exec(id)?.[1] ?? Number.NaN);
    if (!Number.isNaN(n)) expect(row.size, `${id} is whole`).toBe(200 + ((n * 97) % 3000));
  }
  for (const [id, { acknowledged, sent }] of ledger.counters) {
    const value = found.get(id)?.value ?? 0;
    expect(value, `${id} kept its last acknowledged value`).toBeGreaterThanOrEqual(acknowledged);
    expect(value, `${id} was never sent more`).toBeLessThanOrEqual(sent);
  }
  return ledger.created.length;
}

describe('kill -9 under load', () => {
  test.each([
    ['one region', ['--regions', 'West US'], currentSdk],
    ['three regions, writes in each', [], currentSdk],
  ])('%s: no acknowledged write is lost', async (_, flags, sdk) => {
    let server = await ServerProcess.start({ flags });
    const { data } = server;
    const made = await makeContainer(await makeDatabase(connect(sdk, { endpoint: server.endpoint })));
    const link = `dbs/${made.database.id}/colls/${made.id}`;
    const ledger: Ledger = { created: [], counters: new Map() };
    try {
      for (let round = 0; round < KILL_ROUNDS; round++) {
        let isOver = false;
        const endpoints = server.regions.map((region) => region.endpoint);
        const loading = load(endpoints, link, round, ledger, () => isOver);
        await isUnderWay(ledger);
        // A different moment of the write path in each round.
        await new Promise((resolve) => setTimeout(resolve, round * 170));
        await server.kill();
        isOver = true;
        await loading;
        server = await ServerProcess.start({ data, flags });
        if (flags.length === 0) {
          // What only one region had acknowledged has to reach the others, which are all asked.
          const quiesce = await fetch(`${server.management}/faults/quiesce`, {
            method: 'POST',
            body: '{"timeoutMs":20000}',
          });
          expect(quiesce.status, await quiesce.text()).toBe(200);
        }
        for (const { endpoint } of server.regions) {
          const kept = await check(sdk, endpoint, link, ledger);
          expect(kept, 'the load must have written something').toBeGreaterThan(round * WRITERS);
        }
      }
      console.log(`${KILL_ROUNDS} kills, ${ledger.created.length} acknowledged creates, none lost`);
    } finally {
      await server.dispose();
    }
  });
});

describe('an orderly stop', () => {
  test('answers what is in flight, exits 0, and everything is there afterwards', async () => {
    const server = await ServerProcess.start();
    const made = await makeContainer(await makeDatabase(connect(currentSdk, { endpoint: server.endpoint })));
    const link = `dbs/${made.database.id}/colls/${made.id}`;
    let isOver = false;
    const ledger: Ledger = { created: [], counters: new Map() };
    const loading = load([server.endpoint], link, 0, ledger, () => isOver);
    await isUnderWay(ledger);
    expect(await server.stop()).toEqual({ code: 0, signal: null });
    isOver = true;
    await loading;
    const again = await ServerProcess.start({ data: server.data });
    expect(await check(currentSdk, again.endpoint, link, ledger)).toBeGreaterThan(0);
    expect((await again.stop()).code).toBe(0);
    await again.dispose();
  });

  oneMachine('signals to one process').test('a signal that is repeated at once counts as one', async () => {
    const server = await ServerProcess.start();
    process.kill(server.pid, 'SIGINT');
    process.kill(server.pid, 'SIGINT');
    const { code } = await server.exited;
    expect(code).toBe(0);
    await server.dispose();
  });
});
