/**
 * Edited copies of histories, from which ../revision.ts computes an item. They are stale, and never stored.
 * See history.ts for the terms.
 */
import { assert } from '../../base/index.ts';
import { type Dot, type HybridTime, sameDot, VersionVector } from '../../causality/index.ts';
import { negateAmount, type UpdateProgram } from '../../resource/index.ts';
import type { OnDiscard } from '../discards.ts';
import type { ItemState } from '../item-state.ts';
import { compareWinners } from '../ranking.ts';
import { withoutExpiries } from './fold.ts';
import { compareSteps, emptyHistory, firstDotOf, type Step, type UpdateHistory } from './history.ts';

/** One state with the writes of all these items, as if they had had one id. */
export function joinHistories(states: readonly ItemState[], onDiscard: OnDiscard): ItemState {
  const histories = states.map((state) =>
    withoutCompacted(withoutExpiries(state.history ?? emptyHistory(state))),
  );
  const [best, ...rivals] = histories
    .flatMap((history) => history.register.siblings.slice(0, 1).map((base) => ({ history, base })))
    .sort((a, b) => compareWinners(b.base, a.base));
  for (const { base } of rivals) onDiscard('fullWrite', base.dot);
  const chosen = best?.history ?? histories[0];
  assert(chosen !== undefined, 'there is an item to join');
  return withSteps(
    chosen,
    histories.flatMap(({ steps }) => steps),
  );
}

/** A compaction's context also covers steps of other items, which its body does not include. */
function withoutCompacted(history: UpdateHistory): UpdateHistory {
  const overwrite = overwriteOfBase(history);
  if (overwrite?.isCompaction !== true) return history;
  const steps = history.steps.filter(({ dot }) => !overwrite.context.covers(dot));
  return { ...history, steps, overwrites: [{ ...overwrite, context: new VersionVector() }] };
}

function overwriteOfBase({
  register,
  overwrites,
}: UpdateHistory): UpdateHistory['overwrites'][number] | undefined {
  const [base] = register.siblings;
  return base && overwrites.find(({ dot }) => sameDot(dot, base.dot));
}

/** Checkpoints go, because their bodies result from other steps. */
function withSteps(history: UpdateHistory, given: readonly Step[]): ItemState {
  const steps = given.map((step) => ({ ...step, checkpoint: undefined })).sort(compareSteps);
  return { siblings: [], tombstones: [], history: { ...history, steps, isStale: true } };
}

/** Where the effect of an update is: in a step that replay runs, in the base, or nowhere. */
export function placeOf({ history }: ItemState, dot: Dot): 'step' | 'fullWrite' | 'compaction' | undefined {
  const overwrite = history && overwriteOfBase(history);
  if (overwrite?.context.covers(dot)) return overwrite.isCompaction ? 'compaction' : 'fullWrite';
  return history?.steps.some((step) => spans(step, dot)) ? 'step' : undefined;
}

/** Whether the update shares its step, so that only its program tells how to take it back. */
export function isInRun({ history }: ItemState, dot: Dot): boolean {
  return history?.steps.some((step) => (step.run?.count ?? 1) === 1 && sameDot(step.dot, dot)) === false;
}

function spans(step: Step, { origin, n }: Dot): boolean {
  return step.dot.origin === origin && firstDotOf(step).n <= n && n <= step.dot.n;
}

/** The state without one update. If a run includes it, a further step subtracts its amounts. */
export function withoutUpdate(
  { history }: ItemState,
  { dot, time }: { readonly dot: Dot; readonly time: HybridTime },
  program: UpdateProgram | undefined,
): ItemState {
  const holder = history?.steps.findLast((step) => spans(step, dot));
  assert(history !== undefined && holder !== undefined, 'the update is a step');
  const others = history.steps.filter((step) => (step.run?.count ?? 1) > 1 || !sameDot(step.dot, dot));
  if (others.length < history.steps.length || program === undefined) return withSteps(history, others);
  const instructions = program.instructions.flatMap((one) =>
    one.amount === undefined ? [] : { ...one, amount: negateAmount(one.amount) },
  );
  const turn = Math.max(time, holder.turn);
  return withSteps(history, [
    ...others,
    { ...holder, dot, turn, run: undefined, program: { ...program, instructions } },
  ]);
}
