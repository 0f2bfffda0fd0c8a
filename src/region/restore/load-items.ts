/**
 * A region's part in a restore into a running account. The restore fills a *staged* container, which lies in
 * a hidden database until it is complete, and sends its items in batches (*loads*).
 */
import { STAGING_DATABASE } from '../../account/index.ts';
import type { ItemLoad, LoadOutcome, RestoredItem } from '../../api/management/index.ts';
import type { Engine } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  extractPartitionKey,
  LARGE_ITEM_LIMITS,
  MODEL_ID_BYTES_MAX,
  type PartitionKey,
  readItem,
  samePartitionKey,
  splitPath,
  wantedMembers,
} from '../../resource/index.ts';

/** Consecutive items of one logical partition, which one log entry holds. */
interface Run {
  readonly partitionKey: PartitionKey;
  readonly items: (RestoredItem & { readonly id: string })[];
}

/** Writes restored items into a staged container; without items, counts those that it has. Repeatable. */
export async function loadItems(engine: Engine, load: ItemLoad): Promise<LoadOutcome> {
  const path = { database: STAGING_DATABASE.id, container: load.rid };
  try {
    if (load.items.length === 0) return { itemCount: (await engine.resources.usage(path)).itemCount };
    const findsHidden = load.items[0]?.previousValues !== undefined;
    const written = runsOf(engine, load).map(({ partitionKey, items }) =>
      engine.items.transact({ path, partitionKey, isForwardable: true, findsHidden }, (transaction) => {
        for (const { id, ...item } of items)
          if (!findsHidden || transaction.get(id) === undefined)
            transaction.write(id, { ...item, kind: 'put', isRestored: true });
      }),
    );
    // A repeated load must not overtake a write of this one.
    await Promise.allSettled(written);
    await Promise.all(written);
    return {};
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    return { refusal: { code: error.code, message: error.message } };
  }
}

function runsOf({ resources }: Engine, { rid, items }: ItemLoad): Run[] {
  const { definition } = resources.containerOf({ database: STAGING_DATABASE.id, container: rid });
  const wanted = wantedMembers(definition.partitionKey.paths.map(splitPath));
  const runs: Run[] = [];
  for (const { body, ttl, isUnindexed, previousValues } of items) {
    const { members } = readItem(body, wanted, MODEL_ID_BYTES_MAX, LARGE_ITEM_LIMITS);
    const partitionKey = extractPartitionKey(definition.partitionKey, members);
    const item = { id: String(members.id), body, ttl, isUnindexed, previousValues };
    const last = runs.at(-1);
    if (last !== undefined && samePartitionKey(last.partitionKey, partitionKey)) last.items.push(item);
    else runs.push({ partitionKey, items: [item] });
  }
  return runs;
}
