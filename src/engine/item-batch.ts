/**
 * Transactional batches: up to a hundred operations on items of one logical partition as one transaction.
 * Every operation sees what those before it did; the first that fails undoes all.
 */
import type { Directory } from '../account/index.ts';
import { asBuffer } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { etagOf, itemKey, type Transaction } from '../partition/index.ts';
import {
  completeKey,
  effectivePartitionKey,
  matchPartitionKey,
  type PartitionKey,
  parsePatch,
  type ReadItem,
  readItem,
} from '../resource/index.ts';
import { AnswerError } from './answer-error.ts';
import { AnswerRoom } from './answer-room.ts';
import { BatchEdits } from './batch-edits.ts';
import { LOOKUP_CHARGE, readCharge } from './charge.ts';
import { type ContainerHandle, partitionFor } from './container-handle.ts';
import type { Containers } from './containers.ts';
import type {
  AnswerHead,
  BatchAnswer,
  BatchOperation,
  BatchRequest,
  BatchResult,
  ItemAnswer,
} from './engine.ts';
import {
  type Decide,
  decideCreate,
  decideDelete,
  decideReplace,
  decideUpsert,
  idOf,
  parseJson,
  readReplacement,
  requireVisible,
  writeCharge,
} from './item-decision.ts';
import type { ItemOperations } from './item-operations.ts';
import { ConditionPostponed } from './patch-condition.ts';
import { throughSplits } from './region-partitions.ts';
import { headOf } from './request-gate.ts';

interface BatchOptions {
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
}

/** An operation that was looked at as far as that goes without the partition. */
type Prepared =
  | { readonly kind: 'read'; readonly id: string; readonly ifNoneMatch: string | undefined }
  | { readonly kind: 'write'; readonly id: string; readonly decide: Decide }
  | { readonly kind: 'faulty'; readonly error: DatabaseError };

interface Scope {
  readonly handle: ContainerHandle;
  readonly partitionKey: PartitionKey;
  readonly items: ItemOperations;
}

/** What belongs to one time that a batch is decided. */
interface Attempt {
  readonly transaction: Transaction;
  readonly room: AnswerRoom;
  readonly allEdits: BatchEdits;
}

type Success = Extract<BatchResult, { status: unknown }>;

/**
 * @throws DatabaseError for what is wrong with the request as a whole: an item of another partition key, a
 * region that takes no writes, a session token that cannot be reached.
 */
export function runBatch(options: BatchOptions, request: BatchRequest): Promise<BatchAnswer> {
  return throughSplits(() => runOnce(options, request));
}

async function runOnce(options: BatchOptions, request: BatchRequest): Promise<BatchAnswer> {
  const { directory, containers, items } = options;
  const handle = items.owner(request.path, request);
  const definition = handle.record.definition.partitionKey;
  if (request.partitionKey === undefined) {
    throw new DatabaseError('BadRequest', 'PartitionKey value must be supplied for this operation.');
  }
  const partitionKey = completeKey(definition, request.partitionKey);
  const epk = effectivePartitionKey(definition, partitionKey);
  const record = partitionFor(handle, epk);
  const prepared = request.operations.map((operation) => prepare({ handle, partitionKey, items }, operation));
  const { partition } = await items.openForTransaction(handle, record, epk, request);
  return items.patience.decide(() => {
    containers.requireOpen(handle, record, partition);
    const head = (charge: number) => headOf(directory.state, handle, record, partition, charge);
    return decideBatch(partition.begin(epk), prepared, head);
  });
}

/** All in one synchronous step up to the commit, so that nobody comes in between. */
async function decideBatch(
  transaction: Transaction,
  prepared: readonly Prepared[],
  head: (charge: number) => AnswerHead,
): Promise<BatchAnswer> {
  const done: Success[] = [];
  const attempt = { transaction, room: new AnswerRoom(), allEdits: new BatchEdits() };
  try {
    for (const operation of prepared) done.push(perform(attempt, operation, prepared.slice(0, done.length)));
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    // What the failure tells must not be taken back by a crash.
    await transaction.rollBack();
    const results = prepared.map((_, place) => (place === done.length ? { error } : 'failed dependency'));
    return { ...head(LOOKUP_CHARGE), isCommitted: false, results };
  }
  try {
    await transaction.commit();
    const charge = done.reduce((sum, each) => sum + each.charge, 0);
    return { ...head(Math.round(charge * 100) / 100), isCommitted: true, results: done };
  } catch (error) {
    throw AnswerError.withHead(error, head(LOOKUP_CHARGE));
  }
}

function prepare(scope: Scope, operation: BatchOperation): Prepared {
  try {
    return prepareOne(scope, operation);
  } catch (error) {
    const isOwnFault = error instanceof DatabaseError && error.code !== 'PartitionKeyMismatch';
    if (isOwnFault) return { kind: 'faulty', error };
    if (!(error instanceof DatabaseError)) throw error;
    throw new DatabaseError(
      'BadRequest',
      'One or more operations within the batch request have a different partition key value than ' +
        'the request.',
    );
  }
}

function prepareOne({ handle, partitionKey, items }: Scope, operation: BatchOperation): Prepared {
  switch (operation.kind) {
    case 'create':
    case 'upsert': {
      const item = readOwn(handle, partitionKey, operation.body);
      const decide =
        operation.kind === 'create' ? decideCreate(handle, item, {}) : decideUpsert(handle, item, operation);
      return { kind: 'write', id: idOf(item.members), decide };
    }
    case 'replace': {
      const { id, body } = operation;
      const item = readReplacement(handle, body, { id, partitionKey });
      return { kind: 'write', id, decide: decideReplace(handle, item, operation) };
    }
    case 'patch': {
      const patch = parsePatch(parseJson(operation.body), handle.keyPaths);
      return { kind: 'write', id: operation.id, decide: items.decidePatch(handle, patch, operation) };
    }
    case 'delete':
      return { kind: 'write', id: operation.id, decide: decideDelete(operation) };
    case 'read':
      return { kind: 'read', id: operation.id, ifNoneMatch: operation.ifNoneMatch };
  }
}

function readOwn(handle: ContainerHandle, partitionKey: PartitionKey, body: Buffer): ReadItem {
  const item = readItem(body, handle.wanted);
  matchPartitionKey(handle.record.definition.partitionKey, { named: partitionKey, item: item.members });
  return item;
}

function perform(
  { transaction, room, allEdits }: Attempt,
  operation: Prepared,
  before: readonly Prepared[],
): Success {
  if (operation.kind === 'faulty') throw operation.error;
  const key = itemKey(transaction.epk, operation.id);
  const visible = transaction.get(key);
  if (operation.kind === 'read') {
    const current = requireVisible(visible);
    const { etag, body } = textOf(current);
    const isUnchanged = operation.ifNoneMatch === etag || operation.ifNoneMatch === '*';
    const status = isUnchanged ? 304 : 200;
    const charge = isUnchanged ? LOOKUP_CHARGE : readCharge(body.length);
    return room.forRead({ status, charge, etag, body: isUnchanged ? undefined : body });
  }
  const oldBytes = visible?.body.length ?? 0;
  const { status, intent } = decideOne(operation, visible, before);
  const edits = intent.kind === 'put' ? intent.edits : undefined;
  allEdits.add(operation.id, edits);
  const put = transaction.write(key, intent);
  const charge = writeCharge(status, oldBytes, put?.body.length ?? 0);
  const text = put === undefined ? { etag: undefined, body: undefined } : textOf(put);
  const success = { status, charge, ...text };
  return edits === undefined ? success : room.forPatch(success);
}

function decideOne(
  { id, decide }: Extract<Prepared, { kind: 'write' }>,
  visible: Parameters<Decide>[0],
  before: readonly Prepared[],
): ReturnType<Decide> {
  try {
    return decide(visible);
  } catch (error) {
    // What the batch makes of an item is another version each time that the batch is decided.
    const isOwn = before.some((each) => each.kind === 'write' && each.id === id);
    if (!isOwn || !(error instanceof ConditionPostponed)) throw error;
    const message = 'The condition of a patch takes too long for an item that the same batch has written.';
    throw new DatabaseError('BadRequest', message);
  }
}

function textOf(put: Parameters<typeof etagOf>[0]): Pick<ItemAnswer, 'etag'> & { readonly body: Buffer } {
  return { etag: etagOf(put), body: asBuffer(put.body) };
}
