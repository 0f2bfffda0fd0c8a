import type { Runtime } from '../runtime.ts';

/** Names the optional members too, so that the compiler notices one that is not passed on. */
type WholeRuntime = { [Member in keyof Required<Runtime>]: Runtime[Member] };

/** The runtime `base` with other clocks or timers. */
export function withClocks(
  base: Runtime,
  clocks: Partial<Pick<Runtime, 'nowMs' | 'monotonicMs' | 'after'>>,
): Runtime {
  return {
    nowMs: clocks.nowMs ?? (() => base.nowMs()),
    monotonicMs: clocks.monotonicMs ?? (() => base.monotonicMs()),
    after: clocks.after ?? ((delayMs, task) => base.after(delayMs, task)),
    random: () => base.random(),
    uuid: () => base.uuid(),
    soon: (task) => base.soon(task),
    busyMs: () => base.busyMs?.() ?? 0,
    resourceUse: base.resourceUse,
    slices: base.slices,
    compression: base.compression,
    jobThread: base.jobThread,
  } satisfies WholeRuntime;
}
