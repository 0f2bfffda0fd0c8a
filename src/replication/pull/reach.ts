import type { Origin } from '../../causality/index.ts';
import { wantedOrigins } from './relay.ts';

/** How long a missed origin is requested from all sources, counted from when it was last missed. */
const MISSED_FOR_MS = 5_000;
/** How long a lost session may take to reconnect before its region counts as unreachable. */
const GRACE_MS = 750;

export interface ReachOptions {
  readonly self: Origin;
  /** The origins of all other regions. */
  readonly members: () => readonly Origin[];
  readonly retired: () => readonly Origin[];
}

/**
 * Tracks which regions are reachable and whose entries are missing, to decide which origins to request from
 * each source. Pure.
 */
export class Reach {
  readonly #options: ReachOptions;
  /** Until when each origin is requested from all sources, on the monotonic clock. */
  readonly #missedUntilMs = new Map<Origin, number>();
  readonly #reachedAtMs = new Map<Origin, number>();

  constructor(options: ReachOptions) {
    this.#options = options;
  }

  /** When each member's session was last live, or else when its link was created. */
  get reachedAtMs(): ReadonlyMap<Origin, number> {
    return this.#reachedAtMs;
  }

  /** Records that a member's session is live, or that its link was just created. */
  note(origin: Origin, nowMs: number): void {
    this.#reachedAtMs.set(origin, nowMs);
  }

  /** Forgets a member whose link was closed. */
  leave(origin: Origin): void {
    this.#reachedAtMs.delete(origin);
  }

  /** Records the origins that are overdue for an entry or a request. Call it at a steady pace. */
  miss(origins: Iterable<Origin>, nowMs: number): void {
    for (const origin of origins) this.#missedUntilMs.set(origin, nowMs + MISSED_FOR_MS);
    for (const [origin, untilMs] of this.#missedUntilMs)
      if (untilMs < nowMs) this.#missedUntilMs.delete(origin);
  }

  /** See `wantedOrigins`. */
  wantsFrom(home: Origin, nowMs: number): Origin[] {
    const sinceMs = nowMs - GRACE_MS;
    const reachable = new Set<Origin>();
    for (const [origin, atMs] of this.#reachedAtMs) if (atMs >= sinceMs) reachable.add(origin);
    const { self, members, retired } = this.#options;
    const missed = this.#missedUntilMs.keys();
    return wantedOrigins({ home, self, members: members(), retired: retired(), reachable, missed });
  }

  /** All known origins except this region's, in ascending order. */
  allOrigins(): Origin[] {
    const { self, members, retired } = this.#options;
    const all = new Set([...members(), ...retired(), ...this.#missedUntilMs.keys()]);
    all.delete(self);
    return [...all].sort((a, b) => a - b);
  }
}
