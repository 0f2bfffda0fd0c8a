/**
 * MongoDB's change streams report an update as its difference from the version before. That is wrong for a
 * reader who last received a concurrent version, so the first write after a conflict is reported whole.
 *
 * For example, a reader receives region A's replace and then B's, but A's wins. The next update is a
 * difference from A's version, and the reader would apply it to B's. The item is *contested* from the
 * conflict until a write that has seen all versions.
 */
import { sameDot } from '../../causality/index.ts';
import { type ItemOperation, type ItemState, registerOf } from '../../merge/index.ts';

/** Whether the item is contested once `operation` has turned `before` into `after`. */
export function isContestedAfter(before: ItemState, operation: ItemOperation, after: ItemState): boolean {
  if (after.siblings.length === 0) return false;
  if (operation.kind === 'settle' || operation.kind === 'refer') return before.isContested === true;
  const { dot, context } = operation;
  const { siblings, tombstones } = registerOf(after);
  const isShown = operation.kind === 'put' && after.siblings.every((put) => sameDot(put.dot, dot));
  if (!isShown || (after.history !== undefined && operation.update === undefined && siblings.length > 1))
    return true;
  return tombstones.some(({ deletes }) =>
    deletes.some((other) => !context.covers(other) && !sameDot(other, dot)),
  );
}

/** The state with `isContested` set or cleared. */
export function withContested(state: ItemState, isContested: boolean): ItemState {
  if ((state.isContested === true) === (isContested && state.siblings.length > 0)) return state;
  const { isContested: wasContested, ...rest } = state;
  return wasContested ? rest : { ...rest, isContested: true };
}

/** Whether a write over this state must be reported whole. */
export function needsWholeReport({ isContested, siblings: [visible] }: ItemState): boolean {
  return isContested === true || visible?.patch?.merged !== undefined;
}

/** The assigned paths of an update that is reported whole. */
export const WHOLE_ITEM: readonly (readonly string[])[] = [[]];

export function isWholeItem(assigned: readonly (readonly string[])[]): boolean {
  return assigned[0]?.length === 0;
}
