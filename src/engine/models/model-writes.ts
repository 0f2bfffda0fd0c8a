/** `modify` and `transact`: callback and commit run in one synchronous step, so no lock is needed. */
import { type Directory, hasFeature } from '../../account/index.ts';
import { asBuffer } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { LARGE_ENTRY_BYTES_MAX } from '../../log/index.ts';
import { etagOf, itemKey, type PutIntent, type StoredPut, type Transaction } from '../../partition/index.ts';
import { CELLS_PRIORITY, checkTtl, LARGE_ITEM_BYTES_MAX, ownTtl } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { type ContainerHandle, effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { ItemResult } from '../engine.ts';
import { putIntent, readReplacement, writeCharge } from '../items/item-decision.ts';
import { answerOf, type ItemOperations } from '../items/item-operations.ts';
import type {
  Change,
  Item,
  ItemTransaction,
  ModifyTarget,
  PartitionScope,
  PutChange,
  Retried,
} from '../model-operations.ts';
import { LOOKUP_CHARGE, readCharge, roundCharge } from '../requests/charge.ts';
import { ResultError } from '../requests/result-error.ts';
import type { AttemptFences } from './attempt-fences.ts';

const NO_RESULT = Buffer.alloc(0);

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
  const head = await run((transaction) => {
    const current = transaction.get(target.id);
    const change = decide(current);
    status = statusOf(change, current !== undefined);
    item = transaction.write(target.id, change);
  });
  if (head.earlier !== undefined) return { ...head, status: 304, etag: undefined, body: undefined };
  return answerOf(head, status, item?.etag, item?.body);
}

/** See `ModelOperations.transact`. */
export function transact(
  { runtime, attempts, directory, containers, items }: ModelWritesOptions,
  scope: PartitionScope,
  body: (transaction: ItemTransaction) => void,
): Promise<Retried> {
  return throughSplits(async () => {
    const owner = items.owner(scope.path, scope);
    const epk = effectiveKeyOf(owner, scope.partitionKey);
    const { handle, record, partition } = await items.openForTransaction(
      owner,
      partitionFor(owner, epk),
      epk,
      scope,
      true,
    );
    const head = (charge: number) => headOf(directory.state, handle, record, partition, charge);
    containers.requireOpen(handle, record, partition);
    const earlier = scope.retry && partition.retries.find(scope.retry);
    if (earlier !== undefined) {
      await partition.settled(partition.applied.lsn);
      return { ...head(LOOKUP_CHARGE), earlier };
    }
    requireUnfenced(runtime, attempts, scope);
    const transaction = new ModelTransaction(
      handle,
      scope,
      partition.begin(epk),
      takesLargeItems(directory, handle),
    );
    try {
      await transaction.run(body);
    } catch (error) {
      throw ResultError.withHead(error, head(LOOKUP_CHARGE));
    }
    return head(transaction.charge);
  });
}

/** Only MongoDB documents may exceed the limit of the NoSQL API. */
function takesLargeItems(directory: Directory, { record }: ContainerHandle): boolean {
  return record.definition.model?.api === 'mongo' && hasFeature(directory.state, 'largeItems');
}

function requireUnfenced(
  runtime: Runtime,
  attempts: AttemptFences,
  { retry, preparedAgoMs, requestedAtMs }: PartitionScope,
): void {
  if (retry === undefined) return;
  if (preparedAgoMs === undefined) {
    if (attempts.stops(retry))
      throw new DatabaseError('ServiceUnavailable', 'Another region has taken over this write.');
    return;
  }
  const preparedMs = (requestedAtMs ?? runtime.monotonicMs()) - preparedAgoMs;
  if (attempts.stops(retry) || !attempts.isCompleteSince(preparedMs))
    throw new DatabaseError('PreconditionFailed', 'The transaction was interrupted, and has been aborted.');
}

function statusOf({ kind }: Change, exists: boolean): ItemResult['status'] {
  if (kind === 'put') return exists ? 200 : 201;
  return kind === 'delete' && exists ? 204 : 304;
}

function itemOf(put: StoredPut | undefined): Item | undefined {
  return put && { body: asBuffer(put.body), etag: etagOf(put), time: put.time };
}

class ModelTransaction implements ItemTransaction {
  readonly #handle: ContainerHandle;
  readonly #scope: PartitionScope;
  readonly #inner: Transaction;
  readonly #itemBytesMax: number | undefined;
  /** Request units by item id. The charge of a write includes reading the item. */
  readonly #charges = new Map<string, number>();

  constructor(handle: ContainerHandle, scope: PartitionScope, inner: Transaction, isLarge: boolean) {
    this.#handle = handle;
    this.#scope = scope;
    this.#inner = inner;
    this.#itemBytesMax = isLarge ? LARGE_ITEM_BYTES_MAX : undefined;
    if (isLarge) inner.entryBytesMax = LARGE_ENTRY_BYTES_MAX;
  }

  get charge(): number {
    let sum = 0;
    for (const charge of this.#charges.values()) sum += charge;
    return Math.max(LOOKUP_CHARGE, roundCharge(sum));
  }

  /** Commits what `body` writes. An error is reported only once the state that caused it is durable. */
  run(body: (transaction: ItemTransaction) => void): Promise<unknown> {
    try {
      body(this);
    } catch (error) {
      return this.#inner.rollBack().then(() => Promise.reject(error));
    }
    return this.#inner.commit();
  }

  get(id: string): Item | undefined {
    const put = this.#inner.get(itemKey(this.#inner.epk, id));
    if (!this.#charges.has(id)) this.#charges.set(id, readCharge(put?.body.length ?? 0));
    return itemOf(put);
  }

  write(id: string, change: Change): Item | undefined {
    const key = itemKey(this.#inner.epk, id);
    const old = this.#inner.get(key);
    const status = statusOf(change, old !== undefined);
    if (status === 304) return itemOf(old);
    const put = this.#inner.write(
      key,
      change.kind === 'put' ? this.#intentOf(id, change) : { kind: 'delete' },
    );
    this.#charges.set(id, writeCharge(status, old?.body.length ?? 0, put?.body.length ?? 0));
    if (this.#scope.retry !== undefined && change.kind !== 'keep') {
      const { session, sequence, statement } = this.#scope.retry;
      const { writeCount = 0, result = NO_RESULT } = this.#inner.retry ?? {};
      this.#inner.retry = {
        session,
        sequence,
        statement,
        writeCount: writeCount + 1,
        result: change.result ?? result,
      };
    }
    return itemOf(put);
  }

  #intentOf(id: string, { body, edits, ttl, isUnindexed }: PutChange): PutIntent {
    const item = readReplacement(
      this.#handle,
      body,
      { id, partitionKey: this.#scope.partitionKey },
      this.#itemBytesMax,
    );
    // In other data models `ttl` may be an ordinary field, so an invalid value is no error.
    const intent = putIntent(this.#handle, item, {}, ownTtl);
    if (this.#handle.record.definition.model?.mergeRule === 'cells')
      return {
        kind: 'put',
        render: intent.render,
        priority: CELLS_PRIORITY,
        ttl,
        isUnindexed: isUnindexed || undefined,
      };
    if (edits === undefined && ttl === undefined && isUnindexed !== true) return intent;
    return {
      ...intent,
      edits,
      ttl: ttl === undefined ? intent.ttl : checkTtl(ttl, 'ttl'),
      isUnindexed: isUnindexed === true ? true : intent.isUnindexed,
    };
  }
}
