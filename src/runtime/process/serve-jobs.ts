/** The thread's side of job-thread.ts. */
import { constants, setPriority } from 'node:os';
import { assert } from '../../base/index.ts';
import { createBlockingDisk } from '../disk/blocking-disk.ts';
import { createNodeRuntime } from '../node-runtime.ts';
import { BLOCKING_COMPRESSION } from './compression.ts';
import { decodeValue, encodeValue, type JobMessage, Signal } from './job-thread.ts';
import type { Job } from './jobs.ts';
import { listenToStarter } from './thread.ts';

/** Call it in the thread's entry point. */
export function serveJobs(jobs: readonly Job<never, unknown>[]): void {
  // Other systems would lower the priority of the whole process.
  if (process.platform === 'linux') setPriority(constants.priority.PRIORITY_LOW);
  const runtime = { ...createNodeRuntime(), compression: BLOCKING_COMPRESSION };
  const run = async ({ name, input, signals }: JobMessage): Promise<Uint8Array> => {
    const job = jobs.find((one) => one.name === name);
    assert(job !== undefined, 'the thread knows every job');
    const disk = createBlockingDisk((bytes) => Atomics.add(signals, Signal.movedKib, bytes >> 10));
    const turn = async (): Promise<void> =>
      assert(Atomics.load(signals, Signal.isCancelled) === 0, 'the job is still wanted');
    return encodeValue(await job.run(decodeValue(input) as never, { runtime, disk, turn }));
  };
  const post = listenToStarter(
    (message) => void run(message as JobMessage).then(post, () => post(undefined)),
  );
}
