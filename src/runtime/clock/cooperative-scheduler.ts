import { type Loop, SliceQueue } from './slice-queue.ts';
import type { Lane } from './waiting-tasks.ts';

/** How long a foreground task runs before it first yields to the event loop. Most requests end within it. */
const FIRST_SLICE_MS = 0.5;
/** If the clock stands still, as a simulated one does, a slice ends after this many pieces of work. */
const STILL_PIECES = { foreground: 16, background: 4 };

/** The slice of a task behind which requests wait. */
const BLOCKING_SLICE_MS = 4;

const AT_ONCE = Promise.resolve();

/**
 * Time-slices long tasks, so that the process's other work keeps running. A task awaits its *turn* function
 * before each small piece of work, a tenth of a millisecond or less, and usually continues at once.
 *
 * All turn functions of a process ask the same slice, so a task gains no time by calling into another module
 * that has its own. A task that wakes from I/O has no slice, and waits for the next at its first turn.
 */
export class CooperativeScheduler {
  readonly #loop: Loop;
  readonly #slices: SliceQueue;
  readonly #lane: Lane = [];

  constructor(runtime: Loop) {
    this.#loop = runtime;
    this.#slices = runtime.slices ?? new SliceQueue(runtime);
  }

  /**
   * Starts a task for which a caller or another region waits, and returns its turn function. A task that is
   * known to be long passes 0: several that start in one turn would each take a first slice in it.
   */
  begin(firstSliceMs = FIRST_SLICE_MS): () => Promise<void> {
    const slices = this.#slices;
    const ownEndMs = slices.endMs ?? slices.nowMs() + firstSliceMs;
    return turnOf(slices, STILL_PIECES.foreground, ownEndMs, () => slices.lanes.wait(this.#lane));
  }

  /**
   * Starts a task that blocks other requests until it ends. It does not queue for a slice, but takes a long
   * one in each turn of the event loop. Its first turn always yields, and so does every turn if the clock
   * stands still.
   */
  beginBlocking(): () => Promise<void> {
    const slices = this.#slices;
    let [startMs, endMs] = [0, Number.NEGATIVE_INFINITY];
    const beginSlice = (): void => {
      startMs = slices.nowMs();
      endMs = startMs + BLOCKING_SLICE_MS;
    };
    return () => {
      const nowMs = slices.nowMs();
      if (nowMs > startMs && nowMs < endMs) return AT_ONCE;
      return new Promise<void>((resolve) => this.#loop.soon(resolve)).then(beginSlice);
    };
  }

  /**
   * Starts a job that runs in the time that all other work leaves idle. Its first turn always yields. `claim`
   * returns how many milliseconds the job needs now for each millisecond of other work.
   */
  beginInBackground(claim: () => number = () => 0): () => Promise<void> {
    const slices = this.#slices;
    const job = slices.jobs.begin(claim);
    const wait = () => slices.jobs.wait(job);
    const turn = turnOf(slices, STILL_PIECES.background, Number.NEGATIVE_INFINITY, wait);
    let isFirst = true;
    return () => {
      if (!isFirst) return turn();
      isFirst = false;
      return wait();
    };
  }
}

function turnOf(slices: SliceQueue, stillPieces: number, ownEndMs: number, wait: () => Promise<void>) {
  let askedMs = Number.NaN;
  let pieces = 0;
  return (): Promise<void> => {
    const nowMs = slices.nowMs();
    pieces = nowMs === askedMs ? pieces + 1 : 1;
    askedMs = nowMs;
    if (pieces < stillPieces && nowMs < (slices.endMs ?? ownEndMs)) return AT_ONCE;
    pieces = 0;
    return wait();
  };
}
