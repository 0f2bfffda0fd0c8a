/**
 * Applies one write of a log entry to an item's merge state. A *failover fence* names the writes that a
 * failover or takeover has cancelled. A fenced put or delete never becomes visible, and is kept as a conflict
 * instead.
 */
import {
  applyFenced,
  type Fence,
  followsCancelled,
  type ItemState,
  isFenced,
  recordOperation,
} from '../../merge/index.ts';
import type { Change } from '../codec/entry.ts';
import { idIn } from '../codec/item-key.ts';

/**
 * The state of an item after one more change. Call `derive` before reading it: that computes the visible
 * version, once for any number of changes.
 */
export function applyChange(state: ItemState, change: Change, fences: readonly Fence[]): ItemState {
  const { itemKey, operation } = change;
  if (isFenced(fences, itemKey, operation)) return applyFenced(state, operation, idIn(itemKey));
  return recordOperation(state, operation, followsCancelled(fences, state, operation));
}
