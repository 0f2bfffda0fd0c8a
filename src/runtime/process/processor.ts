import { closeSync, openSync, readSync } from 'node:fs';

/** Enough for the first core. The kernel takes its time to describe each further one. */
const FIRST_CORE_BYTES = 4_096;

/** Whether Linux lists this x86 feature flag, such as `sse4_2`. False wherever that is unknown. */
export function hasProcessorFlag(flag: string): boolean {
  const bytes = Buffer.alloc(FIRST_CORE_BYTES);
  let descriptor: number | undefined;
  try {
    descriptor = openSync('/proc/cpuinfo', 'r');
    const text = bytes.toString('latin1', 0, readSync(descriptor, bytes));
    return /^flags\s*:(.*)$/m.exec(text)?.[1]?.split(' ').includes(flag) === true;
  } catch {
    return false;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
