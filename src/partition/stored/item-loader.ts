import { assert } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Incarnation, isMerged, type StoredPut, visibleIncarnation } from '../../merge/index.ts';
import { isWellFormed } from '../../resource/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import { settledItem } from '../cache/packed-item.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument, decodeState, isSuppressedState } from '../codec/record.ts';
import { documentKey, stateKey } from '../codec/store-key.ts';

type Reader = Pick<Store | StoreSnapshot, 'get'>;

/** Reads an item from the store; undefined if the store has no record of it. */
export function loadItem(store: Reader, partition: PartitionNumber, key: ItemKey): HeldItem | undefined {
  const record = stateRecord(store, partition, key);
  return record && itemOf(record, store, partition, key);
}

/** The item's `k` record: see `encodeState`. */
export function stateRecord(store: Reader, partition: PartitionNumber, key: ItemKey): Buffer | undefined {
  const record = store.get(stateKey(partition, key));
  // A lone surrogate is encoded in UTF-8 like the key of another item, which memory would then hold twice.
  return record !== undefined && isWellFormed(key) ? record : undefined;
}

/** The item of a `stateRecord`, with its document. */
export function itemOf(record: Buffer, store: Reader, partition: PartitionNumber, key: ItemKey): HeldItem {
  const state = decodeState(record);
  if (typeof state === 'number') return settledItem(key, loadDocument(store, partition, state), 0);
  if (isSuppressedState(record)) return { key, state, visible: undefined, lsn: 0 };
  const number = visibleIncarnation(state);
  if (number === undefined) return { key, state, visible: undefined, lsn: 0 };
  const visible = loadDocument(store, partition, number);
  if (isMerged(state)) return { key, state, visible, lsn: 0 };
  return { key, state: { ...state, siblings: [visible, ...state.siblings.slice(1)] }, visible, lsn: 0 };
}

function loadDocument(store: Reader, partition: PartitionNumber, number: Incarnation): StoredPut {
  const document = store.get(documentKey(partition, number));
  assert(document !== undefined, 'an item and its document are written in one batch');
  return decodeDocument(document, number).put;
}
