/** Finds the changes that are lost when concurrent patches merge by path. pending-edit.ts has the rules. */
import { type Dot, sameDot } from '../causality/index.ts';
import { canSetAt, hashOfValue, isAtOrAbove, valueAt } from '../resource/index.ts';
import { beatenWrites } from './appends.ts';
import { RANKED_BASE } from './creation.ts';
import type { PendingEdit, PlacedEdit } from './edit-kinds.ts';
import { headsOf, type ItemState } from './item-state.ts';
import { joinParts } from './lineage-parts.ts';
import type { PatchPut } from './operation.ts';
import { PathTree } from './path-tree.ts';
import { isSeenBy, survivorsOf } from './pending-edit.ts';
import { rebased } from './ranked-creates.ts';
import { compareWinners } from './ranking.ts';

const nameOf = ({ origin, n }: Dot): string => `${origin} ${n}`;

/** The writes that lose a change by the arrival of `put`, which turned `before` into `after`. */
export function lostEdits(before: ItemState, put: PatchPut, after: ItemState): Dot[] {
  const { base, edits } = put.patch;
  if (headsOf(after, base).length < 2) return [];
  const editsIn = ({ pending = [] }: ItemState) =>
    sameDot(base, RANKED_BASE)
      ? joinParts(pending, base)
      : pending.filter((edit) => sameDot(edit.base, base));
  const [old, now] = [editsIn(before), editsIn(after)];
  const winners = new PathTree(survivorsOf(now, compareWinners));
  const lost = losersAmong(now, winners).concat(rebased(after.pending ?? [], base).lost);
  for (const { kind, path } of edits) {
    const winner = winners.atOrAbove(path).at(-1);
    if (winner === undefined) continue;
    // An increment applies only to the value that it saw.
    if (kind === 'increment' && !isSeenBy(winner.dot, put)) lost.push(put.dot);
    if (kind !== 'set' && kind !== 'remove') continue;
    for (const counter of old.flatMap((one) => countersEndedBy(put, one)))
      if (isAtOrAbove(path, counter.path))
        lost.push(...counter.increments.filter((dot) => !isSeenBy(dot, put)));
  }
  const known = new Set(losersAmong(old, new PathTree(survivorsOf(old, compareWinners))).map(nameOf));
  for (const dot of rebased(before.pending ?? [], base).lost) known.add(nameOf(dot));
  return lost.filter((dot) => known.size < known.add(nameOf(dot)).size);
}

function countersEndedBy(put: PatchPut, edit: PendingEdit): PlacedEdit['counters'] {
  if (edit.kind === 'count') return [edit];
  return edit.kind === 'placed' && isSeenBy(edit.dot, put) ? edit.counters : [];
}

function losersAmong(pending: readonly PendingEdit[], winners: PathTree<PlacedEdit>): Dot[] {
  return pending.flatMap((edit) => {
    if (edit.kind !== 'placed') return [];
    const around = winners.atOrAbove(edit.path);
    const rival = around.findLast((one) => !isSeenBy(one.dot, edit));
    if (rival === undefined) return [];
    const [outer, rest] = [{ value: rival.value ?? null }, edit.path.slice(rival.path.length)];
    // An edit that wins its path still needs its parent.
    if (
      around.includes(edit) &&
      (edit.value === undefined || canSetAt(outer, ['value', ...rest], edit.makesParents))
    )
      return [];
    const shown = rival.value === undefined ? undefined : valueAt(rival.value, rest);
    const isSame = edit.tail === undefined && hashOfValue(shown) === hashOfValue(edit.value);
    return [
      ...(isSame ? [] : beatenWrites(edit, rival)),
      ...edit.counters.flatMap(({ increments }) => increments),
    ];
  });
}
