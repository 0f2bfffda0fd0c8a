/** Forwarded writes of all five APIs, on the simulated clock. B is the home, and the clients are in C. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../src/engine/index.ts';
import { KEYS, openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo, messageOf } from '../../kit/mongo-client.ts';
import { PATH } from '../../kit/region-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../kit/sql-client.ts';
import { tableClient } from '../../kit/table-client.ts';

const DELAY_MS = 50;
const LINK = { delayMs: DELAY_MS, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0 };
const INCREMENT = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const increments = (length) =>
  Array(length).fill({ operationType: 'Patch', id: 'a', partitionKey: '["p"]', resourceBody: INCREMENT });
const UPDATE = { update: 'c', updates: [{ q: { n: { $gte: 0 } }, u: { $inc: { n: 1 } } }] };
const inTransaction = (id, txnNumber = 1) => ({ lsid: { id }, txnNumber, autocommit: false });
const commitOf = (...session) => ({ commitTransaction: 1, ...inTransaction(...session), $db: 'admin' });
const statusOf = ({ status }) => (status < 300 ? 'ok' : status);

async function open(options = {}) {
  const { regions, endpoint } = await openApiDeployment(['mongo', 'cassandra', 'gremlin', 'table'], {
    link: LINK,
    ...options,
  });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const sql = Object.fromEntries(regions.names.map((region) => [region, sqlClient(regions, { region })]));
  const setHomes = (region) =>
    Promise.all(
      Object.keys(regions.directory.state.databases).map((rid) => regions.changes.setHome(rid, region)),
    );
  const setUp = async () => {
    await sql.A.upsert({ id: 'a', n: 0 });
    await (await connectMongo(endpoint('A'))).run({ insert: 'c', documents: [{ _id: 1, n: 0 }] });
    for (const text of [CREATE_KEYSPACE, 'CREATE TABLE t (k int PRIMARY KEY, n counter)'])
      await cqlRows(endpoint('A', 'cassandra'), text);
    await createGraph(endpoint('A'));
    await gremlinClient(endpoint('A', 'gremlin')).submit("g.addV().property('id', 'a').property('pk', 'p')");
    await tableClient(endpoint('A', 'table')).send('POST', '/Tables', { TableName: 'things' });
    await setHomes('B');
  };
  await regions.until(setUp());
  await regions.run(1_000);
  return { regions, endpoint, sql, setHomes };
}

/** Each API's client adds one to a count, and reads it in its region without a session. */
const APIS = {
  nosql: async ({ sql }, region) => ({
    add: () => sql[region].send(`PATCH ${DOCS}/a`, INCREMENT, KEY_P).then(statusOf),
    count: async () => (await sql[region].send(`GET ${DOCS}/a`, '', KEY_P)).json.n,
    failures: [408, 503],
  }),
  bulk: async ({ sql }, region) => ({
    add: () => sql[region].send(`POST ${DOCS}`, increments(4), BULK).then(statusOf),
    count: async () => (await sql[region].send(`GET ${DOCS}/a`, '', KEY_P)).json.n / 4,
    failures: [408, 503],
  }),
  async mongo({ endpoint }, region, key?) {
    const { run, find } = await connectMongo(endpoint(region), key);
    return {
      add: () =>
        run(UPDATE).then(
          () => 'ok',
          ({ codeName }) => codeName,
        ),
      count: async () => (await find('c'))[0].n,
      failures: ['MaxTimeMSExpired', 'HostUnreachable'],
    };
  },
  async cassandra({ endpoint }, region, key?) {
    const connection = await signIn(endpoint(region, 'cassandra'), key);
    return {
      add: async () =>
        errorCodeOf(await connection.request(queryFrame('UPDATE ks.t SET n = n + 1 WHERE k = 1'))) ?? 'ok',
      count: async () => (await cqlRows(endpoint(region, 'cassandra'), 'SELECT n FROM t'))[0]?.[0] ?? 0,
      failures: [0x1100, 0x1000],
    };
  },
  async gremlin({ endpoint }, region, key?) {
    const { submit } = gremlinClient(endpoint(region, 'gremlin'), 'graph', key);
    return {
      add: () =>
        submit("g.V('a').property(list, 'n', 1).id()").then(
          () => 'ok',
          ({ attributes }) => attributes['x-ms-status-code'],
        ),
      count: async () => (await submit("g.V('a').values('n')")).length,
      failures: [408, 503],
    };
  },
  async table({ endpoint, regions }, region, key?) {
    const { send, query } = tableClient(endpoint(region, 'table'), key);
    return {
      add: () =>
        send('POST', '/things', { PartitionKey: 'p', RowKey: `${regions.random.next()}` }).then(statusOf),
      count: async () => (await query('things')).length,
      failures: [408, 503],
    };
  },
};

describe.each(Object.keys(APIS))('%s', (api) => {
  async function connected() {
    const world = await open();
    const until = (work) => world.regions.until(work);
    const client = await until(APIS[api](world, 'C'));
    expect(await until(client.add())).toBe('ok');
    return { ...world, ...client, until };
  }

  test('a write takes a trip to the home and one to a majority, is charged once, and its region has it with the reply', async () => {
    const world = await connected();
    const { regions, add, count, until } = world;
    const spend = vi.spyOn(Budget.prototype, 'spend');
    onTestFinished(() => spend.mockRestore());
    const measure = async (write) => {
      spend.mockClear();
      const startMs = regions.machine('C').monotonicMs();
      await write();
      const trips = Math.floor((regions.machine('C').monotonicMs() - startMs) / DELAY_MS) / 2;
      const charge = spend.mock.calls.reduce((sum, [, units]) => sum + units, 0);
      return { trips, charge, count: await count() };
    };
    const forwarded = await until(measure(add));
    const local = await until(measure((await until(APIS[api](world, 'B'))).add));
    expect(local.charge).toBeGreaterThan(0);
    expect(forwarded).toEqual({
      trips: 2,
      charge: expect.closeTo(local.charge, 0),
      count: 2,
    });
  });

  test('a link that repeats frames applies each write once', async () => {
    const { regions, add, count, until } = await connected();
    regions.network.setAllLinks({ ...LINK, duplicate: 1 });
    for (let n = 0; n < 5; n++) expect(await until(add())).toBe('ok');
    await regions.run(2_000);
    expect(await until(count())).toBe(6);
  });

  test('behind a cut, a write that was sent has an unknown outcome, and a later one has no effect', async () => {
    const { regions, add, count, failures, until } = await connected();
    for (const other of ['A', 'C']) regions.network.cut('B', other);
    expect([await until(add()), await until(add())]).toEqual(failures);
    regions.heal();
    await regions.run(10_000);
    expect([await until(add()), await until(count())]).toEqual(['ok', 3]);
  });

  test('a write takes a detour around a broken link, and the direct way once that has healed', async () => {
    const { regions, add, count, until } = await connected();
    const trips = async () => {
      const startMs = regions.machine('C').monotonicMs();
      expect(await until(add())).toBe('ok');
      return Math.floor((regions.machine('C').monotonicMs() - startMs) / DELAY_MS / 2);
    };
    regions.cut('B', 'C');
    await regions.run(10_000);
    await trips();
    expect([await trips(), await until(count())]).toEqual([3, 3]);
    regions.heal();
    await regions.run(10_000);
    await trips();
    await regions.run(1_000);
    expect(await trips()).toBe(2);
  });

  test('writes go on while the home moves, loses its write role, and is removed', async () => {
    const world = await connected();
    const { regions, setHomes, until } = world;
    const outcomes = ['ok'];
    let isOver = false;
    const loops = ['A', 'C', 'C'].map(async (region) => {
      const { add } = await APIS[api](world, region);
      while (!isOver) {
        outcomes.push(await add());
        await regions.runtime.sleep(60 * regions.random.next(), 'think time');
      }
    });
    const changes = [
      ...['C', 'B'].map((region) => () => setHomes(region)),
      ...['read', 'read-write'].map((role) => () => regions.changes.changeRole('B', role)),
      () => setHomes('B'),
      () => regions.changes.remove('B', { isForced: false }),
    ];
    for (const change of changes) await until(change()).then(() => regions.run(300));
    isOver = true;
    await until(Promise.all(loops));
    await regions.run(1_000);
    expect(new Set(outcomes)).toEqual(new Set(['ok']));
    expect(await until(world.count())).toBe(outcomes.length);
  });
});

test.each(['mongo', 'cassandra', 'gremlin', 'table'])(
  'a read-only key of %s writes nothing in the home',
  async (api) => {
    const world = await open();
    const attempt = (region) =>
      world.regions.until(
        APIS[api](world, region, KEYS.primaryReadOnly).then(async ({ add, count }) => [
          await add(),
          await count(),
        ]),
      );
    const [refusal] = await attempt('B');
    expect(await attempt('C')).toEqual([refusal, 0]);
  },
);

test('no region but the home can log a write, expiries included', async () => {
  const { regions, endpoint, sql, setHomes } = await open({ container: { defaultTtl: -1 } });
  await regions.until(setHomes(null));
  const { run, find } = await regions.until(connectMongo(endpoint('A')));
  await regions.until(sql.A.upsert({ id: 'brief', ttl: 5 }));
  await regions.until(
    run({ createIndexes: 'c', indexes: [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 5 }] }),
  );
  await regions.until(setHomes('B'));
  await regions.until(
    run({ insert: 'c', documents: [{ at: { $date: new Date(endpoint('A').nowMs()).toISOString() } }] }),
  );
  const { number } = endpoint('A').engine.resources.containerOf(PATH).partitions[0];
  const partition = regions.region('A').partitions.get(number);
  const logged = () => regions.names.map((name) => partition.vector.get(regions.region(name).origin));
  expect(logged()).toEqual([2, 0, 0]);
  await regions.run(60_000);
  expect(logged()).toEqual([2, 1, 0]);
  expect(await regions.until(find('c'))).toHaveLength(1);
  expect(await regions.refusal(partition.write('00/x', () => ({ kind: 'delete' })))).toBe('HomeMoved');
});

test("MongoDB's reads stay local in a causal session, and go to the home if they are linearizable", async () => {
  const { regions, endpoint } = await open();
  const [home, away] = await regions.until(
    Promise.all(['B', 'C'].map((name) => connectMongo(endpoint(name)))),
  );
  const { operationTime } = await regions.until(away.run(UPDATE));
  regions.network.setLink('B', 'C', { ...LINK, delayMs: 300 });
  const readAfterUpdate = (readConcern) =>
    regions.until(home.run(UPDATE).then(() => away.find('c', { readConcern })));
  expect(await readAfterUpdate({ afterClusterTime: operationTime })).toMatchObject([{ n: 1 }]);
  expect(await readAfterUpdate({ level: 'linearizable' })).toMatchObject([{ n: 3 }]);
});

test('a retryable write applies once, in whichever region and home it is repeated', async () => {
  const { regions, endpoint, setHomes } = await open();
  const attempt = async (region) => {
    const { run, find } = await connectMongo(endpoint(region));
    expect(await run({ ...UPDATE, lsid: { id: 's' }, txnNumber: 2 })).toMatchObject({ nModified: 1 });
    expect(await find('c')).toMatchObject([{ n: 1 }]);
  };
  await regions.until(attempt('C').then(() => attempt('A')));
  await regions.until(setHomes('A').then(() => attempt('C')));
});

test('the end of a session frees the locks of its transaction in the home', async () => {
  const { regions, endpoint } = await open();
  const { run } = await regions.until(connectMongo(endpoint('C')));
  const begin = (id) =>
    regions.until(run({ ...UPDATE, lsid: { id }, txnNumber: 1, autocommit: false, startTransaction: true }));
  await begin('s');
  await expect(begin('t')).rejects.toMatchObject({ codeName: 'WriteConflict' });
  await regions.until(run({ killSessions: [{ id: 's' }] }));
  expect(await begin('u')).toMatchObject({ nModified: 1 });
});

test('a statement evaluates its filter in the home', async () => {
  const { regions, endpoint } = await open();
  const add = (region, n) =>
    endpoint(region).runStatement({
      database: 'mongo',
      container: '',
      text: JSON.stringify({ update: 'c', updates: [{ q: { n }, u: { $inc: { n: 1 } } }] }),
    });
  expect((await regions.until(add('B', 0).then(() => add('C', 1)))).rows).toMatchObject([{ nModified: 1 }]);
});

test('a CQL connection serves other tables while hundreds of its writes wait for a home', async () => {
  const { regions, endpoint } = await open();
  for (const text of [CREATE_KEYSPACE.replace(' ks ', ' free '), 'CREATE TABLE free.t (k int PRIMARY KEY)'])
    await regions.until(cqlRows(endpoint('C', 'cassandra'), text));
  const connection = await regions.until(signIn(endpoint('C', 'cassandra')));
  regions.isolate('B');
  for (let n = 0; n < 600; n++) connection.send(queryFrame('UPDATE ks.t SET n = n + 1 WHERE k = 1'));
  const first = await regions.until(connection.request(queryFrame('INSERT INTO free.t (k) VALUES (1)')));
  expect(errorCodeOf(first)).toBeUndefined();
});

test('a bulk request gets 403/3 as a whole, and one that has written follows a failover', async () => {
  const { regions, sql } = await open({ multipleWriteRegions: false });
  const refused = await regions.until(sql.B.send(`POST ${DOCS}`, increments(1), BULK));
  expect([refused.status, refused.headers['x-ms-substatus']]).toEqual([403, '3']);
  const running = sql.A.send(`POST ${DOCS}`, increments(100), BULK);
  await regions.run(2);
  await regions.until(regions.changes.failOver('B'));
  const { json } = await regions.until(running);
  expect(json.map(({ resourceBody }) => resourceBody?.n)).toEqual(json.map((_, at) => at + 1));
});

test('a write that a move overtakes is not starved by the writers of the new home', async () => {
  const { regions } = await open();
  const target = { path: PATH, partitionKey: ['p'], id: 'a' };
  const touch = (name) =>
    regions.items(name).modify(target, () => ({ kind: 'put', body: Buffer.from('{"id":"a","pk":"p"}') }));
  let isOver = false;
  const near = (async () => {
    while (!isOver) await touch('B');
  })();
  expect(await regions.refusal(touch('C'))).toBeUndefined();
  isOver = true;
  await regions.until(near);
});

test('unacknowledged writes hold up only the commands on their own collection', async () => {
  const { regions, endpoint } = await open();
  const { connection, run, find } = await regions.until(connectMongo(endpoint('C')));
  const other = await regions.until(connectMongo(endpoint('C')));
  const MORE_TO_COME = 2;
  for (let n = 0; n < 3; n++) connection.send(messageOf(UPDATE).fill(MORE_TO_COME, 16, 17));
  const inserted = run({ insert: 'c', documents: [{}], $db: 'free' });
  expect(await regions.until(inserted.then(() => other.find('c')))).toMatchObject([{ n: 0 }]);
  expect(await regions.until(find('c'))).toMatchObject([{ n: 3 }]);
});

describe('a collection with a home of its own', () => {
  async function homed() {
    const { regions, endpoint, setHomes } = await open();
    const setHome = (container, region) =>
      regions.until(regions.changes.setHome(regions.directory.findContainer('mongo', container).rid, region));
    await regions.until(setHomes(null));
    await setHome('c', 'B');
    const [a, c] = await regions.until(Promise.all(['A', 'C'].map((name) => connectMongo(endpoint(name)))));
    await regions.until(a.run({ insert: 'source', documents: [{ _id: 2, n: 0 }] }));
    await regions.run(1_000);
    return { regions, setHome, a, c };
  }

  test('takes writes after $out while a third region is cut off', async () => {
    const { regions, a } = await homed();
    regions.isolate('C');
    await regions.until(a.run({ aggregate: 'source', pipeline: [{ $out: 'c' }], cursor: {} }));
    await regions.until(a.run(UPDATE));
    expect(await regions.until(a.find('c'))).toEqual([{ _id: 2, n: 1 }]);
  });

  test('gets by $merge what the client has just written through another home', async () => {
    const { regions, setHome, a } = await homed();
    await setHome('source', 'C');
    regions.network.setLink('C', 'B', { ...LINK, delayMs: 800 });
    await regions.until(a.run({ insert: 'source', documents: [{ _id: 3 }] }));
    await regions.until(a.run({ aggregate: 'source', pipeline: [{ $merge: 'c' }], cursor: {} }));
    expect(await regions.until(a.find('c'))).toHaveLength(3);
  });

  test.each([
    ['through another home', 'mongo', 'C'],
    ['to another database', 'other', undefined],
  ])('shows a transaction what its client has just written %s', async (_, $db, home) => {
    const { regions, setHome, a, c } = await homed();
    if (home) await setHome('source', home);
    regions.network.setLink('C', 'B', { ...LINK, delayMs: 800 });
    await regions.until((home ? a : c).run({ insert: 'source', documents: [{ _id: 3 }], $db }));
    await regions.run(2 * DELAY_MS);
    await regions.until(a.run({ ...UPDATE, ...inTransaction('s'), startTransaction: true }));
    const found = await regions.until(
      a.run({ find: 'source', filter: { _id: 3 }, ...inTransaction('s'), $db }),
    );
    expect(found.cursor.firstBatch).toEqual([{ _id: 3 }]);
  });

  test('gets by $merge through a view and a join what the client has just written', async () => {
    const { regions, c } = await homed();
    await regions.until(c.run({ create: 'joined', viewOn: 'c', pipeline: [{ $unionWith: 'source' }] }));
    for (const other of ['A', 'B']) regions.network.setLink('C', other, { ...LINK, delayMs: 800 });
    await regions.until(c.run({ insert: 'source', documents: [{ _id: 3 }] }));
    await regions.until(c.run({ aggregate: 'joined', pipeline: [{ $merge: 'c' }], cursor: {} }));
    expect(await regions.until(c.find('c'))).toHaveLength(3);
  });

  test('never shows a transaction two moments, and lets its next attempt wait before it begins', async () => {
    const { regions, a, c } = await homed();
    regions.network.setLink('C', 'B', { ...LINK, delayMs: 800 });
    const attempt = async (txnNumber) => {
      await regions.until(c.run({ insert: 'source', documents: [{}] }));
      await regions.run(2 * DELAY_MS);
      const within = inTransaction('s', txnNumber);
      await regions.until(a.run({ find: 'c', ...within, startTransaction: true }));
      await regions.until(a.run(UPDATE));
      return (await regions.until(a.run({ find: 'source', ...within }))).cursor.firstBatch;
    };
    await expect(attempt(1)).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
    expect(await attempt(2)).toHaveLength(3);
  });

  test('commits transactions while the home of another collection is cut off', async () => {
    const { regions, setHome, a } = await homed();
    await setHome('source', 'C');
    regions.network.setLink('C', 'B', { ...LINK, loss: 1 });
    await regions.until(a.run({ insert: 'source', documents: [{ _id: 3 }] }));
    regions.network.setLink('C', 'A', { ...LINK, loss: 1 });
    await regions.until(a.run({ ...UPDATE, ...inTransaction('s'), startTransaction: true }));
    await regions.until(a.run(commitOf('s')));
    expect(await regions.until(a.find('c'))).toMatchObject([{ n: 1 }]);
  });

  test('runs a transaction in the home that begins while shardCollection has parked it', async () => {
    const { regions, a, c } = await homed();
    const sharding = a.run({ shardCollection: 'mongo.c', key: { _id: 'hashed' }, $db: 'admin' });
    while (regions.directory.findContainer('mongo', 'c') !== undefined) await regions.run(5);
    const within = { lsid: { id: 's' }, txnNumber: 1, autocommit: false };
    await regions.until(Promise.all([sharding, c.run({ ...UPDATE, ...within, startTransaction: true })]));
    await regions.until(c.run({ commitTransaction: 1, ...within, $db: 'admin' }));
    expect(await regions.until(c.find('c'))).toEqual([{ _id: 1, n: 1 }]);
  });
});

test('a session of a lost home writes to other collections without asking it', async () => {
  const { regions, endpoint } = await open();
  const { run } = await regions.until(connectMongo(endpoint('C')));
  const insert = { insert: 'c', documents: [{}], $db: 'free' };
  await regions.until(run(insert));
  await regions.until(run({ ...UPDATE, lsid: { id: 's' }, txnNumber: 1 }));
  regions.isolate('B');
  const roundTrip = regions.runtime.sleep(2 * DELAY_MS, 'round trip');
  const write = run({ ...insert, lsid: { id: 's' }, txnNumber: 2 });
  expect(await regions.until(Promise.race([write, roundTrip]))).toMatchObject({ n: 1 });
});

test('a home that is removed completes a long request of another region', async () => {
  const { regions, endpoint } = await open();
  const { run, find } = await regions.until(connectMongo(endpoint('C')));
  const running = run({ update: 'c', updates: Array(60).fill(UPDATE.updates[0]) });
  while ((await regions.until(connectMongo(endpoint('B')).then((home) => home.find('c'))))[0].n === 0)
    await regions.run(5);
  await regions.until(Promise.all([running, regions.changes.remove('B', { isForced: false })]));
  await regions.run(1_000);
  expect(await regions.until(find('c'))).toMatchObject([{ n: 60 }]);
});

describe('a planned move', () => {
  /** Runs `write` in a loop for each region, through every kind of planned move. Returns the counts. */
  async function throughMoves({ regions, setHomes }, writers, isAlwaysHomed = false) {
    let isOver = false;
    const loops = writers.map(async (write) => {
      let count = 0;
      while (!isOver) await write(++count);
      return count;
    });
    const move = async () => {
      for (const home of isAlwaysHomed ? ['C', 'A', 'B'] : ['C', null, 'B']) await setHomes(home);
      for (const role of ['read', 'read-write']) await regions.changes.changeRole('B', role);
      await setHomes('B');
      await regions.changes.remove('B', { isForced: false });
      isOver = true;
    };
    return (await regions.until(Promise.all([move(), ...loops]))).slice(1);
  }

  test('aborts no transaction, also of clients that never retry', async () => {
    const world = await open();
    const { regions, endpoint } = world;
    const clients = await regions.until(
      Promise.all(['A', 'C', 'C'].map((one) => connectMongo(endpoint(one)))),
    );
    const writers = clients.map(({ run }, id) => async (n) => {
      const insert = (part) => ({
        insert: 'c',
        documents: [{ _id: `${id} ${n} ${part}` }],
        ...inTransaction(id, n),
      });
      await run({ ...insert(1), startTransaction: true });
      await regions.runtime.sleep([10, 700, 5_000][id], 'think time');
      await run(insert(2));
      await run(commitOf(id, n));
    });
    const counts = await throughMoves(world, writers);
    await regions.run(1_000);
    const { n } = await regions.until(clients[0].run({ count: 'c' }));
    expect(n).toBe(1 + 2 * (counts[0] + counts[1] + counts[2]));
  });

  test('lets no mergeV() without an id create a duplicate', async () => {
    const world = await open();
    const clients = ['A', 'C'].map((region) => gremlinClient(world.endpoint(region, 'gremlin')));
    let round = 0;
    const writers = clients.map(({ submit }) => async () => {
      const own = round;
      await submit(`g${[0, 1, 2, 3].map((at) => `.mergeV([pk: 'p', name: ${4 * own + at}])`).join('')}.id()`);
      round = Math.max(round, own + 1);
    });
    await throughMoves(world, writers, true);
    await world.regions.run(1_000);
    expect(await world.regions.until(clients[0].submit("g.V().values('name')"))).toHaveLength(4 * round);
  });

  test('is refused while a transaction stays open, and holds up no other client', async () => {
    const { regions, endpoint } = await open();
    const { run } = await regions.until(connectMongo(endpoint('C')));
    const move = () => regions.changes.setHome(regions.directory.findContainer('mongo', 'c').rid, 'A');
    await regions.until(run({ ...UPDATE, ...inTransaction('s'), startTransaction: true }));
    const refused = move().catch(({ message }) => message);
    await regions.run(2_000);
    const other = run({ insert: 'c', documents: [{ _id: 2 }, { _id: 3 }] });
    expect(await regions.until(Promise.race([other, refused]))).toMatchObject({ n: 2 });
    expect(await regions.until(refused)).toContain("is still running in 'B'");
    await regions.until(run(commitOf('s')).then(move));
  });
});
