import { createNodeRuntime, type JobThread, type Runtime, startJobThread } from '../runtime/index.ts';

let jobThread: JobThread | undefined;

/** The runtime of a process that serves clients. All its regions and accounts share one job thread. */
export function createServerRuntime(): Runtime {
  jobThread ??= startJobThread(new URL('./job-thread.js', import.meta.url));
  return { ...createNodeRuntime(), jobThread };
}
