/**
 * A *job* copies data between immutable files, or from them into its result. It needs nothing of the process
 * but its plain input, so it can run in the job thread (decision 217). Where there is none, and whenever the
 * thread fails at it for any reason, the same job runs on the event loop. Callers get only that run's errors.
 */
import type { Disk } from '../disk/disk.ts';
import type { JobRequest, Runtime } from '../runtime.ts';

export interface JobContext {
  readonly runtime: Runtime;
  readonly disk: Disk;
  /** A job awaits it between short pieces of work. It rejects to end the job. */
  readonly turn: () => Promise<void>;
}

/** Input and output are plain values: see `writeValue`. A run must cope with the files of a failed one. */
export interface Job<Input, Output> {
  /** Its name in the thread's table. */
  readonly name: string;
  run(input: Input, context: JobContext): Promise<Output>;
}

export interface JobOrder extends JobContext, Pick<JobRequest, 'isWanted'> {
  /** About how much the job reads. */
  readonly bytes: number;
}

/** A smaller job is not worth waiting for the thread, and a small account never starts it. */
const THREAD_BYTES_MIN = 1 << 20;

export async function runJob<Input, Output>(
  job: Job<Input, Output>,
  input: Input,
  order: JobOrder,
): Promise<Output> {
  const thread = order.bytes >= THREAD_BYTES_MIN ? order.runtime.jobThread : undefined;
  const done = await thread?.attempt({ name: job.name, input, isWanted: order.isWanted });
  return done === undefined ? job.run(input, order) : (done.output as Output);
}
