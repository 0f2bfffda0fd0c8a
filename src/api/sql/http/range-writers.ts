/**
 * Per-partition failover, as clients see it. A range has the write region of its shard (decision 151), and
 * the account document does not say which. So a client tries the next region after each 403/3.
 *
 * The account's write region can forward every write to the shard's. It refuses one only to teach the shorter
 * way to a client that remembers it.
 */
import { demandWriteRole, failsOverByRange } from '../../../account/index.ts';
import { crc32 } from '../../../base/index.ts';
import { shardFor } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange } from './exchange.ts';
import { containerPath, headerOf, partitionKeyOf, rangeIdOf } from './request-headers.ts';
import { isReadOnly } from './request-kind.ts';
import { SecondAttempts } from './second-attempts.ts';

/** A client that knows only one region, as by its preferred regions, would send its write there for ever. */
const redirected = new SecondAttempts();

/**
 * Sends a write of items on, if another region writes for its range. Stored procedures stay: the clients do
 * not look for their range. @throws DatabaseError `WriteForbidden`
 */
export function redirectToRangeWriter(exchange: Exchange): void {
  const { request, service } = exchange;
  if (!followsRange(request) || isReadOnly(request)) return;
  const { account, region } = service.engine;
  const writer = rangeWriterOf(exchange);
  if (writer === undefined || region !== account.regions[0]?.name) return;
  const key = headerOf(request, 'x-ms-documentdb-partitionkey');
  if (redirected.isSecond(service, `${request.peer} ${request.target} ${key} ${crc32(request.body)}`)) return;
  throw new DatabaseError('WriteForbidden', `The partition key range has failed over to '${writer}'.`);
}

/** Whether this region writes for the request's range, although it is a read region of the account. */
export function isRangeWriter(exchange: Exchange): boolean {
  return rangeWriterOf(exchange) === exchange.service.engine.region;
}

/** As `demandWriteRole`, for the request's range. */
export function demandRangeWriteRole(exchange: Exchange): void {
  const { account, region } = exchange.service.engine;
  if (!isRangeWriter(exchange)) demandWriteRole(account, region);
}

function followsRange(request: HttpRequest): boolean {
  const { followsRanges, missesFalsyKeys } = clientOf(request);
  if (!followsRanges || !missesFalsyKeys) return followsRanges;
  return partitionKeyOf(request)?.some((value) => typeof value !== 'object' && Boolean(value)) === true;
}

/**
 * Undefined unless the request's shard has a write region of its own. Also during a handover, in which every
 * region would refuse, while the account's write region lets the request wait.
 */
function rangeWriterOf({ request, route, service: { engine } }: Exchange): string | undefined {
  const { shards } = engine.account;
  if (shards === undefined || !failsOverByRange(engine.account)) return undefined;
  if (route.kind !== 'item' && route.kind !== 'items') return undefined;
  const [partitionKey, rangeId] = [partitionKeyOf(request), rangeIdOf(request)];
  const place = partitionKey === undefined ? rangeId && { rangeId } : { partitionKey };
  const shard = place && shards[shardFor(engine.resources.containerOf(containerPath(route)), place)];
  return shard && shard.handover === null ? shard.writer : undefined;
}
