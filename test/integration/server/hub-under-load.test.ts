import { afterEach, describe, expect, test } from 'vitest';
import { PATH, RegionPlanet, type RegionPlanetOptions } from '../../kit/region-planet.ts';

/** Notes each loser in an item of its own, and then does what `more` says. */
const noting = (more = '') => `function (incoming, existing, isTombstone, conflicting) {
  __.createDocument(__.getSelfLink(), { pk: 'p', lost: incoming.value, value: incoming._etag });
  ${more}
}`;

let planet: RegionPlanet;

afterEach(async () => {
  expect(planet.failures).toEqual([]);
  await planet.close();
});

async function begin(body: string, options: RegionPlanetOptions = {}): Promise<void> {
  const conflictResolutionPolicy = { mode: 'Custom', conflictResolutionProcedure: 'resolver' };
  const container = { conflictResolutionPolicy, ...options.container };
  planet = await RegionPlanet.open({ multipleWriteRegions: true, ...options, container });
  const { scripts } = planet.region('A').engine;
  await planet.until(scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'resolver', body }));
}

async function write(name: string, id: string, value: unknown): Promise<void> {
  await planet.until(planet.write(name, id, value));
  await planet.run(5);
}

const remove = (name: string, id: string) =>
  planet.until(planet.items(name).delete({ path: PATH, id, partitionKey: ['p'] }));

const valuesOf = (id: string) => planet.until(Promise.all(planet.names.map((name) => planet.read(name, id))));

/** The values of the losers that the procedure has decided. */
async function decided(): Promise<unknown[]> {
  const spec = { query: 'SELECT VALUE c.lost FROM c', parameters: [] };
  const { rows } = await planet.until(planet.items('A').query({ path: PATH, spec, itemCountMax: 1_000 }));
  return rows.map((row) => JSON.parse(String(row)));
}

const feed = () => planet.until(planet.region('A').engine.conflicts.list(PATH));

const openAtHub = () => planet.region('A').status().partitions[0]?.conflicts;

describe('a backlog that takes many round trips', () => {
  let fillers = 0;

  /** Writes that have nothing to do with the conflict. */
  async function fill(name: string, count: number): Promise<void> {
    const one = () => planet.write(name, `filler ${++fillers}`, `${fillers}`.padEnd(10_000));
    await planet.until(Promise.all(Array.from({ length: count }, one)));
  }

  /** `name` makes an item that beats the hub's, and deletes it much later. */
  async function regret(name: string): Promise<void> {
    planet.isolate(name);
    await write('A', 'i', 'stays');
    await write(name, 'i', 'regretted');
    await fill(name, 200);
    await remove(name, 'i');
  }

  async function expectNoConflict(): Promise<void> {
    await planet.run(20_000);
    expect(await valuesOf('i')).toEqual(planet.names.map(() => 'stays'));
    expect(await decided()).toEqual([]);
    expect(openAtHub()).toBe(0);
  }

  test.each<[string, RegionPlanetOptions]>([
    ['from a neighbour', {}],
    ['over a slow link', { link: { delayMs: 700 } }],
    ['through another region', { topology: { kind: 'chain' } }],
  ])('%s: what its end deletes has beaten nothing', async (_, options) => {
    await begin(noting(), options);
    await regret('C');
    planet.heal();
    await expectNoConflict();
  });

  test('nor has it taken a unique value', async () => {
    await begin(noting(), { container: { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/value'] }] } } });
    planet.isolate('B');
    await write('A', 'i', 'stays');
    await write('B', 'other', 'stays');
    await fill('B', 200);
    await remove('B', 'other');
    planet.heal();
    await expectNoConflict();
  });

  test('the same where the hub starts in the middle of it', async () => {
    await begin(noting());
    await regret('B');
    planet.heal();
    while (openAtHub() === 0) await planet.run(1);
    await planet.run(5);
    planet.crash('A');
    await planet.start('A');
    await expectNoConflict();
  });

  test('and where it comes after the conflict with another region has gone', async () => {
    await begin(noting());
    planet.isolate('C');
    await regret('B');
    await write('C', 'i', 'regretted too');
    await fill('C', 600);
    await remove('C', 'i');
    planet.heal();
    await expectNoConflict();
  });

  test('of its versions of an item the last one alone is a conflict', async () => {
    await begin(noting());
    planet.isolate('B');
    for (let version = 1; version <= 10; version++) {
      await write('B', 'i', version);
      await fill('B', 20);
    }
    await write('A', 'i', 'later');
    planet.heal();
    await planet.run(10_000);
    expect(await decided()).toEqual([10]);
  });

  test('is not waited for when its region is gone again', async () => {
    await begin(noting());
    await regret('B');
    planet.heal();
    planet.cut('B', 'C');
    while (openAtHub() === 0) await planet.run(1);
    planet.isolate('B');
    await planet.run(6_000);
    expect(await decided()).toEqual(['stays']);
  });

  test('a region that never stops writing holds up no decision', async () => {
    await begin(noting());
    planet.isolate('B');
    await write('B', 'i', 'earlier');
    await write('A', 'i', 'later');
    planet.heal();
    for (let round = 0; round < 300; round++) await write('B', 'busy', round);
    expect(await decided()).toEqual(['earlier']);
  });
});

describe('a procedure that writes the item while others do', () => {
  const REWRITING = noting(`var item = existing || conflicting[0];
    __.replaceDocument(item._self, { id: 'i', pk: 'p', value: item.value });`);

  async function keepWriting(name: string, gapMs: (round: number) => number, endMs: number): Promise<string> {
    let value = '';
    for (let round = 1; planet.runtime.elapsedMs < endMs; round++) {
      await planet.runtime.sleep(gapMs(round), 'think');
      value = `${name} ${round}`;
      await planet.write(name, 'i', value);
    }
    return value;
  }

  test.each([20, 90, 110, 150, 170])(
    'comes to an end with a lone writer who writes every %i ms',
    async (gapMs) => {
      await begin(REWRITING, { link: { delayMs: 80 } });
      await write('B', 'i', 'B 0');
      await write('A', 'i', 'A 0');
      const last = await planet.until(keepWriting('B', () => gapMs, planet.runtime.elapsedMs + 12_000));
      await planet.run(2_000);
      expect((await decided()).length).toBeLessThanOrEqual(9);
      expect((await feed()).length).toBeLessThanOrEqual(1);
      expect(await valuesOf('i')).toEqual([last, last, last]);
    },
  );

  test.each([4, 5, 6])('also after several conflicts, where runs take their time: seed %i', async (seed) => {
    await begin(REWRITING, { seed, link: { delayMs: 80, jitterMs: 20 }, scriptCallMs: 4 });
    const chance = planet.random.split('gaps');
    const writing = keepWriting('B', () => chance.between(20, 70), planet.runtime.elapsedMs + 10_000);
    for (const value of ['A 1', 'A 2', 'A 3']) {
      await write('A', 'i', value);
      await planet.run(130);
    }
    const last = await planet.until(writing);
    await planet.run(2_000);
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
    const endMs = planet.runtime.elapsedMs + gapMs * 100;
    const chance = planet.random.split('gaps');
    const gap = () => chance.between(0, 2 * gapMs);
    await planet.until(Promise.all(names.split(' and ').map((name) => keepWriting(name, gap, endMs))));
    await planet.run(5_000);
    expect((await decided()).length).toBeGreaterThan(40);
    expect((await feed()).length).toBeLessThanOrEqual(2);
    expect(openAtHub()).toBe((await feed()).length);
  });

  test('decides a whole backlog, though the hub has to rest twice for changes of the account', async () => {
    await begin(REWRITING, { scriptCallMs: 40 });
    planet.isolate('A');
    for (let round = 0; round < 150; round++) {
      for (const name of ['B', 'C']) await write(name, 'i', `${name} ${round}`);
      await planet.run(60);
    }
    planet.heal();
    while (openAtHub() === 0) await planet.run(10);
    await planet.run(1_000);
    await planet.until(planet.changes.add('D'));
    await planet.run(1_500);
    await planet.until(planet.changes.remove('D', { isForced: false }));
    await planet.run(30_000);
    expect(await feed()).toEqual([]);
    expect(await decided()).toHaveLength(150);
  });
});

describe('a procedure that queries while another item of the partition key is written', () => {
  const QUERYING = noting(`if (incoming.value === 'asks')
    __.queryDocuments(__.getSelfLink(), 'SELECT * FROM c WHERE c.id = "settings"', function () {});`);

  async function collide(id: string, loser: string): Promise<void> {
    await write('B', id, loser);
    await write('A', id, 'later');
  }

  async function keepBusy(ms: number): Promise<void> {
    const endMs = planet.runtime.elapsedMs + ms;
    while (planet.runtime.elapsedMs < endMs) await write('A', 'busy', 0);
  }

  test('leaves its conflict to people in the end, and holds up no other meanwhile', async () => {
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

  test('outlasts a burst', async () => {
    await begin(QUERYING, { scriptCallMs: 50 });
    await collide('i', 'asks');
    await keepBusy(5_000);
    await planet.run(2_000);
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
  planet.isolate('B');
  await write('A', 'i', 'for ever');
  const brief = Buffer.from(JSON.stringify({ id: 'i', pk: 'p', value: 'brief', ttl: 1 }));
  await planet.until(planet.items('B').upsert({ path: PATH, partitionKey: ['p'], body: brief }));
  await planet.run(3_000);
  planet.heal();
  await planet.run(10_000);
  expect(await decided()).toEqual([['for ever', null, true, []]]);
  expect(await valuesOf('i')).toEqual([undefined, undefined, undefined]);
});
