import { expect, onTestFinished, test, vi } from 'vitest';
import { Partition } from '../../../../src/partition/index.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run } = await openMongoRegions();
const DOCUMENTS = Array.from({ length: 300 }, (_, _id) => ({ _id, n: 0 }));
const INCREMENT = { update: 'c', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] };

const nextOf = ({ id }) => ({ getMore: { $numberLong: `${id.$numberLong ?? id}` }, collection: 'c' });

async function commit(txnNumber, command) {
  const session = { lsid: { id: 1 }, txnNumber, autocommit: false };
  await run({ ...command, ...session, startTransaction: true });
  await run({ commitTransaction: 1, ...session });
}

test('a stream reads the entry of a transaction once for all the previous versions in it', async () => {
  await run({ create: 'c' });
  await commit(1, { insert: 'c', documents: DOCUMENTS });
  const { cursor } = await run({ aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} });
  const reads = vi.spyOn(Partition.prototype, 'read');
  onTestFinished(() => reads.mockRestore());
  await commit(2, INCREMENT);
  const { nextBatch } = (await run(nextOf(cursor))).cursor;
  expect(nextBatch.map(({ updateDescription }) => updateDescription.updatedFields)).toEqual(
    DOCUMENTS.map(() => ({ n: 1 })),
  );
  expect(reads.mock.calls.length).toBeLessThan(30);
});

test('a snapshot session reads on past its first batch', async () => {
  await run({ insert: 'c', documents: DOCUMENTS });
  const lsid = { id: 2 };
  const { cursor } = await run({ find: 'c', batchSize: 2, lsid, readConcern: { level: 'snapshot' } });
  await run(INCREMENT);
  const readConcern = { level: 'snapshot', atClusterTime: cursor.atClusterTime };
  expect((await run({ ...nextOf(cursor), lsid, readConcern })).cursor.nextBatch).toEqual(DOCUMENTS.slice(2));
});
