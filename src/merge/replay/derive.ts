/**
 * Computes an item's visible version from its history, by running its recent updates again.
 *
 * The *base* is the winning full write. The updates that it does not include, the *steps*, run on it in the
 * order of their *turns*: timestamps that are the same in every region. So concurrent updates end as if one
 * server had run them one after another. A step *loses* if the base has changed its paths, its item is gone,
 * or one of its operators fails.
 *
 * A *run* is repeats of one update that share a step. A *checkpoint* is a step that carries its resulting
 * body, so replay can start there. See history.ts.
 */
import { compareDots, type Dot, sameDot } from '../../causality/index.ts';
import type { Instruction, Interpreters } from '../../resource/index.ts';
import { marksOf, withdraw } from '../apply-write.ts';
import type { DiscardCause, OnDiscard } from '../discards.ts';
import { dotsOf, type ItemState, mergedBody, visiblePut } from '../item-state.ts';
import type { Incarnation } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { latestAcquisition } from '../unique-claims.ts';
import { BaseFilter } from './base-filter.ts';
import { displacersOf } from './displacement.ts';
import {
  compareSteps,
  isRevoked,
  type Stamped,
  type Step,
  type UpdateHistory,
  updatesIn,
} from './history.ts';
import { ReplayedItem } from './replayed-item.ts';

/** A step's instructions at one turn. A run of several updates has two such parts. */
interface Part extends Pick<Step, 'turn' | 'dot'> {
  readonly step: Step;
  readonly instructions: readonly Instruction[];
  /** See `Workspace.run`. */
  readonly isDisplaced?: boolean;
}

/** The state with its visible version. Reports each step that loses, once. */
export function derive(state: ItemState, interpreters: Interpreters, onDiscard?: OnDiscard): ItemState {
  const { history } = state;
  if (history?.isStale !== true) return state;
  const losers = new Map<Step, DiscardCause>();
  const visible = replay(history, history.steps, interpreters, losers);
  for (const [step, cause] of losers)
    if (!step.isReported) for (const dot of updatesIn(step)) onDiscard?.(cause, dot);
  const steps =
    losers.size === 0
      ? history.steps
      : history.steps.map((step) => (losers.has(step) ? { ...step, isReported: true } : step));
  return {
    siblings: visible ? [visible] : [],
    tombstones: [],
    history: { ...history, steps, isStale: false },
  };
}

/** The register without the writes that these expiries had seen. */
export function expired(register: ItemState, expiries: readonly Stamped[]): ItemState {
  return expiries.reduce(
    (state, { dot, context }) => ({ ...register, ...withdraw(state, (put) => context.covers(put.dot), dot) }),
    register,
  );
}

/** Computes the item after `steps`, a prefix of the history. Adds the steps that lose to `losers`. */
export function replay(
  history: UpdateHistory,
  steps: readonly Step[],
  interpreters: Interpreters,
  losers = new Map<Step, DiscardCause>(),
): StoredPut | undefined {
  const expiries = history.expiries.filter((expiry) => !isRevoked(expiry, history.steps));
  const base = visiblePut(expired(history.register, expiries));
  const overwrite = base && history.overwrites.find(({ dot }) => sameDot(dot, base.dot));
  const earlier = overwrite === undefined ? expiries : [...expiries, overwrite];
  const live = steps.filter((step) => !earlier.some(({ context }) => context.covers(step.dot)));
  const parts = partsOf(live, new BaseFilter(base, overwrite), losers);
  const last = parts.at(-1);
  if (last === undefined) return base;
  const result = run(base, parts, interpreters, losers);
  if (result === undefined) return undefined;
  const { dot, step } = last;
  const time = Math.max(last.turn, base?.time ?? 0);
  const { text, ttl } = result.item.finish();
  // Only the last dot goes into the etag, because regions have folded different numbers of earlier steps.
  const body = mergedBody(text, result.item.links, [dot], time);
  const merged = latestDots([...(base ? dotsOf(base) : []), ...live.map((one) => one.dot)]);
  const patch = { base: dot, context: undefined, merged };
  const put = { dot, time, incarnation: result.incarnation, priority: undefined, ttl, body, patch };
  const acquisition = latestAcquisition(base === undefined ? live : [base, ...live]);
  return Object.assign(put, marksOf({ isUnindexed: step.isUnindexed || undefined, acquisition }));
}

function partsOf(steps: readonly Step[], filter: BaseFilter, losers: Map<Step, DiscardCause>): Part[] {
  const parts: Part[] = [];
  const displacers = displacersOf(steps);
  for (const step of steps) {
    const { dot, turn, run } = step;
    const instructions = filter.instructionsOf(step);
    if (instructions.length < step.program.instructions.length) losers.set(step, 'fullWrite');
    const isDisplaced = displacers.has(step) || filter.isConcurrent(step);
    if (run === undefined || run.count === 1) parts.push({ step, dot, turn, instructions, isDisplaced });
    else {
      const additions = instructions.filter(({ effect }) => effect === 'add');
      const others = instructions.filter(({ effect }) => effect !== 'add');
      parts.push(
        { step, dot, turn, instructions: additions },
        { step, dot, turn: run.lastTurn, instructions: others },
      );
    }
  }
  return parts.length > steps.length ? parts.sort(compareSteps) : parts;
}

function run(
  base: StoredPut | undefined,
  parts: readonly Part[],
  interpreters: Interpreters,
  losers: Map<Step, DiscardCause>,
): { readonly item: ReplayedItem; readonly incarnation: Incarnation } | undefined {
  const startFrom = (body: Uint8Array, { incarnation }: Pick<Step, 'incarnation'>) => ({
    item: new ReplayedItem(body, interpreters),
    incarnation,
  });
  let result = base && startFrom(base.body, base);
  const start = parts.findLastIndex(({ step }) => step.checkpoint !== undefined);
  for (const { step, instructions, isDisplaced } of start < 0 ? parts : parts.slice(start)) {
    const { language } = step.program;
    const body = step.checkpoint ?? (result === undefined ? step.creation?.body : undefined);
    if (body !== undefined) result = startFrom(body, step);
    if (result === undefined) losers.set(step, 'delete');
    else if (
      !result.item.run({ language, instructions: body === undefined ? instructions : [] }, isDisplaced)
    )
      losers.set(step, 'operatorFailed');
  }
  return result;
}

function latestDots(dots: readonly Dot[]): Dot[] {
  const latest = new Map<number, Dot>();
  for (const dot of dots) if (dot.n > (latest.get(dot.origin)?.n ?? 0)) latest.set(dot.origin, dot);
  return [...latest.values()].sort(compareDots);
}
