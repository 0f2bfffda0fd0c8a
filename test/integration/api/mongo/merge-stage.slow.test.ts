/** `$merge` writes as update statements do. The expected documents and events are those of MongoDB 7.0. */
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

const { regions, endpoint } = await openApiDeployment('mongo', { link: { delayMs: 20 } });
const clients = {};
for (const name of regions.names) clients[name] = await regions.until(connectMongo(endpoint(name)));
afterEach(() => expect(regions.failures.splice(0)).toEqual([]));
afterAll(() => regions.close());

const run = (command) => regions.until(clients.A.run(command));
let serial = 0;

// One result is written alone, and several share a block.
describe.each([[[1]], [[1, 2, 3]]])('with the ids %j', (ids) => {
  const each = (fields) => ids.map((_id) => ({ _id, ...fields }));

  async function target(documents) {
    const into = `c${serial++}`;
    await run(documents.length > 0 ? { insert: into, documents } : { create: into });
    await regions.run(1_000);
    const merge = (name, fields, options = {}) => {
      const pipeline = [{ $documents: each(fields) }, { $merge: { into, ...options } }];
      return regions.until(clients[name].run({ aggregate: 1, pipeline, cursor: {} }));
    };
    const settled = async () => {
      regions.heal();
      await regions.run(15_000);
      const [first, ...others] = await regions.until(
        Promise.all(regions.names.map((name) => clients[name].find(into, { sort: { _id: 1 } }))),
      );
      for (const other of others) expect(other).toEqual(first);
      return first;
    };
    return { into, merge, settled };
  }

  test.each([
    ['stored', each({})],
    ['new', []],
  ])('two regions merge different fields into %s documents, and both stay', async (_, stored) => {
    const { merge, settled } = await target(stored);
    regions.isolate('B');
    await merge('A', { sales: 1, last: 'A' });
    await regions.run(5);
    await merge('B', { visits: 2, last: 'B' });
    expect(await settled()).toEqual(each({ sales: 1, visits: 2, last: 'B' }));
  });

  test('keepExisting keeps what another region has just inserted', async () => {
    const { merge, settled } = await target([]);
    await merge('A', { by: 'A' }, { whenMatched: 'keepExisting' });
    await merge('B', { by: 'B', more: 1 }, { whenMatched: 'keepExisting' });
    expect(await settled()).toEqual(each({ by: 'A' }));
  });

  test('new fields come in the order of their names', async () => {
    const { merge, settled } = await target(each({ m: 0 }));
    await merge('A', { z: 1, m: 1, a: 1 });
    expect((await settled()).map(Object.keys)).toEqual(ids.map(() => ['_id', 'm', 'a', 'z']));
  });

  test.each([['replace'], ['fail'], [[{ $unset: 'n' }]]])(
    'an empty timestamp gets a time under %j',
    async (whenMatched) => {
      const { merge, settled } = await target([]);
      await merge('A', { at: { $timestamp: { t: 0, i: 0 } } }, { whenMatched });
      expect((await settled()).map(({ at }) => at.$timestamp.t > 0)).toEqual(ids.map(() => true));
    },
  );

  test('a replacement is never read as operators', async () => {
    const { into } = await target(each({ k: 1 }).slice(0, 1));
    await run({ createIndexes: into, indexes: [{ name: 'k', key: { k: 1 }, unique: true }] });
    const $documents = [{ $literal: { $unset: { k: 1 }, k: 1 } }];
    const pipeline = [{ $documents }, { $merge: { into, on: 'k', whenMatched: 'replace' } }];
    await expect(run({ aggregate: 1, pipeline, cursor: {} })).rejects.toMatchObject({ code: 52 });
  });

  const text = 'long enough that an update is smaller than the document'.repeat(3);
  const update = { operationType: 'update', updateDescription: { updatedFields: { n: 2 } } };
  test.each([
    ['merge', update],
    ['replace', { operationType: 'replace' }],
    [[{ $set: { n: '$$new.n' } }], update],
  ])('a change stream reports only the documents that %j changes', async (whenMatched, event) => {
    const { into, merge } = await target(each({ text, n: 1 }));
    const { cursor } = await run({ aggregate: into, pipeline: [{ $changeStream: {} }], cursor: {} });
    for (const n of [1, 2, 2]) await merge('A', { text, n }, { whenMatched });
    await regions.run(1_000);
    const reply = await run({
      getMore: { $numberLong: String(cursor.id.$numberLong ?? cursor.id) },
      collection: into,
    });
    expect(reply.cursor.nextBatch).toMatchObject(ids.map(() => event));
  });
});
