import { expect, onTestFinished, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

test('after the loss of a region, a stream that has read beside an older one repeats nothing from before its start', async () => {
  const { regions, endpoint, crash } = await openApiDeployment('mongo');
  onTestFinished(() => regions.close());
  const [a, b] = await regions.until(Promise.all(['A', 'B'].map((name) => connectMongo(endpoint(name)))));
  const run = (client, command) => regions.until(client.run({ ...command, $db: 'app' }));
  const insert = (client, _id) => run(client, { insert: 'c', documents: [{ _id }] });
  /** Returns a function that gives the events until the stream is idle. */
  const watch = async (client, $changeStream = {}) => {
    const { cursor } = await run(client, { aggregate: 'c', pipeline: [{ $changeStream }], cursor: {} });
    const more = { getMore: { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` }, collection: 'c' };
    return async () => {
      const events = cursor.firstBatch.splice(0);
      for (;;) {
        const { nextBatch } = (await run(client, more)).cursor;
        if (nextBatch.length === 0) return events;
        events.push(...nextBatch);
      }
    };
  };
  await run(a, { create: 'c' });
  await regions.run(2_000);
  // While C lacks the writes, the older stream remembers its start as the place to rewind to.
  regions.isolate('C');
  const older = await watch(a);
  await insert(a, 'before');
  await older();
  const newer = await watch(a);
  await newer();
  regions.cut('A', 'B');
  await insert(a, 'lost');
  await older();
  const [lost] = await newer();
  crash('A');
  regions.heal();
  await regions.until(regions.changes.takeOffline('A'));
  await insert(b, 'after');
  await regions.run(10_000);
  const resumed = await watch(b, { resumeAfter: lost._id });
  expect((await resumed()).map(({ documentKey }) => documentKey._id)).toEqual(['after']);
}, 60_000);
