/**
 * A region's *exposure* to a peer is what it would lack if that peer were lost now: the peer's writes that it
 * knew of and did not have, and the time since it last had them all. Metrics report it.
 */
import type { Exposure } from '../api/management/index.ts';
import type { Replication } from '../replication/index.ts';
import type { Runtime } from '../runtime/index.ts';

/**
 * What this region lacked of each peer's writes at their last contact. Kept here because replication forgets
 * a lost peer.
 */
export class PeerExposure {
  readonly #runtime: Runtime;
  readonly #last = new Map<string, { readonly writes: number; readonly completeAtMs: number }>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Call it every second. */
  sample(replication: Replication | undefined): Exposure[] {
    const nowMs = this.#runtime.monotonicMs();
    for (const { region, isConnected, lag, lastHeardMs = 0, roundTripMs = 0 } of replication?.status()
      .peers ?? []) {
      const completeAtMs = nowMs - Math.max(lastHeardMs, lag.ms) - roundTripMs;
      if (isConnected) this.#last.set(region, { writes: lag.operations, completeAtMs });
    }
    return [...this.#last].map(([region, { writes, completeAtMs }]) => ({
      region,
      writes,
      windowMs: Math.ceil(nowMs - completeAtMs),
    }));
  }
}
