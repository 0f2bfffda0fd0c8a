/**
 * When the write region of a Strong account is lost, its successor records how many of that region's writes
 * it has. The later ones were never acknowledged, and must not appear if they arrive after all. A *failover
 * fence* names them. A fenced write stays in the log and is listed as a conflict, but changes no item.
 */
import { compareDots, type Dot, type Origin, sameDot } from '../causality/index.ts';
import type { EpkRange } from '../resource/index.ts';
import { type ItemState, registerOf } from './item-state.ts';
import type { ItemOperation, Loser } from './operation.ts';

/** Cancels the writes of `origin` to the keys in `range` that are numbered `after` + 1 to `until`. */
export interface Fence {
  readonly origin: Origin;
  readonly range: EpkRange;
  readonly after: number;
  /** Undefined while the fence is open: it is closed when the origin becomes the write region again. */
  readonly until?: number;
  /** The failover that set `after`, counted from 1. */
  readonly generation: number;
}

/** Whether one of the fences cancels the write `dot` to the item. */
export function isFenced(fences: readonly Fence[], itemKey: string, dot: Dot): boolean {
  for (const { origin, range, after, until = dot.n } of fences) {
    if (origin !== dot.origin || dot.n <= after || dot.n > until) continue;
    if (itemKey >= range.min && itemKey < range.max) return true;
  }
  return false;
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
