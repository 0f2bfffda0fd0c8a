import { expect, test } from 'vitest';
import { connectMongo, messageOf, replyOf } from '../../../kit/mongo-client.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const K = 12;
const consistency = { level: 'BoundedStaleness', stalenessOperations: K, stalenessSeconds: 300 };
const { regions, endpoint, run } = await openMongoRegions({ regions: ['A', 'B'], consistency });
const { connection } = await regions.until(connectMongo(endpoint('A')));

const IDS = Array.from({ length: 40 }, (_, _id) => ({ _id }));
const COMMANDS = {
  insert: { insert: 'c', documents: IDS.map(({ _id }) => ({ _id: `new ${_id}` })) },
  update: { update: 'c', updates: IDS.map((q) => ({ q, u: { $inc: { n: 1 } } })) },
  delete: { delete: 'c', deletes: IDS.map((q) => ({ q, limit: 1 })) },
};

test.each(Object.keys(COMMANDS).flatMap((name) => [true, false].map((ordered) => [name, ordered])))(
  'a region that is cut off lacks at most K statements of a bulk %s (ordered: %s)',
  async (name, ordered) => {
    for (let at = 0; at < IDS.length; at += 10) {
      await run({ insert: 'c', documents: IDS.slice(at, at + 10) });
      await regions.run(2_000);
    }
    regions.isolate('B');
    const request = connection.request(messageOf({ ...COMMANDS[name], ordered }));
    const { n, writeErrors = [] } = replyOf(await regions.until(request));
    expect([n, writeErrors.map(({ code }) => code)]).toEqual([
      K,
      Array(ordered ? 1 : IDS.length - K).fill(16500),
    ]);
  },
);
