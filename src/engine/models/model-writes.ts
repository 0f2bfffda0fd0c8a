/** `modify` and `transact`: callback and commit run in one synchronous step, so no lock is needed. */

import type { Directory } from '../../account/index.ts';
import { LARGE_TEXT_BYTES, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EarlierOutcome, PartitionWriter, RetryKey } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { ItemResult } from '../messages.ts';
import type {
  Change,
  Item,
  ItemTransaction,
  ModifyTarget,
  PartitionScope,
  Retried,
} from '../model-operations.ts';
import { LOOKUP_CHARGE, refusalCharge } from '../requests/charge.ts';
import { ResultError } from '../requests/result-error.ts';
import type { AttemptFences } from './attempt-fences.ts';
import { LongTransaction, withYields } from './long-transaction.ts';
import { ModelTransaction, statusOf } from './model-transaction.ts';

export interface ModelWritesOptions {
  readonly runtime: Runtime;
  readonly attempts: AttemptFences;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
}

/** `ModelOperations.modify` as a transaction, which `run` commits. */
export async function modifyBy(
  run: (body: (transaction: ItemTransaction) => void) => Promise<Retried>,
  target: ModifyTarget,
  decide: (current: Item | undefined) => Change,
): Promise<ItemResult & Retried> {
  let status: ItemResult['status'] = 304;
  let item: Item | undefined;
  let isLarge = false;
  const write = (transaction: ItemTransaction, current: Item | undefined): void => {
    const change = decide(current);
    status = statusOf(change, current !== undefined);
    item = transaction.write(target.id, change);
  };
  const head = await run((transaction) => {
    const current = transaction.get(target.id);
    // The commit compares and hashes a large item, which a long transaction does ahead.
    isLarge ||= current !== undefined && current.body.length >= LARGE_TEXT_BYTES;
    if (isLarge)
      withYields(
        transaction,
        asStep(() => write(transaction, current)),
      );
    else write(transaction, current);
  });
  if (head.earlier !== undefined) return { ...head, status: 304, etag: undefined, body: undefined };
  return { status, etag: item?.etag, body: item?.body, ...head };
}

function* asStep(work: () => void): Steps<void> {
  work();
  yield;
}

/** See `ModelOperations.transact`. */
export function transact(
  options: ModelWritesOptions,
  scope: PartitionScope,
  body: (transaction: ItemTransaction) => void,
  mayYield = true,
): Promise<Retried> {
  const { runtime, attempts, directory, containers, items } = options;
  return throughSplits(async () => {
    const owner = items.owner(scope.path, scope);
    const epk = effectiveKeyOf(owner, scope.partitionKey);
    const place = await items.openForTransaction(owner, partitionFor(owner, epk), epk, scope, true);
    const { handle, record, partition } = place;
    const head = (charge: number) => headOf(directory.state, handle, record, partition, charge);
    containers.requireOpen(handle, record, partition);
    const earlier = scope.retry && findEarlier(partition, scope.retry, scope.statements?.[0])?.earlier;
    if (earlier !== undefined) {
      await partition.settled(partition.applied.lsn);
      return { ...head(LOOKUP_CHARGE), lastTime: partition.applied.time, earlier };
    }
    requireUnfenced(runtime, attempts, scope);
    partition.writes.follow(scope.afterTime);
    const inner = partition.writes.begin(epk);
    inner.decision = scope.decision;
    const transaction = new ModelTransaction(handle, scope, inner);
    const long = new LongTransaction();
    if (mayYield) transaction.long = long;
    let lsn = 0;
    const run = () => {
      lsn = partition.applied.lsn;
      return partition.history.log.atomically(
        () => transaction.run(body, attempts.reservations),
        () => transaction.onApplied !== undefined,
      );
    };
    try {
      let running = run();
      if (running === undefined) {
        const hasSameRules = await long.run(options, scope, [place], [transaction]);
        containers.requireOpen(handle, record, partition);
        const isRetried = scope.retry && findEarlier(partition, scope.retry, scope.statements?.[0]);
        if (isRetried || !hasSameRules() || !inner.moveTo(partition.writes.commitPoint()))
          return transact(options, scope, body, false);
        requireUnfenced(runtime, attempts, scope);
        running = run();
      }
      if (partition.applied.lsn > lsn) transaction.onApplied?.();
      // The entry is applied by then, and no other has followed it yet.
      const lastTime =
        partition.applied.unfinished?.then(() => partition.applied.time) ?? partition.applied.time;
      await long.withResults(running);
      return {
        lastTime: typeof lastTime === 'number' ? lastTime : await lastTime,
        ...head(transaction.charge),
      };
    } catch (error) {
      throw ResultError.withHead(error, head(refusalCharge(error)));
    } finally {
      long.release();
    }
  });
}

/** The first of the statements of a command that has a retry record in the partition. */
export function findEarlier(
  { retries }: PartitionWriter,
  { session, sequence, statement: own }: RetryKey,
  statements: readonly number[] = [own],
): { earlier: EarlierOutcome; earlierStatement: number } | undefined {
  for (const statement of statements) {
    const earlier = retries.find({ session, sequence, statement });
    if (earlier !== undefined) return { earlier, earlierStatement: statement };
  }
  return undefined;
}

/**
 * @throws DatabaseError if a later attempt has superseded this attempt of a retryable write (decision 132).
 */
export function requireUnfenced(
  runtime: Runtime,
  attempts: AttemptFences,
  { retry, claim, preparedAgoMs, requestedAtMs }: PartitionScope,
): void {
  if (retry === undefined) return;
  if (claim !== undefined && !attempts.claims.isHighest(retry, claim))
    throw new DatabaseError('RetryWith', 'Another attempt of this write may be running.');
  if (preparedAgoMs === undefined) {
    if (attempts.stops(retry))
      throw new DatabaseError('ServiceUnavailable', 'Another region has taken over this write.');
    return;
  }
  const preparedMs = (requestedAtMs ?? runtime.monotonicMs()) - preparedAgoMs;
  if (attempts.stops(retry) || !attempts.isCompleteSince(preparedMs))
    throw new DatabaseError('PreconditionFailed', 'The transaction was interrupted, and has been aborted.');
}
