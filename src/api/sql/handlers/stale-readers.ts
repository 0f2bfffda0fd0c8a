/** Keeps the readers of a deleted container's change feed from missing its successor's changes in silence. */
import { DatabaseError } from '../../../errors/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { REPLICA_HEADER, replicaOf } from '../http/replica-path.ts';
import { containerPath, headerOf, rangeIdOf } from '../http/request-headers.ts';
import { SecondAttempts } from '../http/second-attempts.ts';

/** The readers that got 410 last. They repeat their request, and would do so forever after a second 410. */
const reloading = new SecondAttempts();

/**
 * For an ETag of another container, 410/1002 and then `error`; any other error stays. Without the 410, the
 * client's next reader would follow the old ranges.
 */
export function withRangeReload({ request, service }: Exchange, error: unknown): unknown {
  const isForeign = error instanceof DatabaseError && error.message.includes('of another container');
  if (!isForeign || rangeIdOf(request) === undefined) return error;
  const reader = `${request.peer} ${request.target} ${headerOf(request, 'if-none-match')}`;
  if (reloading.isSecond(service, reader)) return error;
  return new DatabaseError('PartitionKeyRangeGone', error.message);
}

/**
 * Refuses an ETag that comes with a deleted container's rid. The usual 400/1024 or 410/1000 would make the
 * client send that ETag again with the new rid.
 * @throws DatabaseError `BadRequest`
 */
export function checkEtagOwner({ request, route, service }: Exchange): void {
  if (route.kind !== 'items' || !clientOf(request).resendsDeletedEtag) return;
  if (headerOf(request, 'a-im') === undefined || (headerOf(request, 'if-none-match') ?? '*') === '*') return;
  const replica = replicaOf(headerOf(request, REPLICA_HEADER) ?? '');
  const rid = replica?.containerRid ?? headerOf(request, 'x-ms-cosmos-intended-collection-rid');
  if (rid === undefined || rid === service.engine.resources.containerOf(containerPath(route)).rid) return;
  const message = 'Invalid Continuation Token: the container was deleted and created again.';
  throw new DatabaseError('BadRequest', message);
}
