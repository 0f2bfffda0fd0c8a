import type { Indexer } from '../../index/index.ts';
import type { TransactionOverlay } from '../write/transaction.ts';
import { Generation, type OverlaySnapshot } from './overlay.ts';
import { TransactionVersion } from './unstored-item.ts';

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
