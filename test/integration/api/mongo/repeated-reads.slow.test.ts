/** A large document that is read again comes from the cache of BSON, which is never stale. */
import { expect, test, vi } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, connect, ...a } = await openMongoRegions({ merge: true });
const b = await connect('B');
const list = Array.from({ length: 300 }, (_, n) => ({ n, half: n + 0.5 }));
const insert = () => a.run({ insert: 'c', documents: [{ _id: 1, x: 0, y: 0, list }] });
const setting = ($set) => ({ update: 'c', updates: [{ q: { _id: 1 }, u: { $set } }] });

/** Reads often enough for the cache to keep the document. */
async function expectRead(client, fields, more = {}) {
  for (const filter of [{ _id: 1 }, {}, { _id: 1 }])
    expect(await client.find('c', { filter, ...more })).toEqual([{ _id: 1, ...fields, list }]);
}

test('only the first two reads transcode the document', async () => {
  await insert();
  const made = vi.spyOn(regions.region('A').wireForms, 'offer');
  for (let round = 0; round < 3; round++) await expectRead(a, { x: 0, y: 0 });
  await a.aggregate('c', [{ $project: { size: { $bsonSize: '$$ROOT' } } }]);
  expect(made).toHaveBeenCalledTimes(2);
  expect(await a.find('c', { projection: { list: 0 } })).toEqual([{ _id: 1, x: 0, y: 0 }]);
});

test('a merge with the update of another region shows at once', async () => {
  await insert();
  await regions.run(2_000);
  regions.isolate('B');
  await a.run(setting({ x: 1 }));
  await b.run(setting({ y: 1 }));
  await expectRead(a, { x: 1, y: 0 });
  await expectRead(b, { x: 0, y: 1 });
  regions.heal();
  await regions.run(10_000);
  for (const client of [a, b]) await expectRead(client, { x: 1, y: 1 });
});

test('a transaction reads its own writes, and nobody else does', async () => {
  await insert();
  const within = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
  for (const x of [1, 2]) {
    await expectRead(a, { x: 0, y: 0 });
    await a.run({ ...setting({ x }), ...within, ...(x === 1 && { startTransaction: true }) });
    await expectRead(a, { x, y: 0 }, within);
  }
  await a.run({ abortTransaction: 1, $db: 'admin', ...within });
  await expectRead(a, { x: 0, y: 0 });
});
