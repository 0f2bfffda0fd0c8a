/** The tasks of `Runtime.soon`, and the slices that let them go first. */
import { SliceQueue } from './slice-queue.ts';

let queued = 0;

function run(task: () => void): void {
  queued--;
  task();
}

/** See `Runtime.soon`. */
export function soon(task: () => void): void {
  queued++;
  setImmediate(run, task);
}

export const SLICES = new SliceQueue(
  { soon: (task) => void setImmediate(task), monotonicMs: () => performance.now() },
  () => queued > 0,
);
