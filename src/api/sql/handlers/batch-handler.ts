import { rangeIdOf as listedIdOf } from '../../../account/index.ts';
import { joinSessionTokens } from '../../../causality/index.ts';
import {
  type BatchOperationResult,
  checkIntendedContainer,
  imitatesAzure,
  type ResultHead,
  refusalCharge,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest, HttpResponse } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import { type BatchOperation, parseBatch } from '../http/batch-body.ts';
import { noteFailures, resultsBody } from '../http/batch-results.ts';
import { isBriefOutage, retriedAs } from '../http/brief-outages.ts';
import type { Exchange } from '../http/exchange.ts';
import { demandRangeWriteRole, isRangeWriter } from '../http/range-writers.ts';
import {
  addContext,
  containerPath,
  headerOf,
  isSet,
  type Mutable,
  rangeIdOf,
} from '../http/request-headers.ts';
import { commonHeaders, dataHeaders } from '../http/response.ts';
import { handleAtomicBatch } from './atomic-batch-handler.ts';
import { type Bulk, type Outcome, reasonsToDecide } from './bulk-operations.ts';
import { runInItsRegion } from './forwarded-bulk.ts';

/**
 * Bulk requests: independent operations in one request, answered by a list of the same length and order. The
 * request succeeds even if operations fail, and all of them share the deadline that one would have had alone.
 * Atomic batches go to `atomic-batch-handler.ts`.
 */

export function isBatch(request: HttpRequest): boolean {
  return isSet(request, 'x-ms-cosmos-is-batch-request');
}

export function handleBatch(exchange: Exchange): Promise<HttpResponse> {
  const { request, service } = exchange;
  if (isSet(request, 'x-ms-cosmos-batch-atomic')) return handleAtomicBatch(exchange);
  const scope = scopeOf(exchange);
  const operations = parseBatch(request.body);
  const headers = {
    goesOn: isSet(request, 'x-ms-cosmos-batch-continue-on-error'),
    partitionKey: headerOf(request, 'x-ms-documentdb-partitionkey') || undefined,
  };
  if (operations.some(({ type }) => type !== 'Read')) {
    // Clients look for another region only if the whole request is refused, and then send all of it again.
    // So the role counts now, and the writes of a request that has begun follow a handover.
    demandRangeWriteRole(exchange);
    scope.isForwardable = true;
  }
  exchange.reasonToDecide = reasonsToDecide({ service, scope }, operations).find(Boolean);
  const running = runInItsRegion(service, { scope, headers, operations }, isRangeWriter(exchange));
  const done = running.catch((error: unknown): Outcome[] => {
    if (!isBriefOutage(request, error)) throw error;
    return operations.map(() => ({ error, head: undefined }));
  });
  const shown = (one: Outcome): Outcome =>
    one !== 'skipped' && 'error' in one && isBriefOutage(request, one.error)
      ? { ...one, error: retriedAs('TooManyRequests', one.error) }
      : one;
  return done.then((outcomes) => bulkResponse(exchange, operations, outcomes.map(shown)));
}

/** @throws DatabaseError when the container or the range that the client has in its cache is gone. */
function scopeOf({ request, route, service, startedMs }: Exchange): Mutable<Bulk['scope']> {
  const rangeId = rangeIdOf(request);
  const scope: Mutable<Bulk['scope']> = { path: containerPath(route), requestedAtMs: startedMs };
  const record = service.engine.resources.containerOf(scope.path);
  addContext(request, scope);
  checkIntendedContainer({ record }, scope);
  if (rangeId === undefined || record.partitions.some((one) => listedIdOf(one) === rangeId)) return scope;
  throw new DatabaseError('PartitionKeyRangeGone', `The partition key range '${rangeId}' is gone.`);
}

function lacksSession(outcome: Outcome | undefined): outcome is Extract<Outcome, { error: unknown }> {
  return (
    typeof outcome === 'object' && 'error' in outcome && outcome.error.code === 'ReadSessionNotAvailable'
  );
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
  // Inside a bulk response, 404/1002 would reach the application as a missing item.
  if (clientOf(exchange.request).movesWithSession && lacksSession(only) && outcomes.every(lacksSession))
    throw only.error;
  const results = outcomes.map(resultOf);
  exchange.batch = operations;
  noteFailures(exchange, results);
  const body = resultsBody(exchange.request, operations, results);
  const heads = new Map<string, ResultHead>();
  const tokens = new Set<string>();
  let charge = 0;
  let decidedIn: string | undefined;
  for (const outcome of outcomes) {
    charge += chargeOf(outcome);
    const head = positionOf(outcome);
    decidedIn ??= head?.decidedIn;
    // Another region may have answered a read, so no single session token need cover all the others.
    if (head !== undefined) tokens.add(head.sessionToken);
    if (head !== undefined && head.lsn >= (heads.get(head.rangeId)?.lsn ?? 0)) heads.set(head.rangeId, head);
  }
  const status = exchange.failedStatuses?.length && imitatesAzure(exchange.service) ? 207 : 200;
  const [first] = heads.values();
  if (first === undefined) return { status, headers: commonHeaders(exchange, charge), body };
  const sessionToken = joinSessionTokens(tokens);
  const headers = dataHeaders(exchange, { ...first, charge, sessionToken, decidedIn });
  return { status, headers, body };
}

function positionOf(outcome: Outcome): ResultHead | undefined {
  if (outcome === 'skipped') return undefined;
  return 'answer' in outcome ? outcome.answer : outcome.head;
}

function chargeOf(outcome: Outcome): number {
  if (outcome === 'skipped') return 0;
  return 'answer' in outcome ? outcome.answer.charge : refusalCharge(outcome.error);
}

function resultOf(outcome: Outcome): BatchOperationResult {
  if (outcome === 'skipped') return 'failed dependency';
  return 'answer' in outcome ? outcome.answer : outcome;
}
