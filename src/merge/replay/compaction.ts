/**
 * While a region is unreachable, no step can be folded. A *history compaction* bounds such a history: it is a
 * full write of the visible item that makes every region drop the steps that it has seen.
 *
 * Of two concurrent full writes only one wins, and the steps that the loser dropped would be lost with it.
 * But a region receives those steps before the compaction that drops them, so at that moment it shows the
 * updates of both sides. It keeps that version by writing it as another compaction, which has seen both.
 *
 * A *replay step* is an update that the item keeps in its *replay history*, so that it can be run again after
 * a concurrent one. It is *folded* into the item, and dropped, once every region has it.
 */
import { type Origin, sameDot } from '../../causality/index.ts';
import { type Correction, rewriteOf } from '../correction.ts';
import type { ItemState } from '../item-state.ts';
import type { ItemOperation, Overwrite } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { bytesOfSteps, compareSteps } from './history.ts';

export const HISTORY_MAX = { steps: 32_768, bytes: 32 << 20 };

export function isHistoryFull({ history }: ItemState): boolean {
  if (history === undefined) return false;
  return history.steps.length >= HISTORY_MAX.steps || bytesOfSteps(history.steps) >= HISTORY_MAX.bytes;
}

export function compactionOf(visible: StoredPut): Correction {
  return { ...rewriteOf(visible), program: { language: 'patch', instructions: [] }, isCompaction: true };
}

export function isCompaction(operation: ItemOperation): boolean {
  return operation.kind === 'put' && operation.overwrite?.isCompaction === true;
}

/** Whether `put`, which is in the register of `state`, was a compaction. */
export function wasCompaction({ history }: ItemState, put: StoredPut): boolean {
  return history?.overwrites.some((one) => one.isCompaction && sameDot(one.dot, put.dot)) === true;
}

/**
 * Whether the region `origin` must rewrite its visible version after another region's compaction, because
 * that competes with its own full write. Between two compactions only one origin acts: if both did, their new
 * compactions would compete again. That is the lower one, unless its version is already incomplete.
 */
export function outlivesCompaction(state: ItemState, compaction: ItemOperation, origin: Origin): boolean {
  const own = (state.history?.register ?? state).siblings.find(({ dot }) => dot.origin === origin);
  if (own === undefined || compaction.context.covers(own.dot)) return false;
  const record = state.history?.overwrites.find(({ dot }) => sameDot(dot, own.dot));
  if (record?.isCompaction !== true || includesWinnerOver(record, compaction)) return true;
  const other = compaction.kind === 'put' ? compaction.overwrite : undefined;
  return origin < compaction.dot.origin && !includesWinnerOver(other, { ...record, time: own.time });
}

/** Whether it includes a full write that beats `rival`, and so hides the rival's updates in its region. */
function includesWinnerOver(
  overwrite: Overwrite | undefined,
  { dot, context, time }: Pick<ItemOperation, 'dot' | 'context' | 'time'>,
): boolean {
  return (overwrite?.included ?? []).some(
    ({ path, by, turn }) =>
      path.length === 0 && !context.covers(by) && compareSteps({ turn, dot: by }, { turn: time, dot }) > 0,
  );
}
