/**
 * The all-versions change feed must tell a create from a replace, and find an item's previous version. So in
 * a container that keeps every version, each log entry names the write that each of its changes replaced.
 */
import type { Dot } from '../../causality/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import { candidateOf } from '../cache/item-cache.ts';
import type { Change, Entry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';

interface Recorded {
  /** `keepsHistory` says whether the container keeps every version of its items: see decision 111. */
  readonly items: { readonly keepsHistory: boolean };
  lookup(key: ItemKey): HeldItem | undefined;
  shown(item: HeldItem | undefined): StoredPut | undefined;
}

/** Builds the entry for changes that are not applied yet, with the versions that they replace if needed. */
export function recorded(changes: readonly Change[], partition: Recorded): Entry {
  if (!partition.items.keepsHistory) return { changes };
  const ended = new Set<ItemKey>();
  const replaced = changes.map(({ itemKey, operation }): Dot | undefined => {
    const item = partition.lookup(itemKey);
    // The other kinds may be about a hidden item: it has expired, is suppressed, or its key is being deleted.
    const visible =
      operation.kind === 'put' || operation.kind === 'refer' ? partition.shown(item) : candidateOf(item);
    const isThere = !ended.has(itemKey);
    if (operation.kind === 'delete' || operation.kind === 'expire') ended.add(itemKey);
    return isThere ? visible?.dot : undefined;
  });
  return { changes, replaced };
}
