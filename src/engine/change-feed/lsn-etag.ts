/**
 * The short form of a change feed ETag: an LSN, which Spark parses and also constructs. `"5"` stands for the
 * first five writes of the account's original write region, so it means the same in every region. Any other
 * position takes the long form of change-token.ts.
 */
import type { AccountState, PartitionRecord } from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type ChangePosition, positionAfter } from './change-position.ts';
import type { ChangeMode } from './change-token.ts';

/** The origin whose writes an LSN ETag counts. */
export const FIRST_ORIGIN = 1;

/** The feed that an ETag belongs to. */
export interface FeedKind {
  readonly account: AccountState;
  readonly mode: ChangeMode;
}

/** The LSN in an ETag of the short form; undefined for any other ETag. */
export function parseLsnEtag(etag: string): number | undefined {
  const digits = /^("?)(\d{1,15})\1$/.exec(etag)?.[2];
  return digits === undefined ? undefined : Number(digits);
}

/** Whether no other origin contributed to `writes`. */
export function isOfFirstOrigin(writes: VersionVector): boolean {
  return writes.total() === writes.get(FIRST_ORIGIN);
}

/** The short form; undefined if a reader that resumed from it could miss a change. */
export function formatLsnEtag(
  places: readonly ChangePosition[],
  { account, mode }: FeedKind,
): string | undefined {
  const [place] = places;
  if (place === undefined || places.length > 1 || isFirstOriginLost(account)) return undefined;
  const { seen, demand, since, footings } = place;
  if (since !== 0 || !isOfFirstOrigin(seen) || !seen.equals(demand)) return undefined;
  const isSafe = hasOneWriter(account)
    ? footings.every(({ restsOn }) => isOfFirstOrigin(restsOn))
    : mode === 'latest' && footings.every(({ restsOn }) => seen.coversAll(restsOn));
  return isSafe ? `"${seen.total()}"` : undefined;
}

/**
 * The position that an LSN stands for in each partition of a request.
 * @throws DatabaseError `BadRequest` for unrelated partitions, each of which counts its own LSNs.
 */
export function positionsAtLsn(
  lsn: number,
  records: readonly PartitionRecord[],
  feed: FeedKind,
): ChangePosition[] {
  if (lsn > 0 && new Set(records.map(({ id, parents }) => parents[0] ?? id)).size > 1) {
    throw new DatabaseError(
      'BadRequest',
      'Invalid Continuation Token: an LSN applies to one partition key range.',
    );
  }
  // After a split and a merge, the LSN may be that of either half.
  const isAmbiguous = records.length > 1 && records.some(({ listing }) => listing !== undefined);
  return records.map(({ id }) => positionAtLsn(isAmbiguous ? 0 : lsn, id, feed));
}

/**
 * An LSN does not record which versions the reader skipped for later writes. If those writes may have
 * been lost with their region, the reader restarts from the beginning.
 */
function positionAtLsn(lsn: number, rangeId: string, { account, mode }: FeedKind): ChangePosition {
  const beginning = new VersionVector();
  if (lsn === 0) return positionAfter(beginning, { rangeId });
  const place = positionAfter(new VersionVector([[FIRST_ORIGIN, lsn]]), { rangeId });
  if (mode === 'all') return place;
  if (hasOneWriter(account) && isFirstOriginLost(account)) return { ...place, seen: beginning };
  return { ...place, footings: [{ from: beginning, restsOn: place.seen }] };
}

function hasOneWriter({ multipleWriteRegions, regions }: AccountState): boolean {
  return !multipleWriteRegions || regions.length === 1;
}

function isFirstOriginLost({ regions }: AccountState): boolean {
  return !regions.some(({ origin, phase }) => origin === FIRST_ORIGIN && phase !== 'offline');
}
