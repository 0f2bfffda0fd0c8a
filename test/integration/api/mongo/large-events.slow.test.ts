/** `$changeStreamSplitLargeEvent`. The expected fragments and errors are those of MongoDB 7.0. */
import { expect, test } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run } = await openMongoRegions({ regions: ['A'] });
const SPLIT = { $changeStreamSplitLargeEvent: {} };
const IMAGES = { fullDocument: 'required', fullDocumentBeforeChange: 'required' };
const open = (options, stages = [SPLIT], cursor = {}) =>
  run({ aggregate: 'c', pipeline: [{ $changeStream: { ...IMAGES, ...options } }, ...stages], cursor });
const brief = ({ splitEvent, documentKey }) =>
  splitEvent ? `${splitEvent.fragment}/${splitEvent.of}` : documentKey._id;

async function read(options, stages?) {
  let { cursor } = await open(options, stages);
  const events = [...cursor.firstBatch];
  const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
  do {
    ({ cursor } = await run({ getMore, collection: 'c', maxTimeMS: 100 }));
    events.push(...cursor.nextBatch);
  } while (cursor.nextBatch.length > 0);
  return events;
}

test('a large event comes in fragments, and a stream resumes after each', async () => {
  const [a, b] = ['a', 'b'].map((letter) => letter.repeat(8_500_000));
  await run({ insert: 'c', documents: [{ _id: 'large', text: a }] });
  const start = { resumeAfter: (await open({})).cursor.postBatchResumeToken };
  await run({ insert: 'c', documents: [{ _id: 'before' }] });
  await run({ update: 'c', updates: [{ q: { _id: 'large' }, u: { $set: { text: b } } }] });
  await run({ insert: 'c', documents: [{ _id: 'after' }] });
  const events = await read(start);
  expect(events.map(brief)).toEqual(['before', '1/3', '2/3', '3/3', 'after']);
  const [, first, second, third] = events;
  expect([first, second, third].map((one) => Object.keys(one).join(' '))).toEqual([
    '_id splitEvent wallTime clusterTime operationType documentKey ns fullDocument',
    '_id splitEvent fullDocumentBeforeChange',
    '_id splitEvent updateDescription',
  ]);
  const texts = [first.fullDocument, second.fullDocumentBeforeChange, third.updateDescription.updatedFields];
  expect(texts.map(({ text }) => [a, b].indexOf(text))).toEqual([1, 0, 1]);
  const tokens = events.map(({ _id }) => _id._data);
  expect([...new Set(tokens)].sort()).toEqual(tokens);

  // The event is the first that this stream reads, so its fragments wrap the token of a batch.
  const again = await read({ resumeAfter: first._id });
  expect(again.map(brief)).toEqual(['2/3', '3/3', 'after']);
  expect((await read({ startAfter: again[0]._id })).map(brief)).toEqual(['3/3', 'after']);
  expect((await read({ resumeAfter: third._id }, [])).map(brief)).toEqual(['after']);
  const { cursor } = await open({ resumeAfter: second._id }, [SPLIT], { batchSize: 0 });
  expect(cursor.postBatchResumeToken).toEqual(second._id);
  await expect(open({ resumeAfter: first._id }, [])).rejects.toMatchObject({
    code: 280,
    errorLabels: ['NonResumableChangeStreamError'],
  });
});

test.each([
  [[{ $changeStream: {} }, SPLIT, SPLIT], 7182802],
  [[{ $changeStream: {} }, SPLIT, { $match: {} }], 7182802],
  [[{ $changeStream: {} }, { $changeStreamSplitLargeEvent: { a: 1 } }], 7182800],
  [[SPLIT], 20],
])('the pipeline %j gets %i', (pipeline, code) =>
  expect(run({ aggregate: 'c', pipeline, cursor: {} })).rejects.toMatchObject({ code }),
);
