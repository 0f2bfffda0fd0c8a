import { setTimeout as sleep } from 'node:timers/promises';
import type { Container } from '@azure/cosmos';
import { type Db, MongoClient } from 'mongodb';
import { expect } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { clientAt } from './sdk-load.ts';

/** The mean time between two requests to one node. */
const PAUSE_MS = 300;
/** Counters that exist from the start, and that all regions write. */
const SHARED = ['s0', 's1', 's2', 's3', 's4', 's5', 's6', 's7'];
/** Upserts turn to a new document this often. */
const UPSERT_PERIOD_MS = 2_000;

interface Target {
  readonly mongo: MongoClient;
  readonly db: Db;
  readonly container: Container;
}

/**
 * Increments through every node: NoSQL patches, and retryable MongoDB updates, upserts and transactions.
 * Each adds 1 to a field of its own, so the stored value is the number of times that it took effect.
 */
export class CounterLoad {
  readonly targets: Target[];
  readonly writes: { field: string; kind: string; error?: string }[] = [];
  /** The share of its requests that `during` sends, from 0 to 1. */
  share = 1;
  #serial = 0;

  constructor(nodes) {
    this.targets = nodes.map(({ host, ports }) => {
      const auth = { username: 'orrery', password: WELL_KNOWN_KEY };
      const mongo = new MongoClient(`mongodb://${host}:${ports.mongo}/`, {
        auth,
        directConnection: true,
      });
      const container = clientAt(`http://${host}:${ports.sql}/`).database('d').container('counters');
      return { mongo, db: mongo.db('m'), container };
    });
  }

  async setUp(): Promise<void> {
    const [{ db, container }] = this.targets;
    await container.database.containers.createIfNotExists({
      id: 'counters',
      partitionKey: '/id',
      throughput: 20_000,
    });
    await db.collection('byIndex').createIndex({ name: 1 }, { unique: true });
    for (const id of SHARED) {
      await container.items.upsert({ id });
      await db.collection('byId').replaceOne({ _id: id }, {}, { upsert: true });
    }
    for (const target of this.targets) {
      expect(await target.db.collection('byId').countDocuments()).toBe(SHARED.length);
      expect((await target.container.items.readAll().fetchAll()).resources).toHaveLength(SHARED.length);
    }
  }

  async during(work: () => Promise<void>): Promise<void> {
    const steps = [];
    let isOver = false;
    const clients = this.targets.map(async (target) => {
      for (; !isOver; await sleep(2 * PAUSE_MS * Math.random()))
        if (Math.random() < this.share) steps.push(this.#step(target));
    });
    await work().finally(() => {
      isOver = true;
    });
    await Promise.all(clients);
    await Promise.all(steps);
  }

  /** Every node shows each acknowledged increment, and none twice. */
  async check(): Promise<void> {
    const [first, ...others] = await Promise.all(this.targets.map((target) => this.#counts(target)));
    for (const other of others) expect(other, 'the regions converge').toEqual(first);
    const lost = this.writes.filter(({ field, error }) => error === undefined && !first.has(field));
    const doubled = this.writes.filter(({ field }) => first.get(field) > 1);
    expect({ lost, doubled }).toEqual({ lost: [], doubled: [] });
  }

  /** The number of writes by kind and outcome. */
  summary(): Record<string, number> {
    const counts = {};
    for (const key of this.writes.map(({ kind, error = 'acknowledged' }) => `${kind}: ${error}`).sort())
      counts[key] = (counts[key] ?? 0) + 1;
    return counts;
  }

  async close(): Promise<void> {
    await Promise.all(this.targets.map(({ mongo }) => mongo.close()));
  }

  async #step({ mongo, db, container }: Target): Promise<void> {
    const serial = this.#serial++;
    const [field, id] = [`w${serial}`, SHARED[serial % SHARED.length]];
    const update = { $inc: { [field]: 1, 'nested.total': 1 } };
    const name = `all ${Math.floor(performance.now() / UPSERT_PERIOD_MS)}`;
    const [byId, byIndex] = [db.collection('byId'), db.collection('byIndex')];
    const kinds = Object.entries({
      patch: () => container.item(id, id).patch([{ op: 'incr', path: `/${field}`, value: 1 }]),
      update: () => byId.updateOne({ _id: id }, { $inc: { [field]: 1 } }),
      'upsert by id': () => byId.updateOne({ _id: name }, update, { upsert: true }),
      'upsert by index': () => byIndex.updateOne({ name }, update, { upsert: true }),
      transaction: () =>
        mongo.withSession((session) =>
          session.withTransaction(() => byId.updateOne({ _id: id }, { $inc: { [field]: 1 } }, { session })),
        ),
    });
    const [kind, write] = kinds[serial % kinds.length];
    const error = await write().then(
      () => undefined,
      ({ code, name }) => `${code ?? name}`,
    );
    this.writes.push({ field, kind, error });
  }

  async #counts({ db, container }: Target): Promise<Map<string, number>> {
    const documents = [
      ...(await container.items.readAll().fetchAll()).resources,
      ...(await db.collection('byId').find().toArray()),
      ...(await db.collection('byIndex').find().toArray()),
    ];
    const counts = new Map<string, number>();
    for (const [field, value] of documents.flatMap(Object.entries))
      if (/^w\d+$/.test(field)) counts.set(field, (counts.get(field) ?? 0) + value);
    return counts;
  }
}
