/**
 * When the write region of a Strong account is lost, its successor records how many of that region's writes
 * it has. The later ones were never acknowledged, and must not appear if they arrive after all. A *failover
 * fence* names them. A fenced write stays in the log and is listed as a conflict, but changes no item.
 *
 * A deposed decider goes on with its other writes. So the fence of a *takeover* cancels only those that are
 * marked as decided, and were logged before their origin knew of that fence.
 */
import { compareDots, type Dot, type Origin, sameDot } from '../causality/index.ts';
import type { EpkRange } from '../resource/index.ts';
import { type ItemState, registerOf } from './item-state.ts';
import type { ItemOperation, Loser, TermMark } from './operation.ts';

/** Cancels the writes of `origin` to the keys in `range` that are numbered `after` + 1 to `until`. */
export interface Fence {
  readonly origin: Origin;
  readonly range: EpkRange;
  readonly after: number;
  /** Undefined while the fence is open: it is closed when the origin becomes the write region again. */
  readonly until?: number;
  /** The failover that set `after`, counted from 1. */
  readonly generation: number;
  /** Set for the fence of a takeover, which is never closed. */
  readonly isOfTakeover?: true;
}

/** Whether one of the fences cancels the write to the item. */
export function isFenced(
  fences: readonly Fence[],
  itemKey: string,
  { dot, isDecided, generation = 0 }: TermMark & { readonly dot: Dot },
): boolean {
  for (const fence of fences) {
    const { origin, range, after, until = dot.n } = fence;
    if (origin !== dot.origin || dot.n <= after || dot.n > until) continue;
    if (fence.isOfTakeover && !(isDecided && generation < fence.generation)) continue;
    if (itemKey >= range.min && itemKey < range.max) return true;
  }
  return false;
}

/**
 * Whether the write may build on one of the item that a takeover has cancelled, unknown to its origin. The
 * cancelled write is a conflict of the item, or its settlement is, until all such writes have arrived.
 */
export function followsCancelled(
  fences: readonly Fence[],
  state: ItemState,
  { context, generation = 0 }: ItemOperation,
): boolean {
  if (fences.length === 0) return false;
  const { conflicts, settled } = registerOf(state);
  const isUnknown = (dot: Dot): boolean =>
    context.covers(dot) &&
    fences.some(
      (fence) =>
        fence.isOfTakeover &&
        fence.origin === dot.origin &&
        fence.after < dot.n &&
        generation < fence.generation,
    );
  return (
    conflicts?.some(({ fenced, dot }) => fenced !== undefined && isUnknown(dot)) === true ||
    settled?.some(({ conflict }) => isUnknown(conflict)) === true
  );
}

/**
 * The state after a fenced operation on the item `id`. A put or a delete becomes a conflict; other operations
 * have no effect. The conflict is marked as referred, because a merge procedure could make it visible.
 */
export function applyFenced(state: ItemState, operation: ItemOperation, id: string): ItemState {
  if (operation.kind !== 'put' && operation.kind !== 'delete') return state;
  const { dot, time, kind } = operation;
  const written =
    operation.kind === 'put'
      ? { incarnation: operation.incarnation, body: operation.body }
      : { incarnation: operation.incarnations[0] ?? 0, body: Buffer.from(JSON.stringify({ id })) };
  const loser: Loser = { dot, time, ...written, isCreate: false, isReferred: true, fenced: kind };
  // A transaction may delete an item and create it again: the last operation represents both.
  const register = registerOf(state);
  const others = register.conflicts?.filter((other) => !sameDot(other.dot, dot)) ?? [];
  const next = { ...register, conflicts: [...others, loser].sort((a, b) => compareDots(a.dot, b.dot)) };
  return state.history === undefined ? next : { ...state, history: { ...state.history, register: next } };
}
