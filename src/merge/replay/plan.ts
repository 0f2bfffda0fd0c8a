/**
 * What the origin of a write records in it, so that all regions can replay it alike (see history.ts). An item
 * keeps each recent update as a *replay step*.
 *
 * - An update gets a *replay turn*, its place in the order of replay, and hashes of the values that it found,
 * which
 *   later show whether a concurrent full write changed them. It also gets a *role*. Once an item has many
 *   steps, repeats of one update share a step, an *update run*. A *replay checkpoint* closes the runs, so
 *   that they can be dropped.
 * - A full write over an item with steps gets an `Overwrite`: the paths that it changed, and how much of each
 *   run it includes.
 *
 * These choices may depend on what this region knows to be *stable* (seen by every region), because all
 * regions read them from the write.
 */

import { type Dot, type HybridTime, sameDot } from '../../causality/index.ts';
import { type Instruction, isSamePath, type UpdateProgram } from '../../resource/index.ts';
import { type ItemState, visiblePut } from '../item-state.ts';
import type { IncludedUpdate, Overwrite, PathChange, Update, UpdateRole } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { HISTORY_MAX } from './compaction.ts';
import {
  bytesOfSteps,
  emptyHistory,
  firstDotOf,
  type IsStable,
  interferes,
  lastTurnOf,
  mayMoveElements,
  type Step,
  type UpdateHistory,
} from './history.ts';
import { type ComputedAhead, changedPathsOf, hashesAtPaths } from './value-changes.ts';

/**
 * Until a history reaches one of these sizes, every update is a step of its own and is ordered exactly by its
 * turn. Each flush of the item writes all steps, so large steps form runs sooner. Otherwise a lagging region
 * would make each write many times as costly, and so fall further behind.
 */
const RUNS_FROM = [
  { steps: 128, bytes: 0 },
  { steps: 4, bytes: 32 << 10 },
  { steps: 1, bytes: 1 << 20 },
];
const RUNS_MAX = 4096;
const COMPARED_INSTRUCTIONS_MAX = 512;
/** For the trails of one origin's runs. A compaction keeps runs, so trails alone must not fill a history. */
const TRAILS_MAX = { count: HISTORY_MAX.steps, bytes: HISTORY_MAX.bytes / 32 };

/** A write that its origin is about to log. */
export interface PlannedWrite {
  readonly dot: Dot;
  readonly time: HybridTime;
  readonly state: ItemState;
  /** The version that the writer saw; undefined if it creates the item. */
  readonly shown: StoredPut | undefined;
  readonly isStable: IsStable;
  /** See `Acquisition`. All updates of a run have the same. */
  readonly searchedKey?: string | undefined;
  readonly ahead?: ComputedAhead | undefined;
}

export function planUpdate(
  write: PlannedWrite,
  {
    program,
    assigned,
    role: given,
  }: Pick<Update, 'program' | 'assigned'> & { readonly role: UpdateRole | undefined },
): Update {
  const { time, state, shown } = write;
  const steps = state.history?.steps ?? [];
  const isLong = RUNS_FROM.some((from) => steps.length >= from.steps && bytesOfSteps(steps) >= from.bytes);
  const turn = Math.max(time, (state.history?.lastTurn ?? 0) + 1, (visiblePut(state)?.time ?? 0) + 1);
  const role = given ?? roleOf(write, program, isLong);
  const isContinuation = role.kind === 'run' && role.first !== write.dot.n;
  const foundHashes =
    shown === undefined || isContinuation ? [] : hashesAtPaths(shown.body, program, write.ahead);
  return { program, turn, foundHashes, assigned, role };
}

const PLAIN: UpdateRole = { kind: 'plain' };

function roleOf(
  { dot, state, shown, isStable, searchedKey }: PlannedWrite,
  program: UpdateProgram,
  isLong: boolean,
): UpdateRole {
  const runs = state.history?.steps.filter(({ run }) => run !== undefined) ?? [];
  if (runs.length === 0 && !isLong) return PLAIN;
  if (runs.some((step) => step.run?.closedBy === undefined && isStable(firstDotOf(step))))
    return { kind: 'checkpoint' };
  const own = runs.findLast(
    (step) =>
      step.dot.origin === dot.origin &&
      step.incarnation === shown?.incarnation &&
      step.acquisition?.race?.searchedKey === searchedKey &&
      canContinue(step, program),
  )?.run;
  const isInTrail = hasRoomInTrails(runs, dot);
  if (own !== undefined) return { kind: 'run', first: own.first, isInTrail };
  const canRun = isLong && runs.length < RUNS_MAX && isRepeatable(program);
  return canRun ? { kind: 'run', first: dot.n, isInTrail } : PLAIN;
}

/** Whether no instruction interferes with another or itself. A wide update needs a single effect. */
function isRepeatable({ instructions }: UpdateProgram): boolean {
  if (instructions.length > COMPARED_INSTRUCTIONS_MAX)
    return instructions.every(({ effect }) => effect !== 'other' && effect === instructions[0]?.effect);
  return instructions.every((a) => instructions.every((b) => !interferes(a, b)));
}

function hasRoomInTrails(runs: readonly Step[], { origin }: Dot): boolean {
  let count = 0;
  let bytes = 0;
  for (const { dot, run } of runs) {
    if (dot.origin !== origin || run?.trail === undefined) continue;
    count += run.trail.count;
    bytes += run.trail.text.length;
  }
  return count < TRAILS_MAX.count && bytes < TRAILS_MAX.bytes;
}

function canContinue({ run, program: own }: Step, program: UpdateProgram): boolean {
  const { language, instructions, version, isTransactional, isIdle } = program;
  if (own.version !== version || own.isTransactional !== isTransactional || own.isIdle !== isIdle)
    return false;
  if (run?.isBroken !== false || own.language !== language || own.instructions.length !== instructions.length)
    return false;
  return own.instructions.every((first, at) => {
    const next = instructions[at] as Instruction;
    const isSameKind = first.operator === next.operator && first.effect === next.effect;
    return (
      isSameKind &&
      isSamePath(first.target, next.target) &&
      (first.effect !== 'add' || first.operand === next.operand)
    );
  });
}

/** Undefined if the origin keeps no steps, as for nearly all full writes. */
export function planOverwrite(
  write: PlannedWrite,
  body: Uint8Array,
  isCompaction = false,
): Overwrite | undefined {
  const { dot, shown, state } = write;
  const history = state.history ?? (isCompaction ? emptyHistory(state) : undefined);
  if (history === undefined || (history.steps.length === 0 && !isCompaction)) return undefined;
  const runs = history.steps
    .filter(({ run }) => run !== undefined)
    .map((step) => ({
      first: firstDotOf(step),
      amounts: step.program.instructions.map(({ amount }) => amount ?? ''),
    }));
  const included = includedUpdates(history, write.isStable);
  if (shown === undefined) return { changes: undefined, runs, included, isCompaction };
  const own = isCompaction ? [] : changedPathsOf(shown.body, body, write.ahead);
  const byPath = new Map<string, PathChange>();
  for (const change of [
    ...inheritedChanges(history, write.isStable),
    ...own.map((path) => ({ path, by: dot })),
  ])
    byPath.set(JSON.stringify(change.path), change);
  return { changes: [...byPath.values()], runs, included, isCompaction };
}

/** The current base's changes for which a concurrent update may still arrive. */
function inheritedChanges({ register, overwrites }: UpdateHistory, isStable: IsStable): PathChange[] {
  const [base] = register.siblings;
  const changes = base && overwrites.find(({ dot }) => sameDot(dot, base.dot))?.changes;
  return changes?.filter(({ by }) => !isStable(by)) ?? [];
}

function includedUpdates(
  { register, steps, overwrites }: UpdateHistory,
  isStable: IsStable,
): IncludedUpdate[] {
  const latest = new Map<string, IncludedUpdate>();
  const note = (update: IncludedUpdate): void => {
    const name = JSON.stringify([update.by.origin, update.kind, update.path]);
    if (!isStable(update.by) && update.by.n > (latest.get(name)?.by.n ?? 0)) latest.set(name, update);
  };
  for (const { included = [] } of overwrites) included.forEach(note);
  for (const { dot, time } of register.siblings)
    if (!overwrites.some((one) => one.isCompaction && sameDot(one.dot, dot)))
      note({ path: [], by: dot, turn: time, kind: 'other' });
  for (const step of steps) {
    if (overwrites.some(({ included, context }) => included && context.covers(step.dot))) continue;
    for (const one of step.program.instructions) {
      const kind = one.effect === 'assign' ? 'assignment' : mayMoveElements(one) ? 'move' : 'other';
      for (const path of one.paths)
        if (path.length > 0) note({ path, by: step.dot, turn: lastTurnOf(step), kind });
    }
  }
  return [...latest.values()];
}
