/**
 * The entry points of the merge module, over an item's whole state.
 *
 * Most items have only a *register*, which ranks concurrent writes and merges patches by path (register.ts).
 * An item with recent updates by operators, such as MongoDB's `$push`, also has a *replay history*, which
 * keeps those updates so that they can run again in an order that all regions share (replay/history.ts). Each
 * function here passes the call to whichever of the two the item has.
 */
import { assert, type ByteReader, type ByteWriter } from '../base/index.ts';
import type { Dot } from '../causality/index.ts';
import type { Interpreters } from '../resource/index.ts';
import { collect as collectRegister } from './collection.ts';
import * as conflict from './conflict.ts';
import * as codec from './item-codec.ts';
import {
  type ItemState,
  liveIncarnations as incarnationsIn,
  isEmpty,
  registerOf,
  visiblePut,
} from './item-state.ts';
import type { Incarnation, ItemOperation, Loser } from './operation.ts';
import { decodeHistory, encodeHistory } from './replay/codec.ts';
import { derive } from './replay/derive.ts';
import { fold } from './replay/fold.ts';
import { needsHistory, record } from './replay/record.ts';
import { isOlderItem } from './unique/acquisition.ts';

/**
 * The state after one more operation. It may be stale: call `derive` before reading it, once for any number
 * of operations. For `followsCancelled`, see fence.ts.
 */
export function recordOperation(
  state: ItemState,
  operation: ItemOperation,
  followsCancelled = false,
): ItemState {
  if (state.history !== undefined || needsHistory(operation))
    return record(state, operation, followsCancelled);
  return conflict.applyOperation(state, operation);
}

/** The state after one more operation; `state` itself is not changed. */
export function applyOperation(
  state: ItemState,
  operation: ItemOperation,
  interpreters: Interpreters = {},
): ItemState {
  return derive(recordOperation(state, operation), interpreters);
}

/** See collection.ts. Returns the same object if nothing can be dropped, and undefined if nothing remains. */
export function collect(
  state: ItemState,
  isStable: (dot: Dot) => boolean,
  mayGiveWay = false,
  interpreters: Interpreters = {},
): ItemState | undefined {
  if (state.history === undefined) return collectRegister(state, isStable, mayGiveWay);
  const next = fold(state, state.history, { isStable, mayGiveWay, interpreters });
  if (next.history !== undefined) return next;
  return isEmpty(next) ? undefined : collectRegister(next, isStable, mayGiveWay);
}

/** The incarnations that a new delete must name. */
export function liveIncarnations(state: ItemState): Incarnation[] {
  const own = incarnationsIn(registerOf(state));
  if (state.history === undefined) return own;
  return [...new Set([...own, ...state.history.steps.map(({ incarnation }) => incarnation)])].sort(
    (a, b) => a - b,
  );
}

/** See conflict.ts. */
export function losersOf(state: ItemState, isSuppressed = false): readonly Loser[] {
  return conflict.losersOf(registerOf(state), isSuppressed);
}

/** See conflict.ts. */
export function conflictsOf(state: ItemState, isSuppressed = false): readonly Loser[] {
  const conflicts = conflict.conflictsOf(registerOf(state), isSuppressed);
  const hidden = isSuppressed ? hiddenVersionOf(state) : undefined;
  return hidden === undefined ? conflicts : [...conflicts, hidden];
}

/**
 * For a suppressed item that is older than the value which it lost: its entry in the conflicts feed.
 * Undefined if its container keeps all losers, which lists the item anyway.
 */
export function hiddenVersionOf(state: ItemState): Loser | undefined {
  const version = visiblePut(state);
  if (version === undefined || !isOlderItem(version) || state.siblings[0]?.keeps === true) return undefined;
  const { dot, time, incarnation, body } = version;
  return { dot, time, incarnation, isCreate: false, body };
}

/** See item-codec.ts. A history, if there is one, takes the remaining bytes. */
export function encodeItemState(
  writer: ByteWriter,
  state: ItemState,
  options: { readonly withoutVisibleBody?: boolean } = {},
): void {
  assert(state.history?.isStale !== true, 'a stored state has its visible version');
  codec.encodeItemState(writer, state, options);
  if (state.history !== undefined) encodeHistory(writer, state.history);
}

export function decodeItemState(reader: ByteReader, visibleBody?: Uint8Array): ItemState {
  const state = codec.decodeItemState(reader, visibleBody);
  return reader.remaining === 0 ? state : { ...state, history: decodeHistory(reader) };
}
