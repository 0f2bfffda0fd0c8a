import { uniqueUpsertOf } from '../../merge/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { UniqueIndex } from '../write/unique-index.ts';

/** The other items with the unique value for which `item` was upserted. */
export function duplicatesOf(item: HeldItem, unique: UniqueIndex | undefined): ItemKey[] {
  const upsert = unique && uniqueUpsertOf(item.state);
  if (unique === undefined || upsert === undefined) return [];
  return unique
    .valuesOf(item.key, upsert.body)
    .filter((value) => unique.keyNameOf(value) === upsert.uniqueKey)
    .map((value) => unique.claimants(value))
    .flatMap((keys) => (keys.includes(item.key) ? keys.filter((key) => key !== item.key) : []));
}
