/**
 * One shard's operations on a transaction that spans several requests; see `TransactionOperations`.
 *
 * `begin` takes a snapshot, `stage` checks a write and keeps it in memory, and `commit` verifies that what
 * was read and written is unchanged, and logs the writes. With several shards, two-phase-steps.ts takes the
 * place of `commit`.
 *
 * A snapshot must not show half of an earlier transaction. A *transaction part* is what one of those wrote in
 * one partition. `begin` returns the parts that this shard's commits *require* elsewhere, and
 * `alignTransaction` moves a snapshot forward until it has the parts that other shards require of it.
 */
import { demandWriteRole, type PartitionRecord } from '../../account/index.ts';
import { finishInTurns, mapSteps } from '../../base/index.ts';
import { epkOf, itemKey, type PartitionHost, type PartitionReader } from '../../partition/index.ts';
import type { PartitionKey } from '../../resource/index.ts';
import type { Claimant } from '../attempts/reservations.ts';
import {
  type ContainerHandle,
  EVERYTHING,
  effectiveKeyOf,
  partitionFor,
  partitionsOverlapping,
} from '../catalog/container-handle.ts';
import { isGone, servingPartition, throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { ResultHead } from '../messages.ts';
import { ResultError } from '../requests/result-error.ts';
import type {
  BeginRequest,
  BeginResult,
  CommitRequest,
  JointResult,
  ReadSet,
  TransactionOperations,
} from '../transaction-operations.ts';
import { WRITE_WORK } from '../writes/draft.ts';
import type { Work } from '../writes/write-interfaces.ts';
import { type JointEnding, transactMany } from './joint-writes.ts';
import { type OpenTransaction, type Place, transactionLost, writeConflict } from './open-transaction.ts';
import { partitionsOfPart } from './part-places.ts';
import { finishTransaction, prepareTransaction, type TwoPhaseOptions } from './two-phase-steps.ts';
import { awaitRequiredParts, awaitWholeParts, type WholePartsOptions } from './whole-parts.ts';

interface StepOptions extends TwoPhaseOptions, WholePartsOptions, Pick<EngineOptions, 'rolledBack'> {
  readonly host: Pick<PartitionHost, 'get' | 'parts'>;
}

export function transactionOperations(options: StepOptions): TransactionOperations {
  const { attempts, transactions } = options;
  const steps = { stage: stage.bind(undefined, options), commitBy: commit.bind(undefined, options) };
  return {
    beginTransaction: (request) => throughSplits(() => begin(options, request)),
    async alignTransaction({ transaction, required }) {
      await awaitRequiredParts(options, required);
      return { required: transactions.include(transaction, required) };
    },
    releaseReplies: async ({ transaction }) => transactions.replies.release(transaction),
    stage: steps.stage,
    async validateTransaction({ transaction: id, reads, required = [] }) {
      await awaitRequiredParts(options, required);
      const transaction = transactions.get(id);
      for (const read of reads) validate(options, transaction, read);
      transactions.markCommitting(transaction);
    },
    commitTransaction: (request) => transactions.whileLogging(request.transaction, commit(options, request)),
    prepareTransaction: (request) =>
      transactions.whileLogging(request.transaction, prepareTransaction(options, steps, request)),
    finishTransaction: (request) => finishTransaction(options, request),
    renewTransaction: async ({ transaction }) => attempts.reservations.renew(transaction),
    async endTransaction({ transaction }) {
      // A long commit can outlast its deadline, and needs the staged writes until it ends.
      const logging = transactions.logging(transaction);
      if (logging !== undefined) await Promise.allSettled([logging]);
      transactions.end(transaction);
    },
  };
}

async function open(
  { directory, containers }: StepOptions,
  handle: ContainerHandle,
  epk: string,
): Promise<Place & { head(basedOn?: number): ResultHead }> {
  const record = partitionFor(handle, epk);
  const partition = await containers.partition(handle, record);
  return {
    handle,
    partition,
    epk,
    head: (basedOn) => headOf(directory.state, handle, record, partition, 0, basedOn),
  };
}

async function begin(options: StepOptions, request: BeginRequest): Promise<BeginResult> {
  const { directory, host, items, attempts, transactions, rolledBack } = options;
  const { transaction, partitionKey, locks = [] } = request;
  const epkOfKey = (handle: ContainerHandle, key: PartitionKey | undefined): string | undefined =>
    key && effectiveKeyOf(handle, key);
  const owner = items.owner(request.path, request);
  const { head } = await open(options, owner, epkOfKey(owner, partitionKey) ?? request.epkRange?.min ?? '');
  const claimants = mapSteps(locks, WRITE_WORK, (lock): Claimant => {
    const handle = items.owner(lock.path, {});
    const epk = epkOfKey(handle, lock.partitionKey) ?? '';
    return { containerRid: handle.record.rid, transaction: { epk, taken: () => [itemKey(epk, lock.id)] } };
  });
  if (locks.length > 0) {
    const turn = items.yieldingWrites.begin(request.requestedAtMs);
    await attempts.reservations.acquire(await finishInTurns(claimants, turn), transaction);
  }
  do {
    await awaitWholeParts(options);
    await rolledBack?.();
  } while (options.lacksParts?.());
  transactions.begin(request);
  const { required } = host.parts;
  const included = required.flatMap((part, at) => {
    const numbers = partitionsOfPart(directory.state, host, part) ?? [];
    const isIncluded =
      numbers.length > 0 && numbers.every((one) => host.get(one)?.prepared.hasFinished(part));
    return isIncluded ? at : [];
  });
  return { rows: [], continuation: undefined, metrics: undefined, required, included, ...head() };
}

function stage(
  options: StepOptions,
  ...[target, change]: Parameters<TransactionOperations['stage']>
): ReturnType<TransactionOperations['stage']> {
  const { directory, region, items, transactions } = options;
  return throughSplits(async () => {
    demandWriteRole(directory.state, region);
    const handle = items.owner(target.path, target);
    const place = await open(options, handle, effectiveKeyOf(handle, target.partitionKey));
    try {
      const isStaged = transactions.get(target.transaction).stage(place, target, change);
      // A staged write reveals nothing of stored items, so it waits for no commit.
      return { isSkipped: !isStaged, ...place.head(0) };
    } catch (error) {
      if (isGone(error)) throw error;
      await place.partition.settled(place.partition.applied.lsn);
      throw ResultError.withHead(error, place.head());
    }
  });
}

/** Repeats the staged writes in a transaction, which commits them or runs `ending`. */
async function commit(
  options: StepOptions,
  {
    transaction: id,
    reads = [],
    retry,
    afterTime,
    writeCount,
    decision,
  }: Omit<CommitRequest, 'reads'> & Partial<CommitRequest>,
  ending?: JointEnding,
): Promise<JointResult> {
  const { attempts, transactions } = options;
  const staged = transactions.get(id);
  const [first, ...others] = staged.scopes;
  // A partition has moved here, and its writes were staged in another shard.
  if (first === undefined || (writeCount ?? staged.writeCount) !== staged.writeCount) throw transactionLost();
  if (retry !== undefined && attempts.stops(retry)) throw transactionLost();
  const work: Omit<Work, 'contender'> = {
    check() {
      const transaction = transactions.get(id);
      for (const read of reads) validate(options, transaction, read);
      transaction.demandWritable((rid, key) =>
        serving(options, partitionFor(handleOf(options, rid), epkOf(key))),
      );
    },
    steps: (parts) => transactions.get(id).replay(parts),
    // End the snapshot before the writes are applied, so that no old versions are kept for it.
    beforeCommit: () => transactions.end(id),
  };
  const scope = { others, retry, afterTime, decision, ...first };
  return options.items.yieldingWrites.contention.repeat({}, (contender) =>
    transactMany(options, scope, { contender, ...work }, ending),
  );
}

function validate(options: StepOptions, transaction: OpenTransaction, reads: ReadSet): void {
  const { containerRid, keys, epkRanges = [EVERYTHING] } = reads;
  const { transactions } = options;
  const handle = handleOf(options, containerRid);
  if (keys === undefined)
    for (const record of epkRanges.flatMap((range) => partitionsOverlapping(handle, range)))
      transactions.demandStable(transaction, serving(options, record));
  for (const { partitionKey, id } of keys ?? []) {
    const epk = effectiveKeyOf(handle, partitionKey);
    transactions.demandStable(transaction, serving(options, partitionFor(handle, epk)), itemKey(epk, id));
  }
}

function handleOf({ directory, containers }: StepOptions, containerRid: string): ContainerHandle {
  const container = directory.state.containers[containerRid];
  if (container === undefined || container.dropped !== undefined) throw writeConflict();
  return containers.handle(container);
}

function serving({ host }: StepOptions, record: PartitionRecord): PartitionReader {
  const partition = servingPartition(host, record);
  if (partition === undefined) throw transactionLost();
  return partition;
}
