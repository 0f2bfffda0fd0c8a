/**
 * Finds the acknowledged writes that lose when an operation arrives, so that a region can count them.
 *
 * A write loses when a concurrent delete ends its item, or when a concurrent version with other content wins.
 * The counts are only metrics, and change no item. Rows that merge by cell (`CELLS_PRIORITY`) are not
 * counted.
 */
import { type Dot, sameDot } from '../causality/index.ts';
import { CELLS_PRIORITY, hasInitialValue } from '../resource/index.ts';
import { type ItemState, isDeleted, isRival, parseItem, registerOf } from './item-state.ts';
import { lostEdits } from './lost-edits.ts';
import type { ItemOperation, PatchPut } from './operation.ts';
import { losingCreates } from './ranked-creates.ts';
import type { StoredPut } from './register.ts';
import { wasCompaction } from './replay/compaction.ts';
import { updatesIn } from './replay/run-trail.ts';
import { changedPaths } from './replay/value-changes.ts';

export const DISCARD_CAUSES = [
  'fullWrite',
  'delete',
  'operatorFailed',
  'uniqueKey',
  'failover',
  'path',
  'retry',
] as const;

/** What an acknowledged write has lost against. */
export type DiscardCause = (typeof DISCARD_CAUSES)[number];

/** Called once for each write that loses all or some of its changes to an item. */
export type OnDiscard = (cause: DiscardCause, dot: Dot) => void;

/**
 * Reports the losers of deletes and of competing versions. `derive` reports the steps that lose in replay.
 */
export function reportDiscards(
  before: ItemState,
  operation: ItemOperation,
  after: ItemState,
  onDiscard: OnDiscard,
): void {
  const { siblings } = registerOf(before);
  if (operation.kind === 'delete') {
    const { context, incarnations } = operation;
    const puts = siblings.filter(({ priority }) => priority !== CELLS_PRIORITY);
    const ended = [...puts, ...(before.history?.steps ?? [])].filter(
      ({ dot, incarnation }) => !context.covers(dot) && incarnations.includes(incarnation),
    );
    for (const one of ended)
      for (const dot of 'program' in one ? updatesIn(one) : [one.dot])
        if (!context.covers(dot)) onDiscard('delete', dot);
  }
  if (operation.kind !== 'put' || operation.priority === CELLS_PRIORITY) return;
  const register = registerOf(after);
  const [winner, second] = register.siblings;
  if (isDeleted(operation, register)) onDiscard('delete', operation.dot);
  else if (operation.patch !== undefined)
    reportMerge(registerOf(before), operation as PatchPut, register, onDiscard);
  if (operation.update !== undefined || winner === undefined || second === undefined) return;
  const loserDot = sameDot(winner.dot, operation.dot) ? siblings[0]?.dot : operation.dot;
  const loser = loserDot && register.siblings.find(({ dot }) => sameDot(dot, loserDot));
  // No write is lost against a compaction: a region rewrites whatever the competition would discard.
  if (loser === undefined || wasCompaction(after, winner) || wasCompaction(after, loser)) return;
  // Of two equal creates, one server would have refused the second, and its writer would have acted on that.
  const isRepeat = () => winner.incarnation === loser.incarnation && hasSameContent(winner, loser);
  if (isRival(winner, loser) && !isRepeat()) onDiscard('fullWrite', loser.dot);
}

function reportMerge(before: ItemState, put: PatchPut, after: ItemState, onDiscard: OnDiscard): void {
  for (const dot of lostEdits(before, put, after)) onDiscard('path', dot);
  if (!hasInitialValue(put.patch.edits)) return;
  const known = losingCreates(before.pending);
  for (const dot of losingCreates(after.pending))
    if (!known.some((one) => sameDot(one, dot))) onDiscard('fullWrite', dot);
}

function hasSameContent(a: StoredPut, b: StoredPut): boolean {
  return a.body.length === b.body.length && changedPaths(parseItem(a.body), parseItem(b.body)).length === 0;
}
