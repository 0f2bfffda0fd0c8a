import type { SliceQueue } from './clock/slice-queue.ts';
import type { Compression } from './process/compression.ts';

/** Cancels a scheduled task. Calling it again, or after the task ran, has no effect. */
export type Cancel = () => void;

/**
 * The only source of time and randomness. Production uses `createNodeRuntime` and the simulator injects its
 * own implementation, so code that bypasses this interface cannot be replayed deterministically.
 */
export interface Runtime {
  /** Wall clock in Unix milliseconds. May step backwards. */
  nowMs(): number;
  /** Milliseconds since an arbitrary start. Never steps backwards; measure durations with it. */
  monotonicMs(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** A fresh GUID in its lower-case text form. */
  uuid(): string;
  /** Runs `task` once, no sooner than `delayMs` from now. */
  after(delayMs: number, task: () => void): Cancel;
  /** Runs `task` once, after the events already queued, so that their work can be batched. */
  soon(task: () => void): void;
  /** Shares the event loop among the long tasks of the process. Without it, each scheduler has its own. */
  readonly slices?: SliceQueue | undefined;
  /** An estimate of how long other work has kept the process from reading the input that it handles now. */
  busyMs?(): number;
  /** Never waits: the figures of the disk are those that it has last measured in the background. */
  readonly resourceUse?: ((folder: string) => ResourceUse) | undefined;
  /** Compresses on other threads. Without it, callers use `BLOCKING_COMPRESSION`. */
  readonly compression?: Compression | undefined;
  /** Without it, jobs run on the event loop: see `runJob`. */
  readonly jobThread?: JobThread | undefined;
}

export interface JobRequest {
  readonly name: string;
  readonly input: unknown;
  /** The thread gives the job up soon after this turns false. */
  readonly isWanted: () => boolean;
}

export interface JobThread {
  /** Undefined if the job did not succeed there. The thread then no longer touches the job's files. */
  attempt(request: JobRequest): Promise<{ readonly output: unknown } | undefined>;
}

/** Resolves no sooner than `delayMs` from now. */
export function sleep(runtime: Runtime, delayMs: number): Promise<void> {
  return new Promise((resolve) => runtime.after(delayMs, resolve));
}

/** What this process has used, and what a folder takes and has left on its disk. */
export interface ResourceUse {
  readonly cpuMs: number;
  readonly uptimeMs: number;
  readonly residentBytes: number;
  readonly diskBytes?: number;
  readonly freeBytes?: number | undefined;
}
