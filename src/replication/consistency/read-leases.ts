/**
 * At Strong and BoundedStaleness, a region may answer reads from its own data only while it holds a *read
 * lease* from every other write region. The lease is that write region's promise to wait for the holder:
 * before each commit at Strong, and at the staleness bound otherwise. Leases are requested and granted in the
 * heartbeats of replication.
 *
 * The *terms* of a lease are the level, the bounds on lagging writes (K) and time, and the write regions that
 * share K. When the terms get stricter, the holder drops its leases and waits for new ones.
 */
import type { Origin } from '../../causality/index.ts';
import { type Lease, LeaseHolder } from './lease-holder.ts';
import { boundedLeaseMs, STRONG_LEASE_MS } from './lease-terms.ts';
import type { LevelContext, LevelDemand } from './level-context.ts';

export interface LeaseStatus {
  readonly held: boolean;
  readonly expiresInMs: number;
}

/** For each level that has leases, the part that decides their length in milliseconds. */
type Grantors = Readonly<Record<'strong' | 'bounded', { grantLease(origin: Origin): number }>>;

/** Leases are renewed four times a second, and the answer needs a round trip. */
const RENEWAL_MS_MAX = 1_000;

/** The read leases that this region holds from write regions, and those that it grants as one. */
export class ReadLeases {
  readonly #context: LevelContext;
  readonly #grantors: Grantors;
  readonly #holder = new LeaseHolder();
  /** Until then, reads wait for a lease instead of failing; see `isDue`. */
  #dueUntilMs = Number.NEGATIVE_INFINITY;

  constructor(context: LevelContext, grantors: Grantors) {
    this.#context = context;
    this.#grantors = grantors;
  }

  /** Adopts the account's terms. At startup `before` is undefined, and they are assumed to have changed. */
  configure(before?: LevelDemand): void {
    const { kind, operationsMax, lagMsMax, writers, sharers = [] } = this.#context.demand();
    const isNew = (origin: Origin, known: readonly Origin[] = []) => !known.includes(origin);
    // Leases that were granted so far leave no share of K to a new write region.
    const hasNewSharer = sharers.some((origin) => isNew(origin, before?.sharers));
    const hasNewWriter = sharers.length > 0 && writers.some((origin) => isNew(origin, before?.writers));
    if (before !== undefined && (hasNewSharer || hasNewWriter))
      this.#dueUntilMs = this.#context.nowMs() + RENEWAL_MS_MAX;
    const areTermsKept =
      kind === before?.kind &&
      operationsMax >= before.operationsMax &&
      lagMsMax >= before.lagMsMax &&
      !hasNewSharer;
    // Write regions hold back no writes for a region that is not a member.
    if (!areTermsKept || !this.#isMember) this.#holder.renounce(this.revision);
    const givers = kind === 'none' ? [] : writers.filter((origin) => origin !== this.#context.self);
    this.#holder.need(givers, this.revision);
  }

  get #isMember(): boolean {
    return this.#context.demand().members.includes(this.#context.self);
  }

  get areNeeded(): boolean {
    return this.#context.demand().kind !== 'none';
  }

  /** Identifies the terms of the leases that are granted now. */
  get revision(): number {
    return this.#context.revision();
  }

  get isHeld(): boolean {
    return this.#context.mayVouch() && this.#isMember && this.#context.nowMs() < this.#holder.untilMs;
  }

  /** Whether a lease is worth waiting for, because a new write region has just invalidated all leases. */
  get isDue(): boolean {
    return !this.isHeld && this.#context.nowMs() < this.#dueUntilMs;
  }

  /** The length in milliseconds of a lease for another region; 0 refuses it. */
  grant(origin: Origin): number {
    const { kind, members } = this.#context.demand();
    if (!this.#context.mayVouch() || !this.#context.isWriter() || !members.includes(origin)) return 0;
    return kind === 'none' ? 0 : this.#grantors[kind].grantLease(origin);
  }

  take(giver: Origin, lease: Lease): void {
    // The giver may have learned of looser terms before this region did.
    const { kind, lagMsMax } = this.#context.demand();
    const longestMs = kind === 'strong' ? STRONG_LEASE_MS : boundedLeaseMs(0, lagMsMax);
    this.#holder.take(giver, { ...lease, leaseMs: Math.min(lease.leaseMs, longestMs) });
  }

  /** Not held at levels that need no lease. */
  status(): LeaseStatus {
    if (!this.areNeeded) return { held: false, expiresInMs: 0 };
    const leftMs = this.#holder.untilMs - this.#context.nowMs();
    // The lease of a sole write region never expires, and JSON has no infinity.
    return { held: leftMs > 0, expiresInMs: Math.max(0, Math.min(leftMs, Number.MAX_SAFE_INTEGER)) };
  }
}
