/**
 * Garbage collection of a history. It changes no visible version, now or after any future operation.
 *
 * An item's history is a *merge base* (its winning full write, kept in a *register* with any rivals) and
 * *replay steps*: the updates that are replayed on the base in the order of their *replay turns*. Once a step
 * is *stable*, every write that can still arrive has seen it, so nothing can be ordered before it. To *fold*
 * is to replace the base by the result of the oldest such steps, and drop them. An *update run*, which is
 * repeats of one update in one step, must also have been closed by a stable write. See history.ts.
 */

import { assert, LARGE_TEXT_BYTES } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import type { Interpreters } from '../../resource/index.ts';
import { collect } from '../collection.ts';
import { dotsOf, EMPTY_ITEM, type ItemState } from '../item-state.ts';
import type { StoredPut } from '../register.ts';
import { expired, Findings, replay } from './derive.ts';
import { displacersOf } from './displacement.ts';
import {
  bytesOfSteps,
  hasAddresses,
  type IsStable,
  isRevoked,
  lastTurnOf,
  type Step,
  type UpdateHistory,
} from './history.ts';

export interface FoldOptions {
  readonly isStable: IsStable;
  readonly interpreters: Interpreters;
  /** See `collect`. */
  readonly mayGiveWay: boolean;
}

/** Folds stable steps into the base. Returns the same object if nothing can be dropped. */
export function fold(state: ItemState, history: UpdateHistory, options: FoldOptions): ItemState {
  const { isStable, mayGiveWay } = options;
  // The register must keep its losers while an expiry may still remove their winner.
  if (!history.expiries.every(({ dot }) => isStable(dot))) return state;
  let next = history.expiries.length === 0 ? history : withoutExpiries(history);
  const register = collect(next.register, isStable, mayGiveWay) ?? EMPTY_ITEM;
  if (register !== next.register) next = withRegister(next, register);
  if (register.tombstones.length === 0)
    next = folded(withoutOverwritten(next, isStable), state.siblings[0], options);
  const { steps, overwrites, lastTurn } = next;
  const isOver = steps.length === 0 && overwrites.every(({ dot }) => isStable(dot));
  // A region without a history takes the next turn from the time of the visible version.
  if (isOver && lastTurn <= (state.siblings[0]?.time ?? lastTurn)) return next.register;
  const isAtRest =
    isOver || (isQuiet(next.register, isStable) && steps.every((step) => waitsForWrite(step, isStable)));
  return next === history && isAtRest === history.isAtRest
    ? state
    : { ...state, history: { ...next, isAtRest } };
}

function withRegister(history: UpdateHistory, register: ItemState): UpdateHistory {
  const overwrites = history.overwrites.filter(({ dot }) =>
    register.siblings.some((put) => put.dot.origin === dot.origin && put.dot.n === dot.n),
  );
  return { ...history, register, overwrites };
}

/** The history with its expiries applied, or dropped if an update has revoked them. */
export function withoutExpiries(history: UpdateHistory): UpdateHistory {
  const expiries = history.expiries.filter((expiry) => !isRevoked(expiry, history.steps));
  const steps = history.steps.filter((step) => !expiries.some(({ context }) => context.covers(step.dot)));
  return withRegister({ ...history, steps, expiries: [] }, expired(history.register, expiries));
}

/** Whether the step is stable, and can get no more updates. */
function isFinal({ dot, run }: Step, isStable: IsStable): boolean {
  return isStable(dot) && (run === undefined || (run.closedBy !== undefined && isStable(run.closedBy)));
}

/** Whether only a further write, and no further stability, can change what is kept of the step. */
function waitsForWrite({ dot, run }: Step, isStable: IsStable): boolean {
  return isStable(dot) && (run?.closedBy === undefined || isStable(run.closedBy));
}

/** Drops the final steps that every possible base has seen. Under steady full writes, no base gets stable. */
function withoutOverwritten(history: UpdateHistory, isStable: IsStable): UpdateHistory {
  const { register, overwrites } = history;
  if (overwrites.length === 0 || overwrites.length < register.siblings.length) return history;
  const steps = history.steps.filter(
    (step) => !isFinal(step, isStable) || !overwrites.every(({ context }) => context.covers(step.dot)),
  );
  return steps.length === history.steps.length ? history : { ...history, steps };
}

/** Whether every later write has seen the base, and the base has no rival. */
function isQuiet({ siblings, tombstones, withdrawn }: ItemState, isStable: IsStable): boolean {
  const isAlone = siblings.length <= 1 && tombstones.length === 0 && withdrawn === undefined;
  return isAlone && siblings.every((put) => dotsOf(put).every(isStable));
}

function folded(history: UpdateHistory, visible: StoredPut | undefined, options: FoldOptions): UpdateHistory {
  const { register, steps } = history;
  if (!isQuiet(register, options.isStable)) return history;
  const isAllFinal = steps.every((step) => isFinal(step, options.isStable));
  if (!isAllFinal && waitsForAll(steps, visible)) return history;
  const ends = isAllFinal ? [steps.length] : finalPrefixes(steps, options.isStable);
  const count = isAllFinal ? steps.length : foldableCount(history, ends);
  if (count === 0) return history;
  const last = steps[count - 1];
  assert(last !== undefined && isFinal(last, options.isStable), 'only final steps are folded');
  const base =
    count === steps.length ? visible : replay(history, steps.slice(0, count), options.interpreters);
  const { conflicts, buried, settled, referred } = register;
  const book = {
    ...(conflicts && { conflicts }),
    ...(buried && { buried }),
    ...(settled && { settled }),
    ...(referred && { referred }),
  };
  const next = { siblings: base === undefined ? [] : [base], tombstones: [], ...book };
  const rest = pinned(history, count, ends.at(-1) as number, options.interpreters);
  return { ...history, register: next, steps: rest, overwrites: [] };
}

const WAITING_STEPS_MAX = 100;

/** Folding only some steps takes a replay, so a large item waits for all. */
function waitsForAll(steps: readonly Step[], visible: StoredPut | undefined): boolean {
  const bytes = visible?.body.length ?? 0;
  return bytes >= LARGE_TEXT_BYTES && steps.length < WAITING_STEPS_MAX && bytesOfSteps(steps) < bytes;
}

/** The steps from `count` on. Those before `end` are final, and get the pins for their addresses. */
function pinned(history: UpdateHistory, count: number, end: number, interpreters: Interpreters): Step[] {
  const { steps } = history;
  if (!steps.slice(count, end).some(needsTracking)) return steps.slice(count);
  const findings = new Findings();
  replay(history, steps.slice(0, end), interpreters, findings);
  return steps.slice(count).map((step) => {
    const pins = findings.pins?.get(step);
    return pins === undefined ? step : { ...step, pins };
  });
}

function needsTracking(step: Step): boolean {
  return step.pins === undefined && hasAddresses(step);
}

/**
 * The longest of the prefixes `ends` that can be folded. It includes all steps that are concurrent with the
 * base, which share BaseFilter's verdicts. Every step with addresses that cannot be pinned yet has seen it.
 */
function foldableCount({ register, steps }: UpdateHistory, ends: readonly number[]): number {
  const [base] = register.siblings;
  if (ends.length === 0) return 0;
  // An origin's first such step has seen the least.
  const open = steps.slice(ends.at(-1)).filter(needsTracking).reverse();
  const contexts = [...new Map(open.map(({ dot, context }) => [dot.origin, context])).values()];
  const isSeen = (dot: Dot) => contexts.every((context) => context.covers(dot));
  if (base !== undefined && !dotsOf(base).every(isSeen)) return 0;
  const unseen = steps.findIndex(({ dot }) => !isSeen(dot));
  const count = ends.findLast((end) => unseen < 0 || end <= unseen) ?? 0;
  if (base === undefined || base.patch !== undefined) return count;
  return steps.findLastIndex(({ context }) => !context.covers(base.dot)) < count ? count : 0;
}

/**
 * The lengths of the prefixes whose steps are final, with no later step within one of their runs. Each
 * leaves every later step the one that displaces it.
 */
function finalPrefixes(steps: readonly Step[], isStable: IsStable): number[] {
  const ends: number[] = [];
  let lastTurn = 0;
  const displacers = displacersOf(steps);
  // The index of the last step that each step displaces.
  const displaced = new Map(
    steps.flatMap((step, at) => (displacers.has(step) ? [[displacers.get(step), at]] : [])),
  );
  let heldUntil = 0;
  for (const [at, step] of steps.entries()) {
    if (!isFinal(step, isStable)) break;
    heldUntil = Math.max(heldUntil, displaced.get(at) ?? 0);
    lastTurn = Math.max(lastTurn, lastTurnOf(step));
    if (at >= heldUntil && lastTurn < (steps[at + 1]?.turn ?? Number.POSITIVE_INFINITY)) ends.push(at + 1);
  }
  return ends;
}
