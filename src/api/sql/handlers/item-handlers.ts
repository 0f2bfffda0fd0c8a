import type { ItemTarget, ItemWrite, TriggerNames } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { snapshotNamed } from '../../protocol/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery, isQueryPlan } from '../http/query-request.ts';
import {
  addContext,
  addIndexing,
  addPreconditions,
  containerPath,
  feedScope,
  headerOf,
  isMinimal,
  isSet,
  type Mutable,
  partitionKeyOf,
} from '../http/request-headers.ts';
import { addRequestId, isIdempotent } from '../http/request-id.ts';
import { feedResponse, itemResponse } from '../http/response.ts';
import { handleBatch, isBatch } from './batch-handler.ts';
import { handleChangeFeed } from './change-feed-handler.ts';
import { markIfDecided, writeOf } from './deciding.ts';
import { handleItemQuery, handleQueryPlan } from './query-handlers.ts';

/** `…/docs`: one path for feeds, queries, plans, batches, upserts and creates, told apart by headers. */
export function handleItems(exchange: Exchange): Reply {
  const { request } = exchange;
  if (request.method === 'GET' || request.method === 'HEAD') return listItems(exchange);
  if (request.method !== 'POST') throw methodNotAllowed(request);
  if (isQueryPlan(request)) return handleQueryPlan(exchange);
  if (isBatch(request)) return handleBatch(exchange);
  if (isQuery(request)) return handleItemQuery(exchange);
  return writeItem(exchange);
}

export function handleItem(exchange: Exchange): Reply {
  const { request, service } = exchange;
  const { items } = service.engine;
  const target: Mutable<ItemTarget> = itemTarget(exchange);
  switch (request.method) {
    case 'GET':
    case 'HEAD': {
      const answer = items.read(target);
      if (!(answer instanceof Promise)) return itemResponse(exchange, answer);
      return answer.then((later) => itemResponse(exchange, later));
    }
    case 'PUT':
      addTriggers(request, target);
      if (!isIdempotent(target)) addRequestId(exchange, target);
      if (isMinimal(request)) target.isMinimal = true;
      markIfDecided(exchange, target, [writeOf('replace', target)]);
      return items
        .replace(target, request.body)
        .then((answer) => itemResponse(exchange, answer, target.isMinimal));
    case 'PATCH':
      refuseTriggers(request);
      if (isEmptyPatch(request.body)) return unmodified(exchange, target);
      addRequestId(exchange, target);
      if (isMinimal(request)) target.isMinimal = true;
      markIfDecided(exchange, target, [writeOf('patch', target, request.body)]);
      return items
        .patch(target, request.body)
        .then((answer) => itemResponse(exchange, answer, target.isMinimal));
    case 'DELETE':
      addTriggers(request, target);
      addRequestId(exchange, target);
      markIfDecided(exchange, target, [writeOf('delete', target)]);
      return items.delete(target).then((answer) => itemResponse(exchange, answer));
    default:
      throw methodNotAllowed(request);
  }
}

const EMPTY_PATCH = /^(?:\[\]|\{"operations":\[\]\})$/;
const EMPTY_PATCH_BYTES_MAX = 32;

function isEmptyPatch(body: Buffer): boolean {
  return body.length <= EMPTY_PATCH_BYTES_MAX && EMPTY_PATCH.test(body.toString().replace(/\s/g, ''));
}

async function unmodified(exchange: Exchange, target: ItemTarget): Promise<Awaited<Reply>> {
  return itemResponse(exchange, { ...(await exchange.service.engine.items.read(target)), status: 304 }, true);
}

/** The item that a request addresses, with the request's options. */
export function itemTarget({ request, route }: Exchange): ItemTarget {
  const target: Mutable<ItemTarget> = {
    path: containerPath(route),
    id: route.id,
    partitionKey: partitionKeyOf(request),
  };
  addContext(request, target);
  addPreconditions(request, target);
  addIndexing(request, target);
  return target;
}

function writeItem(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { items } = service.engine;
  const write: Mutable<ItemWrite> = {
    path: containerPath(route),
    partitionKey: partitionKeyOf(request),
    body: request.body,
  };
  addContext(request, write);
  addPreconditions(request, write);
  addIndexing(request, write);
  addTriggers(request, write);
  if (isMinimal(request)) write.isMinimal = true;
  const isUpsert = isSet(request, 'x-ms-documentdb-is-upsert');
  if (!isUpsert || !isIdempotent(write)) addRequestId(exchange, write);
  markIfDecided(exchange, write, [writeOf(isUpsert ? 'upsert' : 'create', write)]);
  const done = isUpsert ? items.upsert(write) : items.create(write);
  return done.then((answer) => itemResponse(exchange, answer, write.isMinimal));
}

function listItems(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  if (headerOf(request, 'a-im') !== undefined) return handleChangeFeed(exchange);
  const snapshot = headerOf(request, 'x-orrery-snapshot');
  const scope = feedScope(request, route);
  return service.engine.items
    .list(snapshot === undefined ? scope : { ...scope, transaction: snapshotNamed(snapshot) })
    .then((answer) => feedResponse(exchange, answer));
}

/** A patch never runs triggers. It rejects a request that names any, rather than write without them. */
function refuseTriggers(request: HttpRequest): void {
  if (triggersOf(request) === undefined) return;
  throw new DatabaseError('BadRequest', 'Triggers are not run by partial updates.');
}

function addTriggers(request: HttpRequest, write: { triggers?: TriggerNames }): void {
  const triggers = triggersOf(request);
  if (triggers !== undefined) write.triggers = triggers;
}

function triggersOf(request: HttpRequest): TriggerNames | undefined {
  const pre = headerOf(request, 'x-ms-documentdb-pre-trigger-include');
  const post = headerOf(request, 'x-ms-documentdb-post-trigger-include');
  if (pre === undefined && post === undefined) return undefined;
  return { pre: namesIn(pre), post: namesIn(post) };
}

function namesIn(list = ''): string[] {
  const names = list.split(',').map((name) => name.trim());
  return names.filter((name) => name !== '');
}
