import type { Environment } from './flags.ts';

/** This process's variables: the one place that reads them. */
export function environment(): Environment {
  return process.env;
}

/** Makes UTC the local time of this process, its threads and its children. */
export function useUtc(): void {
  process.env.TZ = 'UTC';
}
