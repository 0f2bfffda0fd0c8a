import type { Environment } from './flags.ts';

/** This process's variables: the one place that reads them. */
export function environment(): Environment {
  return process.env;
}

/** Makes UTC the local time of this process, its threads and its children. */
export function useUtc(): void {
  process.env.TZ = 'UTC';
}

/**
 * Makes glibc give each freed buffer of 128 KiB or more back to the system, in the processes that start from
 * now on (decision 201). Returns whether that is a change.
 */
export function returnFreedBuffers(): boolean {
  if (process.platform !== 'linux' || process.env.MALLOC_MMAP_THRESHOLD_ !== undefined) return false;
  process.env.MALLOC_MMAP_THRESHOLD_ = String(128 * 1024);
  return true;
}
