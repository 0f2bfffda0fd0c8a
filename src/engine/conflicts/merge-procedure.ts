/** Runs a container's merge procedure on one conflict, in one transaction of the item's logical partition. */
import type { Directory, PartitionRecord, ScriptRecord } from '../../account/index.ts';
import { asBuffer, type Json, type JsonObject } from '../../base/index.ts';
import type { Dot, HybridTime } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  epkOf,
  hasGivenWay,
  holdersOf,
  type ItemKey,
  type OpenConflict,
  type PartitionWriter,
} from '../../partition/index.ts';
import { extractPartitionKey, partitionKeyRange } from '../../resource/index.ts';
import { SCRIPT_LIMITS, type ScriptOutcome, type ScriptRunner } from '../../script/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { type ScriptScope, trimSlashes } from '../scripts/script-links.ts';
import { ScriptTransaction, type ScriptTransactionOptions } from '../scripts/script-transaction.ts';

export interface MergeOptions extends ScriptTransactionOptions {
  readonly directory: Directory;
  readonly runner: ScriptRunner;
}

/** A conflict with its container and partition. */
export interface PlacedConflict extends OpenConflict {
  readonly handle: ContainerHandle;
  readonly record: PartitionRecord;
  readonly partition: PartitionWriter;
}

/** The log entry that a run appended. */
export interface MergeEntry {
  readonly dot: Dot;
  /** The entry's time, or slightly earlier. */
  readonly time: HybridTime;
}

/**
 * The outcome of one run. `merged`: the procedure's writes and the settling of the conflict are in the log.
 */
export type MergeOutcome =
  | { readonly kind: 'merged'; readonly entry: MergeEntry; readonly written: readonly ItemKey[] }
  /** A concurrent write changed what the procedure had read. Nothing was written, and it may run again. */
  | { readonly kind: 'void' }
  /** The conflict was resolved otherwise, or this region is no longer the hub. Nothing was written. */
  | { readonly kind: 'obsolete' }
  | { readonly kind: 'failed'; readonly reason: Extract<ScriptOutcome, { kind: 'failed' }>['reason'] };

/** A run whose user-defined functions waited longer than this for threads is not blamed for a timeout. */
const WAITED_MS_MAX = SCRIPT_LIMITS.timeMs / 10;

/** The procedure that the container's policy names by link, id or rid; undefined if it does not exist. */
export function findMergeProcedure(directory: Directory, handle: ContainerHandle): ScriptRecord | undefined {
  const link = trimSlashes(handle.mergeProcedure ?? '');
  const named = /^dbs\/([^/]+)\/colls\/([^/]+)\/sprocs\/([^/]+)$/.exec(link);
  if (named === null) return directory.findScript(handle.record.rid, 'storedProcedure', link);
  const [, database = '', container = '', id = ''] = named;
  // The procedure of another container knows nothing of this one's items.
  if (directory.findContainer(database, container)?.rid !== handle.record.rid) return undefined;
  return directory.findScript(handle.record.rid, 'storedProcedure', id);
}

/**
 * Runs `procedure` on one conflict. `mayDecide` is called in the same step as the commit, and returns false
 * if the conflict was resolved meanwhile or another region is now the hub.
 * @throws DatabaseError if the region cannot write now, or too many scripts are waiting to run.
 */
export async function runMergeProcedure(
  options: MergeOptions,
  conflict: PlacedConflict,
  procedure: ScriptRecord,
  mayDecide: () => boolean,
): Promise<MergeOutcome> {
  const { handle, key, loser, partition } = conflict;
  const transaction = new ScriptTransaction(options, scopeOf(conflict));
  transaction.written.incoming = loser.body;
  transaction.logsDifferences = true;
  let outcome: ScriptOutcome;
  try {
    outcome = await options.runner.run(
      {
        kind: 'procedure',
        source: procedure.definition.body,
        arguments: argumentsOf(conflict, transaction),
        selfLink: handle.selfLink,
        altLink: handle.path,
        geospatialType: handle.geospatialType,
        // No `endMs`: no client is waiting, so the time limit starts when the script gets a thread.
        limits: SCRIPT_LIMITS,
      },
      (requests, endMs) => transaction.answer(requests, endMs),
    );
  } catch (error) {
    await transaction.rollBack();
    throw error;
  }
  // If an operation was refused for lack of time, discard the run: no client would call it again to finish.
  if (outcome.kind === 'failed' || outcome.hasRefused || !mayDecide()) {
    // A concurrent write may have removed an item that the procedure was given, so a throw is not its fault.
    const isVoid = transaction.isOutdated;
    await transaction.rollBack();
    const isLate = outcome.hasRefused || (outcome.kind === 'failed' && outcome.reason === 'time');
    if (isLate && transaction.waits.ms > WAITED_MS_MAX) {
      throw new DatabaseError('TooManyRequests', 'Too many scripts are waiting to run.');
    }
    if (outcome.hasRefused) return { kind: 'failed', reason: 'time' };
    if (outcome.kind === 'done') return { kind: 'obsolete' };
    if (outcome.reason === 'exception' && isVoid) return { kind: 'void' };
    return { kind: 'failed', reason: outcome.reason };
  }
  transaction.settle(key, [loser.dot]);
  const { origin, n, time } = partition.writes.commitPoint().stamp;
  const entry = { dot: { origin, n }, time };
  try {
    const { puts } = await transaction.commit();
    return { kind: 'merged', entry, written: [...puts.keys()] };
  } catch (error) {
    if (error instanceof DatabaseError && error.code === 'RetryWith') return { kind: 'void' };
    // A retry would be too large as well.
    if (error instanceof DatabaseError && error.code === 'RequestEntityTooLarge')
      return { kind: 'failed', reason: 'memory' };
    throw error;
  }
}

/**
 * The arguments `incomingItem, existingItem, isTombstone, conflictingItems` of a merge procedure. The losing
 * write is the incoming item; the others are the current version of its item and the holders of its unique
 * keys.
 */
function argumentsOf(conflict: PlacedConflict, transaction: ScriptTransaction): Json[] {
  const { key, loser, partition } = conflict;
  const incoming = itemOf(loser.body);
  const visible = transaction.get(key);
  const others: JsonObject[] = [];
  for (const holder of holdersOf(partition, conflict)) {
    const put = transaction.get(holder);
    if (put !== undefined) others.push(itemOf(put.body));
  }
  if (visible === undefined) return [incoming, null, !hasGivenWay(partition, conflict), others];
  const existing = itemOf(visible.body);
  // The loser's item was deleted, and a new item has its id.
  if (loser.isTombstone === true) return [incoming, null, true, [existing, ...others]];
  // Two concurrent creates are different items, not versions of one.
  return loser.isCreate
    ? [incoming, null, false, [existing, ...others]]
    : [incoming, existing, false, others];
}

function scopeOf({ handle, record, partition, key: itemKey, loser }: PlacedConflict): ScriptScope {
  const definition = handle.record.definition.partitionKey;
  const key = extractPartitionKey(definition, itemOf(loser.body));
  return {
    handle,
    record,
    partition,
    key,
    epk: epkOf(itemKey),
    epkRange: partitionKeyRange(definition, key),
  };
}

function itemOf(body: Uint8Array): JsonObject {
  return JSON.parse(asBuffer(body).toString()) as JsonObject;
}
