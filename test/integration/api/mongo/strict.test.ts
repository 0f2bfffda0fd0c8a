import { expect, test } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run, find } = await openMongoRegions({ settings: { strict: true } });
const aggregate = (stage) => ({ aggregate: 'c', pipeline: [stage], cursor: {} });

test.each([
  ['renameCollection', { renameCollection: 'mongo.c', to: 'mongo.d', $db: 'admin' }],
  ['killOp', { killOp: 1, op: 1, $db: 'admin' }],
  ['createUser', { createUser: 'ann', pwd: 'p', roles: [] }],
  ['createRole', { createRole: 'one', privileges: [], roles: [] }],
  ['viewOn', { create: 'v', viewOn: 'c' }],
  ['capped', { create: 'c', capped: true, size: 1 }],
  ['timeseries', { create: 'c', timeseries: { timeField: 't' } }],
  ['$where', { find: 'c', filter: { $where: 'true' } }],
  ['$function', aggregate({ $set: { a: { $function: { body: 'return 1', args: [], lang: 'js' } } } })],
  ['tailable', { find: 'c', tailable: true }],
  ['$bitsAllSet', { delete: 'c', deletes: [{ q: { $or: [{ n: { $bitsAllSet: 1 } }] }, limit: 0 }] }],
  ['$bucketAuto', aggregate({ $facet: { all: [{ $bucketAuto: { groupBy: '$n', buckets: 1 } }] } })],
  ["'let'", { explain: aggregate({ $lookup: { from: 'c', let: {}, pipeline: [], as: 'all' } }) }],
  ['text', { createIndexes: 'c', indexes: [{ key: { s: 'text' }, name: 's' }] }],
])('--strict refuses %s', async (name, command) => {
  await expect(run(command)).rejects.toMatchObject({ code: 115, message: expect.stringContaining(name) });
});

test('--strict serves what Azure has', async () => {
  await run({ create: 'c', capped: false });
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await run({ insert: 'c', documents: [{ _id: 1, n: 1 }] });
  expect(await find('c', { filter: { n: { $in: [1] } } })).toEqual([{ _id: 1, n: 1 }]);
});
