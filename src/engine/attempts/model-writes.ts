/** One attempt at a write of a data model to one logical partition, in its shard. */

import type { Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EarlierOutcome, PartitionWriter, RetryKey } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { isGone, throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { PartitionScope, Retried } from '../model-operations.ts';
import { LOOKUP_CHARGE, refusalCharge } from '../requests/charge.ts';
import { ResultError } from '../requests/result-error.ts';
import { isUncommitted } from '../requests/uncommitted.ts';
import { StepRun } from '../writes/step-run.ts';
import type { Work } from '../writes/write-interfaces.ts';
import type { AttemptFences } from './attempt-fences.ts';
import { ModelTransaction } from './model-transaction.ts';

export interface ModelWritesOptions {
  readonly runtime: Runtime;
  readonly attempts: AttemptFences;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  /** Throws unless this region decides a serial write now. */
  readonly demandDecider: (scope: PartitionScope) => void;
}

/** See `WriteAttempts.attempt`. */
export function transact(options: ModelWritesOptions, scope: PartitionScope, work: Work): Promise<Retried> {
  const { runtime, attempts, directory, containers, items } = options;
  const { reservations } = attempts;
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
    transaction.contender = work.contender;
    const run = new StepRun(items.yieldingWrites, work, [inner]);
    let endRunning: (() => void) | undefined;
    try {
      try {
        checkWork(options, scope, work);
        if (!run.begin(work.steps([transaction]))) {
          endRunning = scope.retry && attempts.noteRunning(scope.retry);
          await run.finish([place], scope.requestedAtMs);
          run.resume(() => {
            if (scope.retry && findEarlier(partition, scope.retry, scope.statements?.[0])) return false;
            requireUnfenced(runtime, attempts, scope);
            checkWork(options, scope, work);
            return inner.moveTo(partition.writes.commitPoint());
          });
        }
        work.beforeCommit?.();
      } catch (error) {
        // An error may reveal stored data, so it waits until that data is durable.
        if (!isUncommitted(error) && !isGone(error)) await inner.rollBack();
        throw error;
      }
      if (!reservations.isEmpty && reservations.blocks([transaction.claimant]))
        await reservations.refuse([transaction.claimant]);
      const { lsn } = partition.applied;
      const committing = partition.history.log.atomically(
        () => inner.commit({ mayYield: transaction.onApplied === undefined }),
        () => transaction.onApplied !== undefined,
      );
      if (partition.applied.lsn > lsn) transaction.onApplied?.();
      // The entry is applied by then, and no other has followed it yet.
      const lastTime =
        partition.applied.unfinished?.then(() => partition.applied.time) ?? partition.applied.time;
      await run.afterCommit(committing, () => transaction.updateResults());
      return {
        lastTime: typeof lastTime === 'number' ? lastTime : await lastTime,
        ...head(transaction.charge),
      };
    } catch (error) {
      throw isUncommitted(error) ? error : ResultError.withHead(error, head(refusalCharge(error)));
    } finally {
      endRunning?.();
      run.release();
    }
  });
}

/** Call it in the step that writes, so that no write follows the report that a successor catches up to. */
export function checkWork({ demandDecider }: ModelWritesOptions, scope: PartitionScope, work: Work): void {
  if (scope.isSerial === true) demandDecider(scope);
  work.check?.();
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
