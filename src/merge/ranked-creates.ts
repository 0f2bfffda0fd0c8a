/**
 * Under a conflict resolution path, a create begins a lineage as an upsert does (creation.ts), so that the
 * patches of a create that loses apply to the winner. The highest-ranked create is the initial value.
 *
 * Increments and appends of the other creates' patches always apply. Their other edits compete with the
 * winning create by rank, at the paths where it has a value.
 */
import { type Dot, sameDot, VersionVector } from '../causality/index.ts';
import { hashOfValue, INITIAL_VALUE, isAtOrAbove, valueAt } from '../resource/index.ts';
import { joinAppends } from './appends.ts';
import { initialValueOf, initialValuesOf, RANKED_BASE } from './creation.ts';
import type { PendingEdit, PlacedEdit } from './edit-kinds.ts';
import { compareWinners } from './ranking.ts';
import type { StoredPut } from './register.ts';

interface Rebased {
  /** The placed edits that apply to the winning create. */
  readonly kept: PlacedEdit[];
  readonly outranked: PlacedEdit[];
  /** The patches that lose a change. */
  readonly lost: Dot[];
}

/** What the winning create leaves of the placed edits of `base`. */
export function rebased(pending: readonly PendingEdit[], base: Dot): Rebased {
  const placed = pending.filter((one): one is PlacedEdit => one.kind === 'placed' && sameDot(one.base, base));
  const winner = sameDot(base, RANKED_BASE) ? initialValueOf(pending, base) : undefined;
  if (winner === undefined) return { kept: placed, outranked: [], lost: [] };
  const { kept, outranked, lost }: Rebased = { kept: [], outranked: [], lost: [] };
  for (const edit of placed) {
    const own = edit.part === winner.part ? undefined : valueAt(winner.value, edit.path);
    if (Array.isArray(own) && onlyAppends(edit, placed)) {
      const joined = joinAppends({ value: own, context: new VersionVector() }, [edit]);
      kept.push({ ...edit, value: joined.value, tail: joined.tail });
      for (const dot of joined.lost) lost.push(dot);
    } else if (own === undefined || compareWinners(edit, winner) > 0) kept.push(edit);
    else {
      outranked.push(edit);
      if (hashOfValue(own) !== hashOfValue(edit.value))
        for (const { dot } of edit.tail ?? [edit]) lost.push(dot);
      for (const { part, increments } of edit.counters) if (part === edit.part) lost.push(...increments);
    }
  }
  return { kept, outranked, lost };
}

/** Whether the edit's value is an array of its create, with appends. */
function onlyAppends({ tail, path, context }: PlacedEdit, placed: readonly PlacedEdit[]): boolean {
  const isAssigned = (one: PlacedEdit) =>
    one.path.length < path.length && isAtOrAbove(one.path, path) && context.covers(one.dot);
  return tail?.every(({ count }) => count > 0) === true && !placed.some(isAssigned);
}

export function losingCreates(pending: readonly PendingEdit[] = []): Dot[] {
  const winner = initialValueOf(pending, RANKED_BASE);
  return initialValuesOf(pending, RANKED_BASE).flatMap((one) => (one === winner ? [] : one.dot));
}

/** Only a create whose incarnation still has a sibling can win. One that has expired must not come back. */
export function withLiveCreates(
  pending: readonly PendingEdit[],
  siblings: readonly StoredPut[],
): readonly PendingEdit[] {
  let next = pending;
  for (const [at, one] of pending.entries()) {
    if (one.kind !== INITIAL_VALUE || !sameDot(one.base, RANKED_BASE)) continue;
    const isLive = siblings.some(({ incarnation }) => incarnation === one.part);
    if (isLive !== one.isLive) next = next.with(at, { ...one, isLive });
  }
  return next;
}
