/**
 * The all-versions change feed must tell a create from a replace, and find an item's previous version. So in
 * a container that keeps every version, each log entry names the write that each of its changes replaced.
 */
import { mapSteps, type Steps } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import { registerOf, type StoredPut } from '../../merge/index.ts';
import type { Change, Entry } from '../codec/entry.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';

const LOOKUP_WORK = 1_024;

interface Recorded {
  /** `keepsHistory` says whether the container keeps every version of its items: see decision 111. */
  readonly items: { readonly keepsHistory: boolean };
  lookup(key: ItemKey): HeldItem | undefined;
  shown(item: HeldItem | undefined): StoredPut | undefined;
}

/** Builds the entry for changes that are not applied yet, with the versions that they replace if needed. */
export function recorded(changes: readonly Change[], partition: Recorded): Entry {
  return partition.items.keepsHistory
    ? { changes, replaced: changes.map(replacedBy(partition)) }
    : { changes };
}

/** The `replaced` of `recorded`, in steps. */
export function* replacedSteps(changes: readonly Change[], partition: Recorded): Steps<Entry['replaced']> {
  return partition.items.keepsHistory
    ? yield* mapSteps(changes, LOOKUP_WORK, replacedBy(partition))
    : undefined;
}

/** The function takes the changes of one entry in their order. */
function replacedBy(partition: Recorded): (change: Change) => Dot | undefined {
  const ended = new Set<ItemKey>();
  return ({ itemKey, operation }) => {
    const item = partition.lookup(itemKey);
    // The other kinds may be about a hidden item: it has expired, is suppressed, or its key is being deleted.
    const visible =
      operation.kind === 'put' || operation.kind === 'refer' ? partition.shown(item) : candidateOf(item);
    const isThere = !ended.has(itemKey);
    if (operation.kind === 'delete' || operation.kind === 'expire') ended.add(itemKey);
    if (visible === undefined && operation.kind === 'settle' && operation.conflicts.length === 0)
      return item && cancelledPutOf(item);
    return isThere ? visible?.dot : undefined;
  };
}

/** A notice tells readers that an item is gone whose creation a takeover has cancelled. */
function cancelledPutOf({ state }: HeldItem): Dot | undefined {
  return registerOf(state).conflicts?.findLast(({ fenced }) => fenced === 'put')?.dot;
}
