/**
 * The list (*roster*) of a cluster's *tenants*, the accounts besides its default one, and the names by which
 * they share its logs and ports.
 *
 * A tenant gets no directory log and no port between nodes of its own. Its metadata lies in two partitions of
 * the shared log, chosen by a hash of its instance id, and its other names get a prefix. `tenantLog` and
 * `tenantNetwork` hide that, so the same code runs every account.
 */
import type { TenantPlan } from '../../api/provider/index.ts';
import { assert, crc32c } from '../../base/index.ts';
import type { Log, PartitionNumber } from '../../log/index.ts';
import type { Network } from '../../runtime/index.ts';
import { ROSTER_PARTITION, TENANT_PARTITIONS } from '../control/partitions.ts';
import { LoggedValue } from '../logs/logged-value.ts';

export interface Roster {
  /** Rises with each change. It follows the wall clock, so that it also rises after a restore. */
  readonly version: number;
  readonly plans: readonly TenantPlan[];
  /** Instance ids. A node erases a tenant's data only when it finds it here, never for a missing plan. */
  readonly deleted: readonly string[];
}

/** Opens the roster: the original in the directory's log, or the copy in a node's. */
export function openRoster(log: Log): Promise<LoggedValue<Roster>> {
  return LoggedValue.open<Roster>(log, { version: 0, plans: [], deleted: [] }, ROSTER_PARTITION);
}

/** The prefix of the names of a tenant's streams, folders, services and documents. */
export function prefixOf(instanceId: string): string {
  return `tenant-${instanceId}/`;
}

/** The partition that stands for a tenant's partition 1. */
export function firstPartitionOf(instanceId: string): PartitionNumber {
  return TENANT_PARTITIONS + 2 * (crc32c(Buffer.from(instanceId)) >>> 2);
}

/** A tenant's part of the directory's log or of a node's own. Closing it leaves the log open. */
export function tenantLog(log: Log, instanceId: string): Log {
  const offset = firstPartitionOf(instanceId) - 1;
  const outer = (partition: PartitionNumber) => {
    assert(partition === 1 || partition === 2, 'a tenant has two partitions in a shared log');
    return offset + partition;
  };
  const inner = (all: readonly PartitionNumber[]) => [1, 2].filter((one) => all.includes(outer(one)));
  return {
    failed: log.failed,
    tail: (partition) => log.tail(outer(partition)),
    head: (partition) => log.head(outer(partition)),
    append: (partition, tail, entries) => log.append(outer(partition), tail, entries),
    read: (partition, fromLsn, bytesMax) => log.read(outer(partition), fromLsn, bytesMax),
    trim: (partition, lsn) => log.trim(outer(partition), lsn),
    startAt: (partition, lsn) => log.startAt(outer(partition), lsn),
    drop: (partition) => log.drop(outer(partition)),
    partitions: () => inner(log.partitions()),
    atomically: (work, mayWait) => log.atomically(work, mayWait),
    onDurable: (listener) => log.onDurable((all) => listener(inner(all))),
    close: async () => undefined,
  };
}

/** Deletes all entries of a log, and frees their space. */
export async function dropPartitions(log: Log): Promise<void> {
  await Promise.all(log.partitions().map((partition) => log.drop(partition)));
  await log.compact?.();
}

/** The services of a tenant on the nodes' one port. */
export function tenantNetwork(network: Network, instanceId: string): Network {
  const outer = (address: string) => address.replace('/', `/${prefixOf(instanceId)}`);
  return {
    connect: (address) => network.connect(outer(address)),
    listen: async (address, accept) => ({ ...(await network.listen(outer(address), accept)), address }),
  };
}
