/** Finds an item that a request names by its rid, as in `_self`, rather than by its id. */
import { epkOf, type ItemKey, itemKey, type PartitionReader } from '../../partition/index.ts';
import { documentRid, type EffectivePartitionKey, parseRid } from '../../resource/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { ItemTarget } from '../messages.ts';

interface LogicalPartition {
  readonly handle: ContainerHandle;
  readonly partition: PartitionReader;
  readonly epk: EffectivePartitionKey;
}

/** Whether the path of a request names an item of this container by its rid. */
export function isByRid({ record }: ContainerHandle, { path, id }: ItemTarget): boolean {
  if (path.container !== record.rid) return false;
  const rid = parseRid(id);
  return rid?.kind === 'document' && rid.container === record.rid;
}

/** The key of the item that has `name` as its rid, or else as its id; undefined when there is neither. */
export function keyByRid({ handle, partition, epk }: LogicalPartition, name: string): ItemKey | undefined {
  const rid = parseRid(name);
  if (rid?.kind === 'document' && documentRid(handle.record.rid, rid.number, partition.family) === name) {
    const known = partition.items.keyOf(rid.number);
    // A request cannot reach an item in another logical partition.
    if (known !== undefined && epkOf(known) === epk) return known;
  }
  const key = itemKey(epk, name);
  return partition.lookup(key) === undefined ? undefined : key;
}
