/**
 * Finds the items that concurrent upserts have created for one unique value.
 *
 * A region enforces a unique key only against the writes that it has. So two regions that upsert the same
 * value at once each insert an item. After replication, the unique index lists both as *claimants* of the
 * value, and only one stays visible. The visible item later absorbs the updates of the hidden one
 * (gc/corrector.ts). Until then, callers keep the merge state of both, and do not count the hidden item
 * as a lost write.
 */
import { keyedUpdateOf, uniqueUpsertOf } from '../../merge/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { type Claimants, hiddenRivalsOf } from './lost-values.ts';
import type { UniqueIndex } from './unique-index.ts';

/**
 * The other claimants of the value that an upsert searched for when it created `item`. There are none if no
 * such upsert created it, or if it has stopped claiming the value, as after an update of that property.
 * A hidden insert counts as such an upsert if it has keyed updates; see merge/unique/keyed-updates.ts.
 */
export function duplicatesOf(item: HeldItem, unique: UniqueIndex | undefined): ItemKey[] {
  const upsert =
    unique && (uniqueUpsertOf(item.state) ?? (item.visible ? undefined : keyedUpdateOf(item.state)));
  if (unique === undefined || upsert === undefined) return [];
  return unique
    .valuesOf(item.key, upsert.body)
    .filter((value) => unique.keyNameOf(value) === upsert.uniqueKey)
    .map((value) => unique.claimants(value))
    .flatMap((keys) => (keys.includes(item.key) ? keys.filter((key) => key !== item.key) : []));
}

/** The hidden items that a visible one is to absorb. No upsert need have created the visible one. */
export function hiddenDuplicatesOf({ key, visible }: HeldItem, items: Claimants): HeldItem[] {
  const rivals = visible === undefined ? [] : hiddenRivalsOf(key, visible.body, items);
  return rivals.filter((rival) => duplicatesOf(rival, items.unique).includes(key));
}
