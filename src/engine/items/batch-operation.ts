/** One operation of a transactional batch or of a bulk request: its validation, and its result. */

import { asBuffer } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { etagOf, type StoredPut } from '../../partition/index.ts';
import { type PartitionKey, type Patch, parsePatch, type ReadItem } from '../../resource/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type {
  BatchOperation,
  BatchOperationResult,
  IndexingChoice,
  ItemResult,
  Preconditions,
} from '../messages.ts';
import {
  type Decide,
  decideCreate,
  decideDelete,
  decideRenamed,
  decideReplace,
  decideUpsert,
  type ItemDecision,
  idOf,
  parseJson,
  readOwn,
} from './item-decision.ts';
import type { PatchDecision } from './patch-decision.ts';
import { writeCharge } from './write-charge.ts';

export interface PatchDecider {
  decidePatch(handle: ContainerHandle, patch: Patch, target: Preconditions & IndexingChoice): PatchDecision;
}

export interface Write {
  readonly kind: 'write';
  readonly id: string;
  readonly decide: Decide;
  readonly patch?: PatchDecision;
}

/** An operation that was parsed and validated, as far as that is possible without the partition. */
export type Prepared =
  | { readonly kind: 'read'; readonly id: string; readonly ifNoneMatch: string | undefined }
  | Write
  /** A replace that changes the id: it deletes the old item, and writes one with this `id`. */
  | {
      readonly kind: 'rename';
      readonly id: string;
      readonly removal: Write;
      readonly creation: (old: StoredPut) => Decide;
    }
  | { readonly kind: 'faulty'; readonly error: DatabaseError };

interface Scope {
  readonly handle: ContainerHandle;
  readonly partitionKey: PartitionKey | undefined;
  readonly items: PatchDecider;
}

export type Success = Extract<BatchOperationResult, { status: unknown }>;

export function prepareOperation(scope: Scope, operation: BatchOperation): Prepared {
  try {
    return prepareOne(scope, operation);
  } catch (error) {
    if (error instanceof DatabaseError) return { kind: 'faulty', error };
    throw error;
  }
}

function prepareOne({ handle, partitionKey, items }: Scope, operation: BatchOperation): Prepared {
  switch (operation.kind) {
    case 'create':
    case 'upsert': {
      const item = readOwn(handle, partitionKey, operation.body);
      const decide =
        operation.kind === 'create'
          ? decideCreate(handle, item, operation)
          : decideUpsert(handle, item, operation);
      return { kind: 'write', id: idOf(item.members), decide };
    }
    case 'replace': {
      const { id, body } = operation;
      const item = readOwn(handle, partitionKey, body);
      if (idOf(item.members) === id)
        return { kind: 'write', id, decide: decideReplace(handle, item, operation) };
      return renameOf(handle, id, item, operation);
    }
    case 'patch': {
      const patch = parsePatch(parseJson(operation.body), handle.keyPaths);
      const decision = items.decidePatch(handle, patch, operation);
      return { kind: 'write', id: operation.id, decide: decision.decide, patch: decision };
    }
    case 'delete':
      return { kind: 'write', id: operation.id, decide: decideDelete(operation) };
    case 'read':
      return { kind: 'read', id: operation.id, ifNoneMatch: operation.ifNoneMatch };
  }
}

/** A replace of the item `id` by one with another id. */
export function renameOf(
  handle: ContainerHandle,
  id: string,
  item: ReadItem,
  conditions: Preconditions & IndexingChoice,
): Prepared {
  return {
    kind: 'rename',
    id: idOf(item.members),
    removal: { kind: 'write', id, decide: decideDelete(conditions) },
    creation: (old) => decideRenamed(handle, item, conditions, old),
  };
}

/** The result of a write. `put` is the item's new version; undefined after a delete. */
export function successOf(
  handle: ContainerHandle,
  decision: ItemDecision,
  old: StoredPut | undefined,
  put: StoredPut | undefined,
): Success {
  return {
    status: decision.status,
    charge: writeCharge(handle, old, put, decision),
    etag: put && etagOf(put),
    body: put && asBuffer(put.body),
  };
}

export function textOf(put: StoredPut): Pick<ItemResult, 'etag'> & { readonly body: Buffer } {
  return { etag: etagOf(put), body: asBuffer(put.body) };
}
