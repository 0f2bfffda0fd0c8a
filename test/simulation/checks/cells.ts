import type { ContainerRecord, PartitionRecord } from '../../../src/account/index.ts';
import type { PartitionNumber } from '../../../src/log/index.ts';
import { effectivePartitionKey } from '../../../src/resource/index.ts';
import type { Swarm } from '../workloads/swarm.ts';

/** One range of the container as checkers see it, or a part of one that no split can cut. */
export interface Cell {
  readonly number: PartitionNumber;
  /** Whether the item with this key is in it. */
  holds(key: string): boolean;
  /** The partition that it is part of, as the account says now. */
  record(container: ContainerRecord): PartitionRecord | undefined;
}

/** Stands for any range in a session token: which one answers depends on splits. */
export const ANY_RANGE = '*';

/** Higher than any partition's, so that nobody takes the one for the other. */
const FIRST_NUMBER = 1_000_000;

/**
 * What checkers follow: partitions, each with its log. Where ranges are split those do not last, so there
 * each logical partition is followed by itself: it has one log in each region for ever, of which a
 * partition's entries may say nothing.
 */
export function cellsOf(container: ContainerRecord, swarm: Swarm): readonly Cell[] {
  if (!swarm.faults.has('split') && !swarm.faults.has('merge'))
    return container.partitions.map(wholePartition);
  return Array.from({ length: swarm.partitionKeys }, (_, place): Cell => {
    const epk = effectivePartitionKey(container.definition.partitionKey, [`p${place + 1}`]);
    const prefix = `${epk}/`;
    return {
      number: FIRST_NUMBER + place,
      holds: (key) => key.startsWith(prefix),
      record: ({ partitions }) => partitions.find(({ range }) => epk >= range.min && epk < range.max),
    };
  });
}

function wholePartition(record: PartitionRecord): Cell {
  return {
    number: record.number,
    holds: (key) => key >= record.range.min && key < record.range.max,
    record: () => record,
  };
}
