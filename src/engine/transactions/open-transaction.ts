/**
 * One open transaction: a snapshot of its shard, and the writes that are staged until its commit (decision
 * 133).
 *
 * This is snapshot isolation. Reads see the snapshot, overlaid with the transaction's own writes. To *stage*
 * a write is to check it, lock its key and unique values, and keep it in memory. The commit runs the staged
 * writes again on the current state. A write to an item that has changed since the snapshot fails as a write
 * conflict.
 */

import { finish, LARGE_TEXT_BYTES, type Steps } from '../../base/index.ts';
import { DatabaseError, uniqueViolationOf } from '../../errors/index.ts';
import {
  type ItemKey,
  itemKey,
  logsIdleUpdates,
  type PartitionReader,
  type PartitionWriter,
  type ShardSnapshot,
  type StoredPut,
  type Transaction,
  type TransactionOverlay,
} from '../../partition/index.ts';
import { ModelTransaction } from '../attempts/model-transaction.ts';
import type { Claimant } from '../attempts/reservations.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Change, ItemTransaction, ModifyTarget } from '../model-operations.ts';
import type { LogicalPartition } from '../transaction-operations.ts';
import type { PreparedWrite } from './prepared-writes.ts';
import { StagedItems } from './staged-items.ts';

const WRITES_PER_STEP = 16;

/** A logical partition, with the physical partition that now serves it. */
export interface Place {
  readonly handle: ContainerHandle;
  readonly partition: PartitionWriter;
  readonly epk: string;
}

/** The staged writes to one logical partition. */
interface Draft {
  readonly index: number;
  readonly scope: LogicalPartition;
  readonly containerRid: string;
  readonly keys: Set<ItemKey>;
  /** Never committed. It renders the staged items, and checks their unique values. */
  scratch?: {
    readonly partition: PartitionWriter;
    readonly inner: Transaction;
    readonly model: ModelTransaction;
  };
}

export function transactionLost(): DatabaseError {
  return new DatabaseError('PreconditionFailed', 'The snapshot of the transaction is no longer available.');
}

export function writeConflict(): DatabaseError {
  return new DatabaseError('PreconditionFailed', 'Write conflict: please retry the transaction.');
}

export class OpenTransaction {
  #snapshot: ShardSnapshot;
  readonly #lock: (claimant: Claimant) => boolean;
  /** By container rid and effective partition key. */
  readonly #drafts = new Map<string, Draft>();
  /** By `Partition.family`, which a split does not change. */
  readonly #staged = new Map<number, StagedItems>();
  /** In the order of staging, which matters when one item frees a unique value that another takes. */
  readonly #writes: (Omit<PreparedWrite, 'scope'> & { readonly draft: Draft })[] = [];
  /** The partitions that the transaction has read or written. */
  readonly #used = new Set<PartitionReader>();

  /** `lock` returns false if another writer holds one of the keys or unique values. */
  constructor(snapshot: ShardSnapshot, lock: (claimant: Claimant) => boolean) {
    this.#snapshot = snapshot;
    this.#lock = lock;
  }

  /** The logical partitions that have staged writes. */
  get scopes(): LogicalPartition[] {
    return [...this.#drafts.values()].map(({ scope }) => scope);
  }

  /** The staged writes in their order. `scope` is an index into `scopes`. */
  get writes(): PreparedWrite[] {
    return this.#writes.map(({ draft, ...write }) => ({ scope: draft.index, ...write }));
  }

  get writeCount(): number {
    return this.#writes.length;
  }

  /** Throws a write conflict unless a later snapshot would show the same in all partitions used so far. */
  demandCurrent(): void {
    for (const partition of this.#used)
      if (!this.#snapshot.covers(partition) || this.#snapshot.changed(partition).length > 0)
        throw writeConflict();
  }

  /** Replaces the snapshot by a later one, before the transaction's first read or after `demandCurrent`. */
  moveTo(snapshot: ShardSnapshot): void {
    this.#snapshot.close();
    this.#snapshot = snapshot;
  }

  /** An item as the transaction sees it, given the present one. */
  read(partition: PartitionReader, key: ItemKey, present: StoredPut | undefined): StoredPut | undefined {
    this.#demandSnapshot(partition);
    const staged = this.#staged.get(partition.family)?.get(key);
    if (staged !== undefined) return staged.put;
    const changed = this.#snapshot.find(partition, key);
    return changed === undefined ? present : partition.expiry.shown(changed.earlier);
  }

  /** What turns the partition's present state into the one that the transaction sees. */
  overlay(partition: PartitionReader): TransactionOverlay {
    this.#demandSnapshot(partition);
    const staged = this.#staged.get(partition.family);
    const isShown = partition.expiry.asOfNow();
    const hidden: number[] = [];
    const shown: { key: ItemKey; put: StoredPut }[] = [];
    for (const { key, earlier, present } of this.#snapshot.changed(partition)) {
      const put = staged?.get(key) ? undefined : isShown(earlier);
      if (present !== undefined) hidden.push(present);
      if (put !== undefined) shown.push({ key, put });
    }
    return { hidden, shown, staged: staged?.overlay };
  }

  /** The items that the transaction sees otherwise than they are now; without a version if it sees none. */
  differences(partition: PartitionReader): Map<ItemKey, StoredPut | undefined> {
    this.#demandSnapshot(partition);
    const seen = new Map<ItemKey, StoredPut | undefined>();
    for (const { key, earlier } of this.#snapshot.changed(partition))
      seen.set(key, partition.expiry.shown(earlier));
    for (const { key, put } of this.#staged.get(partition.family)?.values() ?? [])
      if (partition.holds(key)) seen.set(key, put);
    return seen;
  }

  /** See `TransactionOperations.stage`. Returns false if it has skipped the change. */
  stage(
    place: Place,
    { path, partitionKey, id, isNew }: ModifyTarget & { readonly isNew?: boolean },
    change: Change,
  ): boolean {
    const { handle, partition, epk } = place;
    const key = itemKey(epk, id);
    if (change.kind === 'keep' && !logsIdleUpdates(partition.writes.begin(epk), key)) return false;
    const containerRid = handle.record.rid;
    const name = `${containerRid} ${epk}`;
    const scope = { path, partitionKey, intendedContainerRid: containerRid };
    const draft = this.#drafts.get(name) ?? {
      index: this.#drafts.size,
      scope,
      containerRid,
      keys: new Set(),
    };
    if (change.kind === 'keep') {
      this.#drafts.set(name, draft);
      this.#writes.push({ draft, id, hasItem: true, change });
      return true;
    }
    this.demandUnchanged(partition, key);
    const { inner, model } = this.#scratchOf(draft, place);
    const staged = this.#staged.get(partition.family) ?? new StagedItems();
    const { replaces } = staged.get(key) ?? { replaces: inner.get(key) };
    const hasItem = inner.get(key) !== undefined;
    if (hasItem && isNew) throw writeConflict();
    try {
      model.write(id, change);
    } catch (error) {
      // If the value's holder is newer than the snapshot, report a write conflict, so that the client
      // retries.
      const holderId = uniqueViolationOf(error)?.holderId;
      if (holderId !== undefined) this.demandUnchanged(partition, itemKey(epk, holderId));
      throw error;
    }
    if (!this.#lock({ containerRid, transaction: { epk, taken: () => inner.taken([key]) } }))
      throw writeConflict();
    draft.keys.add(key);
    this.#drafts.set(name, draft);
    staged.set(key, { replaces, put: inner.get(key) });
    this.#staged.set(partition.family, staged);
    this.#writes.push({ draft, id, hasItem, change });
    return true;
  }

  /** After a split, repeats the draft's writes in the child. */
  #scratchOf(draft: Draft, { handle, partition, epk }: Place): NonNullable<Draft['scratch']> {
    if (draft.scratch?.partition === partition) return draft.scratch;
    const inner = partition.writes.begin(epk);
    const model = new ModelTransaction(handle, draft.scope, inner);
    for (const key of draft.keys) this.demandUnchanged(partition, key);
    if (draft.keys.size > 0) finish(this.#repeatWrites((one) => (one === draft ? model : undefined)));
    draft.scratch = { partition, inner, model };
    return draft.scratch;
  }

  /** Repeats the staged writes in the transactions of `scopes`. */
  replay(parts: readonly ItemTransaction[]): Steps<void> {
    return this.#repeatWrites(({ index }) => parts[index]);
  }

  /** Throws a write conflict if an item of its writes has changed since the snapshot. */
  demandWritable(partitionOf: (containerRid: string, key: ItemKey) => PartitionReader): void {
    for (const { containerRid, keys } of this.#drafts.values()) {
      let partition: PartitionReader | undefined;
      for (const key of keys) {
        partition ??= partitionOf(containerRid, key);
        this.demandUnchanged(partition, key);
      }
    }
  }

  *#repeatWrites(targetOf: (draft: Draft) => ItemTransaction | undefined): Steps<void> {
    try {
      for (const [at, { draft, id, change }] of this.#writes.entries()) {
        targetOf(draft)?.write(id, change);
        if (
          at % WRITES_PER_STEP === WRITES_PER_STEP - 1 ||
          (change.kind === 'put' && change.body.length >= LARGE_TEXT_BYTES)
        )
          yield;
      }
    } catch (error) {
      // Another writer has taken the value since it was staged.
      throw uniqueViolationOf(error) === undefined ? error : writeConflict();
    }
  }

  /**
   * Throws a write conflict if the item has changed since the snapshot. Without a key, checks all of its
   * items.
   */
  demandUnchanged(partition: PartitionReader, key?: ItemKey): void {
    this.#demandSnapshot(partition);
    const isChanged =
      key === undefined
        ? this.#snapshot.changed(partition).some(({ earlier }) => earlier !== undefined)
        : this.#snapshot.find(partition, key) !== undefined;
    if (isChanged) throw writeConflict();
  }

  /** Without a key: whether it has staged any write to the partition. */
  hasStaged({ family }: PartitionReader, key?: ItemKey): boolean {
    const staged = this.#staged.get(family);
    return staged !== undefined && (key === undefined || staged.get(key) !== undefined);
  }

  close(): void {
    this.#snapshot.close();
  }

  #demandSnapshot(partition: PartitionReader): void {
    // A reader of a partition that was split begins again with its children.
    partition.demandOpen();
    if (!this.#snapshot.covers(partition)) throw transactionLost();
    this.#used.add(partition);
  }
}
