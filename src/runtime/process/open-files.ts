/** Divides the process's file descriptors between its clients and its own files. */
import { closeSync, openSync, readFileSync } from 'node:fs';

/** The descriptors that no client gets. */
const RESERVE = { share: 0.3, max: 2_048 };

let limit: number | undefined;

/** The process's limit. Infinite except on Linux, which alone reports it cheaply. */
export function openFilesMax(): number {
  try {
    limit ??= Number(
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity,
    );
  } catch {
    limit = Infinity;
  }
  return limit;
}

/** The size of one cache of open files: `wanted`, unless the limit is low. */
export function cachedFilesMax(wanted: number): number {
  return Math.min(wanted, Math.max(4, Math.floor(openFilesMax() / 40)));
}

/** The system hands out the lowest free descriptor, so clients never get one from the reserve at the top. */
export function hasDescriptorForClient(): boolean {
  const max = openFilesMax();
  if (max === Infinity) return true;
  try {
    const lowest = openSync('/dev/null', 'r');
    closeSync(lowest);
    return lowest < max - Math.min(RESERVE.max, max * RESERVE.share);
  } catch (error) {
    return !['EMFILE', 'ENFILE'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}
