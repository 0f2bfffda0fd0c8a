import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import type { ItemTarget } from '../../../src/engine/messages.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { EngineDeployment, type EngineRegion } from '../../kit/engine-deployment.ts';

const PATH = { database: 'd', container: 'c' };
const KEY = { paths: ['/pk'], kind: 'Hash', version: 2 };

let deployment: EngineDeployment;
let a: EngineRegion;
let b: EngineRegion;

async function open(defaultTtl?: number): Promise<void> {
  deployment = await EngineDeployment.open();
  a = deployment.region(0);
  b = deployment.region(1);
  await deployment.makeContainer(defaultTtl === undefined ? {} : { defaultTtl });
}

/** Both regions apply the current definition of the container. */
async function follow(): Promise<void> {
  for (const record of Object.values(deployment.directory.state.containers)) {
    for (const region of [a, b]) await region.parts.open(record);
  }
}

beforeEach(() => open(10));
afterEach(() => deployment.close());

const target = (id: string): ItemTarget => ({ path: PATH, id, partitionKey: ['p'] });
const text = (id: string, more: JsonObject) => Buffer.from(JSON.stringify({ id, pk: 'p', ...more }));
const create = (id: string, more: JsonObject = {}) => a.items.create({ ...target(id), body: text(id, more) });
const upsert = (id: string, more: JsonObject = {}) => a.items.upsert({ ...target(id), body: text(id, more) });

async function codeOf(attempt: () => unknown): Promise<string> {
  try {
    await attempt();
    return 'ok';
  } catch (error) {
    if (error instanceof DatabaseError) return error.code;
    throw error;
  }
}

async function ids(region: EngineRegion = a): Promise<string[]> {
  const { rows } = await region.items.list({ path: PATH });
  const found = rows.map((row) => String((JSON.parse(String(row)) as JsonObject).id)).sort();
  const spec = { query: 'SELECT VALUE COUNT(1) FROM c', parameters: [] };
  const counted = await region.items.query({ path: PATH, spec });
  expect(counted.rows.map(String), 'what is counted is what is listed').toEqual([String(found.length)]);
  return found;
}

function pass(seconds: number): void {
  deployment.skewMs += seconds * 1000;
}

/** Exchanges all writes between the regions, and flushes them. */
async function settle(): Promise<void> {
  for (let round = 0; round < 2; round++) {
    await a.pull(b);
    await b.pull(a);
  }
  for (const region of [a, b]) await region.host.drain();
}

async function collect(region: EngineRegion): Promise<void> {
  await region.host.collect(
    ({ vector }) => vector.clone(),
    (origin) => origin === region.origin,
    () => [],
  );
}

describe('an expired item', () => {
  test('disappears from all operations at once, and can be created again', async () => {
    const born = await create('i');
    pass(9);
    expect(await codeOf(() => a.items.read(target('i')))).toBe('ok');
    expect(await ids()).toEqual(['i']);
    pass(1);
    expect(await codeOf(() => a.items.read(target('i')))).toBe('NotFound');
    expect(await codeOf(() => a.items.replace(target('i'), text('i', {})))).toBe('NotFound');
    expect(await codeOf(() => a.items.delete(target('i')))).toBe('NotFound');
    const patch = Buffer.from('[{"op":"set","path":"/x","value":1}]');
    expect(await codeOf(() => a.items.patch(target('i'), patch))).toBe('NotFound');
    expect(await ids()).toEqual([]);
    await a.host.drain();
    expect(await ids(), 'in the store as well').toEqual([]);
    const again = await create('i', { again: true });
    expect(again.status).toBe(201);
    const rid = (answer: typeof born) => (JSON.parse(String(answer.body)) as JsonObject)._rid;
    expect(rid(again), 'another item').not.toBe(rid(born));
    expect(await ids()).toEqual(['i']);
  });

  test('expires by its own time to live rather than the container’s', async () => {
    await create('short', { ttl: 2 });
    await create('plain');
    await create('long', { ttl: 100 });
    await create('never', { ttl: -1 });
    const seen: string[][] = [];
    for (const seconds of [2, 8, 90, 1000]) {
      pass(seconds);
      seen.push(await ids());
      await a.host.drain();
      seen.push(await ids());
    }
    const [first, second, third] = [['long', 'never', 'plain'], ['long', 'never'], ['never']];
    expect(seen).toEqual([first, first, second, second, third, third, third, third]);
  });

  test('lives on when it is written in time', async () => {
    await create('i');
    for (let round = 0; round < 5; round++) {
      pass(8);
      if (round % 2 === 0) await a.host.drain();
      expect((await upsert('i', { round })).status).toBe(200);
    }
    expect(await ids()).toEqual(['i']);
    pass(10);
    expect((await upsert('i')).status).toBe(201);
  });

  test.each([0, -2, 1.5, null, '5', 2 ** 31])('ttl %j is refused', async (ttl) => {
    expect(await codeOf(() => create('i', { ttl }))).toBe('BadRequest');
  });
});

describe('removing expired items', () => {
  test('happens in the region that wrote them, once every region has them', async () => {
    for (let place = 0; place < 250; place++) await create(`i${place}`);
    await create('kept', { ttl: -1 });
    await settle();
    pass(20);
    const before = a.host.get(1) ?? [...a.host.numbers()].map((number) => a.host.get(number))[0];
    expect(before?.applied.itemCount).toBe(251);
    await collect(b);
    await a.pull(b);
    expect(before?.applied.itemCount, 'another region leaves them alone').toBe(251);
    await a.host.collect(
      () => new (Object.getPrototypeOf(before?.vector).constructor)(),
      () => true,
      () => [],
    );
    expect(before?.applied.itemCount, 'nor while somebody may lack them').toBe(251);
    await collect(a);
    expect(before?.applied.itemCount).toBe(1);
    await settle();
    expect(await ids(b)).toEqual(['kept']);
    const tail = before?.tail();
    await collect(a);
    expect(before?.tail(), 'once').toBe(tail);
  });

  test('loses against a write that renewed the item elsewhere', async () => {
    await create('i', { v: 1 });
    await settle();
    pass(20);
    const kept = () => [...a.host.numbers()].map((number) => a.host.get(number)?.applied.itemCount);
    expect(kept()).toEqual([1]);
    await collect(a);
    expect(kept()).toEqual([0]);
    deployment.skewMs -= 15_000;
    await b.items.replace(target('i'), text('i', { v: 2 }));
    await settle();
    expect(await ids(a)).toEqual(['i']);
    expect(await ids(b)).toEqual(['i']);
  });
});

describe('deleting a partition key', () => {
  test.each([{}, { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/mail'] }] } }])(
    'also deletes expired items, so that a longer default cannot revive them: %j',
    async (policy) => {
      await deployment.close();
      deployment = await EngineDeployment.open();
      [a, b] = [deployment.region(0), deployment.region(1)];
      await deployment.makeContainer({ defaultTtl: 10, ...policy });
      await create('stored', { mail: 1 });
      await a.items.create({ path: PATH, partitionKey: ['q'], body: text('other', { pk: 'q' }) });
      await a.host.drain();
      await create('dirty', { mail: 2 });
      pass(20);
      await create('alive', { mail: 3 });
      await a.items.deletePartitionKey({ path: PATH, partitionKey: ['p'] });
      await a.engine.resources.replaceContainer(PATH, {
        id: 'c',
        partitionKey: KEY,
        defaultTtl: 99,
        ...policy,
      });
      await follow();
      await settle();
      expect([await ids(a), await ids(b)]).toEqual([['other'], ['other']]);
    },
  );
});

describe('a container', () => {
  test('applies each change of its default time to live to the existing items', async () => {
    await deployment.close();
    await open();
    for (let place = 0; place < 30; place++) await create(`i${place}`, { ttl: place % 3 === 0 ? 5 : 'text' });
    await a.host.drain();
    await create('dirty', { ttl: 5 });
    pass(60);
    expect(await ids()).toHaveLength(31);
    const change = async (more: JsonObject) => {
      await a.engine.resources.replaceContainer(PATH, { id: 'c', partitionKey: KEY, ...more });
      await follow();
    };
    await change({ defaultTtl: -1 });
    expect(await ids()).toHaveLength(20);
    await change({ defaultTtl: 30 });
    expect(await ids()).toHaveLength(0);
    await change({ defaultTtl: 300 });
    expect(await ids()).toHaveLength(20);
    await change({});
    expect(await ids()).toHaveLength(31);
    await upsert('i1');
    await a.host.drain();
    await change({ defaultTtl: 10 });
    expect(await ids()).toEqual(['i1']);
  });
});

test('ttlPropertyPath makes expiry count from a property, also for stored items', async () => {
  const setPath = (more) =>
    a.engine.resources.replaceContainer(PATH, { id: 'c', partitionKey: KEY, defaultTtl: 1_000, ...more });
  const now = Math.floor(deployment.runtime.nowMs() / 1000);
  await setPath({});
  await create('old', { o: { at: now - 2_000 } });
  await create('own', { o: { at: now - 2_000 }, ttl: 2_500 });
  await create('text', { o: { at: 'soon' } });
  await a.host.drain();
  expect(await ids()).toEqual(['old', 'own', 'text']);
  expect(await setPath({ ttlPropertyPath: '/o/at' })).toMatchObject({ ttlPropertyPath: '/o/at' });
  await create('far', { o: { at: 1e300 } });
  await create('negative', { o: { at: -5.5 } });
  expect(await ids()).toEqual(['far', 'own', 'text']);
  expect(await codeOf(() => a.items.read(target('old')))).toBe('NotFound');
  await a.host.drain();
  pass(1_100);
  expect(await ids()).toEqual(['far']);
  await setPath({});
  expect(await ids()).toEqual(['own']);
  expect(await codeOf(() => setPath({ ttlPropertyPath: 7 }))).toBe('BadRequest');
});
