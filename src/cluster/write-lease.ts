/**
 * The lease of a single write region. A grant names a revision of the account, and counts only for a shard
 * that has applied it. So a deposed writer either knows of its successor, or stops when its last grant ends.
 */
import { assumedMs, STRONG_LEASE_MS } from '../replication/index.ts';
import type { Runtime } from '../runtime/index.ts';

export const WRITE_LEASE_MS = 10_000;

/** How long a grant can have effects: in its last moment, the holder may still grant a read lease. */
export const WRITE_FENCE_MS = assumedMs(WRITE_LEASE_MS) + assumedMs(STRONG_LEASE_MS);

export class WriteLease {
  readonly #runtime: Runtime;
  /** Newest first. */
  #grants: { readonly revision: number; readonly untilMs: number }[] = [];

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** `askedAtMs`: when the heartbeat was sent, by the monotonic clock. */
  grant(revision: number, askedAtMs: number): void {
    const current = this.#grants.filter(({ untilMs }) => untilMs > askedAtMs);
    this.#grants = [{ revision, untilMs: askedAtMs + WRITE_LEASE_MS }, ...current];
  }

  /** Whether a shard that has applied `revision` holds the lease. */
  isHeld(revision: number): boolean {
    const grant = this.#grants.find((one) => one.revision <= revision);
    return grant !== undefined && this.#runtime.monotonicMs() < grant.untilMs;
  }
}
