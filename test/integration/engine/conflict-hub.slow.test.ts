import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

/**
 * Merges what both sides wrote, and records each run in a journal item, which shows how often each conflict
 * was resolved.
 */
const JOINING = `function resolver(incoming, existing, isTombstone, conflicting) {
  var collection = getContext().getCollection();
  var link = collection.getAltLink() + '/docs/journal';
  collection.readDocument(link, function (error, journal) {
    var entry = { etag: incoming._etag, isTombstone: isTombstone, of: existing ? 'item' : 'items' };
    var value = error ? [entry] : journal.value.concat([entry]);
    collection.upsertDocument(collection.getSelfLink(), { id: 'journal', pk: 'p', value: value });
  });
  if (isTombstone) return;
  var other = existing || conflicting[0];
  var value = other.value.concat(incoming.value).sort();
  collection.replaceDocument(other._self, { id: other.id, pk: 'p', value: value });
}`;

const NAMES = ['A', 'B', 'C'];

let deployment: RegionDeployment;

beforeEach(async () => {
  deployment = await RegionDeployment.open({
    multipleWriteRegions: true,
    container: {
      conflictResolutionPolicy: {
        mode: 'Custom',
        conflictResolutionProcedure: 'dbs/d/colls/c/sprocs/resolver',
      },
    },
  });
});

afterEach(async () => {
  expect(deployment.failures).toEqual([]);
  await deployment.close();
});

const teach = (body: string) =>
  deployment.until(
    deployment
      .region('A')
      .engine.scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'resolver', body })
      .then(() => undefined),
  );

/** A write in each of the regions, none of which sees another; the links stay cut. */
async function collide(names: readonly string[] = NAMES, id = 'i'): Promise<void> {
  for (const name of names) deployment.isolate(name);
  for (const name of names) {
    await deployment.until(deployment.write(name, id, [name]));
    await deployment.run(10);
  }
}

const valuesOf = (id: string, names: readonly string[] = NAMES) =>
  deployment.until(Promise.all(names.map((name) => deployment.read(name, id))));

async function feeds(names: readonly string[] = NAMES): Promise<JsonObject[][]> {
  return deployment.until(
    Promise.all(names.map((name) => deployment.region(name).engine.conflicts.list(PATH))),
  );
}

/** The same in every region. */
async function sharedFeed(): Promise<JsonObject[]> {
  const [first = [], ...others] = await feeds();
  for (const other of others) expect(other).toEqual(first);
  return first;
}

/** How often each conflict was decided, by its losing write; the same in every region. */
async function journal(): Promise<{ readonly etag: string; readonly of: string }[]> {
  const [first, ...others] = (await valuesOf('journal')) as { etag: string; of: string }[][];
  for (const other of others) expect(other).toEqual(first);
  return first ?? [];
}

async function expectDecided(value: readonly string[], runs: number): Promise<void> {
  expect(await valuesOf('i')).toEqual(NAMES.map(() => value));
  expect(await feeds()).toEqual([[], [], []]);
  const entries = await journal();
  expect(entries).toHaveLength(runs);
  expect(new Set(entries.map(({ etag }) => etag)).size).toBe(runs);
}

/** Crash times: `ms` after the hub has found a conflict, or has resolved it in memory. */
const MOMENTS = [
  ...[0, 5, 12].map((ms) => ({ isDecided: false, ms })),
  ...[0, 1, 2, 10, 30, 70].map((ms) => ({ isDecided: true, ms })),
];

async function healAndCrashHub({ isDecided, ms }: (typeof MOMENTS)[number]): Promise<void> {
  const hasConflict = () => deployment.region('A').status().partitions[0]?.conflicts !== 0;
  deployment.heal();
  while (!hasConflict()) await deployment.run(1);
  while (isDecided && hasConflict()) await deployment.run(0.5);
  await deployment.run(ms);
  deployment.crash('A');
  await deployment.run(200);
  await deployment.start('A');
  // The writers must exchange their writes, and a last frame that was lost in a cut is noticed late.
  await deployment.run(15_000);
}

test('the hub runs the procedure once for each loser, and every region shows the result', async () => {
  await teach(JOINING);
  await collide();
  deployment.heal();
  await deployment.run(5_000);
  await expectDecided(['A', 'B', 'C'], 2);
  expect((await journal()).map(({ of }) => of)).toEqual(['items', 'items']);
});

test('conflicting replaces reach the procedure as two versions of one item', async () => {
  await teach(JOINING);
  await deployment.until(deployment.write('A', 'i', []));
  await deployment.run(1_000);
  await collide(['B', 'C']);
  deployment.heal();
  await deployment.run(5_000);
  await expectDecided(['B', 'C'], 1);
  expect((await journal()).map(({ of }) => of)).toEqual(['item']);
});

test('without the hub the others go on writing, show the later write, and their feed is empty', async () => {
  await teach(JOINING);
  deployment.isolate('A');
  deployment.cut('B', 'C');
  await deployment.until(deployment.write('B', 'i', ['B']));
  await deployment.run(10);
  await deployment.until(deployment.write('C', 'i', ['C']));
  deployment.heal();
  deployment.isolate('A');
  await deployment.run(5_000);
  expect(await valuesOf('i', ['B', 'C'])).toEqual([['C'], ['C']]);
  expect(await feeds(['B', 'C'])).toEqual([[], []]);
  expect(deployment.region('B').status().partitions[0]?.conflicts).toBe(1);
  deployment.heal();
  await deployment.run(5_000);
  await expectDecided(['B', 'C'], 1);
});

test('a conflict is decided once, whenever the hub crashes', async () => {
  await teach(JOINING);
  for (const [round, moment] of MOMENTS.entries()) {
    await collide(['B', 'C'], `i${round}`);
    await healAndCrashHub(moment);
    expect(await valuesOf(`i${round}`)).toEqual(NAMES.map(() => ['B', 'C']));
    expect(await journal()).toHaveLength(round + 1);
  }
  expect(await feeds()).toEqual([[], [], []]);
});

test('a slowly opening hub resolves conflicts only once it is fully open', async () => {
  await teach(JOINING);
  // At this level the hub tracks the lag of its peers, starting when replication starts.
  const consistency = {
    level: 'BoundedStaleness',
    stalenessOperations: 100_000,
    stalenessSeconds: 300,
  } as const;
  await deployment.until(deployment.directory.execute({ kind: 'changeConsistency', consistency }));
  // Without the store, the views of each of these containers are rebuilt, which takes a while.
  for (const id of ['c1', 'c2', 'c3', 'c4', 'c5', 'c6', 'c7', 'c8']) {
    const body = { id, partitionKey: { paths: ['/pk'], kind: 'Hash' }, defaultTtl: 60 };
    await deployment.until(deployment.region('A').engine.resources.createContainer('d', body, undefined));
  }
  await collide(['B', 'C']);
  deployment.heal();
  const conflictsAtHub = () => deployment.region('A').status().partitions[0]?.conflicts;
  while (conflictsAtHub() === 0) await deployment.run(1);
  await deployment.run(5);
  deployment.crash('A');
  deployment.loseStore('A');
  await deployment.start('A');
  await deployment.run(5_000);
  await expectDecided(['B', 'C'], 1);
});

test('a hub that lost its disk recovers its earlier decisions before it resolves a conflict', async () => {
  await teach(JOINING);
  await collide(['B', 'C']);
  deployment.heal();
  deployment.isolate('A');
  await deployment.run(3_000);
  // C has the conflict, and does not receive the decision before the wiped hub has restarted.
  deployment.heal();
  deployment.isolate('C');
  await deployment.run(3_000);
  expect(await valuesOf('i', ['A', 'B', 'C'])).toEqual([['B', 'C'], ['B', 'C'], ['C']]);
  deployment.crash('A');
  await deployment.wipe('A');
  deployment.heal();
  deployment.cut('A', 'B');
  deployment.cut('B', 'C');
  await deployment.start('A', { awaitsAdmission: true });
  deployment.region('A').admit();
  // The hub gets the conflict from C, but not the decision that B has.
  await deployment.run(5_000);
  expect(await valuesOf('i', ['A', 'C'])).toEqual([['C'], ['C']]);
  deployment.heal();
  await deployment.run(5_000);
  await expectDecided(['B', 'C'], 1);
});

test('a hub does not report idle before it has resolved the pending conflicts', async () => {
  await teach(JOINING);
  await collide(['B', 'C']);
  deployment.crash('A');
  await deployment.wipe('A');
  deployment.heal();
  await deployment.start('A', { awaitsAdmission: true });
  deployment.region('A').admit();
  const isAtRest = () => {
    const statuses = NAMES.map((name) => deployment.region(name).status());
    const vectors = statuses.map(({ partitions }) => JSON.stringify(partitions.map(({ vector }) => vector)));
    return new Set(vectors).size === 1 && statuses.every(({ isIdle }) => isIdle);
  };
  for (let round = 0; round < 500 && !isAtRest(); round++) await deployment.run(10);
  await expectDecided(['B', 'C'], 1);
});

describe('a conflict that the procedure cannot resolve is in the feed of every region', () => {
  const expectInFeed = async (value: string) => {
    deployment.heal();
    await deployment.run(10_000);
    expect(await sharedFeed()).toHaveLength(1);
    expect(await valuesOf('i')).toEqual(NAMES.map(() => [value]));
  };

  test.each([
    ['it throws', 'function (incoming) { throw Error("no"); }'],
    ['it runs for ever', 'function () { for (;;); }'],
    [
      'it fails after it wrote',
      `function (incoming) {
        var collection = getContext().getCollection();
        var fail = function () { throw Error(); };
        collection.createDocument(collection.getSelfLink(), { id: 'x', pk: 'p' }, fail);
      }`,
    ],
    ['it writes elsewhere', `function () { __.createDocument(__.getSelfLink(), { id: 'x', pk: 'other' }); }`],
  ])('%s', async (_, body) => {
    await teach(body);
    await collide(['B', 'C']);
    await expectInFeed('C');
    expect(await valuesOf('x')).toEqual([undefined, undefined, undefined]);
  });

  test('the procedure is missing; one that is created later resolves only later conflicts', async () => {
    await collide(['B', 'C']);
    await expectInFeed('C');
    await teach(JOINING);
    await collide(['A', 'B']);
    deployment.heal();
    await deployment.run(5_000);
    expect(await valuesOf('i')).toEqual(NAMES.map(() => ['A', 'B']));
    const [[entry] = []] = await feeds();
    await deployment.until(deployment.region('C').engine.conflicts.delete(PATH, String(entry?.id)));
    await deployment.run(2_000);
    expect(await feeds()).toEqual([[], [], []]);
    expect(await valuesOf('i')).toEqual(NAMES.map(() => ['A', 'B']));
  });
});

describe('a delete that conflicts with a replace', () => {
  /**
   * Re-creates the item from the write that lost to a delete, or merges that write into the item that now has
   * its id.
   */
  const SAVING = `function resolver(incoming, existing, isTombstone, conflicting) {
    if (!isTombstone || existing !== null) throw Error('nothing else happens here');
    var collection = getContext().getCollection();
    var other = conflicting[0];
    var value = (other ? other.value : []).concat(incoming.value, ['saved']);
    var item = { id: incoming.id, pk: 'p', value: value };
    if (other) collection.replaceDocument(other._self, item);
    else collection.createDocument(collection.getSelfLink(), item);
  }`;

  const remove = (name: string) =>
    deployment.until(deployment.items(name).delete({ path: PATH, id: 'i', partitionKey: ['p'] }));

  /** B deletes what C replaces. */
  async function clash(): Promise<void> {
    await deployment.until(deployment.write('A', 'i', []));
    await deployment.run(1_000);
    for (const name of NAMES) deployment.isolate(name);
    await remove('B');
    await deployment.until(deployment.write('C', 'i', ['C']));
  }

  test('wins, and the procedure is called once', async () => {
    await teach(JOINING);
    await clash();
    deployment.heal();
    await deployment.run(5_000);
    expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
    expect(await feeds()).toEqual([[], [], []]);
    expect(await journal()).toMatchObject([{ isTombstone: true, of: 'items' }]);
    for (const name of NAMES) expect(deployment.region(name).status().partitions[0]?.conflicts).toBe(0);
  });

  test('is undone by a procedure that re-creates the item, once, whenever the hub crashes', async () => {
    await teach(SAVING);
    for (const moment of MOMENTS) {
      await clash();
      await healAndCrashHub(moment);
      expect(await valuesOf('i')).toEqual(NAMES.map(() => ['C', 'saved']));
      await remove('A');
      await deployment.run(1_000);
    }
    expect(await feeds()).toEqual([[], [], []]);
  });

  test('and is followed by a create of that id: the replace conflicts with the new item', async () => {
    await teach(SAVING);
    await clash();
    await deployment.until(deployment.write('B', 'i', ['new']));
    deployment.heal();
    await deployment.run(5_000);
    expect(await valuesOf('i')).toEqual(NAMES.map(() => ['new', 'C', 'saved']));
    expect(await feeds()).toEqual([[], [], []]);
  });

  test('leaves the replace in the conflicts feed if the procedure throws', async () => {
    await teach('function (incoming) { throw Error("no"); }');
    await clash();
    deployment.heal();
    await deployment.run(5_000);
    expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
    const feed = await sharedFeed();
    expect(feed).toMatchObject([{ operationType: 'replace' }]);
    expect(JSON.parse(String(feed[0]?.content))).toMatchObject({ value: ['C'] });
    await deployment.until(deployment.region('B').engine.conflicts.delete(PATH, String(feed[0]?.id)));
    await deployment.run(2_000);
    expect(await feeds()).toEqual([[], [], []]);
  });

  test('leaves no conflict when the replace was deleted too', async () => {
    await teach(JOINING);
    await clash();
    deployment.heal();
    deployment.isolate('A');
    deployment.isolate('C');
    await deployment.until(deployment.write('C', 'i', ['C again']));
    await remove('C');
    deployment.heal();
    await deployment.run(5_000);
    expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
    expect(await valuesOf('journal')).toEqual([undefined, undefined, undefined]);
    expect(await feeds()).toEqual([[], [], []]);
  });
});

test('a conflict whose item was deleted reaches the procedure as a tombstone', async () => {
  await teach(JOINING);
  deployment.isolate('A');
  deployment.cut('B', 'C');
  for (const name of ['B', 'C']) await deployment.until(deployment.write(name, 'i', [name]));
  deployment.heal();
  deployment.isolate('A');
  await deployment.run(2_000);
  await deployment.until(deployment.items('B').delete({ path: PATH, id: 'i', partitionKey: ['p'] }));
  deployment.heal();
  await deployment.run(5_000);
  expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
  expect(await journal()).toMatchObject([{ isTombstone: true }]);
  expect(await feeds()).toEqual([[], [], []]);
});
