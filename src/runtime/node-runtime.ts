import { randomUUID } from 'node:crypto';
import { SLICES, soon } from './clock/immediates.ts';
import { loopBusyMs } from './clock/loop-watch.ts';
import { POOLED_COMPRESSION } from './process/compression.ts';
import { resourceUse } from './process/resource-use.ts';
import type { Cancel, Runtime } from './runtime.ts';

/** setTimeout treats any longer delay as 1 ms. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/**
 * The real clock, timers and randomness of this machine. A pending timer keeps the process running, since it
 * may be all that a start or a stop is waiting for. A program that is done must therefore exit explicitly.
 */
export function createNodeRuntime(): Runtime {
  const after = (delayMs: number, task: () => void): Cancel => {
    let timer: NodeJS.Timeout;
    const wait = (leftMs: number): void => {
      const stepMs = Math.min(leftMs, TIMEOUT_MS_MAX);
      timer = setTimeout(() => (leftMs > stepMs ? wait(leftMs - stepMs) : task()), stepMs);
    };
    // Timers truncate to whole milliseconds, so a fractional delay could end too soon.
    wait(Math.max(0, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  };
  return {
    nowMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    random: () => Math.random(),
    uuid: () => randomUUID(),
    after,
    slices: SLICES,
    busyMs: loopBusyMs,
    resourceUse,
    compression: POOLED_COMPRESSION,
    soon,
  };
}
