/**
 * The short form of a change feed ETag: an LSN, which Spark parses and also constructs. `"5"` stands for the
 * first five writes of the account's successive write regions (see `writesUpTo`), so it means the same in
 * every region. Any other position takes the long form of change-token.ts.
 *
 * A position's `seen` is the writes that the reader has consumed, and `demand` those that a region needs to
 * serve it. Its `footings` are the writes, not yet in every region, because of which its pages may have
 * skipped older versions. An LSN cannot record those, so it is issued only where that is safe.
 */
import {
  type AccountState,
  lastWriterOf,
  type PartitionRecord,
  rangeIdOf,
  writesUpTo,
} from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type ChangePosition, positionAfter } from './change-position.ts';
import type { ChangeMode } from './change-token.ts';

/** The feed that an ETag belongs to. */
export interface FeedKind {
  readonly account: AccountState;
  readonly mode: ChangeMode;
}

/** Leading zeros tell apart this many containers that had one name. */
const GENERATIONS = 251;

/** The LSN in an ETag of the short form; undefined for any other ETag. */
export function parseLsnEtag(etag: string): number | undefined {
  const digits = /^("?)0*(\d{1,15})\1$/.exec(etag)?.[2];
  return digits === undefined ? undefined : Number(digits);
}

/** @throws DatabaseError `BadRequest` if the ETag's leading zeros are those of another container. */
export function checkSameContainer(etag: string, generation: number): void {
  const zeros = /^"?(0+)[1-9]/.exec(etag)?.[1];
  if (zeros === undefined || zeros === zerosOf(generation)) return;
  throw new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: the etag is of another container, or of a deleted one with this name.',
  );
}

function zerosOf(generation: number): string {
  return '0'.repeat(1 + (generation % GENERATIONS));
}

/** Whether an LSN stands for exactly these writes. */
export function hasLsn(writes: VersionVector, record: PartitionRecord, account: AccountState): boolean {
  return writes.equals(writesUpTo(account, record, writes.total()));
}

/**
 * The short form; undefined if a reader that resumed from it could miss a change. With the container's
 * `generation`, a later container of the same name refuses the ETag.
 */
export function formatLsnEtag(
  steps: readonly { readonly record: PartitionRecord; readonly place: ChangePosition }[],
  { account, mode }: FeedKind,
  generation?: number,
): string | undefined {
  const [step] = steps;
  if (step === undefined || steps.length > 1 || isWriterLost(account)) return undefined;
  const { seen, demand, since, footings } = step.place;
  if (since !== 0 || !hasLsn(seen, step.record, account) || !seen.equals(demand)) return undefined;
  const isSafe = hasOneWriter(account)
    ? footings.every(({ restsOn }) => hasLsn(restsOn, step.record, account))
    : mode === 'latest' && footings.every(({ restsOn }) => seen.coversAll(restsOn));
  const zeros = generation === undefined || seen.total() === 0 ? '' : zerosOf(generation);
  return isSafe ? `"${zeros}${seen.total()}"` : undefined;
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
  checkOneRange(lsn, records);
  return records.map((record) => positionAtLsn(isAmbiguous(records) ? 0 : lsn, record, feed));
}

/** @throws DatabaseError `BadRequest` unless the partitions are one range, or come from one. */
export function checkOneRange(lsn: number, records: readonly PartitionRecord[]): void {
  const families = new Set(records.map(({ id, parents }) => parents[0] ?? id));
  if (lsn === 0 || families.size <= 1 || new Set(records.map(rangeIdOf)).size === 1) return;
  throw new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: an LSN applies to one partition key range.',
  );
}

/** After a merge, an LSN may be that of any of the partitions, so the reader starts from the beginning. */
export function isAmbiguous(records: readonly PartitionRecord[]): boolean {
  return records.length > 1 && records.some(({ listing }) => listing !== undefined);
}

/**
 * An LSN does not record which versions the reader skipped for later writes. If those writes may have
 * been lost with their region, the reader restarts from the beginning.
 */
function positionAtLsn(lsn: number, record: PartitionRecord, { account, mode }: FeedKind): ChangePosition {
  const rangeId = record.id;
  const beginning = new VersionVector();
  if (lsn === 0) return positionAfter(beginning, { rangeId });
  const place = positionAfter(writesUpTo(account, record, lsn), { rangeId });
  if (mode === 'all') return place;
  if (hasOneWriter(account) && isWriterLost(account)) return { ...place, seen: beginning };
  return { ...place, footings: [{ from: beginning, restsOn: place.seen }] };
}

export function hasOneWriter({ multipleWriteRegions, regions }: AccountState): boolean {
  return !multipleWriteRegions || regions.length === 1;
}

export function isWriterLost(account: AccountState): boolean {
  return !account.regions.some(
    ({ origin, phase }) => origin === lastWriterOf(account) && phase !== 'offline',
  );
}
