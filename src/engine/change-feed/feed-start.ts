/** Where a change feed reader without an etag begins, and whether a reader may still begin there. */
import type { PartitionRecord } from '../../account/index.ts';
import { hybridTime, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type PartitionReader, writesBefore } from '../../partition/index.ts';
import { historyMinutes } from '../../resource/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { ChangeStart } from '../messages.ts';
import { type ChangePosition, positionAfter } from './change-position.ts';

/**
 * The reader's first position in one range: the writes that it skips. `start` is now, a point in time, or the
 * beginning of the feed.
 */
export async function beginning(
  { id: rangeId }: PartitionRecord,
  partition: PartitionReader,
  start: ChangeStart,
): Promise<ChangePosition> {
  if (start.kind === 'now') return positionAfter(partition.vector.clone(), { rangeId });
  if (start.kind !== 'time') return positionAfter(new VersionVector(), { rangeId });
  // A client may ask for any date, and the etag must encode it. No write has a time beyond the safe integers.
  const since = Math.min(hybridTime(start.ms), Number.MAX_SAFE_INTEGER);
  return positionAfter(await writesBefore(partition, since), { rangeId, since });
}

/** @throws DatabaseError `BadRequest` unless the start lies within the container's retention period. */
export function checkRetention(
  { record }: ContainerHandle,
  start: ChangeStart,
  startMs: number | undefined,
  nowMs: number,
): void {
  const minutes = historyMinutes(record.definition);
  const isKept = start.kind === 'now' || (startMs !== undefined && nowMs - startMs <= minutes * 60_000);
  if (minutes > 0 && isKept) return;
  const why =
    minutes > 0
      ? 'It begins now, or where an earlier answer ended.'
      : "The container has no 'changeFeedPolicy' with a 'retentionDuration', and the account keeps no " +
        "history: start with --all-versions-feed, or set 'enableAllVersionsAndDeletesChangeFeed' together " +
        'with continuous backup.';
  throw new DatabaseError(
    'BadRequest',
    `You must read the change feed from within the retention period. ${why}`,
  );
}
