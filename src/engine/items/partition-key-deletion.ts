import { type Directory, demandWriteRole, isSealed } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type ItemKey, itemKey, type PartitionHost, type PartitionWriter } from '../../partition/index.ts';
import { completeKey, effectivePartitionKey, partitionKeyRange } from '../../resource/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { rangeGone, throughSplits } from '../catalog/region-partitions.ts';
import { checkConsistency, checkIntendedContainer, headOf } from '../consistency/request-gate.ts';
import { demandHome } from '../links/deciders.ts';
import type { KeyDeletion, ResultHead } from '../messages.ts';
import { sizeCharge } from '../requests/charge.ts';
import { tooLate } from '../requests/deadlines.ts';
import type { ItemOperations } from './item-operations.ts';

interface DeletionOptions {
  readonly region: string;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly host: PartitionHost;
  readonly runtime: Runtime;
  /** Upper bound of every operation, in milliseconds. */
  readonly operationTimeoutMs: number;
}

/** Milliseconds until the operation's deadline. */
type TimeLeft = () => number;

/** Items deleted at a time, so that their log entries share a group. */
const CHUNK = 100;
/** A logical partition with more items and tombstones than this is deleted in the background. */
const FOREGROUND_ITEMS_MAX = 1000;
/** The interval between retries of a delete that the staleness bound has refused. */
const ROOM_RETRY_MS = 20;
/** The share of its time that a deletion which may be suspended leaves for its last chunk and its answer. */
const RESERVE_SHARE = 0.3;

/**
 * Deletes every item with one partition key that this region has, after waiting for the session token.
 *
 * A few items are deleted one by one. If there are many, or time runs short, one log entry hides them all,
 * and a background job removes them (decision 055).
 */
export function deletePartitionKey(options: DeletionOptions, scope: KeyDeletion): Promise<ResultHead> {
  const { runtime, operationTimeoutMs } = options;
  const endMs = (scope.requestedAtMs ?? runtime.monotonicMs()) + operationTimeoutMs;
  return throughSplits(() => deleteAll(options, scope, () => endMs - runtime.monotonicMs()));
}

async function deleteAll(
  options: DeletionOptions,
  scope: KeyDeletion,
  leftMs: TimeLeft,
): Promise<ResultHead> {
  const { directory, containers, region, items } = options;
  const handle = containers.owner(scope.path);
  checkConsistency(directory.state, scope.consistency);
  checkIntendedContainer(handle, scope);
  demandWriteRole(directory.state, region);
  const definition = handle.record.definition.partitionKey;
  if (scope.partitionKey === undefined) {
    throw new DatabaseError('BadRequest', 'PartitionKey value must be supplied for this operation.');
  }
  const key = completeKey(definition, scope.partitionKey);
  const epk = effectivePartitionKey(definition, key);
  const place = await items.openForWrite(handle, partitionFor(handle, epk), itemKey(epk, ''), scope);
  const { record, partition } = place;
  const write = (step: () => Promise<void>) => withinBound(options, leftMs, step);
  let charge = 0;
  const head = () => headOf(directory.state, handle, record, partition, Math.max(1, charge));
  const hideAll = async () => {
    const highest = await options.host.highestNumbers(partition, epk);
    await write(() => {
      containers.requireOpen(place.handle, record, partition);
      return partition.writes.deleteKey(epk, highest, scope.decision);
    });
    charge += sizeCharge(0);
    return head();
  };
  if (await isLarge(options.host, partition, epk)) return hideAll();
  const isDue = () =>
    scope.maySuspend === true && charge > 0 && leftMs() < RESERVE_SHARE * options.operationTimeoutMs;
  for await (const keys of keysOf(options, { handle, partition, key })) {
    if (isDue()) return hideAll();
    await Promise.all(keys.map((one) => write(() => items.deleteByKey(place, one))));
    await write(() => takeAwayExpired(options, partition, keys));
    charge += keys.length * sizeCharge(0);
  }
  return head();
}

async function isLarge(host: PartitionHost, partition: PartitionWriter, epk: string): Promise<boolean> {
  // '0' is the character after the slash.
  const scan = { ranges: [{ from: itemKey(epk, ''), to: `${epk}0` }], reverse: false, batchSize: CHUNK };
  let count = 0;
  for await (const rows of host.scanKeys(partition, scan)) {
    count += rows.length;
    if (count > FOREGROUND_ITEMS_MAX) return true;
  }
  return false;
}

/**
 * Retries while the staleness bound refuses the step. At the deadline it throws that 429, which clients
 * retry, rather than a 408.
 */
async function withinBound(
  { runtime, operationTimeoutMs }: DeletionOptions,
  leftMs: TimeLeft,
  step: () => Promise<void>,
): Promise<void> {
  while (leftMs() > 0) {
    try {
      return await step();
    } catch (error) {
      if (!(error instanceof DatabaseError && error.code === 'StalenessBoundReached')) throw error;
      if (leftMs() < (error.retryAfterMs ?? 0) + ROOM_RETRY_MS) throw error;
    }
    await sleep(runtime, ROOM_RETRY_MS);
  }
  throw tooLate(operationTimeoutMs);
}

/** A partition that has ended by a split may show only some of its items, and accepts no more entries. */
function requireUnsplit(partition: PartitionWriter): void {
  if (partition.isEnded) throw rangeGone();
}

/**
 * Removes the expired items. A delete does not find them, and a longer `defaultTtl` would bring them back.
 */
async function takeAwayExpired(
  { directory, region }: DeletionOptions,
  partition: PartitionWriter,
  keys: readonly ItemKey[],
): Promise<void> {
  requireUnsplit(partition);
  const expired = keys.filter((key) => {
    const item = partition.lookup(key);
    return item?.visible !== undefined && partition.shown(item) === undefined;
  });
  if (expired.length === 0) return;
  if (isSealed(directory.state, partition.number)) throw rangeGone();
  demandHome(directory.state, region, partition.number);
  // Items with large conflicts may not fit into one entry together, so fall back to one entry each.
  await (partition.writes.expire(expired) ??
    Promise.all(expired.map((key) => partition.writes.expire([key]))));
}

/** The keys of one snapshot, in chunks. One cursor serves all, because each first gathers every number. */
async function* keysOf(
  { host }: DeletionOptions,
  where: {
    readonly handle: ContainerHandle;
    readonly partition: PartitionWriter;
    readonly key: Parameters<typeof partitionKeyRange>[1];
  },
): AsyncGenerator<readonly ItemKey[]> {
  const { handle, partition, key } = where;
  const source = await host.openSource(partition, { withUnindexed: true, withExpired: true });
  const epkRange = partitionKeyRange(handle.record.definition.partitionKey, key);
  try {
    const cursor = source.scanNumbers({ epkRange });
    try {
      for (let isAll = false; !isAll;) {
        const numbers = await cursor.next(CHUNK);
        const keys: ItemKey[] = [];
        for (const item of await source.load(numbers)) {
          if (item === undefined) continue;
          const { id } = JSON.parse(item.text.toString('utf8')) as { id: string };
          keys.push(itemKey(item.epk, id));
        }
        requireUnsplit(partition);
        if (keys.length > 0) yield keys;
        isAll = numbers.length < CHUNK;
      }
    } finally {
      await cursor.close();
    }
  } finally {
    await source.close();
  }
}
