/**
 * An *update run* is repeats of one update that share a step, with their amounts summed (see history.ts). Its
 * *write trail* keeps the write number, the turn and the amounts of each, in about ten bytes, so that replay
 * can order them against a concurrent reset. A trail is bounded, and the updates beyond it are the run's
 * *unlisted tail*.
 *
 * The trail is text, because appending to a string copies nothing and leaves the earlier state as it was.
 */
import type { Dot, HybridTime } from '../../causality/index.ts';
import type { Instruction } from '../../resource/index.ts';
import type { Step, Trail } from './history.ts';

export interface TrailEntry {
  readonly n: number;
  readonly turn: HybridTime;
  /** One for each instruction that adds. */
  readonly amounts: readonly string[];
}

export function amountsOf(instructions: readonly Instruction[]): string[] {
  return instructions.flatMap(({ amount }) => amount ?? []);
}

/** The trail with one more update. Its write number and turn are given as distances from the last one's. */
export function extended({ count, text }: Trail, { n, turn, amounts }: TrailEntry): Trail {
  return { count: count + 1, text: text + [n, turn, ...amounts].join().concat(';') };
}

export function entriesOf({ run, turn: firstTurn }: Step): TrailEntry[] {
  if (run?.trail === undefined) return [];
  let [n, turn] = [run.first, firstTurn];
  return run.trail.text.split(';', run.trail.count).map((entry) => {
    const [writes, time, ...amounts] = entry.split(',');
    n += Number(writes);
    turn += Number(time);
    return { n, turn, amounts };
  });
}

/** A dot for each update of the step. All updates of a tail get the dot of the last. */
export function updatesIn(step: Step): Dot[] {
  const { dot, run } = step;
  const entries = entriesOf(step);
  return Array.from({ length: run?.count ?? 1 }, (_, at) => ({
    origin: dot.origin,
    n: entries[at]?.n ?? dot.n,
  }));
}
