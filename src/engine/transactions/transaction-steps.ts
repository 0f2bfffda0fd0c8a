/** The operations that begin, fill and end an open transaction; see `TransactionOperations`. */
import { demandWriteRole, type PartitionRecord } from '../../account/index.ts';
import { epkOf, itemKey, type PartitionHost, type PartitionReader } from '../../partition/index.ts';
import {
  type ContainerHandle,
  effectiveKeyOf,
  partitionFor,
  partitionsOverlapping,
} from '../catalog/container-handle.ts';
import { isGone, servingPartition, throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { EngineOptions } from '../engine-options.ts';
import { EVERYTHING } from '../feeds/feed-token.ts';
import type { ModelWritesOptions } from '../models/model-writes.ts';
import { ResultError } from '../requests/result-error.ts';
import type { ReadSet, TransactionOperations } from '../transaction-operations.ts';
import { transactMany } from './joint-writes.ts';
import { type OpenTransaction, transactionLost, writeConflict } from './open-transaction.ts';
import type { OpenTransactions } from './open-transactions.ts';
import { awaitWholeParts, type WholePartsOptions } from './whole-parts.ts';

interface StepOptions extends ModelWritesOptions, WholePartsOptions, Pick<EngineOptions, 'rolledBack'> {
  readonly host: Pick<PartitionHost, 'get'>;
  readonly transactions: OpenTransactions;
}

export function transactionOperations(options: StepOptions): TransactionOperations {
  const { directory, region, containers, items, attempts, transactions, rolledBack } = options;
  const open = async (handle: ContainerHandle, epk: string) => {
    const record = partitionFor(handle, epk);
    const partition = await containers.partition(handle, record);
    return { handle, partition, epk, head: () => headOf(directory.state, handle, record, partition, 0) };
  };
  return {
    transactMany: (scope, body) => transactMany(options, scope, body),
    beginTransaction: (request) =>
      throughSplits(async () => {
        const { head } = await open(items.owner(request.path, request), request.epkRange?.min ?? '');
        do {
          await awaitWholeParts(options);
          await rolledBack?.();
        } while (options.lacksParts?.());
        transactions.begin(request);
        return { ...head(), rows: [], continuation: undefined, metrics: undefined };
      }),
    releaseReplies: async ({ transaction }) => transactions.replies.release(transaction),
    stage: (target, change) =>
      throughSplits(async () => {
        demandWriteRole(directory.state, region);
        const handle = items.owner(target.path, target);
        const place = await open(handle, effectiveKeyOf(handle, target.partitionKey));
        try {
          const isStaged = transactions.get(target.transaction).stage(place, target, change);
          // A staged write reveals nothing of stored items, so it waits for no commit.
          return { ...place.head(), basedOn: 0, isSkipped: !isStaged };
        } catch (error) {
          if (isGone(error)) throw error;
          await place.partition.settled(place.partition.applied.lsn);
          throw ResultError.withHead(error, place.head());
        }
      }),
    async validateTransaction({ transaction: id, reads }) {
      const transaction = transactions.get(id);
      for (const read of reads) validate(options, transaction, read);
      transactions.markCommitting(transaction);
    },
    async commitTransaction({ transaction: id, reads, retry, afterTime }) {
      const [first, ...others] = transactions.get(id).scopes;
      // The partition has moved here, where the transaction has only a snapshot.
      if (first === undefined) throw transactionLost();
      if (retry !== undefined && attempts.stops(retry)) throw transactionLost();
      return transactMany(options, { ...first, others, retry, afterTime }, (parts) => {
        const transaction = transactions.get(id);
        for (const read of reads) validate(options, transaction, read);
        transaction.replay(parts, (rid, key) =>
          serving(options, partitionFor(handleOf(options, rid), epkOf(key))),
        );
        // End the snapshot before the writes are applied, so that no old versions are kept for it.
        transactions.end(id);
      });
    },
    renewTransaction: async ({ transaction }) => attempts.reservations.renew(transaction),
    endTransaction: async ({ transaction }) => transactions.end(transaction),
  };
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
