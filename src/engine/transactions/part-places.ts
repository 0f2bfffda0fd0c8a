/**
 * Finds the partitions that hold the parts of a cross-partition transaction (decisions 133 and 197).
 *
 * A *transaction part* is what a transaction wrote in one partition. The partition may have been split, moved
 * to another shard or dropped since, so a part does not name it. It names a range of keys and a *family*: the
 * number of the partition's oldest ancestor, which splits and moves keep. These functions map that to today's
 * partitions and shards. A part is *finished* once its partition has logged the commit or the abort.
 */

import {
  type AccountState,
  type ContainerRecord,
  familyOf,
  isInShard,
  type MovePart,
  moveOf,
  type PartitionRecord,
  partsOf,
  shardOf,
} from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { PartitionTable, PartKeys, RequiredPart } from '../../partition/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';

type Table = Pick<PartitionTable, 'get'>;

const containersByFamily = new WeakMap<AccountState['containers'], Map<PartitionNumber, ContainerRecord>>();

/** Whether the partition has any of the keys of a transaction's part. */
export function holdsPart(record: PartitionRecord, { family, first, last }: PartKeys): boolean {
  return familyOf(record) === family && record.range.min <= last && first < record.range.max;
}

/** See `JointDeliveryOptions.partitionsOf`. `state` is the shard's view of the account. */
export function partitionsOfPart(
  state: AccountState,
  table: Table,
  part: PartKeys | RequiredPart,
): PartitionNumber[] | undefined {
  const { family } = part;
  // The region that wrote the part may have learned sooner of a new container, or of the end of a move.
  const { next, shard } = state;
  const move = moveOf(state);
  const isOne = (record: PartitionRecord) => holdsPart(record, part);
  if (family >= next.partition) return undefined;
  const isArriving = move !== undefined && move.to === shard && move.step === 'draining';
  // The source still answers for a part that it has prepared. Waiting for the move would keep it from
  // draining.
  const isOfSource = ({ goal }: MovePart): boolean => 'id' in part && new VersionVector(goal).covers(part);
  if (isArriving && partsOf(move).some((one) => isOne(one.copy) && !isOfSource(one))) return undefined;
  const container = containerOf(state, family);
  if (container === undefined) return [];
  const numbers = container.partitions
    .filter((record) => isOne(record) && isInShard(state, container, record))
    .map((record) => servingPartition(table, record)?.number);
  return numbers.every((number) => number !== undefined) ? numbers : undefined;
}

/** The shards that hold a part: none if it was dropped, and undefined if its container is not known yet. */
export function shardsOfPart(account: AccountState, part: PartKeys): number[] | undefined {
  if (part.family >= account.next.partition) return undefined;
  const container = containerOf(account, part.family);
  const records = container?.partitions.filter((record) => holdsPart(record, part)) ?? [];
  return container === undefined ? [] : [...new Set(records.map((record) => shardOf(container, record)))];
}

/**
 * Whether the part may never be finished: a forced failover below Strong or a removal has taken its
 * origin from the shard. At Strong, and after a restore, the first region finishes it.
 */
export function isLostPart(state: AccountState, table: Table, part: RequiredPart): boolean {
  const region = state.regions.find(({ origin }) => origin === part.origin);
  if (region !== undefined && region.phase !== 'offline') return false;
  if (state.restoredOrigins?.includes(part.origin)) return false;
  const isAdopted = (number: PartitionNumber): boolean =>
    table.get(number)?.prepared.isReplaced(part.origin) === true;
  return !state.fencing.isDue && partitionsOfPart(state, table, part)?.some(isAdopted) === false;
}

/** The shard's partitions that must still finish the part; undefined while that is not known. */
export function lackersOf(
  state: AccountState,
  table: Table,
  part: RequiredPart,
): PartitionNumber[] | undefined {
  const lacking = partitionsOfPart(state, table, part)?.filter(
    (number) => table.get(number)?.prepared.hasFinished(part) !== true,
  );
  return lacking?.length !== 0 && isLostPart(state, table, part) ? [] : lacking;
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
