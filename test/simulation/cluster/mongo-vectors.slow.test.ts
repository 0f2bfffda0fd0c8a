import { expect, test } from 'vitest';
import { ONE_REGION, play } from './spanning-story.ts';

test(
  'a vector search finds the nearest documents of all shards, also after a move',
  { timeout: 120_000 },
  () =>
    play({ ...ONE_REGION, shards: 3 }, async ({ run, move }) => {
      const cosmosSearchOptions = { kind: 'vector-diskann', similarity: 'L2', dimensions: 2 };
      await run({
        createIndexes: 's',
        indexes: [{ name: 'v', key: { v: 'cosmosSearch' }, cosmosSearchOptions }],
      });
      const documents = Array.from({ length: 120 }, (_, n) => ({ _id: n, k: n % 20, v: [n, 0] }));
      await run({ insert: 's', documents, ordered: false });
      const ids = async (filter) => {
        const pipeline = [{ $search: { cosmosSearch: { path: 'v', vector: [200, 0], k: 5, filter } } }];
        return (await run({ aggregate: 's', pipeline, cursor: {} })).cursor.firstBatch.map(({ _id }) => _id);
      };
      for (let round = 0; round < 2; round++) {
        expect(await ids({})).toEqual([119, 118, 117, 116, 115]);
        expect(await ids({ k: 3 })).toEqual([103, 83, 63, 43, 23]);
        expect(await ids({ k: { $lt: 2 } })).toEqual([101, 100, 81, 80, 61]);
        await move(round);
      }
    }),
);
