import { expect, test, vi } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  queryFrame,
  signIn,
  sized,
} from '../../kit/cql-client.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { account, containerOf, placement } from './growth-kit.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
const create = await API_LOADERS.cassandra();
vi.spyOn(API_LOADERS, 'cassandra').mockImplementation(async () => create);

const [UNAVAILABLE, WRITE_TIMEOUT] = [0x1000, 0x1100];
const ROWS = 40;
const FILL = `UPDATE ks.t SET v = 1 WHERE k IN (${Array.from({ length: ROWS }, (_, k) => k)})`;

/** Plays the story on the filled table `ks.t`, which spans two shards in the regions A and B. */
function play(level, story) {
  const cluster = new SimulatedCluster(1, level, {
    shards: 2,
    regions: ['A', 'B'],
    nodes: ['A1', 'A2', 'B1'],
  });
  const apisOf = (node) => cluster.running.get(node).node.router.apis();
  const apiOf = (node) =>
    create({
      ...{ engine: cluster.engine(node), runtime: cluster.running.get(node).machine },
      ...{ addresses: () => [], onFault: (error) => cluster.fatal.push(error) },
    });
  const rows = (node, text) => cqlRows(apiOf(node), text);
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    const connection = await signIn(
      { connect: () => new MemoryConnection((one) => apisOf('A1').accept('cassandra', one)) },
      KEY,
    );
    const codeOf = async (text) => errorCodeOf(await connection.request(queryFrame(text)));
    const table = 'CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH cosmosdb_provisioned_throughput = 12000';
    for (const text of [CREATE_KEYSPACE, table, FILL]) expect(await codeOf(text)).toBeUndefined();
    expect(new Set(placement(cluster, 't')).size).toBe(2);
    await cluster.sleep(2_000);
    const count = async (node) => Number((await rows(node, 'SELECT COUNT(*) FROM t'))[0][0]);
    await story({ cluster, connection, codeOf, rows, count, apiOf });
  });
}

test.each(['Session', 'Strong'])('concurrent statements see all rows or none, and none fails (%s)', (level) =>
  play(level, async ({ cluster, codeOf, rows, count }) => {
    const counts = new Set();
    let [isTruncated, isOver] = [false, false];
    const readers = ['A2', 'B1'].map(async (node) => {
      while (!isOver) {
        const mustBeEmpty = isTruncated;
        const [[found]] = await rows(node, 'SELECT COUNT(v) FROM t');
        counts.add(Number(found));
        if (mustBeEmpty) expect(Number(found)).toBe(0);
        await cluster.sleep(1);
      }
    });
    const kept = [];
    const writers = [1_000, 2_000, 3_000].map(async (first) => {
      for (let k = first; !isOver; k++) {
        const mustStay = isTruncated;
        await rows('A2', `INSERT INTO t (k) VALUES (${k})`);
        if (mustStay) kept.push(k);
      }
    });
    const truncate = async () => {
      await cluster.until(() => counts.size > 0);
      expect(await codeOf('TRUNCATE ks.t')).toBeUndefined();
      isTruncated = true;
      await cluster.until(() => kept.length > 10 && counts.has(0));
      isOver = true;
    };
    await Promise.all([...readers, ...writers, truncate()]);
    expect([...counts]).toEqual([ROWS, 0]);
    await cluster.sleep(2_000);
    expect((await rows('B1', 'SELECT k FROM t')).flat()).toEqual(expect.arrayContaining(kept));
    expect(await count('B1')).toBe(await count('A1'));
  }),
);

test('logged batches over two tables and two shards neither fail nor repeat beside TRUNCATE', () =>
  play('Session', async ({ cluster, codeOf, rows }) => {
    expect(await codeOf('CREATE TABLE ks.lists (k int PRIMARY KEY, l list<int>)')).toBeUndefined();
    await cluster.sleep(2_000);
    let isOver = false;
    const writers = [100, 200, 300].map(async (k) => {
      const appended = [];
      for (let n = 0; !isOver; appended.push(n++)) {
        const fill = `UPDATE t SET v = 2 WHERE k IN (${[0, 1, 2, 3, 4, 5].map((offset) => k + offset)})`;
        await rows('A2', `BEGIN BATCH ${fill}; UPDATE lists SET l = l + [${n}] WHERE k = ${k} APPLY BATCH`);
      }
      expect(await rows('A2', `SELECT l FROM lists WHERE k = ${k}`)).toEqual([[appended]]);
    });
    const truncate = async () => {
      for (let round = 0; round < 6; round++) {
        await cluster.sleep(20 + round);
        expect(await codeOf('TRUNCATE ks.t')).toBeUndefined();
      }
      isOver = true;
    };
    await Promise.all([...writers, truncate()]);
  }));

test('prepared statements, the schema, the offer, the placement and a change feed reader carry on', () =>
  play('Session', async ({ cluster, connection, codeOf, rows, apiOf }) => {
    const prepared = await connection.request(frame(9, sized(4, 'INSERT INTO ks.t (k, v) VALUES (99, 2)')));
    const execute = frame(10, prepared.subarray(13, 15 + prepared.readUInt16BE(13)), Buffer.of(0, 6, 0));
    const describe = async () => [
      await rows('A2', "SELECT id FROM system_schema.tables WHERE keyspace_name = 'ks'"),
      await rows('A2', 'SELECT schema_version FROM system.local'),
      Object.values(account(cluster).offers).find((one) => one.resourceRid === containerOf(cluster, 't').rid)
        .rid,
      placement(cluster, 't'),
    ];
    const feed = { database: 'ks', container: '' };
    feed.text = "SELECT k FROM t WHERE COSMOS_CHANGEFEED_START_TIME() = '2000-01-01 00:00:00'";
    const follow = async (changed = []) => {
      const page = await apiOf('A2').runStatement(feed);
      feed.continuation = page.continuation;
      return page.rows.length === 0 ? changed : follow([...changed, ...page.rows]);
    };
    const order = { container: 'ks/t', range: '0', shard: placement(cluster, 't')[1] };
    expect((await cluster.manage('A1', 'POST', '/move', order)).body.isDone).toBe(true);
    const before = await describe();
    expect(await follow()).toHaveLength(ROWS);
    for (let round = 0; round < 2; round++) {
      expect(await codeOf('TRUNCATE ks.t')).toBeUndefined();
      expect(errorCodeOf(await connection.request(execute))).toBeUndefined();
      expect([await follow(), await follow()]).toEqual([[{ k: 99 }], []]);
    }
    expect(await describe()).toEqual(before);
    expect(await rows('A2', 'SELECT k, v FROM t')).toEqual([[99, 2]]);
  }));

test('TRUNCATE does not succeed while a region is unreachable, and has no effect once that is known', () =>
  play('Session', async ({ cluster, codeOf, count }) => {
    // The coordinator must be on the side of the client.
    if (cluster.coordinator === 'B1') {
      cluster.crash('B1');
      await cluster.until(() => cluster.coordinator !== 'B1');
      await cluster.start('B1');
      await cluster.sleep(15_000);
    }
    const heal = cluster.isolate(['B1']);
    expect(await codeOf('TRUNCATE ks.t')).toBe(WRITE_TIMEOUT);
    expect(await codeOf(FILL)).toBeUndefined();
    await cluster.sleep(20_000);
    expect(await codeOf('TRUNCATE ks.t')).toBe(UNAVAILABLE);
    heal();
    await cluster.sleep(10_000);
    expect([await count('A1'), await count('B1')]).toEqual([ROWS, ROWS]);
    expect(await codeOf('TRUNCATE ks.t')).toBeUndefined();
    expect([await count('A1'), await count('B1')]).toEqual([0, 0]);
  }));
