/**
 * An instruction that follows an array element may not find it in its turn. Values alone do not tell an
 * element that was changed in place from another one that has taken its index. The steps do: the second can
 * have happened only if an earlier step that this one had not seen may have moved or removed elements.
 */
import type { Dot, Origin } from '../../causality/index.ts';
import type { Instruction } from '../../resource/index.ts';
import { hasSeen, type Step } from './history.ts';

const follows = ({ followsElement }: Instruction): boolean => followsElement === true;
const mayMove = ({ effect, keepsElements }: Instruction): boolean =>
  effect !== 'add' && keepsElements !== true;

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
    for (const [field] of instructions.filter(mayMove).flatMap(({ paths }) => paths))
      movers.set(field, (movers.get(field) ?? new Map()).set(step.dot.origin, { dot: step.dot, at }));
  }
  return displacers;
}
