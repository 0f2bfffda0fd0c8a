import type { Indexer } from '../../index/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { Generation, type Overlay, type OverlaySnapshot } from '../dirty/overlay.ts';
import { TransactionVersion } from '../dirty/unstored-item.ts';

/** How a transaction's own writes change what its queries see. */
export interface TransactionOverlay {
  /** The numbers of the committed items that the transaction has changed or deleted. */
  readonly hidden: readonly Incarnation[];
  readonly shown: readonly {
    readonly key: ItemKey;
    readonly put: StoredPut;
  }[];
  /** Further writes, in an overlay that the transaction keeps from query to query. */
  readonly staged?: Overlay | undefined;
}

/** No item has this key. */
const NO_KEY = '';

/** The overlays that a transaction lays over the dirty items for one query, the lowest first. */
export function transactionOverlays(
  { hidden, shown, staged }: TransactionOverlay,
  indexer: Indexer,
): OverlaySnapshot[] {
  const versions = shown.map(({ key, put }) => new TransactionVersion(key, put, []));
  if (hidden.length > 0) versions.push(new TransactionVersion(NO_KEY, undefined, hidden));
  const listed = { generation: new Generation(indexer, versions), length: versions.length };
  return staged === undefined ? [listed] : [listed, staged.snapshot(indexer)];
}
