/** The account cannot apply the changes that follow a lost one, but they still tell what a partition held. */
import { type AccountState, type ContainerRecord, changesAmong } from '../../account/index.ts';
import type { PartitionNumber } from '../../log/index.ts';

export interface NamedContainer {
  /** `DATABASE/CONTAINER`, with `?` for a database whose record is lost. */
  readonly name: string;
  readonly definition: ContainerRecord['definition'];
}

/** By partition: the containers that `state` has, or that the `unapplied` entries of its log name. */
export function containersByPartition(
  state: AccountState,
  unapplied: readonly Uint8Array[],
): Map<PartitionNumber, NamedContainer> {
  const changes = changesAmong(unapplied);
  const databases = [
    ...Object.values(state.databases),
    ...changes.flatMap((one) => one.databases?.put ?? []),
  ];
  const containers = [
    ...Object.values(state.containers),
    ...changes.flatMap((one) => one.containers?.put ?? []),
  ];
  const databaseIds = new Map(databases.map(({ rid, id }) => [rid, id]));
  const found = new Map<PartitionNumber, NamedContainer>();
  for (const { databaseRid, definition, partitions } of containers) {
    const name = `${databaseIds.get(databaseRid) ?? '?'}/${definition.id}`;
    for (const { number } of partitions) found.set(number, { name, definition });
  }
  return found;
}
