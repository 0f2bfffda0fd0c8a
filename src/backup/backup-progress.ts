import type { Runtime } from '../runtime/index.ts';

const PROGRESS_EVERY_MS = 1000;

export interface BackupProgress {
  readonly phase: string;
  readonly doneBytes: number;
  readonly totalBytes?: number;
}

/** Passes on the first report of each phase, and then one a second. */
export function throttled(
  runtime: Pick<Runtime, 'monotonicMs'>,
  report: (progress: BackupProgress) => void,
): (progress: BackupProgress) => void {
  let last = { phase: '', ms: 0 };
  return (progress) => {
    if (progress.phase === last.phase && runtime.monotonicMs() - last.ms < PROGRESS_EVERY_MS) return;
    last = { phase: progress.phase, ms: runtime.monotonicMs() };
    report(progress);
  };
}
