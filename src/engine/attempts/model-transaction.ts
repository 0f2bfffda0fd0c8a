/**
 * Adapts a partition's transaction to the `ItemTransaction` of the model operations, and adds up its charge.
 */

import { forEachSteps, type Steps } from '../../base/index.ts';
import { LARGE_ENTRY_BYTES_MAX } from '../../log/index.ts';
import {
  itemKey,
  logIdleUpdate,
  type PutIntent,
  type StoredPut,
  type Transaction,
  type WriteStep,
} from '../../partition/index.ts';
import {
  assignedPaths,
  CELLS_PRIORITY,
  checkTtl,
  INITIAL_VALUE,
  type ItemLimits,
  inheritedRid,
  LARGE_ITEM_LIMITS,
  traitsOf,
} from '../../resource/index.ts';
import { type ContainerHandle, refuseIndexWrite } from '../catalog/container-handle.ts';
import { putIntent, readReplacement, restoredIntent } from '../items/item-decision.ts';
import { type WriteFacts, writeCharge } from '../items/write-charge.ts';
import type { ItemResult } from '../messages.ts';
import type { Change, Item, ItemTransaction, PartitionScope, PutChange } from '../model-operations.ts';
import { LOOKUP_CHARGE, readCharge, totalCharge } from '../requests/charge.ts';
import { BYTE_WORK, type Contender } from '../writes/contention.ts';
import { WRITE_WORK } from '../writes/draft.ts';
import { itemOf } from '../writes/step-run.ts';
import { statusOf } from '../writes/write-runner.ts';
import type { Claimant } from './reservations.ts';

const NO_RESULT = Buffer.alloc(0);

type Scope = Pick<PartitionScope, 'partitionKey' | 'retry' | 'isIndexBuilder' | 'findsHidden'>;

function stepOf(change: Change, status: ItemResult['status']): Pick<WriteStep, 'kind' | 'assigned'> {
  if (change.kind !== 'put') return { kind: 'delete' };
  if (status === 201) return { kind: 'create' };
  if (change.edits === undefined && change.isUpdate !== true) return { kind: 'replace' };
  return { kind: 'patch', assigned: assignedPaths(change.edits) };
}

export class ModelTransaction implements ItemTransaction {
  /** The commit calls this once the partition has applied the writes. */
  onApplied: (() => void) | undefined;
  /** Counts the work on the items' bytes. */
  contender: Pick<Contender, 'add'> | undefined;
  /** The results of its writes, with their keys. */
  readonly #results: [key: string, item: Item | undefined][] = [];
  readonly #handle: ContainerHandle;
  readonly #scope: Scope;
  readonly inner: Transaction;
  readonly #onStep: ((step: WriteStep) => void) | undefined;
  readonly #limits: ItemLimits | undefined;
  /** Request units by item id. The charge of a write includes reading the item. */
  readonly #charges = new Map<string, number>();
  /** The item of the latest put. */
  #lastRead: WriteFacts = {};
  /** A write follows the read of its item. With the same string as its key, no map hashes that again. */
  #last: { readonly id: string; readonly key: string } | undefined;

  constructor(handle: ContainerHandle, scope: Scope, inner: Transaction, onStep?: (step: WriteStep) => void) {
    this.#onStep = onStep;
    this.#handle = handle;
    this.#scope = scope;
    this.inner = inner;
    const isLarge = traitsOf(handle.record.definition.model).hasLargeItems;
    this.#limits = isLarge ? LARGE_ITEM_LIMITS : undefined;
    if (isLarge) inner.entryBytesMax = LARGE_ENTRY_BYTES_MAX;
  }

  get charge(): number {
    return Math.max(LOOKUP_CHARGE, totalCharge(this.#charges.values()));
  }

  get claimant(): Claimant {
    return { containerRid: this.#handle.record.rid, transaction: this.inner };
  }

  whenApplied(listener: () => void): void {
    this.onApplied = listener;
  }

  /** After a commit that has yielded, gives the results of its writes their final version. */
  updateResults(): Steps<void> {
    return forEachSteps(new Map(this.#results), WRITE_WORK, ([key, item]) => {
      if (item !== undefined) Object.assign(item, itemOf(this.inner.get(key)));
    });
  }

  #resultOf(key: string, put: StoredPut | undefined): Item | undefined {
    const item = itemOf(put);
    this.#results.push([key, item]);
    return item;
  }

  #keyOf(id: string): string {
    if (this.#last?.id !== id) this.#last = { id, key: itemKey(this.inner.epk, id) };
    return this.#last.key;
  }

  get(id: string): Item | undefined {
    const key = this.#keyOf(id);
    if (this.#scope.findsHidden) this.inner.reveal(key);
    const put = this.inner.get(key);
    if (!this.#charges.has(id)) this.#charges.set(id, readCharge(put?.body.length ?? 0));
    this.contender?.add(BYTE_WORK * (put?.body.length ?? 0));
    return itemOf(put);
  }

  write(id: string, change: Change): Item | undefined {
    if (this.#scope.isIndexBuilder !== true) refuseIndexWrite(this.#handle);
    const key = this.#keyOf(id);
    const old = this.inner.get(key);
    const status = statusOf(change, old !== undefined);
    const isOwnRecord = this.#scope.retry !== undefined && change.statement !== undefined;
    const record = isOwnRecord
      ? { statement: change.statement, result: change.result ?? NO_RESULT }
      : undefined;
    if (change.kind === 'keep' && change.program !== undefined) {
      logIdleUpdate(this.inner, key, change.program, change, record);
      if (change.result !== undefined) this.#recordRetry(change);
    }
    if (status === 304 || change.kind === 'keep') return this.#resultOf(key, this.inner.get(key));
    const put = this.inner.write(
      key,
      change.kind === 'put'
        ? this.#intentOf(id, change, old && inheritedRid(old.body))
        : { kind: 'delete', isExpiry: change.isExpiry, guard: change.guard },
      record,
    );
    this.#charges.set(id, writeCharge(this.#handle, old, put, this.#lastRead));
    this.contender?.add(BYTE_WORK * (put?.body.length ?? 0));
    this.#onStep?.({ itemKey: key, ...stepOf(change, status), body: put?.body ?? NO_RESULT });
    this.#recordRetry(change);
    return this.#resultOf(key, put);
  }

  #recordRetry(change: Change): void {
    if (this.#scope.retry === undefined) return;
    const { session, sequence, statement, owesWitnesses } = this.#scope.retry;
    const { writeCount = 0, result: earlier = NO_RESULT } = this.inner.retry ?? {};
    const result = change.statement === undefined ? (change.result ?? earlier) : earlier;
    this.inner.retry = { session, sequence, statement, writeCount: writeCount + 1, result, owesWitnesses };
  }

  #intentOf(id: string, change: PutChange, linkedRid: string | undefined): PutIntent {
    const { body, edits, program, ttl, isUnindexed, isUpdate, isRestored, isWellFormed, guard } = change;
    const item =
      isWellFormed && this.#handle.priorityPath === undefined && this.#handle.encryptedNames === undefined
        ? { members: { id }, text: body, terms: undefined }
        : readReplacement(this.#handle, body, { id, partitionKey: this.#scope.partitionKey }, this.#limits);
    this.#lastRead = item;
    // In other data models `ttl` may be an ordinary field, so an invalid value is no error.
    const fresh = putIntent(this.#handle, item, { isRestored }, linkedRid, 'unchecked');
    const intent = isRestored ? restoredIntent(this.#handle, fresh, change) : fresh;
    if (this.#handle.record.definition.model?.mergeRule === 'cells')
      return {
        kind: 'put',
        render: intent.render,
        priority: CELLS_PRIORITY,
        ttl,
        isUnindexed: isUnindexed || undefined,
        guard,
      };
    const [first] = edits ?? [];
    const uniqueKey = first?.kind === INITIAL_VALUE ? first.uniqueKey : change.searchedKey;
    const update = program && this.#handle.mayReplay ? { program, uniqueKey } : undefined;
    if (
      (edits ?? update ?? guard) === undefined &&
      ttl === undefined &&
      isUnindexed !== true &&
      isUpdate !== true
    )
      return intent;
    // Built field by field: a spread of `intent` would take 2 % of a transaction's CPU.
    const { kind, render, priority, keeps, contestsDeletes, replacesHidden, previousValues } = intent;
    return {
      kind,
      render,
      priority,
      keeps,
      contestsDeletes,
      replacesHidden,
      previousValues,
      edits,
      update,
      ttl: ttl === undefined || this.#scope.isIndexBuilder ? (ttl ?? intent.ttl) : checkTtl(ttl, 'ttl'),
      isUnindexed: isUnindexed === true ? true : intent.isUnindexed,
      isUpdate: isUpdate || undefined,
      guard,
    };
  }
}
