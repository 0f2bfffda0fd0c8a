/** The checks of `--strict`, which rejects requests that Orrery would otherwise accept. */

import { parseSessionTokens, withoutLanes } from '../../../causality/index.ts';
import { checkConsistency, refusesStrictly, strictRefusalOf } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { checkContainerStrictly } from '../../../resource/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { isQuery, isQueryPlan } from '../http/query-request.ts';
import { REPLICA_HEADER } from '../http/replica-path.ts';
import {
  consistencyLevel,
  containerPath,
  headerOf,
  hostOf,
  isSet,
  objectBody,
  partitionKeyOf,
  rangeIdOf,
} from '../http/request-headers.ts';
import { placeOf } from '../http/request-subject.ts';
import { isBatch } from './batch-handler.ts';
import { unnamedMigration } from './offer-handlers.ts';

/** The last valid Host header. Clients repeat theirs, and parsing one is slow. */
let validHost: string | undefined;

/** @throws DatabaseError under `--strict`, for a request that only Orrery would accept. */
export function checkRequestStrictly(exchange: Exchange): void {
  exchange.strictRefusal = strictRefusalOf(exchange.service, () => checkRequest(exchange));
}

/** Call it after the request has succeeded. */
export function noteStrictRefusal(exchange: Exchange): void {
  const { service, strictRefusal: reason } = exchange;
  if (reason !== undefined)
    refusesStrictly(service, 'nosql', typeof reason === 'string' ? reason : reason(), placeOf(exchange));
}

function checkRequest(exchange: Exchange): void {
  const { request, route } = exchange;
  checkHttp(request);
  checkCommonHeaders(exchange);
  if (NAMED_FEEDS.includes(route.kind)) checkNameLength(request);
  if (route.kind === 'item' && !isDirect(request)) checkAddressable(route.id);
  if (isQuery(request) || isQueryPlan(request)) {
    if (route.kind === 'items' && !isQueryPlan(request)) checkEmptyKey(exchange);
    if (route.kind === 'conflicts') checkConflictsScope(exchange);
  } else if (
    route.kind === 'containers'
      ? request.method === 'POST'
      : route.kind === 'container' && request.method === 'PUT'
  ) {
    // A replace cannot change the partition key, and the Table API creates one that SQL could not: `/$pk`.
    const body = objectBody(request);
    checkContainerStrictly(route.kind === 'container' ? { ...body, partitionKey: {} } : body);
    if (route.kind === 'container') checkEncryptionKept(exchange);
  } else if (route.kind === 'items' && request.method === 'POST') {
    if (!isBatch(request)) checkKeyNamed(exchange);
  } else if (route.kind === 'offer' && request.method === 'PUT') {
    const reason = unnamedMigration(exchange);
    if (reason !== undefined) throw new DatabaseError('BadRequest', reason);
  } else if (route.type === 'sprocs' && route.id !== '' && request.method === 'POST') {
    if (/^\s*[-\d"tf]/.test(request.body.toString('latin1', 0, 64)))
      throw new DatabaseError('BadRequest', 'The arguments of a stored procedure must be a JSON array.');
  }
}

function isDirect(request: HttpRequest): boolean {
  return request.headers[REPLICA_HEADER] !== undefined;
}

/** Azure's gateway reads another path than the client has signed. Queries and batches reach such an item. */
function checkAddressable(id: string): void {
  if (!/[#/\\]|%[\da-f]{2}| $/i.test(id)) return;
  const reason = 'A path cannot name an id with #, a slash, a backslash, a percent escape or a final space.';
  throw new DatabaseError('Unauthorized', `The input authorization token can't serve the request. ${reason}`);
}

/** Without `--strict`, a create takes its key from the item. */
function checkKeyNamed({ request, route, service }: Exchange): void {
  if (headerOf(request, 'x-ms-documentdb-partitionkey') !== undefined) return;
  if (service.engine.resources.containerOf(containerPath(route)).definition.partitionKey.systemKey) return;
  throw new DatabaseError('PartitionKeyMismatch', 'A create needs the header x-ms-documentdb-partitionkey.');
}

const NAMED_FEEDS = ['databases', 'containers', 'scripts', 'access-feed'];

/** Azure's documentation allows 255 characters, but the service allows 254. */
function checkNameLength(request: HttpRequest): void {
  if (request.method !== 'POST' || isQuery(request) || isQueryPlan(request)) return;
  const { id } = objectBody(request);
  if (typeof id !== 'string' || id.length < 255) return;
  const advice = "Ensure to provide a unique non-empty string less than '255' characters.";
  throw new DatabaseError('BadRequest', `The input name is invalid. ${advice}`);
}

/** Without `--strict`, a replace that omits the policy inherits it. */
function checkEncryptionKept({ request, route, service }: Exchange): void {
  const { clientEncryptionPolicy } = service.engine.resources.readContainer(containerPath(route));
  if (clientEncryptionPolicy === undefined || objectBody(request).clientEncryptionPolicy) return;
  const message = "'clientEncryptionPolicy' cannot be changed as part of collection replace operation.";
  throw new DatabaseError('BadRequest', message);
}

/** RFC 9112, sections 3.2 and 6.1. */
function checkHttp(request: HttpRequest): void {
  if (request.headers.host !== validHost) validHost = hostOf(request);
  if (validHost === undefined || request.repeatsHost)
    throw new DatabaseError('BadRequest', 'A request must have exactly one Host header.');
  const coding = headerOf(request, 'transfer-encoding') ?? 'chunked';
  if (coding.toLowerCase() !== 'chunked')
    throw new DatabaseError('NotImplemented', `The transfer coding '${coding}' is not supported.`);
}

const FIRST_VERSION = '2014-08-21';

/** Azure checks these headers also on requests for which they have no meaning. */
function checkCommonHeaders({ request, route, service }: Exchange): void {
  const mayOmit = ['account', 'addresses', 'statement'].includes(route.kind) || isDirect(request);
  const version = String(request.headers['x-ms-version'] ?? (mayOmit ? FIRST_VERSION : ''));
  if (!/^\d{4}-\d\d-\d\d/.test(version) || version < FIRST_VERSION) {
    const message = 'Invalid API version. Ensure a valid x-ms-version header value is passed.';
    throw new DatabaseError('BadRequest', message);
  }
  const size = headerOf(request, 'x-ms-max-item-count');
  if (size !== undefined && route.kind !== 'ranges' && !(/^(-1|\d+)$/.test(size) && Number(size) < 2 ** 31))
    throw new DatabaseError('BadRequest', `The input PageSize ${size.slice(0, 20)} is invalid.`);
  const text = headerOf(request, 'x-ms-consistency-level');
  // In direct mode, .NET and Java ask for Strong whenever they address a database, a user or the like.
  if (text !== undefined && (isDirect(request) ? route.type === 'docs' : route.kind !== 'account'))
    checkConsistency(service.engine.account, consistencyLevel(text, true));
  const token = route.type === 'docs' ? headerOf(request, 'x-ms-session-token') : undefined;
  for (const one of token === undefined ? [] : withoutLanes(token).split(','))
    if (one !== '') parseSessionTokens(one, one.trim().split(':', 1));
}

/** `[]` is a prefix of every hierarchical key, so such a query crosses partitions. */
function checkEmptyKey({ request, route, service }: Exchange): void {
  if (partitionKeyOf(request)?.length !== 0 || isSet(request, 'x-ms-documentdb-query-enablecrosspartition'))
    return;
  if (service.engine.resources.containerOf(containerPath(route)).definition.partitionKey.systemKey) return;
  throw new DatabaseError('BadRequest', 'Cross partition query is required but disabled.');
}

/** Like one over items, a query over conflicts needs a key, a range or the cross-partition header. */
function checkConflictsScope({ request, route, service }: Exchange): void {
  const isScoped = partitionKeyOf(request) !== undefined || rangeIdOf(request) !== undefined;
  if (isScoped || isSet(request, 'x-ms-documentdb-query-enablecrosspartition')) return;
  if (service.engine.resources.containerOf(containerPath(route)).definition.partitionKey.systemKey) return;
  throw new DatabaseError('BadRequest', 'Cross partition query is required but disabled.');
}
