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
