/**
 * An item as a partition holds it in memory. Regions write concurrently, so its `state` can have several
 * versions that no later write has superseded (*siblings*), of which readers see one. An item is
 * *suppressed*, and has no visible version, while another item has won one of its unique values.
 */
import type { Lsn } from '../../log/index.ts';
import { type ItemState, type StoredPut, visiblePut } from '../../merge/index.ts';
import type { ItemKey } from './item-key.ts';

/** An item's in-memory form. */
export interface HeldItem {
  readonly key: ItemKey;
  readonly state: ItemState;
  /** The sibling that readers see. Also undefined while the item is suppressed: see `isSuppressed`. */
  readonly visible: StoredPut | undefined;
  /** The LSN of the entry that produced this state; 0 if the item was loaded from the store. */
  readonly lsn: Lsn;
}

/** Whether the item is hidden only because other items have won its unique values: see unique-index.ts. */
export function isSuppressed({ visible, state }: Pick<HeldItem, 'visible' | 'state'>): boolean {
  return visible === undefined && state.siblings.length > 0;
}

/** The item's visible version, or the one that would be visible if the item were not suppressed. */
export function candidateOf(item: HeldItem | undefined): StoredPut | undefined {
  return item === undefined ? undefined : (item.visible ?? visiblePut(item.state));
}
