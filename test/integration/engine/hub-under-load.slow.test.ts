import { afterEach, describe, expect, test } from 'vitest';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

/** Notes each loser in an item of its own, and then does what `more` says. */
const noting = (more = '') => `function (incoming, existing, isTombstone, conflicting) {
  __.createDocument(__.getSelfLink(), { pk: 'p', lost: incoming.value, value: incoming._etag });
  ${more}
}`;

let deployment: RegionDeployment;

afterEach(async () => {
  expect(deployment.failures).toEqual([]);
  await deployment.close();
});

async function begin(body: string, options: RegionDeploymentOptions = {}): Promise<void> {
  const conflictResolutionPolicy = { mode: 'Custom', conflictResolutionProcedure: 'resolver' };
  const container = { conflictResolutionPolicy, ...options.container };
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, ...options, container });
  const { scripts } = deployment.region('A').engine;
  await deployment.until(scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'resolver', body }));
}

async function write(name: string, id: string, value: unknown): Promise<void> {
  await deployment.until(deployment.write(name, id, value));
  await deployment.run(5);
}

const remove = (name: string, id: string) =>
  deployment.until(deployment.items(name).delete({ path: PATH, id, partitionKey: ['p'] }));

const valuesOf = (id: string) =>
  deployment.until(Promise.all(deployment.names.map((name) => deployment.read(name, id))));

/** The values of the losers that the procedure has decided. */
async function decided(): Promise<unknown[]> {
  const spec = { query: 'SELECT VALUE c.lost FROM c', parameters: [] };
  const { rows } = await deployment.until(
    deployment.items('A').query({ path: PATH, spec, itemCountMax: 1_000 }),
  );
  return rows.map((row) => JSON.parse(String(row)));
}

const feed = () => deployment.until(deployment.region('A').engine.conflicts.list(PATH));

const openAtHub = () => deployment.region('A').status().partitions[0]?.conflicts;

describe('a backlog that takes many round trips', () => {
  let fillers = 0;

  /** Writes that have nothing to do with the conflict. */
  async function fill(name: string, count: number): Promise<void> {
    const one = () => deployment.write(name, `filler ${++fillers}`, `${fillers}`.padEnd(10_000));
    await deployment.until(Promise.all(Array.from({ length: count }, one)));
  }

  /** `name` writes an item that beats the version of the hub, and deletes it much later. */
  async function regret(name: string): Promise<void> {
    deployment.isolate(name);
    await write('A', 'i', 'stays');
    await write(name, 'i', 'regretted');
    await fill(name, 200);
    await remove(name, 'i');
  }

  async function expectNoConflict(): Promise<void> {
    await deployment.run(20_000);
    expect(await valuesOf('i')).toEqual(deployment.names.map(() => 'stays'));
    expect(await decided()).toEqual([]);
    expect(openAtHub()).toBe(0);
  }

  test.each<[string, RegionDeploymentOptions]>([
    ['from a neighbour', {}],
    ['over a slow link', { link: { delayMs: 700 } }],
    ['through another region', { topology: { kind: 'chain' } }],
  ])('%s: a write that the backlog later deletes causes no conflict', async (_, options) => {
    await begin(noting(), options);
    await regret('C');
    deployment.heal();
    await expectNoConflict();
  });

  test('an item that the backlog later deletes takes no unique value', async () => {
    await begin(noting(), { container: { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/value'] }] } } });
    deployment.isolate('B');
    await write('A', 'i', 'stays');
    await write('B', 'other', 'stays');
    await fill('B', 200);
    await remove('B', 'other');
    deployment.heal();
    await expectNoConflict();
  });

  test('causes no false conflict when the hub restarts in the middle of it', async () => {
    await begin(noting());
    await regret('B');
    deployment.heal();
    while (openAtHub() === 0) await deployment.run(1);
    await deployment.run(5);
    deployment.crash('A');
    await deployment.start('A');
    await expectNoConflict();
  });

  test('causes no false conflict when it follows the backlog of another region', async () => {
    await begin(noting());
    deployment.isolate('C');
    await regret('B');
    await write('C', 'i', 'regretted too');
    await fill('C', 600);
    await remove('C', 'i');
    deployment.heal();
    await expectNoConflict();
  });

  test('makes only its last version of an item a conflict', async () => {
    await begin(noting());
    deployment.isolate('B');
    for (let version = 1; version <= 10; version++) {
      await write('B', 'i', version);
      await fill('B', 20);
    }
    await write('A', 'i', 'later');
    deployment.heal();
    await deployment.run(10_000);
    expect(await decided()).toEqual([10]);
  });

  test('is not waited for when its region is cut off again', async () => {
    await begin(noting());
    await regret('B');
    deployment.heal();
    deployment.cut('B', 'C');
    while (openAtHub() === 0) await deployment.run(1);
    deployment.isolate('B');
    await deployment.run(6_000);
    expect(await decided()).toEqual(['stays']);
  });

  test('a region that never stops writing holds up no decision', async () => {
    await begin(noting());
    deployment.isolate('B');
    await write('B', 'i', 'earlier');
    await write('A', 'i', 'later');
    deployment.heal();
    for (let round = 0; round < 300; round++) await write('B', 'busy', round);
    expect(await decided()).toEqual(['earlier']);
  });
});

describe('a procedure that writes the item while others do', () => {
  const REWRITING = noting(`var item = existing || conflicting[0];
    __.replaceDocument(item._self, { id: 'i', pk: 'p', value: item.value });`);

  async function keepWriting(name: string, gapMs: (round: number) => number, endMs: number): Promise<string> {
    let value = '';
    for (let round = 1; deployment.runtime.elapsedMs < endMs; round++) {
      await deployment.runtime.sleep(gapMs(round), 'think');
      value = `${name} ${round}`;
      await deployment.write(name, 'i', value);
    }
    return value;
  }

  test.each([20, 90, 110, 150, 170])(
    'stops rerunning beside a single writer that writes every %i ms',
    async (gapMs) => {
      await begin(REWRITING, { link: { delayMs: 80 } });
      await write('B', 'i', 'B 0');
      await write('A', 'i', 'A 0');
      const last = await deployment.until(
        keepWriting('B', () => gapMs, deployment.runtime.elapsedMs + 12_000),
      );
      await deployment.run(2_000);
      expect((await decided()).length).toBeLessThanOrEqual(9);
      expect((await feed()).length).toBeLessThanOrEqual(1);
      expect(await valuesOf('i')).toEqual([last, last, last]);
    },
  );

  test.each([4, 5, 6])('stops rerunning after several conflicts with slow runs: seed %i', async (seed) => {
    await begin(REWRITING, { seed, link: { delayMs: 80, jitterMs: 20 }, scriptCallMs: 4 });
    const chance = deployment.random.split('gaps');
    const writing = keepWriting('B', () => chance.between(20, 70), deployment.runtime.elapsedMs + 10_000);
    for (const value of ['A 1', 'A 2', 'A 3']) {
      await write('A', 'i', value);
      await deployment.run(130);
    }
    const last = await deployment.until(writing);
    await deployment.run(2_000);
    expect((await decided()).length).toBeLessThanOrEqual(17);
    expect((await feed()).length).toBeLessThanOrEqual(5);
    expect(await valuesOf('i')).toEqual([last, last, last]);
  });

  test.each([
    ['B and C', 30],
    ['B and C', 300],
    ['A and B', 100],
    ['A and B and C', 200],
  ])('goes on deciding between %s, who write every %i ms or so', async (names, gapMs) => {
    await begin(REWRITING, { link: { delayMs: 80 }, scriptCallMs: 4 });
    const endMs = deployment.runtime.elapsedMs + gapMs * 100;
    const chance = deployment.random.split('gaps');
    const gap = () => chance.between(0, 2 * gapMs);
    await deployment.until(Promise.all(names.split(' and ').map((name) => keepWriting(name, gap, endMs))));
    await deployment.run(5_000);
    expect((await decided()).length).toBeGreaterThan(40);
    expect((await feed()).length).toBeLessThanOrEqual(2);
    expect(openAtHub()).toBe((await feed()).length);
  });

  test('resolves a whole backlog, although the hub pauses twice for changes of the account', async () => {
    await begin(REWRITING, { scriptCallMs: 40 });
    deployment.isolate('A');
    for (let round = 0; round < 150; round++) {
      for (const name of ['B', 'C']) await write(name, 'i', `${name} ${round}`);
      await deployment.run(60);
    }
    deployment.heal();
    while (openAtHub() === 0) await deployment.run(10);
    await deployment.run(1_000);
    await deployment.until(deployment.changes.add('D'));
    await deployment.run(1_500);
    await deployment.until(deployment.changes.remove('D', { isForced: false }));
    await deployment.run(30_000);
    expect(await feed()).toEqual([]);
    expect(await decided()).toHaveLength(150);
  });
});

test.each([
  ['keeps the higher number', 'Math.max(incoming.value, item.value)', 0],
  ['adds to the number', 'item.value + 1000', 1000],
])('a procedure that %s loses no increment of a busy counter', async (_, value, added) => {
  const body = noting(`var item = existing || conflicting[0];
    __.replaceDocument(item._self, { id: 'i', pk: 'p', value: ${value}, mergedBy: incoming._etag });`);
  await begin(body, { link: { delayMs: 80 }, scriptCallMs: 4 });
  await write('B', 'i', 0);
  await write('C', 'i', 0);
  await deployment.run(100);
  const increment = Buffer.from(JSON.stringify({ operations: [{ op: 'incr', path: '/value', value: 1 }] }));
  for (let round = 0; round < 100; round++) {
    for (const name of deployment.names)
      await deployment.until(
        deployment.items(name).patch({ path: PATH, partitionKey: ['p'], id: 'i' }, increment),
      );
    await deployment.run(20);
  }
  await deployment.run(5_000);
  expect(await valuesOf('i')).toEqual(deployment.names.map(() => 300 + added));
  expect([await decided(), await feed()]).toEqual([[0], []]);
});

describe('a procedure that queries while another item of the partition key is written', () => {
  const QUERYING = noting(`if (incoming.value === 'asks')
    __.queryDocuments(__.getSelfLink(), 'SELECT * FROM c WHERE c.id = "settings"', function () {});`);

  async function collide(id: string, loser: string): Promise<void> {
    await write('B', id, loser);
    await write('A', id, 'later');
  }

  async function keepBusy(ms: number): Promise<void> {
    const endMs = deployment.runtime.elapsedMs + ms;
    while (deployment.runtime.elapsedMs < endMs) await write('A', 'busy', 0);
  }

  test('ends in the conflicts feed, and delays no other conflict meanwhile', async () => {
    await begin(QUERYING, { scriptCallMs: 50 });
    await collide('i', 'asks');
    await keepBusy(500);
    await collide('j', 'asks nothing');
    await keepBusy(400);
    expect(await decided()).toEqual(['asks nothing']);
    await keepBusy(15_000);
    expect(await feed()).toHaveLength(1);
    expect(await decided()).toEqual(['asks nothing']);
  });

  test('succeeds once a burst of writes ends', async () => {
    await begin(QUERYING, { scriptCallMs: 50 });
    await collide('i', 'asks');
    await keepBusy(5_000);
    await deployment.run(2_000);
    expect(await decided()).toEqual(['asks']);
    expect(await feed()).toEqual([]);
  });
});

test('a loser whose winner has expired by the time of the run comes as a tombstone', async () => {
  const body = `function (incoming, existing, isTombstone, conflicting) {
    var given = [incoming.value, existing, isTombstone, conflicting];
    __.createDocument(__.getSelfLink(), { pk: 'p', lost: given });
  }`;
  await begin(body, { container: { defaultTtl: -1 } });
  deployment.isolate('B');
  await write('A', 'i', 'for ever');
  const brief = Buffer.from(JSON.stringify({ id: 'i', pk: 'p', value: 'brief', ttl: 1 }));
  await deployment.until(deployment.items('B').upsert({ path: PATH, partitionKey: ['p'], body: brief }));
  await deployment.run(3_000);
  deployment.heal();
  await deployment.run(10_000);
  expect(await decided()).toEqual([['for ever', null, true, []]]);
  expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
});
