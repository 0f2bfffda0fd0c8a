/**
 * Concurrent read-modify-writes through the real APIs, under cuts and crashes. An acknowledged write counts
 * once, a refused one never, and one without an answer at most once. Planted faults test the checks.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { emptyRow } from '../../../src/resource/index.ts';
import { playCassandra, playGremlin, playTable } from '../workloads/contended-writes.ts';

/** As in the mutation tests, a fault is planted behind a module's interface. */
const internals = (path: string) => vi.importActual(`../../../src/api/${path}`);
const { Conditions } = await internals('cassandra/rows/conditions.ts');
const { PartitionWriter } = await internals('cassandra/rows/partition-writer.ts');
const rows = await internals('cassandra/rows/row.ts');
const { GraphWriter } = await internals('gremlin/graph/graph-writer.ts');
const { Locks } = await internals('gremlin/graph/locks.ts');
const { ReadSet } = await internals('gremlin/graph/read-set.ts');
const earlyKeys = await internals('gremlin/traversal/early-keys.ts');

const PLAY = { gremlin: playGremlin, cassandra: playCassandra, table: playTable };
const SEEDS = [1, 2];

afterEach(() => vi.restoreAllMocks());

test.each(Object.keys(PLAY).flatMap((api) => SEEDS.map((seed) => [api, seed])))(
  '%s: every write counts once, seed %i',
  async (api, seed) => expect(await PLAY[api](seed)).toEqual([]),
);

test('Gremlin: finds writes that ignore their reads, merges without a lock and vertices without a key', async () => {
  vi.spyOn(ReadSet.prototype, 'holds').mockReturnValue(true);
  vi.spyOn(Locks.prototype, 'hold').mockImplementation((_, task) => task());
  vi.spyOn(earlyKeys, 'withEarlyKeys').mockImplementation((calls) => calls);
  vi.spyOn(GraphWriter.prototype, 'dropElements').mockResolvedValue([]);
  expect(await playGremlin(1)).toEqual([
    'duplicate upsert',
    'lost update',
    'two winners',
    'vertex without key',
  ]);
});

test('Gremlin: finds an update that runs again after it took effect', async () => {
  const { update } = GraphWriter.prototype;
  let count = 0;
  vi.spyOn(GraphWriter.prototype, 'update').mockImplementation(async function (edits) {
    const stale = await update.call(this, edits);
    const [{ element }] = edits;
    return stale.length > 0 || count++ % 3 > 0 ? stale : [{ element, current: element.item }];
  });
  expect(await playGremlin(1)).toEqual(['update applied twice']);
});

test('Cassandra: finds edits that ignore the stored row, unchecked conditions and rows without columns', async () => {
  const { edit } = PartitionWriter.prototype;
  vi.spyOn(PartitionWriter.prototype, 'edit').mockImplementation(function (key) {
    return Object.assign(edit.call(this, key), emptyRow(key));
  });
  vi.spyOn(Conditions.prototype, 'check').mockReturnValue(undefined);
  const { liveItem } = rows;
  vi.spyOn(rows, 'liveItem').mockImplementation((table, ...rest) =>
    liveItem({ stored: { droppedProperties: [] }, expiryTime: (now) => table.expiryTime(now) }, ...rest),
  );
  expect(await playCassandra(1)).toEqual(['lost update', 'row without columns', 'two winners']);
});
