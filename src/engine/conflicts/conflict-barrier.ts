/**
 * Decides when the hub may resolve a conflict.
 *
 * A region's writes arrive in pieces, and the next piece may replace or delete the loser or its rival, in a
 * write made without knowledge of the conflict. A resolution is final, so the hub first waits for the regions
 * that made the conflicting writes. Each must report a version vector that covers all of these writes, and
 * the hub must have applied that vector. Any later write of such a region causally follows the conflict.
 *
 * The writes and the reports are fixed when the hub first sees them, so load cannot postpone the barrier. It
 * restarts only when another region joins the rivals. Waiting until the loser is stable instead would let any
 * absent region delay every decision.
 */
import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';

/** What this region knows of another region, in one partition. */
export interface Peer {
  /** The writes that the peer is known to have applied; undefined before its first report. */
  readonly reported: VersionVector | undefined;
  /**
   * Whether this region pulls from the peer directly. Otherwise other regions relay its writes and reports.
   */
  readonly isConnected: boolean;
}

/** What the hub knows of a partition at one moment. */
export interface Knowledge {
  readonly applied: VersionVector;
  readonly peers: ReadonlyMap<Origin, Peer>;
  /** Monotonic. */
  readonly nowMs: number;
}

/**
 * The barrier stops waiting for an unconnected region that has sent no write or report for this long. That
 * leaves time for a replication session to reconnect, and for reports to be relayed.
 */
const AWAY_MS = 3_000;

interface Party {
  /**
   * The region's first report that covers all the writes. It is never updated, or under steady load the hub
   * would never catch up with it.
   */
  target: VersionVector | undefined;
  /** A count that grows with every write or report from the region. */
  news: number;
  heardAtMs: number;
}

/** The barrier of one conflict. It reads no clock and does no I/O. */
export class ConflictBarrier {
  readonly #writes = new VersionVector();
  readonly #parties = new Map<Origin, Party>();

  /**
   * Whether the hub has caught up with every region involved, except the silent ones. `contenders` are the
   * loser and its current rivals. The wait restarts only when a new region joins them, so that it ends.
   */
  isOver(contenders: readonly Dot[], { applied, peers, nowMs }: Knowledge): boolean {
    if (contenders.some(({ origin }) => peers.has(origin) && !this.#parties.has(origin))) {
      for (const { origin, n } of contenders) {
        this.#writes.advance(origin, n);
        this.#parties.set(origin, { target: undefined, news: 0, heardAtMs: nowMs });
      }
    }
    let isOver = true;
    for (const [origin, party] of this.#parties) {
      const peer = peers.get(origin);
      // This region itself, one that was removed, or a disk that was lost.
      if (peer === undefined) continue;
      if (peer.reported?.coversAll(this.#writes)) party.target ??= peer.reported.clone();
      if (party.target !== undefined && applied.coversAll(party.target)) continue;
      const news = applied.get(origin) + (peer.reported?.total() ?? 0);
      if (peer.isConnected || news !== party.news) party.heardAtMs = nowMs;
      party.news = news;
      if (nowMs - party.heardAtMs < AWAY_MS) isOver = false;
    }
    return isOver;
  }
}
