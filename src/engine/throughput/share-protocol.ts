/**
 * The messages by which the shards of a region divide a database's throughput.
 *
 * Containers that share one rate may lie in several shards, and no request should wait for another process.
 * So each of these shards, a *share holder*, enforces a fraction of the rate by itself: its *share*. The
 * holder with the lowest number is the *divider*. Once a second it reads every holder's share and need, and
 * grants new shares.
 *
 * Shares live with their holders, and the divider stores nothing. A grant names the reading that it answers,
 * so a late one is ignored. Spending beyond a lowered share is debt, so that no second of throughput is spent
 * twice. A new leader, and every holder after a move, begins with an equal share, because none would refuse a
 * new container's first writes. Until the next round, the shares may then add up to more than the rate.
 *
 * Rejected: with equal fixed shares, one busy container would get only a fraction of its database's
 * throughput. With shares in the account directory, every shard would log every round.
 */
import type { Directory } from '../../account/index.ts';

/** One shard's part in one database's budget. Shares and needs are fractions of the database's rate. */
export interface ShareReading {
  readonly databaseRid: string;
  /** A grant counts only with the ticket of the latest reading, so a delayed one changes nothing. */
  readonly ticket: number;
  readonly share: number;
  readonly need: number;
  /** The request units of the shard's last window. */
  readonly used: number;
}

export interface ShareGrant extends Pick<ShareReading, 'databaseRid' | 'ticket' | 'share'> {
  readonly usedElsewhere: number;
}

/** A holder answers `read` with its readings, and `grant` with those of the grants that it took. */
export type ShareRequest =
  | { readonly kind: 'read'; readonly databaseRids: readonly string[] }
  | { readonly kind: 'grant'; readonly grants: readonly ShareGrant[] }
  /** Asks the divider for a round at once. */
  | { readonly kind: 'hurry' };

export interface ShareLinks {
  /** The whole account. */
  readonly account: Pick<Directory, 'state' | 'offerFor'>;
  readonly shard: number;
  /** Asks a shard of this region; undefined if it does not answer. Never rejects. */
  readonly ask: (shard: number, request: ShareRequest) => Promise<readonly ShareReading[] | undefined>;
}

/**
 * When the divider and a holder lose contact, all shards return to equal shares, in an order that keeps their
 * sum within the rate. First a holder gives up its excess, then the divider hands that out, and last a holder
 * with less takes its equal share.
 */
export const SILENCE_MS = { giveUp: 30_000, handOut: 35_000, take: 40_000 } as const;
