/**
 * Clients of one region race for the same elements, rows and entities, while the other regions do the same.
 * Each workload returns the names of the violations that it found.
 */
import { expect } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { tableClient } from '../../kit/table-client.ts';

const RIVALS = 3;

async function race(request: () => Promise<unknown>) {
  const outcomes = await Promise.allSettled(Array.from({ length: RIVALS }, request));
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}

/** What the clients were told. */
class Tally {
  readonly #counters = new Map<string, { min: number; max: number }>();
  readonly #prizes = new Set<string>();
  readonly #violations = new Set<string>();

  /** `write` resolves with false if it was refused, and rejects if its outcome is unknown. */
  async increment(name: string, write: () => Promise<unknown>) {
    const counter = this.#counters.get(name) ?? { min: 0, max: 0 };
    this.#counters.set(name, counter);
    counter.max++;
    if ((await write()) === false) counter.max--;
    else counter.min++;
  }

  win(prize: string) {
    this.check('two winners', !this.#prizes.has(prize));
    this.#prizes.add(prize);
  }

  check(violation: string, isSound: boolean) {
    if (!isSound) this.#violations.add(violation);
  }

  violations(totals: Record<string, number>): string[] {
    expect(this.#prizes.size, 'conditional writes that applied').toBeGreaterThan(2);
    for (const [name, { min, max }] of this.#counters) {
      this.check('lost update', (totals[name] ?? 0) >= min);
      this.check('update applied twice', (totals[name] ?? 0) <= max);
    }
    return [...this.#violations].sort();
  }
}

const INCREMENTS = [
  'property(key, union(values(key), constant(1)).sum())',
  "as('it').map(union(values(key), constant(1)).sum()).as('next').select('it').property(key, select('next'))",
  'sack(assign).by(union(values(key), constant(1)).sum()).property(key, sack())',
];

/** The regions share a vertex and an edge. Each has its own keys, because on one key the last writer wins. */
export async function playGremlin(seed: number) {
  const tally = new Tally();
  let count = 0;
  const [[totals], names, keyless] = await runApiWorkload(seed, {
    api: 'gremlin',
    connect: (endpoint) => endpoint,
    async setUp(endpoint) {
      await createGraph(endpoint);
      await gremlinClient(endpoint).submit(
        "g.addV().property(id, 'hub').property('pk', 'p').property([A: 0, B: 0, C: 0]).addE('loop')",
      );
    },
    async step(endpoint, random, region) {
      const bindings = { region, name: `v${count++}` };
      const submit = (script, more = {}) => gremlinClient(endpoint).submit(script, { ...bindings, ...more });
      const increment = (key, start) => () =>
        race(() => tally.increment(key, () => submit(`${start}.${random.pick(INCREMENTS)}`, { key })));
      const compareAndSet = async () => {
        const [old] = await submit("g.V('hub').values(region)");
        const script = 'g.V().has(region, old).property(region, next).id()';
        await race(async () => {
          for (const _ of await submit(script, { old, next: old + 1 })) tally.win(`${region} ${old}`);
        });
      };
      const upsert = "g.V(name).fold().coalesce(unfold(), addV().property(id, name)).property('pk', 'p')";
      await random.pick([
        increment(`vertex ${region}`, "g.V('hub')"),
        increment(`edge ${region}`, "g.V('hub').outE()"),
        compareAndSet,
        () => race(() => submit("g.mergeV([pk: 'p', name: name])")),
        () => race(() => submit(upsert).catch(() => undefined)),
      ])();
    },
    read: (endpoint) =>
      Promise.all(
        [
          "g.V('hub').union(identity(), outE()).properties().group().by(key).by(value().max())",
          "g.V().values('name').order()",
          "g.V().hasNot('pk').id().order()",
        ].map((script) => gremlinClient(endpoint).submit(script)),
      ),
  });
  tally.check('duplicate upsert', new Set(names).size === names.length);
  tally.check('vertex without key', keyless.length === 0);
  return tally.violations(totals);
}

const TABLES = {
  counters: 'n counter',
  lists: 'l list<int>',
  claims: 'owner int',
  shrinking: 'dropped int, kept int',
};

export async function playCassandra(seed: number) {
  const tally = new Tally();
  let count = 0;
  let dropping: Promise<unknown> | undefined;
  const [[[counter]], [[list]], leftovers] = await runApiWorkload(seed, {
    api: 'cassandra',
    connect: (endpoint) => (text) => cqlRows(endpoint, text),
    async setUp(cql) {
      await cql(CREATE_KEYSPACE);
      for (const [name, columns] of Object.entries(TABLES))
        await cql(`CREATE TABLE ${name} (k int PRIMARY KEY, ${columns})`);
    },
    async step(cql, random, region) {
      const k = count++;
      const increment = (name, text) => () => race(() => tally.increment(name, () => cql(text)));
      const claim = async () => {
        const [[isApplied]] = await cql(`UPDATE claims SET owner = ${k} WHERE k = ${k >> 3} IF owner = null`);
        if (isApplied) tally.win(String(k >> 3));
      };
      // Another region would wait for A whenever either is cut off.
      if (region === 'A') await race(claim);
      await random.pick([
        increment('counter', 'UPDATE counters SET n = n + 1 WHERE k = 1'),
        increment('list', `UPDATE lists SET l = ${random.pick([`l + [${k}]`, `[${k}] + l`])} WHERE k = 1`),
        () => cql(`UPDATE shrinking SET dropped = 1 WHERE k = ${k}`),
      ])();
    },
    async read(cql) {
      dropping ??= cql('ALTER TABLE shrinking DROP dropped');
      await dropping;
      return Promise.all(
        ['SELECT n FROM counters', 'SELECT l FROM lists', 'SELECT k FROM shrinking'].map(cql),
      );
    },
  });
  tally.check('row without columns', leftovers.length === 0);
  return tally.violations({ counter, list: list.length });
}

/** Each region has its own entity, because between regions the last writer of an entity wins. */
export async function playTable(seed: number) {
  const tally = new Tally();
  let count = 0;
  const entities = await runApiWorkload(seed, {
    api: 'table',
    merge: true,
    connect: (endpoint) => tableClient(endpoint),
    setUp: ({ send }) => send('POST', '/Tables', { TableName: 'load' }),
    async step({ send }, random, region) {
      const target = `/load(PartitionKey='p',RowKey='${region}')`;
      const merge = async (properties, headers = {}) => {
        const { status, text } = await send('MERGE', target, properties, headers);
        if (status !== 204 && status !== 412) throw new Error(text);
        return status === 204;
      };
      const { status, json, header } = await send('GET', target);
      const addProperty = () => {
        const name = `p${count++}`;
        return tally.increment(name, () => merge({ [name]: 1 }));
      };
      const compareAndSet = async () => {
        const isApplied = await merge({ [region]: (json[region] ?? 0) + 1 }, { 'if-match': header('ETag') });
        if (isApplied) tally.win(`${region} ${json[region]}`);
        return isApplied;
      };
      await race(
        status !== 200 || random.next() < 0.3 ? addProperty : () => tally.increment(region, compareAndSet),
      );
    },
    read: ({ query }) => query('load'),
  });
  return tally.violations(Object.assign({}, ...entities));
}
