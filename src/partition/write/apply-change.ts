import { applyFenced, type Fence, type ItemState, isFenced, recordOperation } from '../../merge/index.ts';
import type { Change } from '../codec/entry.ts';
import { idIn } from '../codec/item-key.ts';

/**
 * The state of an item after one more change, which may be fenced. It may be stale: see `recordOperation`.
 */
export function applyChange(state: ItemState, change: Change, fences: readonly Fence[]): ItemState {
  const { itemKey, operation } = change;
  if (isFenced(fences, itemKey, operation.dot)) return applyFenced(state, operation, idIn(itemKey));
  return recordOperation(state, operation);
}
