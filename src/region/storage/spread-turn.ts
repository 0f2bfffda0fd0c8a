import { type Runtime, sleep } from '../../runtime/index.ts';

/** A spread task pauses once it has run, or waited for I/O, for this long. */
const STRETCH_MS = 2;
const PAUSE_FACTOR = 4;
/** A task notices within this time that it must hurry. */
const PAUSE_MS_MAX = 50;

/**
 * Wraps a task's turn function, so that the task takes about a fifth of the time while `mayPause` holds.
 * Yielding alone frees only the event loop. A pause also frees the cores and the database that the task uses.
 */
export function spreadTurn(
  runtime: Runtime,
  turn: () => Promise<void>,
  mayPause: () => boolean,
): () => Promise<void> {
  let resumedMs = runtime.monotonicMs();
  const pause = async (ms: number): Promise<void> => {
    await sleep(runtime, Math.min(PAUSE_MS_MAX, ms));
    await turn();
    resumedMs = runtime.monotonicMs();
  };
  return () => {
    if (!mayPause()) return turn();
    const ranMs = runtime.monotonicMs() - resumedMs;
    return ranMs < STRETCH_MS ? turn() : pause(PAUSE_FACTOR * ranMs);
  };
}
