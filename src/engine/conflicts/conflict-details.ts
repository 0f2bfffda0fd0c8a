/** Explains a conflict: where and when each version was written, and which rule chose between them. */
import type { AccountState } from '../../account/index.ts';
import { asBuffer, type JsonObject } from '../../base/index.ts';
import { sameDot, unixMs } from '../../causality/index.ts';
import { hasGivenWay, type OpenConflict, type PartitionReader, registerOf } from '../../partition/index.ts';

/** The `details` of an entry of the conflicts feed; see docs/reference/merge-rules.md. */
export function conflictDetails(
  { regions }: AccountState,
  partition: PartitionReader,
  conflict: OpenConflict,
): JsonObject {
  const sourceOf = ({ dot, time }: Pick<OpenConflict['loser'], 'dot' | 'time'>) => ({
    region: regions.find(({ origin }) => origin === dot.origin)?.name ?? null,
    timeMs: unixMs(time),
  });
  const winner = partition.shown(partition.lookup(conflict.key));
  return {
    ...sourceOf(conflict.loser),
    rule: ruleOf(partition, conflict),
    get winner() {
      return winner === undefined ? null : { ...sourceOf(winner), content: asBuffer(winner.body).toString() };
    },
  };
}

/**
 * Why the write lost:
 * - `failover`: a failover at Strong cancelled it.
 * - `delete`: it is a delete that lost.
 * - `uniqueKey`: another item won one of its unique values.
 * - `superseded`: a later write has replaced it, or its item is gone.
 * - `path`, `timestamp`, `order`: the winner has the higher value at the conflict resolution path, has the
 *   later time, or else comes first by the remaining tie-breaks.
 */
function ruleOf(partition: PartitionReader, conflict: OpenConflict): string {
  const { key, loser } = conflict;
  if (loser.fenced !== undefined) return 'failover';
  if (loser.isTombstone === true) return 'delete';
  const item = partition.lookup(key);
  const winner = partition.shown(item);
  if (winner === undefined && hasGivenWay(partition, conflict)) return 'uniqueKey';
  const sibling = item && registerOf(item.state).siblings.find(({ dot }) => sameDot(dot, loser.dot));
  if (winner === undefined || sibling === undefined) return 'superseded';
  if (winner.priority !== sibling.priority) return 'path';
  return winner.time > sibling.time ? 'timestamp' : 'order';
}
