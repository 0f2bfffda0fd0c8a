/** Requests that MongoDB 7.0 refuses, with its codes, and those that it only logs. */
import { describe, expect, test } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const idIndex = { key: { _id: 1 }, name: '_id_' };
const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false, startTransaction: true };
const REQUESTS = [
  [197, { createIndexes: 'c', indexes: [{ ...idIndex, background: true }] }],
  [197, { createIndexes: 'c', indexes: [{ ...idIndex, unique: true }] }],
  [2, { createIndexes: 'c', indexes: [{ key: { _id: -1 }, name: 'down' }] }],
  [67, { createIndexes: 'c', indexes: [{ key: { t: 'text' }, name: 't', collation: { locale: 'fr' } }] }],
  [2, { collMod: 'c', index: { name: 'n', unique: false } }],
  [2, { create: 'c', idIndex: { ...idIndex, key: { a: 1 } } }],
  [2, { create: 'c', idIndex: { ...idIndex, collation: { locale: 'fr' } } }],
  [197, { create: 'c', idIndex: { ...idIndex, unique: true } }],
  [72, { find: 'c', ...session, readConcern: { level: 'available' } }],
];

describe('by default', async () => {
  const warnings = [];
  const { regions, run } = await openMongoRegions({ context: { warn: (line) => warnings.push(line) } });

  test.each(REQUESTS)('the code is %i for %j', (code, command) =>
    expect(run(command)).rejects.toMatchObject({ code }),
  );

  test('a validator that warns keeps the documents, and logs the first of a burst', async () => {
    await run({ create: 'c', validator: { n: 1 }, validationAction: 'warn' });
    const insert = (...ids) => run({ insert: 'c', documents: ids.map((_id) => ({ _id, n: _id })) });
    expect(await insert(1, 2, 3)).toMatchObject({ n: 3 });
    await regions.run(10_000);
    await insert(4);
    expect(warnings.filter((line) => line.includes('validator'))).toEqual([
      'A document fails the validator of "mongo.c": _id "2"',
      'A document fails the validator of "mongo.c", as did 1 more since the last warning: _id "4"',
    ]);
  });

  test('a stream has pre-images that nobody has enabled', async () => {
    const { operationTime } = await run({ insert: 'c', documents: [{ _id: 1 }] });
    await run({ delete: 'c', deletes: [{ q: {}, limit: 0 }] });
    const $changeStream = { startAtOperationTime: operationTime, fullDocumentBeforeChange: 'required' };
    const { cursor } = await run({ aggregate: 'c', pipeline: [{ $changeStream }], cursor: {} });
    expect(cursor.firstBatch.at(-1).fullDocumentBeforeChange).toEqual({ _id: 1 });
  });
});

describe('$merge', async () => {
  const { run, find } = await openMongoRegions();

  test('needs a whole unique index on exactly its `on` fields', async () => {
    const merge = (on, into = 'c') =>
      run({ aggregate: 'c', pipeline: [{ $merge: { into, on } }], cursor: {} });
    const indexes = [
      { key: { a: 1, b: -1 }, name: 'ab', unique: true },
      { key: { p: 1 }, name: 'p', unique: true, partialFilterExpression: { p: 1 } },
      { key: { n: 1 }, name: 'n' },
    ];
    await run({ createIndexes: 'c', indexes });
    for (const on of ['a', 'p', 'n', ['a', 'b', 'n'], ['_id', 'a']])
      await expect(merge(on)).rejects.toMatchObject({ code: 51183 });
    await expect(merge(['a', 'b'], 'missing')).rejects.toMatchObject({ code: 51183 });
    await run({ insert: 'c', documents: [{ _id: 1, a: 1, b: 1 }] });
    await merge(['b', 'a']);
    await merge('_id', 'copy');
    expect(await find('copy')).toEqual([{ _id: 1, a: 1, b: 1 }]);
  });
});
