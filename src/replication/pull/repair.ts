import type { Origin } from '../../causality/index.ts';
import type { Member } from './pull-link.ts';

/**
 * A repair starts when a neighbour has been unreachable for `AFTER_MS`, and ends `FOR_MS` after it is back.
 */
const AFTER_MS = 1_500;
const FOR_MS = 5_000;

/** How long a call for help stays in effect. */
const HELP_MS = 2_000;
/** The most hops between a broken link and the link that bypasses it. */
const HOPS_MAX = 16;

/**
 * Decides which regions to replicate with directly. Normally those are the neighbours that the topology
 * names. But an unreachable neighbour may have been the only path to other regions. So a region that loses a
 * neighbour starts a *repair*: it pulls from all members and sends them a call for help. A region that gets
 * the call does the same, because the link that bypasses the break may be between two regions that have lost
 * no neighbour. Each hop lowers the call's hop count, so no call circulates forever. Pure.
 */
export class Repair {
  #untilMs = Number.NEGATIVE_INFINITY;
  /** The calls for help from other regions: when each expires, and its remaining hops. */
  readonly #calls = new Map<Origin, { readonly untilMs: number; readonly hops: number }>();

  /**
   * Returns true if the result of `isWanted` has changed. `reachedAtMs` is when each member was last reached.
   */
  update(
    nowMs: number,
    neighbours: ReadonlySet<string> | undefined,
    members: readonly Member[],
    reachedAtMs: ReadonlyMap<Origin, number>,
  ): boolean {
    const before = this.isOn;
    for (const [origin, { untilMs }] of this.#calls) if (untilMs < nowMs) this.#calls.delete(origin);
    if (neighbours === undefined) return false;
    const isCutOff = members.some(
      ({ region, origin }) => neighbours.has(region) && (reachedAtMs.get(origin) ?? 0) < nowMs - AFTER_MS,
    );
    if (isCutOff) this.#untilMs = nowMs + FOR_MS;
    else if (this.#untilMs <= nowMs) this.#untilMs = Number.NEGATIVE_INFINITY;
    return before !== this.isOn;
  }

  /** Records a puller's call for help, which is to travel `hops` hops. True if that starts a repair. */
  help(origin: Origin, nowMs: number, hops: number): boolean {
    const before = this.isOn;
    if (hops > 0) this.#calls.set(origin, { untilMs: nowMs + HELP_MS, hops: Math.min(hops, HOPS_MAX) - 1 });
    return before !== this.isOn;
  }

  /** The hop count of this region's call for help; 0 for none. */
  get hops(): number {
    if (this.#untilMs !== Number.NEGATIVE_INFINITY) return HOPS_MAX;
    return Math.max(0, ...[...this.#calls.values()].map(({ hops }) => hops));
  }

  /** Whether a repair is running: some region is cut off from a neighbour, or was until a moment ago. */
  get isOn(): boolean {
    return this.#untilMs !== Number.NEGATIVE_INFINITY || this.#calls.size > 0;
  }

  isWanted({ region }: Member, neighbours: ReadonlySet<string> | undefined): boolean {
    return this.isOn || (neighbours?.has(region) ?? true);
  }
}
