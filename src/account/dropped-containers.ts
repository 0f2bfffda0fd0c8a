/**
 * A change stream must get every write to a MongoDB collection before its rename or drop (decision 137). So
 * each region reports the last write that it took under the former name, and a dropped collection goes on
 * replicating for a while in a hidden database.
 */
import { VersionVector } from '../causality/index.ts';
import { databaseRid, RID_NUMBER_MAX } from '../resource/index.ts';
import type { FormerName, PartitionRecord } from './state.ts';

/** Users cannot create an id that contains '#'. A dropped container's id in this database is its rid. */
export const DROPPED_DATABASE = { id: '#dropped', rid: databaseRid(RID_NUMBER_MAX - 1) } as const;
/** How long a dropped container is kept after the last report, or the last request of a stream. */
export const DROPPED_KEEP_MS = 60_000;
/** The most that it is kept after its drop, and that a stream waits for a region's writes. */
export const DROPPED_KEEP_MS_MAX = 5 * 60_000;

/** The writes that a partition got under the name, as far as they are reported. */
export function writesUnder(
  { writes }: FormerName,
  { id, parents }: Pick<PartitionRecord, 'id' | 'parents'>,
): VersionVector {
  const vector = new VersionVector();
  for (const one of [id, ...parents]) vector.join(new VersionVector(writes[one] ?? []));
  return vector;
}
