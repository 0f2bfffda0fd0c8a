import type { Runtime } from '../runtime.ts';
import { withClocks } from './with-clocks.ts';

/** A runtime whose clocks can be skewed, to test the effects of wrong clocks. */
export interface AdjustableClocks {
  readonly runtime: Runtime;
  /** Sets the wall clock `skewMs` ahead, and makes all clocks run fast by `ppm` parts per million. */
  adjust(error: { readonly skewMs: number; readonly ppm: number }): void;
}

/** Wraps `base` in clocks that are correct until they are adjusted. */
export function createAdjustableClocks(base: Runtime): AdjustableClocks {
  let skewMs = 0;
  let rate = 1;
  /** When `rate` was last set: the base's monotonic reading then, and this runtime's. */
  let since = { baseMs: 0, shownMs: 0 };
  const monotonicMs = () => since.shownMs + (base.monotonicMs() - since.baseMs) * rate;
  return {
    runtime: withClocks(base, {
      // The wall clock also includes the drift that has accumulated so far.
      nowMs: () =>
        rate === 1 && since.baseMs === since.shownMs
          ? base.nowMs() + skewMs
          : Math.floor(base.nowMs() + monotonicMs() - base.monotonicMs() + skewMs),
      monotonicMs,
      after: (delayMs, task) => base.after(delayMs / rate, task),
    }),
    adjust(error) {
      since = { baseMs: base.monotonicMs(), shownMs: monotonicMs() };
      rate = 1 + error.ppm / 1e6;
      skewMs = error.skewMs;
    },
  };
}
