/**
 * At the start of a region, compares the partitions on its disk with the account.
 *
 * A partition keeps its items and indexes if it serves, or is being filled by a split or a move. Its log is
 * also kept if it is an ancestor of such a partition, whose history begins in that log, or if its number is
 * newer than this state of the account.
 */
import { type AccountState, movesOf, partsOf } from '../account/index.ts';
import { numbersOf } from '../engine/index.ts';
import type { PartitionHost } from '../partition/index.ts';

/** Deletes what remains of partitions that were deleted, split or moved while the region was down. */
export function dropForgotten(host: PartitionHost, state: AccountState): Promise<void> {
  const { containers, next } = state;
  const serving = new Set(
    movesOf(state)
      .flatMap(partsOf)
      .map(({ copy }) => copy.number),
  );
  const kept = new Set(serving);
  for (const container of Object.values(containers)) {
    const { partitions, splits = [] } = container;
    const growing = splits.flatMap(({ children }) => children);
    for (const { number } of [...partitions, ...growing]) serving.add(number);
    for (const number of numbersOf(container)) kept.add(number);
  }
  return host.lifecycle.forgetOthers(serving, (number) => kept.has(number) || number >= next.partition);
}
