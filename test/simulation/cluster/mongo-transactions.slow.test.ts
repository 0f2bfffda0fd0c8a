import { expect, test } from 'vitest';
import { connect, play, shardOf } from './mongo-story.ts';
import { REGIONS } from './simulated-cluster.ts';

const ACCOUNTS = ['x', 'y', 'z'];

const add = (update: string, n: number) => ({ update, updates: [{ q: { _id: 1 }, u: { $inc: { n } } }] });

async function move(cluster, container: string, shard: number) {
  const { body } = await cluster.manage('B1', 'POST', '/move', { container, shard });
  expect(body).toMatchObject({ isDone: true });
  return body;
}

async function totalIn({ begin }): Promise<number> {
  const statement = begin();
  let total = 0;
  for (const find of ACCOUNTS) total += (await statement({ find })).cursor.firstBatch[0].n;
  return total;
}

test.each([
  [1, 'Session'],
  [2, 'Strong'],
])('transfers keep the total through a move of the database and a takeover (seed %i, %s)', (seed, level) =>
  play(seed, level, async (cluster) => {
    const { run } = await connect(cluster);
    for (const insert of ACCOUNTS) await run({ insert, documents: [{ _id: 1, n: 100 }] });
    const home = shardOf(cluster, 'x');
    await cluster.sleep(1_000);
    expect(ACCOUNTS.map((name) => shardOf(cluster, name))).toEqual([home, home, home]);
    const [totals, codes] = [new Set(), new Set()];
    let commits = 0;
    let isOver = false;
    const keepDoing = async (region: string, act) => {
      for (let client = await connect(cluster, region); !isOver; await cluster.sleep(150)) {
        client ??= await connect(cluster, region);
        const timeout = cluster.sleep(8_000).then(() => Promise.reject({ code: 'timeout' }));
        await Promise.race([act(client), timeout]).catch(({ code }) => {
          codes.add(code);
          if (code === 'timeout') client = undefined;
        });
      }
    };
    const transfer = async ({ begin }) => {
      const [statement, [from, to]] = [begin(), cluster.random.shuffled(ACCOUNTS)];
      await statement(add(from, -7));
      await statement(add(to, 7));
      await statement({ commitTransaction: 1 });
      commits++;
    };
    const audit = async (client) => totals.add(await totalIn(client));
    const clients = [keepDoing('A', transfer), keepDoing('A', transfer), keepDoing('C', audit)];
    const awaitCommits = async () => {
      const before = commits;
      await cluster.until(() => commits > before + 5);
    };
    await awaitCommits();
    expect((await move(cluster, 'mongo/y', 1 - home)).followers).toEqual(['x', 'z']);
    await cluster.until(() => ACCOUNTS.every((name) => shardOf(cluster, name) !== home));
    await awaitCommits();
    cluster.crash(cluster.leader('A', 1 - home));
    await awaitCommits();
    isOver = true;
    await Promise.all(clients);
    await cluster.sleep(3_000);
    for (const region of REGIONS.slice(0, level === 'Strong' ? 1 : 3))
      totals.add(await totalIn(await connect(cluster, region)));
    expect([...totals]).toEqual([300]);
    expect(codes).not.toContain(263);
  }),
);

test('a transaction writes to databases in different shards, and creates a collection', () =>
  play(3, 'Session', async (cluster) => {
    await cluster.manage('B1', 'PATCH', '/account', { balancing: false });
    const { run, find, begin } = await connect(cluster);
    await run({ insert: 'x', documents: [{ _id: 1, n: 0 }] });
    await cluster.sleep(1_000);
    const statement = begin();
    await statement(add('x', 1));
    await statement({ insert: 'y', documents: [{ _id: 1 }], $db: 'other' });
    await statement({ commitTransaction: 1 });
    expect(shardOf(cluster, 'y')).not.toBe(shardOf(cluster, 'x'));
    expect([await find('x'), await find('y', { $db: 'other' })]).toEqual([[{ _id: 1, n: 1 }], [{ _id: 1 }]]);
  }));

test('a commit after a move validates what was written, and applies all writes', () =>
  play(4, 'Session', async (cluster) => {
    const { run, find, begin } = await connect(cluster);
    for (const insert of ACCOUNTS) await run({ insert, documents: [{ _id: 1, n: 0 }] });
    const [intact, outdated] = [begin(), begin()];
    for (const name of ['x', 'y']) await intact(add(name, 1));
    await outdated(add('z', 5));
    const to = 1 - shardOf(cluster, 'x');
    await move(cluster, 'mongo/x', to);
    await cluster.until(() => ACCOUNTS.every((name) => shardOf(cluster, name) === to));
    await cluster.sleep(500);
    await run(add('z', 1));
    await expect(outdated({ commitTransaction: 1 })).rejects.toMatchObject({ code: 112 });
    await intact({ commitTransaction: 1 });
    for (const name of ACCOUNTS) expect(await find(name)).toEqual([{ _id: 1, n: 1 }]);
  }));

test.each([
  [5, 'Session'],
  [6, 'Strong'],
])('a stream in another region has a created collection up to its drop (seed %i, %s)', (seed, level) =>
  play(seed, level, async (cluster) => {
    const [writer, reader] = [await connect(cluster), await connect(cluster, 'B')];
    const $readPreference = { mode: 'nearest' };
    const opening = { aggregate: 1, pipeline: [{ $changeStream: {} }], cursor: {}, $readPreference };
    const { id } = (await reader.run(opening)).cursor;
    for (const [_id, end] of ['abortTransaction', 'commitTransaction'].entries()) {
      const statement = writer.begin();
      await statement({ insert: 'x', documents: [{ _id }] });
      await statement({ [end]: 1 });
    }
    await writer.run({ renameCollection: 'mongo.x', to: 'mongo.y', $db: 'admin' });
    await writer.run({ insert: 'y', documents: [{ _id: 2 }] });
    await writer.run({ dropDatabase: 1 });
    const getMore = { getMore: { $numberLong: `${id.$numberLong ?? id}` }, collection: '$cmd.aggregate' };
    const events = [];
    while (events.at(-1)?.operationType !== 'invalidate')
      events.push(...(await reader.run({ ...getMore, maxTimeMS: 500 })).cursor.nextBatch);
    expect(events.map((one) => [one.operationType, one.ns?.coll, one.documentKey?._id])).toEqual([
      ['insert', 'x', 1],
      ['rename', 'x', undefined],
      ['insert', 'y', 2],
      ['drop', 'y', undefined],
      ['dropDatabase', undefined, undefined],
      ['invalidate', undefined, undefined],
    ]);
  }),
);
