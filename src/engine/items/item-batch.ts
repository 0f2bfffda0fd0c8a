import type { Directory, PartitionRecord } from '../../account/index.ts';
import { assert, finish, finishInTurns, type Steps, WORK_PER_UNIT } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX } from '../../log/index.ts';
import { itemKey, type StoredPut, type Transaction, type TransactionOutcome } from '../../partition/index.ts';
import { effectivePartitionKey, requireKey, withVersionOf } from '../../resource/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type {
  BatchRequest,
  BatchResult,
  ContainerPath,
  ItemResult,
  ItemTarget,
  RequestContext,
  ResultHead,
} from '../messages.ts';
import { LOOKUP_CHARGE, readCharge, refusalCharge, totalCharge } from '../requests/charge.ts';
import { ResultError } from '../requests/result-error.ts';
import { BatchEdits } from './batch-edits.ts';
import {
  type PatchDecider,
  type Prepared,
  prepareOperation,
  type Success,
  successOf,
  textOf,
  type Write,
} from './batch-operation.ts';
import { type Decide, type ItemLocation, requireVisible } from './item-decision.ts';
import { ConditionPostponed, type YieldingWrites } from './patch-condition.ts';
import { LARGE_PATCHED_BYTES, type PatchedItem } from './patch-decision.ts';
import { type FirstReply, firstReplies, recordOf } from './repeated-requests.ts';
import { ResponseBudget } from './response-budget.ts';

/** What a batch uses of `ItemOperations`. */
interface ItemAccess extends PatchDecider {
  readonly yieldingWrites: YieldingWrites;
  owner(path: ContainerPath, context: RequestContext): ContainerHandle;
  openForTransaction(
    handle: ContainerHandle,
    record: PartitionRecord,
    epk: string,
    context: RequestContext,
  ): Promise<ItemLocation>;
}

interface BatchOptions {
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemAccess;
}

/** The state of one attempt to run a batch. */
interface Attempt {
  readonly handle: ContainerHandle;
  readonly transaction: Transaction;
  readonly room: ResponseBudget;
  readonly allEdits: BatchEdits;
  /** The total size of the items that patches have parsed and rewritten so far. */
  patchedBytes: number;
  /** The last version that it has written. */
  seen?: StoredPut | undefined;
  /** By id, the large items whose last write was a patch. */
  readonly patched: Map<string, PatchedItem>;
}

interface BatchContext {
  readonly handle: ContainerHandle;
  readonly head: (charge: number) => ResultHead;
  readonly requestId: string | undefined;
  /** The item that each operation has sent. */
  readonly sent: readonly (Buffer | undefined)[];
  /**
   * Yields to other requests.
   * @throws DatabaseError if the deadline has passed or the partition has closed.
   */
  readonly pause: () => Promise<void>;
}

/**
 * After patching this many bytes, a batch yields between operations, and a concurrent write may invalidate
 * it. Each further attempt patches more at once, so that the batch does not starve.
 */
const PATCHED_AT_ONCE_BYTES = { first: 256 << 10, growth: 8, max: ENTRY_BYTES_MAX };
/** A batch offers to yield before it validates an item of this size. */
const LARGE_BODY_BYTES = 8 << 10;
/** The most attempts of a yielding batch that concurrent writes keep invalidating. */
const ATTEMPTS_MAX = 10;

/**
 * Runs a batch. A failed operation is reported in the result.
 * @throws DatabaseError for a fault of the whole request: a missing partition key, a region that takes no
 * writes, or a session token that cannot be satisfied.
 */
export function runBatch(options: BatchOptions, request: BatchRequest): Promise<BatchResult> {
  return throughSplits(() => runOnce(options, request));
}

/** A replace that changes the item's id: one transaction deletes the old item and creates the new one. */
export async function renameItem(
  options: BatchOptions,
  target: ItemTarget,
  body: Buffer,
): Promise<ItemResult> {
  const operations = [{ ...target, kind: 'replace', body } as const];
  const { results, isCommitted: _, ...head } = await runBatch(options, { ...target, operations });
  const [result] = results;
  assert(typeof result === 'object', 'a single operation depends on no other');
  if ('error' in result) throw ResultError.withHead(result.error, head);
  return Object.assign({}, head, result);
}

async function runOnce(options: BatchOptions, request: BatchRequest): Promise<BatchResult> {
  const { directory, containers, items } = options;
  const handle = items.owner(request.path, request);
  const definition = handle.record.definition.partitionKey;
  const partitionKey = requireKey(definition, request.partitionKey);
  const epk = effectivePartitionKey(definition, partitionKey);
  const record = partitionFor(handle, epk);
  const turn = items.yieldingWrites.begin(request.requestedAtMs);
  const prepared: Prepared[] = [];
  for (const operation of request.operations) {
    if ('body' in operation && operation.body.length >= LARGE_BODY_BYTES) await turn();
    prepared.push(prepareOperation({ handle, partitionKey, items }, operation));
  }
  const { partition } = await items.openForTransaction(handle, record, epk, request);
  const requireOpen = () => containers.requireOpen(handle, record, partition);
  const context: BatchContext = {
    handle,
    requestId: request.requestId,
    sent: request.operations.map((one) => ('body' in one ? one.body : undefined)),
    head: (charge) => headOf(directory.state, handle, record, partition, charge),
    pause: () => turn(WORK_PER_UNIT).then(requireOpen),
  };
  const { first, growth, max } = PATCHED_AT_ONCE_BYTES;
  for (let attempt = 1; ; attempt++) {
    const atOnceBytes = Math.min(max, first * growth ** (attempt - 1));
    try {
      return await items.yieldingWrites.decide(() => {
        requireOpen();
        const earlier = firstReplies(partition, context.requestId, context.sent);
        if (earlier !== undefined) return earlier.then((replies) => repeated(context, replies));
        const transaction = partition.writes.begin(epk);
        transaction.decision = request.decision;
        return decideBatch(transaction, prepared, context, atOnceBytes);
      });
    } catch (error) {
      const isVoid = error instanceof DatabaseError && error.code === 'RetryWith';
      if (!isVoid || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

function repeated({ head }: BatchContext, replies: readonly FirstReply[]): BatchResult {
  const results = replies.map(({ status, charge, etag, body }) => ({ status, charge, etag, body }));
  return { ...head(totalCharge(results.map(({ charge }) => charge))), isCommitted: true, results };
}

/**
 * Runs and commits the operations in one synchronous step, so that no other write intervenes. Only a batch
 * that has patched over `atOnceBytes` yields.
 * @throws DatabaseError `RetryWith` if the batch yielded and another write changed what it had read.
 */
async function decideBatch(
  transaction: Transaction,
  prepared: readonly Prepared[],
  { handle, head, pause, requestId, sent }: BatchContext,
  atOnceBytes: number,
): Promise<BatchResult> {
  transaction.isExplicit = true;
  const done: Success[] = [];
  const attempt: Attempt = {
    handle,
    transaction,
    room: new ResponseBudget(),
    allEdits: new BatchEdits(),
    patchedBytes: 0,
    patched: new Map(),
  };
  let hasWaited = false;
  for (const operation of prepared) {
    if (attempt.patchedBytes > atOnceBytes) {
      hasWaited = true;
      await pause();
    }
    const large = largePatchOf(attempt, prepared, done.length);
    const yields = large !== undefined && attempt.patchedBytes + large.bytes > atOnceBytes;
    hasWaited ||= yields;
    const decided = large && (yields ? await finishInTurns(large.steps, pause) : finish(large.steps));
    try {
      done.push(perform(attempt, decided ?? operation, prepared.slice(0, done.length)));
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      const isOutdated = hasWaited && transaction.isOutdated;
      // Wait until the writes that the failure reveals are durable, so that a crash cannot undo them.
      await transaction.rollBack();
      if (isOutdated)
        throw new DatabaseError('RetryWith', 'Another write changed what this batch is based on.');
      const results = prepared.map((_, place) => (place === done.length ? { error } : 'failed dependency'));
      return { ...head(refusalCharge(error)), isCommitted: false, results };
    }
  }
  const { writeCount } = transaction;
  if (requestId !== undefined)
    transaction.retry = recordOf(requestId, { replies: done, sent, writeCount, seen: attempt.seen });
  if (hasWaited) await finishInTurns(transaction.lookAhead(), pause);
  try {
    const outcome = await transaction.commit({ hasWaited });
    const results = hasWaited ? asCommitted(done, prepared, outcome) : done;
    return { ...head(totalCharge(done.map(({ charge }) => charge))), isCommitted: true, results };
  } catch (error) {
    throw ResultError.withHead(error, head(refusalCharge(error)));
  }
}

/** For a patch of a large item: the steps that decide it, and give an operation with that outcome. */
function largePatchOf(
  { transaction, room, patched }: Attempt,
  prepared: readonly Prepared[],
  at: number,
): { readonly bytes: number; readonly steps: Steps<Write> } | undefined {
  const operation = prepared[at] as Prepared;
  if (operation.kind === 'rename') patched.clear();
  if (operation.kind !== 'write') return undefined;
  const { id, patch } = operation;
  const current = patch && transaction.get(itemKey(transaction.epk, id));
  if (patch === undefined || current === undefined || current.body.length < LARGE_PATCHED_BYTES) {
    patched.delete(id);
    return undefined;
  }
  const carried = patched.get(id) ?? { addedBytes: 0 };
  patched.set(id, carried);
  const next = prepared
    .slice(at + 1)
    .find((one) => one.kind === 'faulty' || one.kind === 'rename' || one.id === id);
  const isFollowed = next?.kind === 'write' && next.patch !== undefined;
  const bytes = current.body.length;
  const isUnseen = isFollowed && !room.hasRoomForPatch(bytes);
  return { bytes, steps: decidedWrite(id, patch.steps(current, carried, isUnseen)) };
}

function* decidedWrite(id: string, steps: Steps<ReturnType<Decide>>): Steps<Write> {
  try {
    const decision = yield* steps;
    return { kind: 'write', id, decide: () => decision };
  } catch (error) {
    return {
      kind: 'write',
      id,
      decide() {
        throw error;
      },
    };
  }
}

/**
 * Corrects the results' etags and times, which change if other writes were logged while the batch yielded.
 */
function asCommitted(
  done: readonly Success[],
  prepared: readonly Prepared[],
  { puts }: TransactionOutcome,
): readonly Success[] {
  // All puts of one entry share their etag and time.
  const put = [...puts.values()].find((one) => one !== undefined);
  if (put === undefined) return done;
  const { etag, body } = textOf(put);
  return done.map((result, place) => {
    const operation = prepared[place];
    if (operation === undefined || operation.kind === 'faulty' || result.etag === undefined) return result;
    if (!writes(prepared.slice(0, place + 1), operation.id)) return result;
    return { ...result, etag, body: result.body && withVersionOf(result.body, body) };
  });
}

function writes(operations: readonly Prepared[], id: string): boolean {
  return operations.some((each) => (each.kind === 'write' || each.kind === 'rename') && each.id === id);
}

function perform(attempt: Attempt, operation: Prepared, before: readonly Prepared[]): Success {
  const { transaction, room, allEdits } = attempt;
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
  if (operation.kind === 'rename') {
    const old = requireVisible(transaction.get(itemKey(transaction.epk, operation.removal.id)));
    const removed = perform(attempt, operation.removal, before);
    const create = operation.creation(old);
    const decide: Decide = (taken) => ({ ...create(taken), status: 200 });
    const created = perform(attempt, { kind: 'write', id: operation.id, decide }, before);
    return { ...created, charge: totalCharge([removed.charge, created.charge]) };
  }
  const oldBytes = visible?.body.length ?? 0;
  const decision = decideOne(operation, visible, before);
  const { intent } = decision;
  const edits = intent.kind === 'put' ? intent.edits : undefined;
  allEdits.add(operation.id, edits);
  if (edits !== undefined) attempt.patchedBytes += oldBytes;
  const put = transaction.write(key, intent);
  attempt.seen = put ?? attempt.seen;
  const success = successOf(attempt.handle, decision, visible, put);
  return edits === undefined ? success : room.forPatch(success);
}

function decideOne(
  { id, decide }: Write,
  visible: Parameters<Decide>[0],
  before: readonly Prepared[],
): ReturnType<Decide> {
  try {
    return decide(visible);
  } catch (error) {
    // Deferring cannot work for an item that the batch wrote: each attempt gives it a new etag.
    if (!writes(before, id) || !(error instanceof ConditionPostponed)) throw error;
    const message = 'The condition of a patch takes too long for an item that the same batch has written.';
    throw new DatabaseError('BadRequest', message);
  }
}
