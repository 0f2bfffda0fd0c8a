import type { PartitionRecord } from '../../account/index.ts';
import { assert, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  epkOf,
  itemKey,
  type StoredPut,
  type Transaction,
  type TransactionOutcome,
} from '../../partition/index.ts';
import { effectivePartitionKey, requireKey, withVersionOf } from '../../resource/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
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
import { BYTE_WORK, type Contender } from '../writes/contention.ts';
import { StepRun } from '../writes/step-run.ts';
import type { YieldingWrites } from '../writes/yielding-writes.ts';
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
import { type Decide, type ItemDecision, type ItemLocation, requireVisible } from './item-decision.ts';
import type { PatchedItem } from './patch-decision.ts';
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
  readonly items: ItemAccess;
}

/** A batch whose partition is open. */
interface Batch {
  readonly request: Omit<BatchRequest, 'operations'>;
  readonly place: ItemLocation;
  readonly prepared: readonly Prepared[];
  readonly head: (charge: number) => ResultHead;
  /** The item that each operation has sent. */
  readonly sent: readonly (Buffer | undefined)[];
  /** It stands for a single patch, and is logged as that would be. */
  readonly isPatch: boolean;
}

/** The state of one attempt to run a batch. */
interface Attempt {
  readonly handle: ContainerHandle;
  readonly transaction: Transaction;
  readonly contender: Contender;
  readonly room: ResponseBudget;
  readonly allEdits: BatchEdits;
  /** By id, the items whose last write was a patch. */
  readonly patched: Map<string, PatchedItem>;
  readonly done: Success[];
  /** The last version that it has written. */
  seen?: StoredPut | undefined;
  /** The error of the operation after those that are `done`. */
  failure?: DatabaseError;
}

/** A batch offers to yield before it validates an item of this size. */
const LARGE_BODY_BYTES = 8 << 10;

/**
 * Runs a batch. A failed operation is reported in the result.
 * @throws DatabaseError for a fault of the whole request: a missing partition key, a region that takes no
 * writes, or a session token that cannot be satisfied.
 */
export function runBatch(options: BatchOptions, request: BatchRequest): Promise<BatchResult> {
  return throughSplits(() => runOnce(options, request));
}

/** Runs a single write that needs a transaction: a replace that changes the id, or a patch that may yield. */
export async function runAlone(
  writes: YieldingWrites,
  place: ItemLocation,
  target: ItemTarget,
  operation: Prepared,
  sent?: Buffer,
): Promise<ItemResult> {
  const { partition } = place;
  const sinceMs = target.requestedAtMs ?? writes.options.runtime.monotonicMs();
  if (partition.applied.isUnfinished) await partition.applied.unfinished;
  const isPatch = operation.kind === 'write';
  const batch = { request: target, place, prepared: [operation], sent: isPatch ? [] : [sent], isPatch };
  const { results, isCommitted: _, ...head } = await runOpened(writes, batch, sinceMs);
  const [result] = results;
  assert(typeof result === 'object', 'a single operation depends on no other');
  if ('error' in result) throw ResultError.withHead(result.error, head);
  return Object.assign({}, head, result);
}

async function runOnce({ items }: BatchOptions, request: BatchRequest): Promise<BatchResult> {
  const writes = items.yieldingWrites;
  const handle = items.owner(request.path, request);
  const definition = handle.record.definition.partitionKey;
  const partitionKey = requireKey(definition, request.partitionKey);
  const epk = effectivePartitionKey(definition, partitionKey);
  const record = partitionFor(handle, epk);
  const sinceMs = request.requestedAtMs ?? writes.options.runtime.monotonicMs();
  const turn = writes.begin(sinceMs);
  const prepared: Prepared[] = [];
  for (const operation of request.operations) {
    if ('body' in operation && operation.body.length >= LARGE_BODY_BYTES) await turn();
    prepared.push(prepareOperation({ handle, partitionKey, items }, operation));
  }
  const place = await items.openForTransaction(handle, record, epk, request);
  const sent = request.operations.map((one) => ('body' in one ? one.body : undefined));
  return runOpened(writes, { request, place, prepared, sent, isPatch: false }, sinceMs);
}

function runOpened(
  writes: YieldingWrites,
  given: Omit<Batch, 'head'>,
  sinceMs: number,
): Promise<BatchResult> {
  const { directory, containers } = writes.options;
  const { request, place, sent } = given;
  const { handle, record, partition } = place;
  const head = (charge: number) => headOf(directory.state, handle, record, partition, charge);
  const batch: Batch = { head, ...given };
  const partitionKey = requireKey(handle.record.definition.partitionKey, request.partitionKey);
  const scope = { path: request.path, partitionKey };
  return writes.contention.repeat(
    { scope, sinceMs, check: () => writes.demandInTime(sinceMs) },
    (contender) => {
      containers.requireOpen(handle, record, partition);
      const earlier = firstReplies(partition, request.requestId, sent);
      return earlier?.then((replies) => repeated(batch, replies)) ?? attemptBatch(writes, batch, contender);
    },
  );
}

function repeated({ head }: Batch, replies: readonly FirstReply[]): BatchResult {
  const results = replies.map(({ status, charge, etag, body }) => ({ status, charge, etag, body }));
  return { ...head(totalCharge(results.map(({ charge }) => charge))), isCommitted: true, results };
}

/** @throws OVERTAKEN if the batch has yielded, and another write has changed what it had read. */
async function attemptBatch(
  writes: YieldingWrites,
  batch: Batch,
  contender: Contender,
): Promise<BatchResult> {
  const { request, place, prepared, head } = batch;
  const { handle, partition } = place;
  const transaction = partition.writes.begin(epkOf(place.key));
  transaction.decision = request.decision;
  transaction.isExplicit = !batch.isPatch;
  const [room, allEdits, done] = [new ResponseBudget(), new BatchEdits(), [] as Success[]];
  const attempt: Attempt = { handle, transaction, contender, room, allEdits, patched: new Map(), done };
  const run = new StepRun(writes, { contender }, [transaction]);
  try {
    const hasYielded = !run.begin(performAll(attempt, batch));
    if (hasYielded) {
      await run.finish([place], contender.options.sinceMs);
      const isRepeated = () => request.requestId && partition.retries.findRequest(request.requestId);
      run.resume(() => !isRepeated() && transaction.moveTo(partition.writes.commitPoint()));
    }
    const { failure: error } = attempt;
    if (error !== undefined) {
      // Wait until the writes that the failure reveals are durable, so that a crash cannot undo them.
      await transaction.rollBack();
      const results = prepared.map((_, at) => (at === done.length ? { error } : 'failed dependency'));
      return { ...head(refusalCharge(error)), isCommitted: false, results };
    }
    const outcome = await transaction.commit().catch((refusal: unknown) => {
      throw ResultError.withHead(refusal, head(refusalCharge(refusal)));
    });
    const results = hasYielded ? asCommitted(done, prepared, outcome) : done;
    return { ...head(totalCharge(done.map(({ charge }) => charge))), isCommitted: true, results };
  } finally {
    run.release();
  }
}

/** Only patches count as work, because the other operations have validated their items before. */
function* performAll(attempt: Attempt, { request: { requestId }, prepared, sent }: Batch): Steps<void> {
  const { transaction, contender, patched, done } = attempt;
  try {
    for (const operation of prepared) {
      if (contender.isDue) yield;
      if (operation.kind === 'rename') patched.clear();
      if (operation.kind === 'write' && operation.patch === undefined) patched.delete(operation.id);
      const isPatch = operation.kind === 'write' && operation.patch !== undefined;
      const decision = isPatch ? yield* decidePatch(attempt, operation, prepared) : undefined;
      done.push(perform(attempt, operation, decision));
    }
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    attempt.failure = error;
    return;
  }
  if (requestId === undefined) return;
  const { writeCount } = transaction;
  transaction.retry = recordOf(requestId, { replies: done, sent, writeCount, seen: attempt.seen });
}

function decidePatch(
  { transaction, contender, room, patched, done }: Attempt,
  { id, patch }: Write,
  prepared: readonly Prepared[],
): Steps<ItemDecision> {
  assert(patch !== undefined, 'only a patch is decided in steps');
  const current = transaction.get(itemKey(transaction.epk, id));
  const bytes = current?.body.length ?? 0;
  // It reads the item, and writes it.
  contender.add(2 * BYTE_WORK * bytes);
  const carried = patched.get(id) ?? { addedBytes: 0 };
  patched.set(id, carried);
  const isFollowed = (): boolean => {
    const later = prepared.slice(done.length + 1);
    const next = later.find((one) => one.kind === 'faulty' || one.kind === 'rename' || one.id === id);
    return next?.kind === 'write' && next.patch !== undefined;
  };
  return patch.steps(current, carried, !room.hasRoomForPatch(bytes) && isFollowed());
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

function perform(attempt: Attempt, operation: Prepared, decided?: ItemDecision): Success {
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
    const removed = perform(attempt, operation.removal);
    const create = operation.creation(old);
    const decide: Decide = (taken) => ({ ...create(taken), status: 200 });
    const created = perform(attempt, { kind: 'write', id: operation.id, decide });
    return { ...created, charge: totalCharge([removed.charge, created.charge]) };
  }
  const decision = decided ?? operation.decide(visible);
  const { intent } = decision;
  const edits = intent.kind === 'put' ? intent.edits : undefined;
  allEdits.add(operation.id, edits);
  const put = transaction.write(key, intent);
  attempt.seen = put ?? attempt.seen;
  const success = successOf(attempt.handle, decision, visible, put);
  return edits === undefined ? success : room.forPatch(success);
}
