/** Finds the partitions that hold the parts of a cross-partition transaction (decision 133). */

import {
  type AccountState,
  type ContainerRecord,
  familyOf,
  isInShard,
  moveOf,
  type PartitionRecord,
  partsOf,
} from '../account/index.ts';
import { servingPartition } from '../engine/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { JointPart, PartitionTable } from '../partition/index.ts';

type Keys = Omit<JointPart, 'n'>;
type Table = Pick<PartitionTable, 'get'>;

const containersByFamily = new WeakMap<AccountState['containers'], Map<PartitionNumber, ContainerRecord>>();

/** Whether the partition has any of the keys of a transaction's part. */
export function holdsPart(record: PartitionRecord, { family, first, last }: Keys): boolean {
  return familyOf(record) === family && record.range.min <= last && first < record.range.max;
}

/** See `JointDeliveryOptions.partitionsOf`. `state` is the shard's view of the account. */
export function partitionsOfPart(
  state: AccountState,
  table: Table,
  part: Keys,
): PartitionNumber[] | undefined {
  const { family } = part;
  // The region that wrote the part may have learned sooner of a new container, or of the end of a move.
  const { next, shard } = state;
  const move = moveOf(state);
  const isOne = (record: PartitionRecord) => holdsPart(record, part);
  if (family >= next.partition) return undefined;
  const isArriving = move !== undefined && move.to === shard && move.step === 'draining';
  if (isArriving && partsOf(move).some(({ copy }) => isOne(copy))) return undefined;
  const container = containerOf(state, family);
  if (container === undefined) return [];
  const numbers = container.partitions
    .filter((record) => isOne(record) && isInShard(state, container, record))
    .map((record) => servingPartition(table, record)?.number);
  return numbers.every((number) => number !== undefined) ? numbers : undefined;
}

function containerOf({ containers }: AccountState, family: PartitionNumber): ContainerRecord | undefined {
  let byFamily = containersByFamily.get(containers);
  if (byFamily === undefined) {
    byFamily = new Map();
    for (const container of Object.values(containers))
      for (const record of container.partitions) byFamily.set(familyOf(record), container);
    containersByFamily.set(containers, byFamily);
  }
  return byFamily.get(family);
}
