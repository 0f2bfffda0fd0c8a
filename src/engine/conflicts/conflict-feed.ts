/**
 * The conflicts feed: the concurrent writes that lost, in containers that keep them, and on request
 * the older items that a unique key hides. It is a view of the items' merge state, so regions with the same
 * writes have the same feed. Deleting an entry is a replicated write.
 */
import { type Directory, isInShard } from '../../account/index.ts';
import { asBuffer, type JsonObject } from '../../base/index.ts';
import { sameDot, unixMs } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  awaitsCorrection,
  conflictsIn,
  epkOf,
  isHiddenOlderItem,
  type OpenConflict,
  openConflicts,
  type PartitionWriter,
} from '../../partition/index.ts';
import {
  childRid,
  childSelfLink,
  completeKey,
  documentRid,
  type EffectivePartitionKey,
  effectivePartitionKey,
  formatEtag,
  type PartitionKey,
} from '../../resource/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import type { Conflicts } from '../engine.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { ContainerPath } from '../messages.ts';
import { conflictDetails } from './conflict-details.ts';

interface Entry extends OpenConflict {
  readonly partition: PartitionWriter;
  readonly isHiddenItem: boolean;
}

/**
 * A conflict's rid holds `n * ORIGINS + origin` of its dot, which stays below 2^53 for 2^43 writes of a
 * region.
 */
const ORIGINS = 1024;
/** Each partition numbers its own writes: seven bits of the rid tell most partitions of a container apart. */
const PARTITIONS = 128;

export function createConflictFeed(options: {
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
}): Conflicts {
  const { containers, items } = options;

  /** Reads each partition of this shard, and waits until what it has read is durable. */
  const readEach = async <A>(
    handle: ContainerHandle,
    read: (partition: PartitionWriter) => A,
  ): Promise<A[]> => {
    const results: A[] = [];
    for (const record of handle.record.partitions) {
      if (!isInShard(options.directory.state, handle.record, record)) continue;
      const partition = await containers.partition(handle, record);
      containers.requireOpen(handle, record, partition);
      results.push(read(partition));
      await partition.settled(partition.applied.lsn);
    }
    return results;
  };

  /** With `epk`, only the conflicts of that logical partition. */
  const entriesOf = async (handle: ContainerHandle, epk?: EffectivePartitionKey): Promise<Entry[]> =>
    (await readEach(handle, (partition) => entriesIn(partition, epk)))
      .flat()
      // Hide a conflict from clients until the merge procedure has failed to resolve it.
      .filter(({ loser }) => handle.mergeProcedure === undefined || loser.isReferred === true)
      .sort((a, b) => a.loser.time - b.loser.time || (idOf(a) < idOf(b) ? -1 : 1));

  const find = async (handle: ContainerHandle, id: string, named?: PartitionKey): Promise<Entry> => {
    // An id begins with the effective partition key, which spares a scan of all conflicts for each lookup.
    const epk = /^([0-9A-F]+)-\d+-\d+-\d+$/.exec(id)?.[1];
    const entries = await entriesOf(handle, namedEpk(handle, named) ?? epk);
    const found = entries.filter((entry) =>
      epk === undefined ? ridOf(handle, entry) === id : idOf(entry) === id,
    );
    if (found.length > 1) {
      throw new DatabaseError(
        'BadRequest',
        'Several conflicts of one transaction have this rid: use their ids.',
      );
    }
    if (found[0] !== undefined) return found[0];
    throw notFound();
  };

  const settle = async (handle: ContainerHandle, id: string, named?: PartitionKey): Promise<void> => {
    const { key, loser } = await find(handle, id, named);
    const epk = epkOf(key);
    const record = partitionFor(handle, epk);
    const { partition } = await items.openForWrite(handle, record, key, {}, true);
    const transaction = partition.writes.begin(epk);
    // Check again in the same step as the write: a concurrent delete may have settled the conflict first.
    if (!conflictsIn(partition, key).some(({ dot }) => sameDot(dot, loser.dot))) {
      await partition.settled(partition.applied.lsn);
      throw notFound();
    }
    transaction.settle(key, [loser.dot]);
    await transaction.commit();
  };

  /** Resolves the container anew for each attempt, because a split changes its partitions. */
  const run = <A>(path: ContainerPath, work: (handle: ContainerHandle) => Promise<A>): Promise<A> =>
    throughSplits(async () => work(containers.owner(path)));

  return {
    list: (path, withDetails, withHidden) =>
      run(path, async (handle) =>
        (await entriesOf(handle)).flatMap((entry) => {
          if (entry.isHiddenItem && !withHidden) return [];
          const resource = resourceOf(handle, entry);
          if (withDetails)
            resource.details = conflictDetails(options.directory.state, entry.partition, entry);
          return [resource];
        }),
      ),
    read: (path, id, key) => run(path, async (handle) => resourceOf(handle, await find(handle, id, key))),
    delete: (path, id, key) => run(path, (handle) => settle(handle, id, key)),
    awaitsCorrection: (path) =>
      run(path, async (handle) => (await readEach(handle, awaitsCorrection)).includes(true)),
  };
}

function entriesIn(partition: PartitionWriter, epk: EffectivePartitionKey | undefined): Entry[] {
  const { conflicts } = openConflicts(partition, epk);
  return conflicts.map((one) => ({ ...one, partition, isHiddenItem: isHiddenOlderItem(partition, one) }));
}

function notFound(): DatabaseError {
  return new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
}

/** Undefined when the request names no key. The JavaScript client sends `[{}]` when it was given none. */
function namedEpk(
  handle: ContainerHandle,
  named: PartitionKey | undefined,
): EffectivePartitionKey | undefined {
  if (named === undefined || named.every((component) => component === undefined)) return undefined;
  const definition = handle.record.definition.partitionKey;
  return effectivePartitionKey(definition, completeKey(definition, named));
}

/**
 * Permanent, and the same in every region: the logical partition, the write's dot, and the item's
 * incarnation, because one transaction may write several items.
 */
function idOf({ key, loser }: OpenConflict): string {
  return `${epkOf(key)}-${loser.dot.origin}-${loser.dot.n}-${loser.incarnation}`;
}

function ridOf(handle: ContainerHandle, { partition, loser: { dot } }: Entry): string {
  const number = dot.n * ORIGINS + dot.origin;
  return childRid('conflict', handle.record.rid, number, partition.number % PARTITIONS);
}

/** A put does not record whether it was a create: a fenced one counts as such unless its item exists. */
function operationTypeOf({ partition, key, loser }: Entry): 'create' | 'replace' | 'delete' {
  if (loser.fenced === undefined) return loser.isCreate ? 'create' : 'replace';
  if (loser.fenced === 'delete') return 'delete';
  return partition.lookup(key)?.visible?.incarnation === loser.incarnation ? 'replace' : 'create';
}

function resourceOf(handle: ContainerHandle, entry: Entry): JsonObject {
  const { dot, time, incarnation, body } = entry.loser;
  const rid = ridOf(handle, entry);
  return {
    id: idOf(entry),
    _rid: rid,
    _self: childSelfLink('conflict', handle.selfLink, rid),
    _etag: formatEtag({ origin: dot.origin, n: dot.n, time }),
    _ts: Math.floor(unixMs(time) / 1000),
    operationType: operationTypeOf(entry),
    resourceType: 'document',
    resourceId: documentRid(handle.record.rid, incarnation, entry.partition.family),
    // Decoded lazily: a page of the feed shows few of the entries from which it is chosen.
    get content() {
      return asBuffer(body).toString('utf8');
    },
    conflict_lsn: dot.n,
  };
}
