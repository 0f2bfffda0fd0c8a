import { compareNumeric } from '../base/index.ts';
import type { Put } from './operation.ts';

type Ranked = Pick<Put, 'time' | 'dot'> & Partial<Pick<Put, 'priority'>>;

/**
 * Positive when `a` beats `b`, negative when `b` beats `a`; 0 only for the same write.
 * Any number at the conflict resolution path beats none; then the later hybrid time, the higher origin, the
 * higher n. The last two are unique together, so every region finds the same winner.
 */
export function compareWinners(a: Ranked, b: Ranked): number {
  if (a.priority !== b.priority) {
    if (a.priority === undefined) return -1;
    if (b.priority === undefined) return 1;
    return compareNumeric(a.priority, b.priority) > 0 ? 1 : -1;
  }
  return a.time - b.time || a.dot.origin - b.dot.origin || a.dot.n - b.dot.n;
}
