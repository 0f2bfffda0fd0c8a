import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { changeV8Flag } from './v8-flags.ts';

/** The same as `--initial-old-space-size` of `orrery start`. */
const FLOOR_BYTES = 128 << 20;
/** V8 never lets a heap grow more than this by itself. */
const PERCENT_MAX = 300;
/** Below this, V8's own choice is no smaller. */
const PERCENT_MIN = 30;

type Collection = PerformanceEntry & { readonly detail: { readonly kind: number } };

/** How much a heap may grow until its next full collection. 0 leaves that to V8. */
export function growthPercent(liveBytes: number): number {
  const percent = Math.round(100 * (FLOOR_BYTES / liveBytes - 1));
  return percent < PERCENT_MIN ? 0 : Math.min(percent, PERCENT_MAX);
}

/**
 * Spaces out the full collections of a small heap. V8 counts new buffers against the heap's limit, so a
 * process with 35 MB of objects would collect after every few megabytes that it copies. Node.js takes
 * `--initial-old-space-size` only on its command line, which the launcher cannot change before Node.js
 * 22.15. This saves a node about a fifth of the CPU of an upsert of 16 KB, and little for items of 1 KB.
 */
export function keepHeapFloor(): void {
  const adjust = () =>
    changeV8Flag({
      flag: `--heap-growing-percent=${growthPercent(getHeapStatistics().used_heap_size)}`,
      usual: '--heap-growing-percent=0',
    });
  adjust();
  new PerformanceObserver((list) => {
    const entries = list.getEntries() as Collection[];
    if (entries.some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)) adjust();
  }).observe({ type: 'gc' });
}
