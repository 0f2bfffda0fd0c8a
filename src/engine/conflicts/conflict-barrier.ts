/**
 * When is a conflict one? The writes of a region arrive piece by piece, and the next piece may replace or
 * delete the loser or its rival, by somebody who knew of no conflict. A decision is final, so the hub first
 * hears those who wrote them: each has to report that it has all of these writes, and the hub has to have
 * what that report names. Whatever such a region writes later, it writes knowing of the conflict.
 */
import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';

/** Another region of the account, as this one knows it in one partition. */
export interface Peer {
  /** What it is known to have applied; undefined before it has told. */
  readonly reported: VersionVector | undefined;
  /** Whether this region pulls from it. One that is no neighbour is heard through others only. */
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
 * A region that is not connected, and of which neither a write nor a report has come for so long, is away.
 * Time for a session to come back, and for reports to be passed on.
 */
const AWAY_MS = 3_000;

interface Party {
  /** The first report seen that has all the writes. It stays, or steady load would move it for ever. */
  target: VersionVector | undefined;
  /** Grows with everything that comes of the region. */
  news: number;
  heardAtMs: number;
}

/** What one conflict waits for. Pure. */
export class ConflictBarrier {
  readonly #writes = new VersionVector();
  readonly #parties = new Map<Origin, Party>();

  /**
   * Whether everybody was heard who is not away. `contenders`: the loser and its rivals as they are now. They
   * count anew only when another region has come among them, so that there is an end.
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
