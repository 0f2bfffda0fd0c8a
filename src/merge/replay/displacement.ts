/**
 * Only steps of cluster version 2 need this file. Later ones have addresses (see elements/tracker.ts).
 *
 * An update may address an array element that its origin found by a filter, as MongoDB's `$` does. When
 * regions replay the update (a *replay step*) after concurrent ones, no element may match any more. Either
 * the element was changed in place, and the update should use its old index; or another has taken that index,
 * and the update must not touch it. Values alone do not tell these apart. The steps do: the second can have
 * happened only if an earlier step that this one had not seen may have moved or removed elements. This step
 * is then *displaced*.
 */
import type { Dot, Origin } from '../../causality/index.ts';
import type { Instruction } from '../../resource/index.ts';
import { hasSeen, mayMoveElements, type Step } from './history.ts';

const follows = ({ followsElement }: Instruction): boolean => followsElement === true;

/** For each step that is displaced in this way, the index of the last step that displaces it. */
export function displacersOf(steps: readonly Step[]): Map<Step, number> {
  const displacers = new Map<Step, number>();
  if (!steps.some(({ program }) => program.instructions.some(follows))) return displacers;
  /** By top-level field: each origin's last step that may have moved elements there. */
  const movers = new Map<string | undefined, Map<Origin, { readonly dot: Dot; readonly at: number }>>();
  for (const [at, step] of steps.entries()) {
    const { instructions } = step.program;
    for (const [field] of instructions.filter(follows).flatMap(({ paths }) => paths))
      for (const mover of movers.get(field)?.values() ?? [])
        if (!hasSeen(step, mover.dot)) displacers.set(step, Math.max(mover.at, displacers.get(step) ?? 0));
    for (const [field] of instructions.filter(mayMoveElements).flatMap(({ paths }) => paths))
      movers.set(field, (movers.get(field) ?? new Map()).set(step.dot.origin, { dot: step.dot, at }));
  }
  return displacers;
}
