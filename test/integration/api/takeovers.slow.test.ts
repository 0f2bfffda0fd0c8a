/** The loss of a home or of the decider, on the simulated clock. */
import { expect, onTestFinished, test } from 'vitest';
import { namedHomes } from '../../../src/account/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { PATH } from '../../kit/region-deployment.ts';

const DELAY_MS = 20;
const MAJORITY = { writeConcern: { w: 'majority' } };
const LINEARIZABLE = { readConcern: { level: 'linearizable' } };
const update = (q, u, more = {}) => ({ update: 'stock', updates: [{ q, u }], ...more });
const SALE = update({ _id: 'a', n: { $gt: 0 } }, { $inc: { n: -1 } });
const json = (value) => Buffer.from(JSON.stringify(value));
const itemOf = (id) => ({ path: PATH, partitionKey: ['p'], id });
const increment = (path) => json({ operations: [{ op: 'incr', path, value: 1 }] });

/** `stock` has the home B and one document, `carts` has no home, and A is the decider. */
async function open(options = {}) {
  const { regions, endpoint, crash } = await openApiDeployment(['mongo', 'cassandra'], options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const { directory } = regions;
  const clients = {};
  for (const name of regions.names) clients[name] = await regions.until(connectMongo(endpoint(name)));
  const run = (name, command) => regions.until(clients[name].run(command));
  const outcome = (name, command) =>
    run(name, command).then(
      (reply) => reply.writeConcernError?.codeName ?? 'ok',
      (error) => error.codeName ?? error.code,
    );
  const cql = (name, text) => regions.until(cqlRows(endpoint(name, 'cassandra'), text));
  for (const text of [CREATE_KEYSPACE, 'CREATE TABLE t (k int PRIMARY KEY, v text)']) await cql('A', text);
  for (const insert of ['stock', 'carts']) await run('A', { insert, documents: [{ _id: 'a', n: 1 }] });
  const { rid } = directory.findContainer('mongo', 'stock');
  await regions.until(regions.changes.setHome(rid, 'B'));
  await regions.run(1_000);
  /** Heals, and returns what all regions have. */
  const settled = async (collection = 'stock') => {
    regions.heal();
    await regions.run(5_000);
    const all = [];
    for (const name of regions.names)
      if (regions.isUp(name) && !directory.state.regions.find((one) => one.name === name).phase)
        all.push(await regions.until(clients[name].find(collection)));
    for (const other of all) expect(other).toEqual(all[0]);
    return all[0];
  };
  const conflicts = async (name, path = { database: 'mongo', container: 'stock' }) =>
    (await regions.until(regions.region(name).engine.conflicts.list(path))).length;
  const term = () => directory.state.containers[rid].term;
  return { regions, endpoint, directory, crash, clients, run, outcome, cql, rid, settled, conflicts, term };
}

const MOVES = {
  'goes offline': ({ regions }) => regions.until(regions.changes.takeOffline('B')),
  'is deposed by force': ({ regions, rid }) => regions.until(regions.changes.forceHome(rid, 'C')),
  'is lost to a majority': ({ regions }) => {
    regions.watchDeciders();
    return regions.run(4_000);
  },
};

test.each(Object.keys(MOVES))('an unconfirmed delete is cancelled when its home %s', async (move) => {
  const world = await open();
  const { regions, run, outcome, settled, conflicts } = world;
  regions.isolate('B');
  const deletion = { delete: 'stock', deletes: [{ q: { _id: 'a', n: 1 }, limit: 1 }], ...MAJORITY };
  expect(await outcome('B', deletion)).not.toBe('ok');
  await MOVES[move](world);
  for (let count = 0; count < 20; count++)
    await run('A', update({ _id: 'a' }, { $inc: { n: 50 } }, MAJORITY));
  expect(await settled()).toEqual([{ _id: 'a', n: 1001 }]);
  for (const name of regions.names) expect(await conflicts(name)).toBe(1);
});

test('the last item is sold once, and a write with w: 1 merges', async () => {
  const { regions, rid, clients, run, outcome, settled } = await open();
  regions.isolate('B');
  const sale = clients.B.run(SALE).catch(() => 'failed');
  await regions.run(100);
  await run('B', update({ _id: 'a' }, { $set: { note: 'kept' } }, { writeConcern: { w: 1 } }));
  await regions.until(regions.changes.forceHome(rid, 'C'));
  expect(await run('A', SALE)).toMatchObject({ nModified: 1 });
  // The old home learns within its deadline that a majority has the entry, which is cancelled.
  expect(await settled()).toEqual([{ _id: 'a', n: 0, note: 'kept' }]);
  expect(await sale).toBe('failed');
  expect(await outcome('B', SALE)).toBe('ok');
});

test('a transaction is cancelled whole, also in a collection without a home', async () => {
  const { regions, rid, outcome, run, settled } = await open();
  const session = { lsid: { id: 'one' }, txnNumber: 1, autocommit: false };
  await run('B', { ...SALE, ...session, startTransaction: true });
  await run('B', { insert: 'carts', documents: [{ _id: 'order' }], ...session });
  regions.isolate('B');
  expect(await outcome('B', { commitTransaction: 1, ...session, $db: 'admin' })).not.toBe('ok');
  await run('B', { insert: 'carts', documents: [{ _id: 'local' }] });
  await regions.until(regions.changes.forceHome(rid, 'C'));
  expect(await settled()).toEqual([{ _id: 'a', n: 1 }]);
  expect((await settled('carts')).map(({ _id }) => _id).sort()).toEqual(['a', 'local']);
});

test('a change stream that has shown cancelled writes reports the restored documents', async () => {
  const { regions, endpoint, rid, outcome, run, settled } = await open();
  const { cursor } = await run('B', { aggregate: 'stock', pipeline: [{ $changeStream: {} }], cursor: {} });
  const copy = new Map([['a', { _id: 'a', n: 1 }]]);
  const follow = async () => {
    const more = await run('B', { getMore: cursor.id, collection: 'stock', maxTimeMS: 1_000 });
    for (const { documentKey, operationType, fullDocument } of more.cursor.nextBatch) {
      if (operationType === 'delete') copy.delete(documentKey._id);
      else copy.set(documentKey._id, fullDocument);
    }
    return [...copy.values()];
  };
  regions.isolate('B');
  const other = await regions.until(connectMongo(endpoint('B')));
  const insert = other.run({ insert: 'stock', documents: [{ _id: 'b' }] }).catch(() => 'failed');
  expect(await outcome('B', { delete: 'stock', deletes: [{ q: { _id: 'a' }, limit: 1 }] })).not.toBe('ok');
  expect([await regions.until(insert), await follow()]).toEqual(['failed', [{ _id: 'b' }]]);
  await regions.until(regions.changes.forceHome(rid, 'C'));
  const documents = await settled();
  await regions.run(20_000);
  expect(await follow()).toEqual(documents);
});

test.each(['latest', 'all'])('the feed of %s versions reports the restored item once', async (mode) => {
  const { regions } = await open({ container: { changeFeedPolicy: { retentionDuration: 60 } } });
  const items = regions.items('A');
  await regions.until(
    items.upsert({ path: PATH, partitionKey: ['p'], body: json({ id: 'a', pk: 'p', n: 1 }) }),
  );
  regions.watchDeciders();
  await regions.run(3_000);
  let start = { kind: 'now' };
  const follow = async () => {
    const { etag, rows } = await regions.until(items.changes({ path: PATH, mode, start }));
    start = { kind: 'etag', etag };
    return rows.map((row) => JSON.parse(String(row))).map((row) => (row.current ?? row).n);
  };
  await follow();
  regions.isolate('A');
  await regions.refusal(items.patch({ ...itemOf('a'), isSerial: true }, increment('/n')));
  const reported = await follow();
  for (let second = 0; second < 30; second++) {
    if (second === 4) regions.heal();
    await regions.run(1_000);
    reported.push(...(await follow()));
  }
  expect(reported).toEqual([2, 1]);
});

test('the retry of a cancelled write runs again, also after a restart', async () => {
  const { regions, rid, crash, outcome, run, settled } = await open();
  const retryable = { ...SALE, lsid: { id: 'one' }, txnNumber: 1 };
  regions.isolate('B');
  expect(await outcome('B', retryable)).not.toBe('ok');
  await regions.until(regions.changes.forceHome(rid, 'C'));
  expect(await settled()).toEqual([{ _id: 'a', n: 1 }]);
  await regions.until(regions.changes.setHome(rid, 'B'));
  crash('B');
  await regions.start('B');
  await regions.run(2_000);
  expect(await run('A', retryable)).toMatchObject({ nModified: 1 });
  expect(await run('A', { find: 'stock' })).toMatchObject({ cursor: { firstBatch: [{ n: 0 }] } });
});

test.each(['stock', 'carts'])('the repeated commit of a cancelled transaction on %s fails', async (name) => {
  const { regions, clients, outcome, run, settled } = await open();
  regions.watchDeciders();
  await regions.run(3_000);
  const decider = name === 'stock' ? 'B' : 'A';
  const session = { lsid: { id: 'one' }, txnNumber: 1, autocommit: false };
  const commit = { commitTransaction: 1, ...session, ...MAJORITY, $db: 'admin' };
  await run(decider, { ...SALE, update: name, ...session, startTransaction: true });
  regions.isolate(decider);
  const attempt = () => clients[decider].run(commit).catch((error) => error);
  // As a driver does, it repeats the commit at once, when the fence is not yet set.
  const repeated = attempt().then(attempt);
  await regions.run(8_000);
  expect(await settled(name)).toEqual([{ _id: 'a', n: 1 }]);
  expect(await repeated).toBeInstanceOf(Error);
  expect(await outcome(decider, commit)).toBe('NoSuchTransaction');
});

test('a majority read does not return a write that is cancelled while it waits', async () => {
  const { regions, clients, settled } = await open();
  regions.watchDeciders();
  await regions.run(3_000);
  regions.isolate('A');
  const failing = (running) => running.catch(() => 'failed');
  void failing(clients.A.run({ ...SALE, update: 'carts' }));
  await regions.run(200);
  const read = failing(clients.A.find('carts', { readConcern: { level: 'majority' } }));
  await regions.run(7_000);
  expect(await settled('carts')).toEqual([{ _id: 'a', n: 1 }]);
  expect(await read).toBe('failed');
  expect(await regions.until(clients.A.find('carts', { readConcern: { level: 'majority' } }))).toHaveLength(
    1,
  );
});

test('a takeover frees the locks of an open transaction', async () => {
  const { regions, run } = await open();
  regions.watchDeciders();
  await regions.run(3_000);
  const add = { ...update({ _id: 'a' }, { $inc: { n: 1 } }), update: 'carts' };
  await run('A', { ...add, lsid: { id: 'one' }, txnNumber: 1, autocommit: false, startTransaction: true });
  regions.isolate('A');
  const startMs = regions.runtime.elapsedMs;
  await run('A', add);
  expect(regions.runtime.elapsedMs - startMs).toBeLessThan(7_000);
});

test('a takeover delays no retryable local write', async () => {
  const { regions, run } = await open();
  regions.watchDeciders();
  await regions.run(3_000);
  regions.isolate('A');
  for (let txnNumber = 1; txnNumber <= 16; txnNumber++) {
    const startMs = regions.runtime.elapsedMs;
    for (const name of ['A', 'C'])
      await run(name, { insert: 'carts', documents: [{ name }], lsid: { id: name }, txnNumber });
    expect(regions.runtime.elapsedMs - startMs).toBeLessThan(200);
    await regions.run(500);
  }
  expect(regions.directory.state.absent).toEqual({ A: 'deposed' });
});

test.each([3, 700])('the deletion of a partition key with %i items is cancelled', async (count) => {
  const { regions, directory } = await open();
  const { rid } = directory.findContainer(PATH.database, PATH.container);
  await regions.until(Promise.all(Array.from({ length: count }, (_, id) => regions.write('A', `${id}`, id))));
  await regions.until(regions.changes.setHome(rid, 'B'));
  await regions.run(1_000);
  regions.isolate('B');
  const deletion = regions.items('B').deletePartitionKey({ path: PATH, partitionKey: ['p'] });
  expect(await regions.refusal(deletion)).toBe('RequestTimeout');
  await regions.until(regions.region('B').collect());
  await regions.until(regions.changes.forceHome(rid, 'C'));
  regions.heal();
  await regions.run(10_000);
  for (const name of regions.names) expect(await regions.until(regions.read(name, '2'))).toBe(2);
});

test.each([
  [0, 3],
  [200, 50],
])(
  'after %i updates, %i local ones keep an item whose decided writes are cancelled',
  async (before, after) => {
    const { regions } = await open();
    const items = regions.items('A');
    regions.isolate('C');
    if (before > 0) await regions.until(items.create({ ...itemOf('x'), body: json({ id: 'x', pk: 'p' }) }));
    for (let count = 0; count < before; count++)
      await regions.until(items.patch(itemOf('x'), increment('/old')));
    await regions.run(500);
    regions.heal();
    regions.isolate('A');
    const decided = { ...itemOf('x'), isSerial: true };
    const unconfirmed =
      before > 0
        ? items.patch(decided, increment('/n'))
        : items.create({ ...decided, body: json({ id: 'x', pk: 'p' }) });
    const refusal = unconfirmed.catch(({ code }) => code);
    for (let count = 0; count < after; count++)
      await regions.until(items.patch(itemOf('x'), increment('/n')));
    regions.watchDeciders();
    await regions.run(10_000);
    regions.heal();
    await regions.run(30_000);
    expect(await refusal).toBe('RequestTimeout');
    const bodies = [];
    for (const name of regions.names)
      bodies.push(JSON.parse((await regions.items(name).read(itemOf('x'))).body));
    expect(bodies).toEqual([expect.objectContaining({ n: after }), bodies[0], bodies[0]]);
    expect(
      regions
        .region('B')
        .status()
        .partitions.some(({ conditionRaces }) => conditionRaces > 0),
    ).toBe(true);
  },
);

test('a read or a failed condition in a lost home does not answer from its state', async () => {
  const { regions, outcome, run } = await open();
  const read = { find: 'stock', ...LINEARIZABLE };
  expect(await run('C', read)).toMatchObject({ cursor: { firstBatch: [{ n: 1 }] } });
  regions.isolate('B');
  const unmatched = update({ _id: 'a', n: 5 }, { $inc: { n: 1 } });
  const serial = regions
    .items('A')
    .readMany({ path: PATH, keys: [{ partitionKey: ['p'], id: 'x' }], isSerial: true });
  expect(await regions.refusal(serial)).toBeUndefined();
  expect(await outcome('B', read)).not.toBe('ok');
  expect(await outcome('B', unmatched)).not.toBe('ok');
});

test('a decider that hears no majority refuses before it logs', async () => {
  const { regions, outcome, settled, conflicts } = await open();
  regions.isolate('B');
  await regions.run(3_000);
  expect(await outcome('B', SALE)).toBe('HostUnreachable');
  expect(await settled()).toEqual([{ _id: 'a', n: 1 }]);
  expect(await conflicts('A')).toBe(0);
});

test.each([
  ['ABC', {}, 1],
  ['ABC', MAJORITY, 1],
  ['ABC', { writeConcern: { w: 1 } }, 0],
  ['AB', {}, 0],
])('among %s, a write with %j in its home takes %i round trips', async (names, concern, roundTrips) => {
  const { regions, run } = await open({ regions: [...names] });
  const startMs = regions.runtime.elapsedMs;
  await run('B', { ...SALE, ...concern });
  expect(Math.round((regions.runtime.elapsedMs - startMs) / (2 * DELAY_MS))).toBe(roundTrips);
});

test('a deposed region that is back can be made a home at once, and stays it', async () => {
  const { regions, directory, rid, run } = await open();
  regions.watchDeciders();
  await regions.run(3_000);
  regions.isolate('B');
  await regions.run(7_000);
  await run('C', SALE);
  await expect(regions.until(regions.changes.setHome(rid, 'B'))).rejects.toThrow('was not changed');
  const { generation } = directory.state.fencing;
  regions.heal();
  await regions.until(regions.changes.setHome(rid, 'B'));
  await regions.run(8_000);
  expect(directory.state.fencing.generation).toBe(generation);
  expect(directory.state.containers[rid].term).toMatchObject({ region: 'B', predecessors: [] });
});

test.each(['cut', 'kill'])(
  'decisions resume within 7 s of a %s, and return by a planned move',
  async (fault) => {
    const { regions, directory, crash, cql, run, outcome, term, settled } = await open();
    regions.watchDeciders();
    await regions.run(3_000);
    for (const [lost, decide] of [
      ['B', () => run('C', update({ _id: 'a' }, { $inc: { n: 1 } }))],
      ['A', () => cql('C', "UPDATE t SET v = 'x' WHERE k = 1 IF v = null")],
    ]) {
      const startMs = regions.runtime.elapsedMs;
      if (fault === 'kill') crash(lost);
      else regions.isolate(lost);
      await regions.run(4_500);
      expect(directory.state.absent?.[lost]).toBeUndefined();
      await regions.run(2_000);
      await decide();
      expect(regions.runtime.elapsedMs - startMs).toBeLessThan(7_000);
      if (fault === 'cut')
        expect(await outcome(lost, { insert: 'carts', documents: [{ _id: lost }] })).toBe('ok');
      regions.heal();
      await regions.start(lost);
      await regions.run(15_000);
      expect([term().region, directory.state.serial?.region ?? 'A']).toEqual(['B', 'A']);
    }
    expect(directory.state.regions.map(({ phase }) => phase)).toEqual([undefined, undefined, undefined]);
    if (fault === 'cut') expect(await settled()).toEqual([{ _id: 'a', n: 2 }]);
  },
);

test('a region that comes and goes waits ever longer for its term', async () => {
  const { regions, directory, term } = await open();
  regions.watchDeciders();
  const regionsInTurn = [];
  directory.onChange(() => regionsInTurn.at(-1) === term().region || regionsInTurn.push(term().region));
  for (let round = 0; round < 6; round++) {
    regions.isolate('B');
    await regions.run(8_000);
    regions.heal();
    await regions.run(16_000);
  }
  expect(regionsInTurn).toEqual(['A', 'B', 'A']);
});

test('one broken link deposes no region, and a minority deposes none', async () => {
  const { regions, directory, crash } = await open();
  regions.watchDeciders();
  regions.cut('A', 'B');
  await regions.run(20_000);
  for (const name of 'AB') crash(name);
  await regions.run(20_000);
  expect(directory.state.absent).toBeUndefined();
});

test('a lost home moves to the first region that is healthy', async () => {
  const { regions, directory, crash, outcome } = await open();
  for (const name of 'AB') crash(name);
  await regions.until(regions.changes.takeOffline('B'));
  expect(namedHomes(directory.state)).toMatchObject([{ region: 'C' }]);
  expect(await outcome('C', SALE)).toBe('ok');
});

test('without a majority there is no fence, because the silent regions may have acknowledged a write', async () => {
  const { regions, run, settled } = await open();
  regions.isolate('C');
  await run('B', SALE);
  for (const name of 'AB') await regions.until(regions.changes.takeOffline(name));
  await run('C', update({ _id: 'a' }, { $inc: { n: 10 } }));
  expect(await settled()).toEqual([{ _id: 'a', n: 10 }]);
});

test('of two write regions, a forced move cancels nothing', async () => {
  const { regions, rid, run, settled } = await open({ regions: ['A', 'B'] });
  regions.isolate('B');
  await run('B', SALE);
  await regions.until(regions.changes.forceHome(rid, 'A'));
  await run('A', update({ _id: 'a' }, { $inc: { n: 10 } }));
  expect(await settled()).toEqual([{ _id: 'a', n: 10 }]);
});

test('at cluster version 3, a home waits for no majority and is not deposed', async () => {
  const { regions, directory, rid, outcome } = await open();
  await regions.until(directory.execute({ kind: 'enableFeatures', features: ['version3'] }));
  regions.watchDeciders();
  regions.isolate('B');
  await regions.run(10_000);
  expect([await outcome('B', SALE), directory.state.absent]).toEqual(['ok', undefined]);
  await expect(regions.until(regions.changes.forceHome(rid, 'A'))).rejects.toThrow('cluster version 4');
});
