/**
 * One shard's side of a two-phase commit across shards; cross-shard-commit.ts is the coordinator's.
 *
 * To *prepare* is to check the staged writes as a commit would, log them without applying them, and answer
 * with a *vote*, which proposes a number in the global order of commits. To *finish* is to learn the outcome:
 * a decision with the final order, an abort, or none, in which case the shard asks the others. A *tentative*
 * decision fixes only the order.
 */
import { assert, forEachSteps, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionWriter, Preparation, Vote } from '../../partition/index.ts';
import type { ModelWritesOptions } from '../attempts/model-writes.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { ResultHead } from '../messages.ts';
import type {
  FinishRequest,
  JointResult,
  PrepareRequest,
  PrepareResult,
  TransactionOperations,
} from '../transaction-operations.ts';
import { WRITE_WORK } from '../writes/draft.ts';
import type { CommitRecovery } from './commit-recovery.ts';
import type { Finished } from './finish-parts.ts';
import type { JointEnding, JointStep } from './joint-writes.ts';
import type { OpenTransactions } from './open-transactions.ts';
import type { PreparedTransactions } from './prepared-transactions.ts';
import {
  decodePreparedWrites,
  encodePreparedWrites,
  type PreparedScope,
  type PreparedWrite,
  type PreparedWrites,
} from './prepared-writes.ts';

const STAGED_PER_TURN = 32;

export interface TwoPhaseOptions
  extends ModelWritesOptions,
    Pick<EngineOptions, 'gate' | 'operationTimeoutMs'> {
  readonly transactions: OpenTransactions;
  readonly prepared: PreparedTransactions;
  readonly recovery: CommitRecovery;
}

/** The steps of a transaction within one shard. `commitBy` takes an ending in place of a commit. */
interface ShardSteps extends Pick<TransactionOperations, 'stage'> {
  commitBy(request: PrepareRequest, ending: JointEnding): Promise<JointResult>;
}

/** See `TransactionOperations.prepareTransaction`. */
export async function prepareTransaction(
  { gate, items, transactions, prepared }: TwoPhaseOptions,
  steps: ShardSteps,
  request: PrepareRequest,
): Promise<PrepareResult> {
  const { transaction: id, participants, unstaged, retry } = request;
  const turn = items.yieldingWrites.begin(request.requestedAtMs);
  for (const [at, { change, ...target }] of unstaged.entries()) {
    if (at % STAGED_PER_TURN === STAGED_PER_TURN - 1) await turn();
    await steps.stage({ transaction: id, ...target }, change);
  }
  const { writes } = transactions.get(id);
  let vote: Vote | undefined;
  const result = await steps.commitBy(request, function* (step) {
    const byPartition = yield* divideWrites(step, writes);
    const parts: (Preparation['parts'][number] & { readonly prepared: PreparedWrites })[] = [];
    for (const rehearsed of yield* step.joint.rehearse()) {
      const bytes = yield* encodePreparedWrites({
        retry,
        ...(byPartition.get(rehearsed.partition) as PartWrites),
      });
      // The commit uses the decoded writes, so that it is the same with and without a restart.
      parts.push({ writes: bytes, prepared: yield* decodePreparedWrites(bytes), ...rehearsed });
    }
    return () => {
      const logged = step.joint.prepare({ id, participants, proposal: prepared.propose(), parts });
      vote = logged.vote;
      prepared.follow({ id, parts });
      return logged.durable;
    };
  });
  return { ...result, parts: vote === undefined ? result.parts : [], vote, isFinal: gate.kind !== 'strong' };
}

interface PartWrites extends Pick<PreparedWrites, 'containerRid'> {
  readonly scopes: PreparedScope[];
  readonly writes: PreparedWrite[];
}

function* divideWrites(
  { places, claimants }: JointStep,
  writes: readonly PreparedWrite[],
): Steps<Map<PartitionWriter, PartWrites>> {
  const parts = new Map<PartitionWriter, PartWrites>();
  /** For each logical partition: its part, and its index there. */
  const targets: { readonly part: PartWrites; readonly scope: number }[] = [];
  yield* forEachSteps(places.entries(), WRITE_WORK, ([at, { handle, partition, scope, epk }]) => {
    const part = parts.get(partition) ?? { containerRid: handle.record.rid, scopes: [], writes: [] };
    parts.set(partition, part);
    targets.push({ part, scope: part.scopes.length });
    part.scopes.push({
      partitionKey: scope.partitionKey,
      epk,
      taken: claimants[at]?.transaction.taken() ?? [],
    });
  });
  yield* forEachSteps(writes, WRITE_WORK, ({ scope, id, hasItem, change }) => {
    const target = targets[scope];
    assert(target !== undefined, 'a staged write has a logical partition');
    target.part.writes.push({ scope: target.scope, id, hasItem, change });
  });
  return parts;
}

/** See `TransactionOperations.finishTransaction`. */
export async function finishTransaction(
  options: TwoPhaseOptions,
  request: FinishRequest,
): Promise<JointResult> {
  const { prepared, recovery, operationTimeoutMs } = options;
  const { transaction: id, outcome, isTentative } = request;
  const transaction = prepared.get(id);
  let finished: Finished | undefined;
  if (transaction !== undefined) {
    if (outcome === undefined) recovery.recover(transaction);
    else if (outcome === 'abort') prepared.decide(transaction, outcome);
    else if (isTentative) prepared.raise(transaction, outcome.order);
    else {
      const ending = prepared.awaitEnd(transaction, operationTimeoutMs);
      prepared.decide(transaction, outcome);
      finished = await ending;
      if (transaction.outcome === 'abort') finished = undefined;
    }
  }
  const isProven = typeof outcome !== 'object' || finished !== undefined || (isTentative && transaction);
  const parts = await Promise.all(
    request.places.map((scope) =>
      throughSplits(async () => {
        const { partition, head } = await settledPlace(options, scope);
        // The shard has finished the transaction by itself, or a failover has given it to another region.
        if (!isProven && !recovery.hasCommitted(partition, request))
          throw new DatabaseError('RequestTimeout', 'The shard no longer has the prepared transaction.');
        return { scope, head: { ...head, time: finished?.time } };
      }),
    ),
  );
  assert(parts[0] !== undefined, 'a shard of a transaction has a write');
  // An abort reveals nothing, so it waits for no other region.
  return { ...parts[0].head, parts: typeof outcome === 'object' ? parts : [] };
}

async function settledPlace(
  { directory, containers, items }: TwoPhaseOptions,
  scope: FinishRequest['places'][number],
): Promise<{ readonly partition: PartitionWriter; readonly head: ResultHead }> {
  const handle = items.owner(scope.path, scope);
  const record = partitionFor(handle, effectiveKeyOf(handle, scope.partitionKey));
  const partition = await containers.partition(handle, record);
  const { lsn, time: lastTime } = partition.applied;
  await partition.settled(lsn);
  return { partition, head: { ...headOf(directory.state, handle, record, partition, 0, lsn), lastTime } };
}
