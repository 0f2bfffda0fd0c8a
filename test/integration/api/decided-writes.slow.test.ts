/** Which writes one region decides by default, on the simulated clock. A is the decider. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { SlowLog } from '../../../src/monitor/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { DOCS, KEY_P, sqlClient } from '../../kit/sql-client.ts';
import { changeset, tableClient } from '../../kit/table-client.ts';

const DELAY_MS = 50;
const LINK = { delayMs: DELAY_MS, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0 };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const BATCH = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true', ...KEY_P };
const UNIQUE_DOCS = '/dbs/d/colls/u/docs';
const ENTITY = "/things(PartitionKey='p',RowKey='a')";
const ADD = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
const SELL = { condition: 'FROM c WHERE c.left > 0', operations: [{ op: 'incr', path: '/left', value: -1 }] };
const PROCEDURE = `function () {
  const link = __.getAltLink() + '/docs/a';
  __.readDocument(link, (error, item) => {
    if (item.left === 0) throw new Error('sold out');
    __.replaceDocument(link, { ...item, left: item.left - 1 });
  });
}`;
const patchOf = (resourceBody, id = 'a') => ({
  operationType: 'Patch',
  id,
  partitionKey: '["p"]',
  resourceBody,
});
const update = (q, u, more = {}, name = 'c') => ({ update: name, updates: [{ q, u, ...more }] });
const TAKE = update({ _id: 1, left: { $gt: 0 } }, { $inc: { left: -1 } });
const inTransaction = (id, txnNumber) => ({ lsid: { id }, txnNumber, autocommit: false });

async function open(options = {}) {
  const slowLog = new SlowLog({ nowMs: () => 0, monotonicMs: () => 0, uuid: () => '' }, { report: true });
  const apis = ['mongo', 'cassandra', 'gremlin', 'table'];
  const { regions, endpoint } = await openApiDeployment(apis, {
    link: LINK,
    context: { slowLog },
    ...options,
  });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const connect = async (region) => ({
    region,
    sql: sqlClient(regions, { region, slowLog, settings: options.settings }),
    mongo: await connectMongo(endpoint(region)),
    table: tableClient(endpoint(region, 'table')),
    cql: (text) => cqlRows(endpoint(region, 'cassandra'), text),
    gremlin: (text) => gremlinClient(endpoint(region, 'gremlin')).submit(text),
  });
  const setUp = async () => {
    const sides = await Promise.all(regions.names.map(connect));
    const [{ sql, mongo, table, cql }] = sides;
    await sql.upsert({ id: 'a', n: 0, left: 1 });
    await sql.upsert({ id: 'b', n: 0 });
    await sql.send('POST /dbs/d/colls/c/sprocs', { id: 'sell', body: PROCEDURE });
    const trigger = { id: 'sell', body: PROCEDURE, triggerType: 'Post', triggerOperation: 'All' };
    await sql.send('POST /dbs/d/colls/c/triggers', trigger);
    const uniqueKeyPolicy = { uniqueKeys: [{ paths: ['/name'] }] };
    await sql.send('POST /dbs/d/colls', { id: 'u', partitionKey: { paths: ['/pk'] }, uniqueKeyPolicy });
    await sql.send(`POST ${UNIQUE_DOCS}`, { id: 'a', pk: 'p', name: 'ada', n: 0 }, KEY_P);
    await mongo.run({ createIndexes: 'u', indexes: [{ key: { email: 1 }, name: 'email', unique: true }] });
    await mongo.run({
      insert: 'c',
      documents: [{ _id: 1, n: 0, left: 1, state: 'new', jobs: [1] }, { _id: 2 }],
    });
    await table.send('POST', '/Tables', { TableName: 'things' });
    await table.send('POST', '/things', { PartitionKey: 'p', RowKey: 'a' });
    for (const text of [CREATE_KEYSPACE, 'CREATE TABLE t (k int PRIMARY KEY)']) await cql(text);
    await createGraph(endpoint('A'));
    return sides;
  };
  const sides = await regions.until(setUp());
  await regions.run(1_000);
  const etags = await regions.until(
    Promise.all([sides[0].sql.send(`GET ${DOCS}/a`, '', KEY_P), sides[0].table.send('GET', ENTITY)]),
  );
  for (const side of sides)
    Object.assign(side, { etag: etags[0].json._etag, entityEtag: etags[1].header('ETag') });
  slowLog.decided.take();
  slowLog.costs.take('reset');
  const all = (write) => regions.until(Promise.all(sides.map(write)));
  const races = () =>
    Math.max(
      ...regions.names.map((name) =>
        regions.statusOf(name).partitions.reduce((sum, { conditionRaces = 0 }) => sum + conditionRaces, 0),
      ),
    );
  return { regions, sides, all, races, slowLog, until: (work) => regions.until(work) };
}

const isOk = ({ status }) => status < 300;
const succeeds = (running) => running.then(Boolean, () => false);
const hasWritten = (running) =>
  running.then(
    ({ n }) => n > 0,
    () => false,
  );

/** Runs again after a transient error, as a driver does. The first statement may read another collection. */
async function sellInTransaction({ mongo, region }, first = 'c') {
  for (let number = 1; number < 20; number++) {
    const session = inTransaction(region, number);
    try {
      await mongo.run({ find: first, ...session, startTransaction: true });
      const [{ left }] = await mongo.find('c', { filter: { _id: 1 }, ...session });
      if (left > 0) await mongo.run({ ...update({ _id: 1 }, { $set: { left: left - 1 } }), ...session });
      await mongo.run({ commitTransaction: 1, ...session, $db: 'admin' });
      return left > 0;
    } catch (error) {
      if (!error.errorLabels?.includes('TransientTransactionError')) return false;
      await mongo
        .run({ find: 'c', readConcern: { level: 'majority' }, maxTimeMS: 200 })
        .catch(() => undefined);
    }
  }
  return false;
}

/** Each resolves with whether its client is told that it has won. One server lets one client win. */
const DECIDED = {
  'NoSQL If-Match': ({ sql, etag }) =>
    sql.send(`PUT ${DOCS}/a`, { id: 'a', pk: 'p' }, { ...KEY_P, 'if-match': etag }).then(isOk),
  'NoSQL delete with If-Match': ({ sql, etag }) =>
    sql.send(`DELETE ${DOCS}/a`, '', { ...KEY_P, 'if-match': etag }).then(isOk),
  'NoSQL patch with a condition': ({ sql }) => sql.send(`PATCH ${DOCS}/a`, SELL, KEY_P).then(isOk),
  'NoSQL batch with a condition': ({ sql }) =>
    sql.send(`POST ${DOCS}`, [patchOf(ADD, 'b'), patchOf(SELL)], BATCH).then(({ status }) => status === 200),
  'NoSQL bulk with a condition': ({ sql }) =>
    sql
      .send(`POST ${DOCS}`, [patchOf(ADD, 'b'), patchOf(SELL)], BULK)
      .then(({ json }) => json[1].statusCode === 200),
  'NoSQL stored procedure': ({ sql }) => sql.send('POST /dbs/d/colls/c/sprocs/sell', [], KEY_P).then(isOk),
  'NoSQL unique key': ({ sql, region }) =>
    sql.send(`POST ${UNIQUE_DOCS}`, { id: region, pk: 'p', name: 'zed' }, KEY_P).then(isOk),
  'NoSQL If-None-Match': ({ sql }) => {
    const headers = { ...KEY_P, 'x-ms-documentdb-is-upsert': 'true', 'if-none-match': '*' };
    return sql.send(`POST ${DOCS}`, { id: 'once', pk: 'p' }, headers).then(isOk);
  },
  'NoSQL trigger': ({ sql, region }) => {
    const headers = { ...KEY_P, 'x-ms-documentdb-post-trigger-include': 'sell' };
    return sql.send(`POST ${DOCS}`, { id: region, pk: 'p' }, headers).then(isOk);
  },
  'Table If-Match': ({ table, entityEtag }) =>
    table.send('MERGE', ENTITY, { n: 1 }, { 'if-match': entityEtag }).then(isOk),
  'Table batch with If-Match': async ({ table, entityEtag }) => {
    const body = changeset([['MERGE', ENTITY, { n: 1 }]]).replace(
      'HTTP/1.1\n',
      `$&If-Match: ${entityEtag}\n`,
    );
    return (await table.batch(body)).text.includes('HTTP/1.1 204');
  },
  'MongoDB name and condition': ({ mongo }) => hasWritten(mongo.run(TAKE)),
  'MongoDB change of a tested field': ({ mongo }) =>
    hasWritten(mongo.run(update({ state: 'new' }, { $set: { state: 'taken' } }))),
  'MongoDB delete by a field': ({ mongo }) =>
    hasWritten(mongo.run({ delete: 'c', deletes: [{ q: { state: 'new' }, limit: 1 }] })),
  'MongoDB unique index': ({ mongo }) =>
    hasWritten(mongo.run({ insert: 'u', documents: [{ email: 'zed' }] })),
  'MongoDB order number': async ({ mongo }) => {
    const taking = mongo.run({
      findAndModify: 'c',
      query: { _id: 1 },
      update: { $inc: { n: 1 } },
      new: true,
    });
    return taking.then(
      ({ value }) => value.n === 1,
      () => false,
    );
  },
  'MongoDB $pop of a job': ({ mongo }) =>
    mongo.run({ findAndModify: 'c', query: { _id: 1 }, update: { $pop: { jobs: -1 } } }).then(
      ({ value }) => value.jobs.length === 1,
      () => false,
    ),
  'MongoDB voucher': ({ mongo, region }) =>
    mongo.run(update({ _id: 'voucher' }, { $setOnInsert: { region } }, { upsert: true })).then(
      ({ upserted }) => upserted !== undefined,
      () => false,
    ),
  'MongoDB pipeline': ({ mongo, region }) =>
    mongo.run(update({ _id: 1 }, [{ $set: { owner: { $ifNull: ['$owner', region] } } }])).then(
      ({ nModified }) => nModified === 1,
      () => false,
    ),
  'MongoDB transaction': (side) => sellInTransaction(side),
};

const LOCAL = {
  'NoSQL create': ({ sql }) => sql.send(`POST ${DOCS}`, { id: 'new', pk: 'p' }, KEY_P).then(isOk),
  'NoSQL upsert': ({ sql }) => sql.upsert({ id: 'a', n: 5 }).then(isOk),
  'NoSQL replace with If-Match *': ({ sql }) =>
    sql.send(`PUT ${DOCS}/a`, { id: 'a', pk: 'p', n: 0 }, { ...KEY_P, 'if-match': '*' }).then(isOk),
  'NoSQL patch': ({ sql }) => sql.send(`PATCH ${DOCS}/a`, ADD, KEY_P).then(isOk),
  'NoSQL batch': ({ sql }) =>
    sql.send(`POST ${DOCS}`, [patchOf(ADD, 'b'), patchOf(ADD)], BATCH).then(({ status }) => status === 200),
  'NoSQL patch beside a unique key': ({ sql }) => sql.send(`PATCH ${UNIQUE_DOCS}/a`, ADD, KEY_P).then(isOk),
  'NoSQL delete beside a unique key': ({ sql }) => sql.send(`DELETE ${UNIQUE_DOCS}/a`, '', KEY_P).then(isOk),
  'Table insert': ({ table }) =>
    table.send('POST', '/things', { PartitionKey: 'p', RowKey: 'new' }).then(isOk),
  'Table merge': ({ table }) => table.send('MERGE', ENTITY, { n: 1 }).then(isOk),
  'Table delete': ({ table }) => table.send('DELETE', ENTITY, '', { 'if-match': '*' }).then(isOk),
  'MongoDB insert': ({ mongo }) => hasWritten(mongo.run({ insert: 'c', documents: [{ _id: 'new' }] })),
  'MongoDB operators': ({ mongo }) => hasWritten(mongo.run(update({ _id: 1 }, { $inc: { n: 1 } }))),
  'MongoDB updateMany': ({ mongo }) =>
    hasWritten(mongo.run(update({ state: 'new' }, { $set: { read: true } }, { multi: true }))),
  'MongoDB assigning findAndModify': ({ mongo }) =>
    succeeds(mongo.run({ findAndModify: 'c', query: { _id: 1 }, update: { $set: { a: 1 } }, new: true })),
  'MongoDB upsert by the unique index': ({ mongo }) =>
    hasWritten(mongo.run(update({ email: 'bo' }, { $inc: { n: 1 } }, { upsert: true }, 'u'))),
  'MongoDB replace': ({ mongo }) => hasWritten(mongo.run(update({ _id: 2 }, { a: 1 }))),
  'MongoDB delete': ({ mongo }) =>
    hasWritten(mongo.run({ delete: 'c', deletes: [{ q: { _id: 2 }, limit: 1 }] })),
  'CQL insert': ({ cql }) => succeeds(cql('INSERT INTO t (k) VALUES (1)')),
  'Gremlin addV': ({ gremlin }) => succeeds(gremlin("g.addV().property('id', 'a').property('pk', 'p')")),
};

const winners = (outcomes) => outcomes.filter(Boolean).length;

describe.each(Object.entries(DECIDED))('%s', (name, write) => {
  test('has one winner among three regions, and the report and the metric know it', async () => {
    const { all, races, regions, slowLog } = await open();
    expect(winners(await all((side) => write(side)))).toBe(1);
    await regions.run(1_000);
    expect(races()).toBe(0);
    const api = name.split(' ')[0].toLowerCase().replace('mongodb', 'mongo');
    const count = name.endsWith('transaction') ? 1 : 3;
    expect(slowLog.decided.take()).toEqual([{ api, region: 'A', count }]);
    expect(slowLog.costs.take('read').decided).toEqual([expect.objectContaining({ api, requests: count })]);
  });

  test('fails behind a cut, and has no effect', async () => {
    const { regions, sides, until } = await open();
    regions.isolate('C');
    expect(await until(write(sides[2]))).toBe(false);
    regions.heal();
    await regions.run(3_000);
    expect(await until(write(sides[1]))).toBe(true);
  });

  test('with --merge, wins in each region behind a cut, and counts as a race', async () => {
    const { all, races, regions, slowLog } = await open({ merge: true });
    for (const region of regions.names) regions.isolate(region);
    expect(winners(await all((side) => write(side)))).toBe(3);
    regions.heal();
    await regions.run(3_000);
    expect(races()).toBeGreaterThan(0);
    expect(slowLog.decided.take()).toEqual([]);
  });
});

test('every other write is local in each region behind a cut, beside decided ones that fail', async () => {
  const { all, regions, sides, until, slowLog } = await open();
  for (const region of regions.names) regions.isolate(region);
  const failing = Promise.all(
    Object.values(DECIDED)
      .filter((_, at) => at < 9)
      .map((write) => write(sides[2])),
  );
  for (const [name, write] of Object.entries(LOCAL)) {
    const startMs = regions.machine('C').monotonicMs();
    const timed = async (side) =>
      (await write(side)) && regions.machine('C').monotonicMs() - startMs < DELAY_MS;
    expect(await all(timed), name).toEqual([true, true, true]);
  }
  expect(winners(await until(failing))).toBe(0);
  expect(slowLog.decided.take()).toEqual([]);
});

test.each([
  ['--strict', { settings: { strict: true } }],
  ['a conflict policy', { container: { conflictResolutionPolicy: { mode: 'Custom' } } }],
  ['--merge', { merge: true }],
])('%s keeps a write with a condition local', async (_, options) => {
  const { all, regions } = await open(options);
  for (const region of regions.names) regions.isolate(region);
  expect(await all(DECIDED['NoSQL If-Match'])).toEqual([true, true, true]);
});

test('the metric counts lightweight transactions, and no other CQL', async () => {
  const { all, slowLog } = await open();
  for (const text of ['INSERT INTO t (k) VALUES (1) IF NOT EXISTS', 'INSERT INTO t (k) VALUES (2)'])
    await all(({ cql }) => cql(text));
  expect(slowLog.decided.take()).toEqual([{ api: 'cassandra', region: 'A', count: 3 }]);
});

test('--merge keeps a lightweight transaction local', async () => {
  const { all, regions } = await open({ merge: true });
  for (const region of regions.names) regions.isolate(region);
  const rows = await all(({ cql }) => cql('INSERT INTO t (k) VALUES (1) IF NOT EXISTS'));
  expect(rows.map(([[isApplied]]) => Boolean(isApplied))).toEqual([true, true, true]);
});

test.each([
  ['one write region', { multipleWriteRegions: false }],
  ['one region', { regions: ['A'] }],
])('with %s, no write is decided or waits', async (_, options) => {
  const { regions, sides, until, slowLog } = await open(options);
  regions.isolate('A');
  for (const name of ['NoSQL If-Match', 'Table If-Match', 'MongoDB transaction', 'MongoDB unique index'])
    expect(await until(DECIDED[name](sides[0])), name).toBe(true);
  expect(slowLog.decided.take()).toEqual([]);
});

test('concurrent $merge stages lose no update, also where they insert', async () => {
  const { regions, sides, all, until } = await open();
  const whenMatched = [{ $set: { n: { $add: ['$n', '$$new.n'] } } }];
  const documents = [1, 'new'].map((_id) => ({ _id, n: 1 }));
  const pipeline = [{ $documents: documents }, { $merge: { into: 'c', whenMatched } }];
  await all(({ mongo }) => Promise.all([1, 2].map(() => mongo.run({ aggregate: 1, pipeline, cursor: {} }))));
  await regions.run(1_000);
  const found = await until(sides[0].mongo.find('c', { filter: { _id: { $in: [1, 'new'] } } }));
  expect(found.map(({ n }) => n)).toEqual([6, 6]);
});

test('a decided write sees the local writes of its region, and the region has it with the reply', async () => {
  const { regions, sides, until } = await open();
  const { sql, mongo, table } = sides[2];
  const steps = async () => {
    const { json } = await sql.send(`PATCH ${DOCS}/a`, ADD, KEY_P);
    const sold = await sql.send(`PATCH ${DOCS}/a`, SELL, { ...KEY_P, 'if-match': json._etag });
    expect([sold.status, sold.headers['x-orrery-decided-in']]).toEqual([200, 'A']);
    const refused = await sql.send(`PATCH ${DOCS}/a`, SELL, KEY_P);
    expect([refused.status, refused.headers['x-orrery-decided-in']]).toEqual([412, 'A']);
    const read = await sql.send(`GET ${DOCS}/a`, '', KEY_P);
    expect([read.json.n, read.json.left, read.headers['x-orrery-decided-in']]).toEqual([1, 0, undefined]);
    await mongo.run({ insert: 'c', documents: [{ _id: 3, state: 'fresh' }] });
    expect(await mongo.run(update({ state: 'fresh' }, { $set: { state: 'done' } }))).toMatchObject({ n: 1 });
    expect(await mongo.find('c', { filter: { _id: 3 } })).toEqual([{ _id: 3, state: 'done' }]);
    const etag = (await table.send('MERGE', ENTITY, { n: 1 })).header('ETag');
    expect((await table.send('MERGE', ENTITY, { n: 2 }, { 'if-match': etag })).status).toBe(204);
    expect((await table.send('GET', ENTITY)).json.n).toBe(2);
  };
  // Jitter lets a request overtake the replication of the write before it.
  regions.network.setAllLinks({ ...LINK, jitterMs: 200 });
  await until(steps());
});

test('a bulk request is split: behind a cut, only the writes with a condition fail', async () => {
  const { regions, sides, until } = await open();
  const { sql } = sides[2];
  const create = (id) => ({ operationType: 'Create', partitionKey: '["p"]', resourceBody: { id, pk: 'p' } });
  const statuses = async (operations) =>
    (await until(sql.send(`POST ${DOCS}`, operations, BULK))).json.map(({ statusCode }) => statusCode);
  const refill = patchOf({ operations: [{ op: 'incr', path: '/left', value: 1 }] });
  expect(await statuses([patchOf(SELL), patchOf(SELL), refill, create('x'), patchOf(SELL)])).toEqual([
    200, 412, 200, 201, 200,
  ]);
  expect(await statuses([refill, create('y'), patchOf(SELL)])).toEqual([200, 201, 200]);
  regions.isolate('C');
  const [first, sale, ...rest] = await statuses([
    patchOf(ADD, 'b'),
    patchOf(SELL),
    create('z'),
    patchOf(ADD, 'b'),
  ]);
  expect([first, ...rest]).toEqual([200, 201, 200]);
  expect([408, 429, 503]).toContain(sale);
});

test('a bulk request of unique values waits for the decider as a whole', async () => {
  const { regions, sides, until } = await open();
  const creates = (prefix, length) =>
    Array.from({ length }, (_, at) => {
      const resourceBody = { id: prefix + at, pk: 'p', name: prefix + at };
      return { operationType: 'Create', partitionKey: '["p"]', resourceBody };
    });
  const trips = async (send) => {
    const startMs = regions.machine('C').monotonicMs();
    await send();
    return Math.floor((regions.machine('C').monotonicMs() - startMs) / DELAY_MS / 2);
  };
  const bulk =
    (...all) =>
    () =>
      sides[2].sql.send(`POST ${UNIQUE_DOCS}`, creates(...all), BULK);
  await until(trips(bulk('first', 1)));
  const one = await until(trips(bulk('one', 1)));
  expect(one).toBeLessThanOrEqual(2);
  expect(await until(trips(bulk('many', 100)))).toBeLessThanOrEqual(one + 1);
  const upserts = creates('same', 50).map(({ resourceBody, ...rest }) => ({
    ...rest,
    operationType: 'Upsert',
    resourceBody: { ...resourceBody, id: 'same' },
  }));
  const repeats = () => sides[2].sql.send(`POST ${UNIQUE_DOCS}`, upserts, BULK);
  expect(await until(trips(repeats))).toBeLessThanOrEqual(one + 1);
  const documents = Array.from({ length: 500 }, (_, email) => ({ email }));
  expect(
    await until(trips(() => sides[2].mongo.run({ insert: 'u', documents, ordered: false }))),
  ).toBeLessThanOrEqual(one + 1);
});

test('a decided write keeps a unique value against a later local one', async () => {
  const { regions, sides, until, all } = await open();
  regions.isolate('C');
  await until(sides[1].mongo.run({ insert: 'u', documents: [{ _id: 'decided', email: 'zed' }] }));
  await until(sides[2].mongo.run(update({ email: 'zed' }, { $inc: { visits: 1 } }, { upsert: true }, 'u')));
  regions.heal();
  await regions.run(30_000);
  expect(await all(({ mongo }) => mongo.find('u'))).toEqual(
    Array(3).fill([{ _id: 'decided', email: 'zed', visits: 1 }]),
  );
});

test.each([
  'NoSQL create',
  'NoSQL delete beside a unique key',
  'Table insert',
  'MongoDB insert',
  'MongoDB delete',
])('%s in two regions counts as a race', async (name) => {
  const { regions, all, races } = await open();
  await all(LOCAL[name]);
  await regions.run(1_000);
  expect(races()).toBe(2);
});

test('writes that merge count as no race', async () => {
  const { regions, all, races } = await open();
  for (const name of [
    'NoSQL patch',
    'MongoDB operators',
    'MongoDB updateMany',
    'MongoDB upsert by the unique index',
  ])
    await all(LOCAL[name]);
  await regions.run(30_000);
  expect(races()).toBe(0);
});

test('a transaction finds the decider from a collection that merges, and stays in a home', async () => {
  const { regions, sides, until, all } = await open();
  const ridOf = (id) =>
    Object.values(regions.directory.state.containers).find(
      ({ definition }) => definition.id === id && definition.model,
    ).rid;
  await until(regions.changes.setHome(ridOf('u'), false));
  expect(winners(await all((side) => sellInTransaction(side, 'u')))).toBe(1);
  await until(regions.changes.setHome(ridOf('u'), 'B'));
  for (const { mongo, region } of sides) {
    const attempt = async (number) => {
      const session = inTransaction(`mixed ${region}`, number);
      await mongo.run({ insert: 'c', documents: [{ _id: region }], ...session, startTransaction: true });
      await mongo.run({ insert: 'u', documents: [{ email: region }], ...session });
      return mongo.run({ commitTransaction: 1, ...session, $db: 'admin' });
    };
    await expect(until(attempt(1))).rejects.toMatchObject({ codeName: 'WriteConflict' });
    expect(await until(attempt(2))).toMatchObject({ ok: 1 });
  }
});

test('a transaction finds the decider after a statement without a collection', async () => {
  const { sides, until } = await open();
  const session = inTransaction('one', 1);
  const { mongo } = sides[2];
  const pipeline = [{ $documents: [{}] }];
  await until(mongo.run({ aggregate: 1, pipeline, cursor: {}, ...session, startTransaction: true }));
  await until(mongo.run({ ...TAKE, ...session }));
  expect(await until(mongo.run({ commitTransaction: 1, ...session, $db: 'admin' }))).toMatchObject({ ok: 1 });
});

test('a home that a transaction has only read does not void its conditions', async () => {
  const { regions, sides, until } = await open();
  await until(regions.changes.setHome(regions.directory.findContainer('mongo', 'u').rid, 'C'));
  const { mongo } = sides[2];
  const attempt = async (number) => {
    const session = inTransaction('one', number);
    await mongo.run({ find: 'u', ...session, startTransaction: true });
    return mongo.run({ ...TAKE, ...session });
  };
  await until(sides[0].mongo.run({ ...TAKE, writeConcern: { w: 1 } }));
  await expect(until(attempt(1))).rejects.toMatchObject({ codeName: 'WriteConflict' });
  expect(await until(attempt(2))).toMatchObject({ n: 0 });
});

test('the decider keeps a slow transaction, and ends one whose region is cut off', async () => {
  const { regions, sides, until } = await open();
  const [session, { mongo }] = [inTransaction('one', 1), sides[2]];
  const add = update({ _id: 1 }, { $inc: { n: 1 } });
  await until(mongo.run({ ...add, ...session, startTransaction: true }));
  await regions.run(20_000);
  await until(mongo.run({ ...add, ...session }));
  regions.isolate('C');
  const startMs = regions.runtime.elapsedMs;
  await until(sides[0].mongo.run(add));
  expect(regions.runtime.elapsedMs - startMs).toBeLessThan(8_000);
  expect(await until(sides[0].mongo.find('c', { filter: { _id: 1 } }))).toMatchObject([{ n: 1 }]);
});

test('a linearizable read sees what a majority has, and fails in a minority', async () => {
  const { regions, sides, until } = await open();
  const read = () => sides[2].mongo.find('c', { filter: { _id: 1 }, readConcern: { level: 'linearizable' } });
  regions.isolate('C');
  await until(sides[0].mongo.run(TAKE));
  await expect(until(read())).rejects.toMatchObject({ codeName: 'MaxTimeMSExpired' });
  regions.heal();
  const retried = async () => read().catch(() => sides[2].mongo.run({ ping: 1 }).then(retried));
  expect(await until(retried())).toMatchObject([{ left: 0 }]);
});

test("the profiler of the client's region names the decider", async () => {
  const { sides, until } = await open();
  for (const { mongo } of [sides[0], sides[2]]) {
    await until(mongo.run({ profile: 2 }));
    await until(mongo.run(TAKE));
    await until(mongo.run(update({ _id: 1 }, { $inc: { n: 1 } })));
    const entries = await until(mongo.find('system.profile', { filter: { op: 'update' } }));
    expect(entries.map(({ decidedIn }) => decidedIn)).toEqual(['A', undefined]);
  }
});
