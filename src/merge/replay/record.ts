/**
 * Adds one operation to an item's history (see history.ts), without running any update.
 *
 * An update by operators becomes a *replay step*, inserted in the order of replay, or is added to an *update
 * run*: a step that stands for repeats of one update. Full writes and deletes go to the *register*, which
 * picks the version on which the steps are replayed, and they drop the steps that they make obsolete. If the
 * operation was concurrent with something in the history, the state is left *stale*, and `derive` must replay
 * it before it is read.
 */
import { assert } from '../../base/index.ts';
import { type Dot, sameDot } from '../../causality/index.ts';
import { addAmounts } from '../../resource/index.ts';
import { stored } from '../apply-write.ts';
import { applyOperation } from '../conflict.ts';
import { dotsOf, etagOf, type ItemState, isDeleted, visiblePut } from '../item-state.ts';
import type { Delete, Expiry, ItemOperation, Put, Update, UpdateRole } from '../operation.ts';
import {
  compareSteps,
  emptyHistory,
  firstDotOf,
  hasSeen,
  interferes,
  type Run,
  type Stamped,
  type Step,
  type UpdateHistory,
} from './history.ts';
import { amountsOf, extended } from './run-trail.ts';

type UpdatePut = Put & { readonly update: Update };

/** Whether the operation gives an item a history if it has none. */
export function needsHistory(operation: ItemOperation): boolean {
  if (operation.kind === 'expire') return operation.isRevocable === true;
  return operation.kind === 'put' && (operation.update ?? operation.overwrite) !== undefined;
}

export function record(state: ItemState, operation: ItemOperation, followsCancelled: boolean): ItemState {
  const history = state.history ?? emptyHistory(state);
  if (operation.kind === 'settle' || operation.kind === 'refer') {
    const register = applyOperation(history.register, operation);
    const [before, after] = [visiblePut(history.register), visiblePut(register)];
    const next = { ...history, register, isAtRest: false };
    return (before && etagOf(before)) === (after && etagOf(after))
      ? { ...state, history: next }
      : stale(next);
  }
  if (operation.kind !== 'put' || operation.update === undefined) return stale(withWrite(history, operation));
  const put = operation as UpdatePut;
  const { role } = put.update;
  const rest = role.kind === 'cancellation' ? withoutStep(history, put, role.target) : history;
  if (isDeleted(put, history.register)) return rest === history ? state : stale(rest);
  // The put's body includes the cancelled write, and replay does not.
  if (followsCancelled) return stale(withUpdate(rest, standingAlone(put), true));
  const next = withUpdate(rest, put, false);
  // If the origin had seen everything that this region has, the put's body is already the result of replay.
  return hasSeenAll(put, rest, rest.steps)
    ? { siblings: [stored(put)], tombstones: [], history: next }
    : stale(next);
}

/** If the cancelled write had created the item, this update keeps it, as an upsert would. */
function standingAlone(put: UpdatePut): UpdatePut {
  if (put.update.role.kind !== 'plain') return put;
  return { ...put, update: { ...put.update, role: { kind: 'creation', uniqueKey: undefined } } };
}

function stale(history: UpdateHistory): ItemState {
  return { siblings: [], tombstones: [], history: { ...history, isStale: true, isAtRest: false } };
}

/** Whether a conditional write meets any concurrent write of the item, or a delete meets another. */
export function isRace(write: ItemOperation, state: ItemState): boolean {
  if (!write.isConditional && write.kind !== 'delete') return false;
  const history = state.history ?? emptyHistory(state);
  if (write.isConditional) return !hasSeenAll(write, history, history.steps);
  return history.register.tombstones.some(({ deletes }) => deletes.some((dot) => !hasSeen(write, dot)));
}

/** Whether `write` has seen these steps, and every other write of which the history has a trace. */
function hasSeenAll(write: Stamped, { register, expiries }: UpdateHistory, steps: readonly Step[]): boolean {
  const isSeen = (dot: Dot) => hasSeen(write, dot);
  const { siblings, tombstones, wholes = [], withdrawn = [] } = register;
  return (
    steps.findLast(({ dot }) => !write.context.covers(dot)) === undefined &&
    siblings.every((put) => dotsOf(put).every(isSeen)) &&
    tombstones.every(({ deletes }) => deletes.every(isSeen)) &&
    wholes.every(isSeen) &&
    withdrawn.every(({ put }) => isSeen(put.dot)) &&
    expiries.every(({ dot }) => isSeen(dot))
  );
}

function withWrite(history: UpdateHistory, write: Put | Delete | Expiry): UpdateHistory {
  const { dot, context } = write;
  const steps = history.steps
    .filter((step) => !isEndedBy(write, step))
    .map((step) => closed(overtaken(step, write), write));
  if (write.kind === 'expire' && write.isRevocable)
    return { ...history, steps, expiries: [...history.expiries, { dot, context }] };
  const register = applyOperation(history.register, write);
  const own = write.kind === 'put' && write.overwrite ? [{ ...write.overwrite, dot, context }] : [];
  const overwrites = [...history.overwrites, ...own].filter((mark) =>
    register.siblings.some((put) => sameDot(put.dot, mark.dot)),
  );
  return { ...history, register, steps, overwrites };
}

/**
 * A full write keeps the steps that it has seen, because a concurrent full write may beat it. If it has no
 * `overwrite`, its origin had folded them, so every such rival has seen them too.
 */
function isEndedBy(write: Put | Delete | Expiry, step: Step): boolean {
  const isSeen = write.context.covers(step.dot);
  if (write.kind === 'delete') return isSeen || write.incarnations.includes(step.incarnation);
  if (write.kind === 'expire') return isSeen && write.isRevocable !== true;
  return (
    isSeen && (write.overwrite === undefined || (write.overwrite.isCompaction && step.run === undefined))
  );
}

/** The step after `write` is ordered before it. A checkpoint that had not seen the write loses its body. */
function overtaken(step: Step, write: Stamped): Step {
  return step.checkpoint === undefined || write.context.covers(step.dot)
    ? step
    : { ...step, checkpoint: undefined };
}

/** After this write the run must not go on. It is closed if the write had seen its beginning. */
function closed(step: Step, { dot, context }: Stamped): Step {
  const { run } = step;
  if (run === undefined || run.closedBy !== undefined) return step;
  const closedBy = context.covers(firstDotOf(step)) ? dot : undefined;
  return { ...step, run: { ...run, isBroken: true, closedBy } };
}

function withoutStep(history: UpdateHistory, put: UpdatePut, target: number): UpdateHistory {
  const steps = history.steps
    .filter(({ dot }) => dot.origin !== put.dot.origin || dot.n !== target)
    .map((step) =>
      step.checkpoint !== undefined && step.context.get(put.dot.origin) >= target
        ? overtaken(step, put)
        : step,
    );
  return { ...history, steps };
}

function withUpdate(history: UpdateHistory, put: UpdatePut, followsCancelled: boolean): UpdateHistory {
  const { role, turn } = put.update;
  const steps = history.steps.slice();
  let step: Step;
  const isRepeat = role.kind === 'run' && role.first !== put.dot.n;
  const runAt = isRepeat
    ? steps.findLastIndex(({ dot, run }) => dot.origin === put.dot.origin && run?.first === role.first)
    : -1;
  // The beginning of the run may have been cancelled.
  if (isRepeat && (runAt >= 0 || !followsCancelled)) {
    step = continued(steps[runAt], put, role.isInTrail);
    steps[runAt] = step;
  } else {
    step = stepOf(put, history);
    steps.splice(steps.findLastIndex((other) => compareSteps(other, step) < 0) + 1, 0, step);
  }
  for (let at = 0; at < steps.length; at++) {
    const other = steps[at] as Step;
    if (other.run !== undefined)
      steps[at] = role.kind === 'checkpoint' ? closed(other, put) : brokenBy(other, step);
    else if (other.checkpoint !== undefined && compareSteps(step, other) < 0)
      steps[at] = overtaken(other, put);
  }
  return { ...history, steps, lastTurn: Math.max(history.lastTurn, turn), isStale: false, isAtRest: false };
}

function stepOf(put: UpdatePut, history: UpdateHistory): Step {
  const { dot, context, incarnation, body } = put;
  const { program, turn, foundHashes, role } = put.update;
  const isBefore = (other: Step) => other.isCancellation || compareSteps(other, { turn, dot }) < 0;
  const isCheckpoint = role.kind === 'checkpoint' && hasSeenAll(put, history, history.steps.filter(isBefore));
  return {
    dot,
    context,
    turn,
    incarnation,
    program,
    foundHashes,
    isUnindexed: put.isUnindexed === true,
    acquisition: put.acquisition,
    // Copies, because a body is a view of a whole batch of the log.
    creation: role.kind === 'creation' ? { body: Buffer.from(body), uniqueKey: role.uniqueKey } : undefined,
    checkpoint: isCheckpoint ? Buffer.from(body) : undefined,
    run: role.kind === 'run' ? runOf(put, role) : undefined,
    isCancellation: role.kind === 'cancellation',
    reported: undefined,
    pins: undefined,
  };
}

function runOf(
  { dot, update: { program, turn } }: UpdatePut,
  { first, isInTrail }: Extract<UpdateRole, { kind: 'run' }>,
): Run {
  let trail = program.version && { count: 0, text: '' };
  if (trail && isInTrail && first === dot.n)
    trail = extended(trail, { n: 0, turn: 0, amounts: amountsOf(program.instructions) });
  return { first, count: 1, lastTurn: turn, trail, isBroken: false, closedBy: undefined };
}

/** The run with one more repeat: amounts add up, and other instructions take the latest operands. */
function continued(step: Step | undefined, put: UpdatePut, isInTrail: boolean): Step {
  assert(step?.run !== undefined, 'a run is kept until no update can continue it');
  const { program, turn } = put.update;
  const instructions = program.instructions.map((instruction, at) => {
    const before = step.program.instructions[at];
    return before?.amount === undefined
      ? instruction
      : { ...before, paths: instruction.paths, amount: addAmounts(before.amount, instruction.amount ?? '0') };
  });
  const { run } = step;
  const entry = {
    n: put.dot.n - step.dot.n,
    turn: turn - run.lastTurn,
    amounts: amountsOf(program.instructions),
  };
  const trail = isInTrail && run.trail?.count === run.count ? extended(run.trail, entry) : run.trail;
  return {
    ...step,
    dot: put.dot,
    program: { ...program, instructions },
    isUnindexed: put.isUnindexed === true,
    acquisition: put.acquisition,
    run: { ...run, count: run.count + 1, lastTurn: turn, trail },
  };
}

/** Marks the run as broken if the new step does not commute with it. */
function brokenBy(step: Step, { program }: Step): Step {
  const { run } = step;
  if (run === undefined || run.isBroken) return step;
  const isBroken = step.program.instructions.some((own) =>
    program.instructions.some((other) => interferes(own, other)),
  );
  return isBroken ? { ...step, run: { ...run, isBroken } } : step;
}
