import { rangeIdOf as listedIdOf } from '../../../account/index.ts';
import { joinSessionTokens } from '../../../causality/index.ts';
import {
  type BatchOperationResult,
  checkIntendedContainer,
  type ItemResult,
  type ItemTarget,
  type ItemWrite,
  type RequestContext,
  ResponseBudget,
  type ResultHead,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type PartitionKey, parsePartitionKeyHeader } from '../../../resource/index.ts';
import { CooperativeScheduler, type HttpRequest, type HttpResponse } from '../../../runtime/index.ts';
import { type BatchOperation, optionsOf, parseBatch } from '../http/batch-body.ts';
import { FAILURE_CHARGE, failedStatusOf, resultsBody } from '../http/batch-results.ts';
import type { Exchange } from '../http/exchange.ts';
import { headOfFailure } from '../http/failure.ts';
import {
  addContext,
  containerPath,
  isSet,
  type Mutable,
  partitionKeyOf,
  rangeIdOf,
} from '../http/request-headers.ts';
import { commonHeaders, dataHeaders } from '../http/response.ts';
import { handleAtomicBatch } from './atomic-batch-handler.ts';

/**
 * Bulk requests: independent operations in one request, answered by a list of the same length and order. The
 * request succeeds even if operations fail, and all of them share the deadline that one would have had alone.
 * Atomic batches go to `atomic-batch-handler.ts`.
 */

type Outcome =
  | { readonly answer: ItemResult }
  | { readonly error: DatabaseError }
  /** Not tried, since an earlier operation failed. */
  | 'skipped';

/** What the operations of one request share. */
interface Bulk {
  readonly exchange: Exchange;
  readonly scope: RequestContext & Pick<ItemWrite, 'path'>;
  readonly room: ResponseBudget;
}

export function isBatch(request: HttpRequest): boolean {
  return isSet(request, 'x-ms-cosmos-is-batch-request');
}

export function handleBatch(exchange: Exchange): Promise<HttpResponse> {
  const { request } = exchange;
  if (isSet(request, 'x-ms-cosmos-batch-atomic')) return handleAtomicBatch(exchange);
  const bulk = { exchange, scope: scopeOf(exchange), room: new ResponseBudget() };
  const operations = parseBatch(request.body);
  const goesOn = isSet(request, 'x-ms-cosmos-batch-continue-on-error');
  const done = goesOn ? runTogether(bulk, operations) : runUntilFailure(bulk, operations);
  return done.then((outcomes) => bulkResponse(exchange, operations, outcomes));
}

/** @throws DatabaseError when the container or the range that the client has in its cache is gone. */
function scopeOf({ request, route, service, startedMs }: Exchange): Bulk['scope'] {
  const rangeId = rangeIdOf(request);
  const scope: Mutable<Bulk['scope']> = { path: containerPath(route), requestedAtMs: startedMs };
  const record = service.engine.resources.containerOf(scope.path);
  addContext(request, scope);
  checkIntendedContainer({ record }, scope);
  if (rangeId === undefined || record.partitions.some((one) => listedIdOf(one) === rangeId)) return scope;
  throw new DatabaseError('PartitionKeyRangeGone', `The partition key range '${rangeId}' is gone.`);
}

/** Bytes of items that are started between two chances to yield: a fraction of a millisecond of work. */
const BYTES_PER_TURN = 8_192;
/** An operation without a body costs about as much as this many bytes. */
const OPERATION_BYTES = 1_024;

/**
 * Runs the operations concurrently, so that they share group commits; otherwise a hundred creates would take
 * a hundred syncs. Operations on the same item keep their order. The loop yields to the event loop, since an
 * item with thousands of words takes milliseconds.
 */
async function runTogether(bulk: Bulk, operations: readonly BatchOperation[]): Promise<readonly Outcome[]> {
  const turn = new CooperativeScheduler(bulk.exchange.service.runtime).begin();
  const last = new Map<string, Promise<Outcome>>();
  const outcomes: Promise<Outcome>[] = [];
  let bytes = 0;
  const items = itemNames(operations);
  for (const [place, operation] of operations.entries()) {
    const item = items[place];
    const before = item === undefined ? undefined : last.get(item);
    const outcome = before === undefined ? run(bulk, operation) : before.then(() => run(bulk, operation));
    // Avoids an unhandled rejection while the loop yields. `Promise.all` below reports the failure.
    outcome.catch(() => undefined);
    if (item !== undefined) last.set(item, outcome);
    outcomes.push(outcome);
    bytes += OPERATION_BYTES + operation.resourceBody.length;
    if (bytes < BYTES_PER_TURN) continue;
    bytes = 0;
    await turn();
  }
  return await Promise.all(outcomes);
}

/**
 * A name for each operation's item, equal for all operations that may address the same item. If any operation
 * has no explicit partition key, only the ids are compared.
 */
function itemNames(operations: readonly BatchOperation[]): (string | undefined)[] {
  const keys = operations.map(keyName);
  const areTold = !keys.includes(undefined);
  return operations.map(({ id }, place) => (areTold && id !== undefined ? `${keys[place]}\n${id}` : id));
}

/**
 * The canonical text of an operation's partition key, which JSON can spell in many ways. Undefined for a
 * missing key and for `[]`, whose meaning depends on the container.
 */
function keyName(operation: BatchOperation): string | undefined {
  try {
    const key = keyOf(operation);
    return key === undefined || key.length === 0 ? undefined : JSON.stringify(key);
  } catch {
    // The key is malformed, so the operation will be rejected when it runs.
    return operation.partitionKey;
  }
}

async function runUntilFailure(
  bulk: Bulk,
  operations: readonly BatchOperation[],
): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  let hasFailed = false;
  for (const operation of operations) {
    const outcome: Outcome = hasFailed ? 'skipped' : await run(bulk, operation);
    hasFailed ||= typeof outcome === 'object' && 'error' in outcome;
    outcomes.push(outcome);
  }
  return outcomes;
}

/** Returns a DatabaseError as the outcome, and rejects only for an internal error. */
async function run(bulk: Bulk, operation: BatchOperation): Promise<Outcome> {
  const { room } = bulk;
  try {
    const answer = await perform(bulk, operation);
    if (operation.type === 'Read') return { answer: room.forRead(answer) };
    return { answer: operation.type === 'Patch' ? room.forPatch(answer) : answer };
  } catch (error) {
    if (error instanceof DatabaseError) return { error };
    throw error;
  }
}

function perform({ exchange, scope }: Bulk, operation: BatchOperation): Promise<ItemResult> | ItemResult {
  const { items } = exchange.service.engine;
  const { type, id, resourceBody: body } = operation;
  const partitionKey = keyOf(operation) ?? partitionKeyOf(exchange.request);
  if (type === 'Create' || type === 'Upsert') {
    const write: ItemWrite = { partitionKey, body, ...scope, ...optionsOf(operation) };
    return type === 'Create' ? items.create(write) : items.upsert(write);
  }
  if (id === undefined) throw new DatabaseError('BadRequest', `The ${type} operation lacks an id.`);
  const target: ItemTarget = { partitionKey, id, ...scope, ...optionsOf(operation) };
  if (type === 'Read') return items.read(target);
  if (type === 'Delete') return items.delete(target);
  return type === 'Replace' ? items.replace(target, body) : items.patch(target, body);
}

function keyOf({ partitionKey }: BatchOperation): PartitionKey | undefined {
  return partitionKey === undefined ? undefined : parsePartitionKeyHeader(partitionKey);
}

function bulkResponse(
  exchange: Exchange,
  operations: readonly BatchOperation[],
  outcomes: readonly Outcome[],
): HttpResponse {
  const [only] = outcomes;
  // Clients send an oversized operation alone, and expect the error of an oversized request.
  if (outcomes.length === 1 && typeof only === 'object' && 'error' in only) {
    if (only.error.code === 'RequestEntityTooLarge') throw only.error;
  }
  const results = outcomes.map(resultOf);
  exchange.batch = operations;
  exchange.failedStatus = failedStatusOf(results);
  const body = resultsBody(exchange.request, operations, results);
  const heads = new Map<string, ResultHead>();
  const tokens = new Set<string>();
  let charge = 0;
  for (const outcome of outcomes) {
    charge += chargeOf(outcome);
    const head = positionOf(outcome);
    // Another region may have answered a read, so no single session token need cover all the others.
    if (head !== undefined) tokens.add(head.sessionToken);
    if (head !== undefined && head.lsn >= (heads.get(head.rangeId)?.lsn ?? 0)) heads.set(head.rangeId, head);
  }
  const [first] = heads.values();
  if (first === undefined) return { status: 200, headers: commonHeaders(exchange, charge), body };
  const sessionToken = joinSessionTokens(tokens);
  const headers = dataHeaders(exchange, { ...first, charge, sessionToken });
  return { status: 200, headers, body };
}

function positionOf(outcome: Outcome): ResultHead | undefined {
  if (outcome === 'skipped') return undefined;
  return 'answer' in outcome ? outcome.answer : headOfFailure(outcome.error);
}

function chargeOf(outcome: Outcome): number {
  if (outcome === 'skipped') return 0;
  return 'answer' in outcome ? outcome.answer.charge : FAILURE_CHARGE;
}

function resultOf(outcome: Outcome): BatchOperationResult {
  if (outcome === 'skipped') return 'failed dependency';
  return 'answer' in outcome ? outcome.answer : outcome;
}
