import type { HistogramSnapshot } from '../base/index.ts';
import type { Origin, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { PartitionTable } from '../partition/index.ts';
import type { Levels } from './consistency/levels.ts';
import type { Visibility } from './consistency/visibility.ts';
import type { Feed } from './pull/feed.ts';
import type { PullLink } from './pull/pull-link.ts';
import type { Lag } from './pull/reports.ts';

/** The delay that one relay adds to a position report: it forwards once a second, plus the transit time. */
const RELAY_MS_MAX = 1_250;

export interface PeerStatus {
  readonly region: string;
  readonly origin: Origin;
  /** Whether this region pulls from the peer. */
  readonly isConnected: boolean;
  /** The topology has no link between the two: other regions relay the peer's writes. */
  readonly isRelayed: boolean;
  /** Whether the peer pulls from this region. */
  readonly isPulling: boolean;
  /** The time since any frame arrived from the peer; undefined if none ever has. */
  readonly lastHeardMs: number | undefined;
  /** Why the last session that pulled from the peer ended; undefined while one is live. */
  readonly lastError: string | undefined;
  /** The origins whose entries this region requests from the peer. */
  readonly wants: readonly Origin[];
  /** Bytes of entries from the peer that are not yet durable here. */
  readonly unreleasedBytes: number;
  /** Bytes sent to the peer that it has not reported as durable. */
  readonly unacknowledgedBytes: number;
  /** Entries sent to the peer in its current session. */
  readonly entriesSent: number;
  /** Partitions that need a seed, because the peer's log starts after this region's position. */
  readonly unavailable: readonly PartitionNumber[];
  /**
   * This region's lag behind the peer's own writes: the sum of operations and longest time of all partitions.
   */
  readonly lag: Lag;
  /** The round trip of the last heartbeat; undefined before the first. */
  readonly roundTripMs: number | undefined;
  /** The delays from this region's writes being durable here to being durable at the peer; see Visibility. */
  readonly visibility: HistogramSnapshot | undefined;
  /** The writes that the peer still lacks, by a lower bound of that delay. */
  readonly missing: HistogramSnapshot;
}

export interface ReplicationStatus {
  readonly isPaused: boolean;
  readonly peers: readonly PeerStatus[];
  /** Entries that arrived before an entry that they depend on. */
  readonly waitingEntries: number;
  readonly waitingBytes: number;
  /** Bytes being made durable. */
  readonly receivingBytes: number;
}

export function peerStatus(of: {
  readonly region: string;
  readonly origin: Origin;
  readonly link: PullLink | undefined;
  /** A repair also links to the regions that are not. */
  readonly isNeighbour: boolean;
  readonly feeds: readonly Feed[];
  /** The most relays that can lie between the two regions if they have no direct link. */
  readonly relaysMax: number;
  readonly table: PartitionTable;
  readonly visibility: Visibility;
  readonly levels: Pick<Levels, 'lacking' | 'reports'>;
  readonly nowMs: number;
}): PeerStatus {
  const { region, origin, link, feeds, table, visibility, levels, nowMs } = of;
  const relayMs = link === undefined ? of.relaysMax * RELAY_MS_MAX : 0;
  const heardAtMs = Math.max(link?.heardAtMs ?? 0, ...feeds.map((feed) => feed.heardAtMs));
  return {
    region,
    origin,
    isConnected: link?.isLive ?? false,
    isRelayed: link === undefined || !of.isNeighbour,
    isPulling: feeds.length > 0,
    lastHeardMs: link?.heardAtMs === undefined && feeds.length === 0 ? undefined : nowMs - heardAtMs,
    lastError: link?.lastError,
    wants: link?.wants ?? [],
    unreleasedBytes: link?.unreleasedBytes ?? 0,
    unacknowledgedBytes: feeds.reduce((sum, feed) => sum + feed.session.outbox.window.unreleasedBytes, 0),
    entriesSent: feeds.reduce((sum, feed) => sum + feed.session.outbox.entriesSent, 0),
    unavailable: [...(link?.unavailable ?? [])],
    lag: totalLag(table, (number, applied) => levels.reports.lag(number, origin, applied, nowMs)),
    roundTripMs: visibility.roundTripMs(origin),
    visibility: visibility.snapshot(origin),
    missing: visibility.missing(origin, relayMs, (tell) => levels.lacking(origin, tell)),
  };
}

function totalLag(
  table: PartitionTable,
  lagIn: (number: PartitionNumber, applied: VersionVector) => Lag,
): Lag {
  let operations = 0;
  let ms = 0;
  for (const number of table.numbers()) {
    const applied = table.get(number)?.vector;
    if (applied === undefined) continue;
    const lag = lagIn(number, applied);
    operations += lag.operations;
    ms = Math.max(ms, lag.ms);
  }
  return { operations, ms };
}
