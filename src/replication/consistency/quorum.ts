import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { assumedMs, STRONG_LEASE_MS } from './lease-terms.ts';

/** What the write region knows about another region from that region's reports. */
export interface QuorumView {
  /** Whether the region durably holds every write that is or may be committed. */
  isInStep(origin: Origin): boolean;
  /** Whether the region lacks a write that has been waiting for its commit since `sinceMs` or earlier. */
  holdsUp(origin: Origin, sinceMs: number): boolean;
}

/** A region that delays a commit for this long gets no further leases. */
const SLOW_MS = 1_500;
/** A region outside the set must stay caught up for this long before it is proposed again. */
const STEADY_MS = 500;
/** A region that has not asked for a lease for this long counts as silent. */
const SILENCE_MS = 1_000;

interface Peer {
  /** Until when the peer may hold a lease, by this region's clock. */
  untilMs: number;
  askedAtMs: number;
  isInStep: boolean;
  /** Since when the peer has been caught up while outside the set. */
  steadySinceMs: number | undefined;
}

/**
 * The write region's half of Strong: which regions must hold a write before it is acknowledged, and which may
 * read.
 *
 * A region in the quorum set gets leases while it keeps up, and commits wait for it while it may hold one. A
 * region that falls silent or delays writes gets no more leases, and is proposed for removal once its last
 * one must have expired on its own clock. A region outside the set is proposed again after it has kept up for
 * a while. Only the account directory changes the set, and never to less than a majority of all regions.
 *
 * Pure: it reads no clock and sends nothing.
 */
export class Quorum {
  readonly #self: Origin;
  readonly #peers = new Map<Origin, Peer>();
  #set: readonly Origin[] = [];
  #members: readonly Origin[] = [];
  #epoch = 0;
  readonly #leaving = new Set<Origin>();
  /**
   * Regions proposed for the set. They may join it before this region learns of that, so commits wait for
   * them from the proposal on, when they had all committed writes.
   */
  readonly #returning = new Set<Origin>();

  constructor(self: Origin) {
    this.#self = self;
  }

  get epoch(): number {
    return this.#epoch;
  }

  get set(): readonly Origin[] {
    return this.#set;
  }

  /**
   * Regions that leave the account can make the set too small. Nothing is committed until it has grown again.
   */
  get isMajority(): boolean {
    return this.#set.length > this.#members.length / 2;
  }

  /** Call it on becoming the write region: any of `origins` may hold a lease from the previous one. */
  takeOver(origins: readonly Origin[], nowMs: number): void {
    for (const origin of origins) {
      if (origin === this.#self) continue;
      const peer = this.#peer(origin);
      peer.untilMs = Math.max(peer.untilMs, nowMs + assumedMs(STRONG_LEASE_MS));
      peer.isInStep = false;
    }
  }

  /**
   * Adopts the directory's quorum set. A region that is new in the set may hold a lease from an earlier write
   * region, or from before this region restarted.
   */
  configure(
    { members, set, epoch }: { members: readonly Origin[]; set: readonly Origin[]; epoch: number },
    nowMs: number,
  ): void {
    this.#members = members;
    // A former member may still be reading, so commits wait for it until its lease has expired.
    for (const [origin, { untilMs }] of this.#peers) {
      if (!members.includes(origin) && untilMs < nowMs) this.#peers.delete(origin);
    }
    for (const origin of members) {
      if (origin === this.#self) continue;
      const isNew = set.includes(origin) && !this.#set.includes(origin);
      const peer = this.#peer(origin);
      if (isNew) peer.untilMs = Math.max(peer.untilMs, nowMs + assumedMs(STRONG_LEASE_MS));
      if (!set.includes(origin)) peer.isInStep = false;
    }
    if (epoch !== this.#epoch) this.withdraw();
    this.#set = set;
    this.#epoch = epoch;
  }

  /** The other regions that must hold a write before its commit: the set, and every possible lease holder. */
  waitedFor(nowMs: number): Origin[] {
    const waitedFor: Origin[] = [];
    for (const [origin, { untilMs }] of this.#peers) {
      if (this.#set.includes(origin) || this.#returning.has(origin) || untilMs >= nowMs)
        waitedFor.push(origin);
    }
    return waitedFor;
  }

  /** Answers a region's request for a lease with the length in milliseconds; 0 refuses it. */
  ask(origin: Origin, nowMs: number, view: QuorumView): number {
    if (!this.#members.includes(origin)) return 0;
    const peer = this.#peer(origin);
    peer.askedAtMs = nowMs;
    if (!this.#set.includes(origin) || this.#leaving.has(origin)) return 0;
    // A region in the set that has caught up stays so, because nothing is committed without it.
    peer.isInStep ||= view.isInStep(origin);
    if (!peer.isInStep || view.holdsUp(origin, nowMs - SLOW_MS)) return 0;
    peer.untilMs = Math.max(peer.untilMs, nowMs + assumedMs(STRONG_LEASE_MS));
    assert(this.waitedFor(nowMs).includes(origin), 'commits wait for every holder of a lease');
    return STRONG_LEASE_MS;
  }

  /** The set to request from the directory now; undefined if no change is needed. */
  propose(nowMs: number, view: QuorumView): readonly Origin[] | undefined {
    if (this.#leaving.size > 0) return undefined;
    const least = Math.floor(this.#members.length / 2) + 1;
    const expired = this.#set
      .filter((origin) => origin !== this.#self && this.#members.includes(origin))
      .filter((origin) => this.#peer(origin).untilMs < nowMs)
      .sort((a, b) => this.#peer(a).untilMs - this.#peer(b).untilMs);
    const leaving = expired.slice(0, Math.max(0, this.#set.length - least));
    assert(leaving.length === 0 || this.#set.length - leaving.length >= least, 'a removal leaves a majority');
    for (const origin of leaving) this.#leaving.add(origin);
    const returning =
      leaving.length > 0 ? [] : this.#members.filter((one) => this.#mayReturn(one, nowMs, view));
    if (leaving.length === 0 && returning.length === 0) return undefined;
    assert(leaving.length === 0 || returning.length === 0, 'a proposal either removes regions or adds them');
    for (const origin of returning) this.#returning.add(origin);
    const wanted = new Set([...this.#set.filter((origin) => !leaving.includes(origin)), ...returning]);
    return this.#members.filter((origin) => wanted.has(origin));
  }

  /** Ends the pending proposal, so that another can be made. `isOpen` means that its outcome is unknown. */
  withdraw({ isOpen = false }: { readonly isOpen?: boolean } = {}): void {
    this.#leaving.clear();
    if (!isOpen) this.#returning.clear();
  }

  #mayReturn(origin: Origin, nowMs: number, view: QuorumView): boolean {
    if (origin === this.#self || this.#set.includes(origin)) return false;
    const peer = this.#peer(origin);
    if (nowMs - peer.askedAtMs > SILENCE_MS || !view.isInStep(origin)) {
      peer.steadySinceMs = undefined;
      return false;
    }
    peer.steadySinceMs ??= nowMs;
    return nowMs - peer.steadySinceMs >= STEADY_MS;
  }

  #peer(origin: Origin): Peer {
    let peer = this.#peers.get(origin);
    if (peer === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      peer = { untilMs: never, askedAtMs: never, isInStep: false, steadySinceMs: undefined };
      this.#peers.set(origin, peer);
    }
    return peer;
  }
}
