/**
 * An update is reported as its difference from the writer's version. If it overwrites a concurrent write that
 * the reader has received, instead of merging with it, the reader needs the whole item.
 */
import { type Dot, sameDot, type VersionVector } from '../../causality/index.ts';
import { decodeEntry, peekDot } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { readRetained } from './write-search.ts';

const READ_BYTES = 64 << 10;

/** An update whose writer lacked some of the writes that the reader has received, to any item. */
export interface LateUpdate {
  readonly key: ItemKey;
  readonly dot: Dot;
  readonly context: VersionVector;
  /** The writes that the reader has received, up to this one. */
  readonly told: VersionVector;
}

/**
 * The updates for which one of those writes changed the same item. One search serves a page, in its order.
 */
export async function findCrossed(
  partition: PartitionReader,
  updates: readonly LateUpdate[],
  turn: () => Promise<void>,
): Promise<LateUpdate[]> {
  const told = updates.at(-1)?.told;
  if (told === undefined) return [];
  const { base } = partition.history;
  const open = new Map<ItemKey, LateUpdate[]>();
  const crossed: LateUpdate[] = [];
  let lsn = told.total();
  for (const update of updates) {
    // A trimmed write may have changed the item.
    if (!update.context.coversAll(base.vector)) crossed.push(update);
    else {
      open.set(update.key, [...(open.get(update.key) ?? []), update]);
      lsn = Math.min(lsn, Math.max(base.lsn, partition.coveredLsn(update.context)));
    }
  }
  for (let left = told.total() - lsn; left > 0 && open.size > 0;) {
    const entries = await readRetained(partition, lsn + 1, READ_BYTES);
    if (entries.length === 0) return [...updates];
    for (const bytes of entries) {
      const dot = peekDot(bytes);
      if (!told.covers(dot)) continue;
      left -= 1;
      const crosses = (one: LateUpdate) =>
        one.told.covers(dot) && !one.context.covers(dot) && !sameDot(one.dot, dot);
      for (const { itemKey } of decodeEntry(bytes).changes) {
        const own = open.get(itemKey);
        if (own === undefined) continue;
        crossed.push(...own.filter(crosses));
        const rest = own.filter((one) => !crosses(one));
        if (rest.length === 0) open.delete(itemKey);
        else open.set(itemKey, rest);
      }
    }
    lsn += entries.length;
    await turn();
  }
  return crossed;
}
