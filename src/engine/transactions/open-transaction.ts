/** One transaction that spans requests: its snapshot of the shard, and the writes that it has staged. */
import type { AccountState } from '../../account/index.ts';
import { DatabaseError, uniqueViolationOf } from '../../errors/index.ts';
import {
  type ItemKey,
  itemKey,
  type PartitionReader,
  type PartitionWriter,
  type ShardSnapshot,
  type StoredPut,
  type Transaction,
  type TransactionOverlay,
} from '../../partition/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Change, ItemTransaction, ModifyTarget } from '../model-operations.ts';
import { ModelTransaction } from '../models/model-transaction.ts';
import type { LogicalPartition } from '../transaction-operations.ts';

/** The staged writes to one logical partition. */
interface Draft {
  readonly index: number;
  readonly scope: LogicalPartition;
  /** Never committed. It renders the staged items, and checks their unique values. */
  readonly inner: Transaction;
  readonly model: ModelTransaction;
}

interface StagedItem {
  /** The number of the item that it replaces. */
  readonly replaces: number | undefined;
  readonly put: StoredPut | undefined;
}

export function transactionLost(): DatabaseError {
  return new DatabaseError('PreconditionFailed', 'The snapshot of the transaction is no longer available.');
}

export function writeConflict(): DatabaseError {
  return new DatabaseError('PreconditionFailed', 'Write conflict: please retry the transaction.');
}

export class OpenTransaction {
  readonly #snapshot: ShardSnapshot;
  /** By container rid and effective partition key. */
  readonly #drafts = new Map<string, Draft>();
  readonly #staged = new Map<PartitionReader, Map<ItemKey, StagedItem>>();
  /** In their order, which matters when items hand over unique values. */
  readonly #writes: { readonly draft: Draft; readonly id: string; readonly change: Change }[] = [];

  constructor(snapshot: ShardSnapshot) {
    this.#snapshot = snapshot;
  }

  /** The logical partitions that have staged writes. */
  get scopes(): LogicalPartition[] {
    return [...this.#drafts.values()].map(({ scope }) => scope);
  }

  /** An item as the transaction sees it, given the present one. */
  read(partition: PartitionReader, key: ItemKey, present: StoredPut | undefined): StoredPut | undefined {
    this.#demandSnapshot(partition);
    const staged = this.#staged.get(partition)?.get(key);
    if (staged !== undefined) return staged.put;
    const changed = this.#snapshot.find(partition, key);
    return changed === undefined ? present : partition.expiry.shown(changed.earlier);
  }

  /** What turns the partition's present state into the one that the transaction sees. */
  overlay(partition: PartitionReader): TransactionOverlay {
    this.#demandSnapshot(partition);
    const staged = this.#staged.get(partition) ?? new Map<ItemKey, StagedItem>();
    const isShown = partition.expiry.asOfNow();
    const hidden: number[] = [];
    const shown: { key: ItemKey; put: StoredPut }[] = [];
    const lay = (key: ItemKey, number: number | undefined, put: StoredPut | undefined) => {
      if (number !== undefined) hidden.push(number);
      if (put !== undefined) shown.push({ key, put });
    };
    for (const { key, earlier, present } of this.#snapshot.changed(partition))
      lay(key, present, staged.has(key) ? undefined : isShown(earlier));
    for (const [key, { replaces, put }] of staged) lay(key, replaces, put);
    return { hidden, shown };
  }

  /** See `TransactionOperations.stage`. */
  stage(
    { handle, partition, epk }: { handle: ContainerHandle; partition: PartitionWriter; epk: string },
    { path, partitionKey, id }: ModifyTarget,
    change: Change,
    account: AccountState,
  ): void {
    const key = itemKey(epk, id);
    this.demandUnchanged(partition, key);
    const name = `${handle.record.rid} ${epk}`;
    let draft = this.#drafts.get(name);
    if (draft === undefined) {
      const scope = { path, partitionKey, intendedContainerRid: handle.record.rid };
      const inner = partition.begin(epk);
      draft = {
        index: this.#drafts.size,
        scope,
        inner,
        model: new ModelTransaction(handle, scope, inner, account),
      };
    }
    const staged = this.#staged.get(partition) ?? new Map<ItemKey, StagedItem>();
    const replaces = staged.has(key) ? staged.get(key)?.replaces : draft.inner.get(key)?.incarnation;
    try {
      draft.model.write(id, change);
    } catch (error) {
      // The snapshot may not show the holder of the value, and the next one will.
      const holderId = uniqueViolationOf(error)?.holderId;
      if (holderId !== undefined) this.demandUnchanged(partition, itemKey(epk, holderId));
      throw error;
    }
    this.#drafts.set(name, draft);
    this.#staged.set(partition, staged.set(key, { replaces, put: draft.inner.get(key) }));
    this.#writes.push({ draft, id, change });
  }

  /** Repeats the staged writes in the transactions of `scopes`. */
  replay(parts: readonly ItemTransaction[]): void {
    for (const [partition, staged] of this.#staged)
      for (const key of staged.keys()) this.demandUnchanged(partition, key);
    try {
      for (const { draft, id, change } of this.#writes) parts[draft.index]?.write(id, change);
    } catch (error) {
      // Another writer has taken the value since it was staged.
      throw uniqueViolationOf(error) === undefined ? error : writeConflict();
    }
  }

  /** Without a key: that no item of the snapshot has changed. */
  demandUnchanged(partition: PartitionReader, key?: ItemKey): void {
    this.#demandSnapshot(partition);
    const isChanged =
      key === undefined
        ? this.#snapshot.changed(partition).some(({ earlier }) => earlier !== undefined)
        : this.#snapshot.find(partition, key) !== undefined;
    if (isChanged) throw writeConflict();
  }

  close(): void {
    this.#snapshot.close();
  }

  #demandSnapshot(partition: PartitionReader): void {
    if (partition.isEnded || !this.#snapshot.covers(partition)) throw transactionLost();
  }
}
