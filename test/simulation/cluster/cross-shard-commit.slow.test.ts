// Commits across shards within one region.
import { describe, expect, test, vi } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import { CREATE_KEYSPACE, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { add, COMMIT, intercept, NEVER, playTransfers } from './cross-shard-story.ts';
import { connectTo, endpointOf } from './mongo-story.ts';
import { KEY } from './simulated-cluster.ts';
import { eventsOf, ONE_REGION, outcomeOf, WATCH } from './spanning-story.ts';

// Simulated time must not wait for a module to load.
for (const api of ['cassandra', 'gremlin']) {
  const create = await API_LOADERS[api]();
  vi.spyOn(API_LOADERS, api).mockImplementation(async () => create);
}

const TABLE = 'CREATE TABLE ks.t (k int PRIMARY KEY, l list<int>) WITH cosmosdb_provisioned_throughput=24000';
const STEPS = {
  'before any prepare': { name: 'prepareTransaction', passes: [], isCommitted: false },
  'after one prepare': { name: 'prepareTransaction', passes: [1], isCommitted: false },
  'after both prepares': { name: 'finishTransaction', passes: [], isCommitted: true },
  'after one commit': { name: 'finishTransaction', passes: [1], isCommitted: true },
  'after the other commit': { name: 'finishTransaction', passes: [0], isCommitted: true },
};

/** Loses the coordinator's calls of a step, but for those to the shards that it `passes`. */
const stopAt = ({ name, passes }) =>
  intercept((call, send) => (call.name === name && !passes.includes(call.shard) ? NEVER : send()));

describe.each(['A1', 'A2'])('a kill of %s, where A1 coordinates', (victim) => {
  test.each(Object.entries(STEPS))('%s leaves all or nothing, and no lock', (_, step) =>
    playTransfers(ONE_REGION, async ({ cluster, run, keys, stage, snapshot }) => {
      const session = { lsid: { id: 'killed' } };
      const statement = await stage(run, session);
      const cure = stopAt(step);
      void statement(COMMIT).catch(() => undefined);
      await cluster.sleep(300);
      cluster.crash(victim);
      cure();
      const survivor = victim === 'A1' ? 'A2' : 'A1';
      await cluster.until(() => [0, 1].every((shard) => cluster.leader('A', shard)));
      const { run: again } = await connectTo(cluster, survivor);
      const startMs = cluster.runtime.elapsedMs;
      for (const k of keys) await again(add(k, 1));
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(8_000);
      const expected = step.isCommitted ? [91, 111] : [101, 101];
      expect(await snapshot(survivor)).toEqual(expected);

      // A driver repeats the commit for as long as it gets HostUnreachable.
      let outcome: object;
      await cluster.until(async () => {
        outcome = await outcomeOf(again({ ...COMMIT, ...session, txnNumber: 1, autocommit: false }));
        return outcome.code !== 6;
      });
      expect(outcome).toMatchObject(step.isCommitted ? { ok: 1 } : { code: 251 });
      expect(await snapshot(survivor)).toEqual(expected);
    }),
  );
});

test('a prepare that arrives after the other shard has aborted is refused', () =>
  playTransfers(ONE_REGION, async ({ cluster, stage, balances }) => {
    const statement = await stage();
    intercept((call, send) =>
      call.name === 'prepareTransaction' && call.shard === 1 ? cluster.sleep(2_500).then(send) : send(),
    );
    await expect(statement(COMMIT)).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
    expect(await balances()).toEqual([100, 100]);
  }));

test('a commit succeeds although its shard has finished and forgotten it before the decision comes', () =>
  playTransfers(ONE_REGION, async ({ cluster, stage, balances }) => {
    const statement = await stage();
    const cure = intercept((call, send) =>
      call.name === 'finishTransaction' && call.shard === 1 ? cluster.sleep(3_500).then(send) : send(),
    );
    const committing = outcomeOf(statement(COMMIT));
    await cluster.sleep(1_800);
    cure();
    const { run } = await connectTo(cluster, 'A1');
    for (const id of ['second', 'third']) await (await stage(run, { lsid: { id } }))(COMMIT);
    expect(await committing).toMatchObject({ ok: 1 });
    expect(await balances()).toEqual([70, 130]);
  }));

test('a snapshot waits for the part of a commit that one shard already shows', () =>
  playTransfers(ONE_REGION, async ({ cluster, stage, balances, snapshot }) => {
    const statement = await stage();
    intercept((call, send) =>
      call.name === 'finishTransaction' && call.shard === 1 ? cluster.sleep(600).then(send) : send(),
    );
    const committing = statement(COMMIT);
    await cluster.sleep(250);
    expect(await balances()).toEqual([90, 100]);
    expect(await snapshot()).toEqual([90, 110]);
    await committing;
  }));

test('a prepared part survives a split, a move and a checkpoint, and keeps its lock', () =>
  playTransfers(
    { ...ONE_REGION, shards: 3 },
    async ({ cluster, run, keys, stage, record, manage, move, snapshot, partsIn }) => {
      const statement = await stage();
      const cure = intercept((call, send) => {
        if (call.name === 'finishTransaction') return NEVER;
        return call.name === 'parts' ? Promise.resolve('unreached') : send();
      });
      void statement(COMMIT).catch(() => undefined);
      await cluster.sleep(300);
      const [{ family }] = partsIn('A', 1);
      const placesOf = () =>
        [...record().partitions.entries()].filter(([, one]) => (one.ancestors?.[0] ?? one.number) === family);
      const [[place, { id }]] = placesOf();
      await cluster.until(async () => {
        const documents = Array.from({ length: 40 }, (_, k) => ({ k: `${k}`, pad: 'x'.repeat(2_000) }));
        await run({ insert: 's', documents, ordered: false });
        await cluster.sleep(1_500);
        const [{ history }] = partsIn('A', 1);
        return history.checkpoints().length > 0;
      });
      await manage('/split', { range: id });
      await move(place);
      await run({ delete: 's', deletes: [{ q: { pad: { $exists: true } }, limit: 0 }] });
      const blocked = { ...add(keys[1], 1), maxTimeMS: 1_000 };
      await expect(run(blocked)).rejects.toMatchObject({ code: 50 });
      cure();
      await cluster.sleep(2_000);
      expect(await snapshot()).toEqual([90, 110]);
    },
  ));

test('a stream reports the writes of both shards with their transaction, from its operationTime on', () =>
  playTransfers(ONE_REGION, async ({ run, stage }) => {
    const { cursor } = await run({ aggregate: 's', ...WATCH });
    const { operationTime } = await (await stage())(COMMIT);
    const events = await eventsOf(run, cursor, 2);
    expect(events.map(({ updateDescription }) => updateDescription.updatedFields.n).sort()).toEqual([
      110, 90,
    ]);
    expect(events.map(({ txnNumber }) => txnNumber !== undefined)).toEqual([true, true]);
    expect(events.map(({ clusterTime }) => clusterTime)).toContainEqual(operationTime);
  }));

test('the partitions forget a commit once a later one shows that it is finished', () =>
  playTransfers(ONE_REGION, async ({ stage, partsIn }) => {
    for (let count = 0; count < 20; count++) await (await stage())(COMMIT);
    const states = [0, 1].flatMap((shard) => partsIn('A', shard).map(({ applied }) => applied.twoPhase));
    expect(states.map(({ prepared, committed }) => [prepared.length, committed.length])).toEqual([
      [0, 1],
      [0, 1],
    ]);
  }));

test.each(Object.entries(STEPS))(
  'a logged batch whose coordinator is killed %s is whole or absent',
  (_, step) =>
    playTransfers(ONE_REGION, async ({ cluster }) => {
      const cql = await signIn(endpointOf(cluster, 'A1', 'cassandra'), KEY);
      const batch = (n) =>
        `BEGIN BATCH ${[...Array(12).keys()].map((k) => `UPDATE ks.t SET l = l + [${n}] WHERE k = ${k};`).join(' ')} APPLY BATCH`;
      for (const text of [CREATE_KEYSPACE, TABLE, batch(1)])
        expect(errorCodeOf(await cql.request(queryFrame(text)))).toBeUndefined();
      const cure = stopAt(step);
      void cql.request(queryFrame(batch(2))).catch(() => undefined);
      await cluster.sleep(400);
      cluster.crash('A1');
      cure();
      await cluster.until(() => [0, 1].every((shard) => cluster.leader('A', shard)));
      await cluster.sleep(3_000);
      const other = await signIn(endpointOf(cluster, 'A2', 'cassandra'), KEY);
      const countWith = async (n) => {
        const reply = await other.request(
          queryFrame(`SELECT count(*) FROM ks.t WHERE l CONTAINS ${n} ALLOW FILTERING`),
        );
        expect(errorCodeOf(reply), String(reply)).toBeUndefined();
        return reply.at(-1);
      };
      expect([await countWith(1), await countWith(2)]).toEqual([12, step.isCommitted ? 12 : 0]);
    }),
);

test('plain writes get their turns beside logged batches that queue for the same rows', () =>
  playTransfers(ONE_REGION, async ({ cluster }) => {
    const connect = (node) => signIn(endpointOf(cluster, node, 'cassandra'), KEY);
    const codeOf = async (cql, text) => errorCodeOf(await cql.request(queryFrame(text)));
    const first = await connect('A1');
    for (const text of [CREATE_KEYSPACE, TABLE]) expect(await codeOf(first, text)).toBeUndefined();
    await cluster.sleep(1_000);
    const update = (k) => `UPDATE ks.t SET l = [1] WHERE k = ${k};`;
    const rows = [...Array(8).keys()];
    const [codes, endMs] = [new Set(), cluster.runtime.elapsedMs + 8_000];
    const repeat = async (node, textOf) => {
      const cql = await connect(node);
      while (cluster.runtime.elapsedMs < endMs) codes.add(await codeOf(cql, textOf()));
    };
    const batch = () => `BEGIN BATCH ${rows.map(update).join(' ')} APPLY BATCH`;
    const plain = () => update(cluster.random.pick(rows));
    await Promise.all(
      ['A1', 'A2'].flatMap((node) => [batch, batch, batch, plain].map((one) => repeat(node, one))),
    );
    expect([...codes]).toEqual([undefined]);
  }));

test('equal mergeV() calls on different nodes create one vertex', () =>
  playTransfers(ONE_REGION, async ({ cluster }) => {
    await createGraph({ engine: cluster.engine('A1') });
    await cluster.sleep(500);
    const clients = ['A1', 'A2'].map((node) =>
      gremlinClient(endpointOf(cluster, node, 'gremlin'), 'graph', KEY),
    );
    const merge = ({ submit }, n) =>
      submit(`g.mergeV([name: 'v${n}']).option(onCreate, [pk: '${cluster.random.between(0, 1e6)}'])`);
    for (let n = 0; n < 8; n++) await Promise.all([...clients, ...clients].map((client) => merge(client, n)));
    expect(await clients[0].submit('g.V().count()')).toEqual([8]);
  }));
