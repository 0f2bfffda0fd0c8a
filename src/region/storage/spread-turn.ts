import { type Runtime, sleep } from '../../runtime/index.ts';

/** A spread task pauses once it has run, or waited for I/O, for this long. */
const STRETCH_MS = 2;
const SLOWDOWN = 5;
/** A task notices within this time that it must hurry. */
const PAUSE_MS_MAX = 50;

/** How many tasks each event loop is spreading now. */
const SPREADING = new WeakMap<object, number>();

/**
 * Runs a task with a turn function that takes pauses while `mayPause` holds. All such tasks of a process
 * together take about a fifth of the time, since its regions write their checkpoints at the same moment.
 * Yielding alone frees only the event loop. A pause also frees the cores and the disk that the task uses.
 */
export async function spread(
  runtime: Runtime,
  { turn, mayPause }: { readonly turn: () => Promise<void>; readonly mayPause: () => boolean },
  task: (turn: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const loop = runtime.slices ?? runtime;
  const count = (): number => SPREADING.get(loop) ?? 0;
  let resumedMs = runtime.monotonicMs();
  const pause = async (ranMs: number): Promise<void> => {
    await sleep(runtime, Math.min(PAUSE_MS_MAX, (SLOWDOWN * count() - 1) * ranMs));
    await turn();
    resumedMs = runtime.monotonicMs();
  };
  SPREADING.set(loop, count() + 1);
  try {
    await task(() => {
      const ranMs = mayPause() ? runtime.monotonicMs() - resumedMs : 0;
      return ranMs < STRETCH_MS ? turn() : pause(ranMs);
    });
  } finally {
    SPREADING.set(loop, count() - 1);
  }
}
