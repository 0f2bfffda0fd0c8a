/** The address feed of direct mode, and the checks that a client's addresses and ranges are still current. */
import { type ContainerRecord, rangeIdOf } from '../../../account/index.ts';
import { withoutEarlierGenerations } from '../../../causality/index.ts';
import { generationOf } from '../../../engine/index.ts';
import { DatabaseError, type ErrorCode } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { METADATA_PATH, REPLICA_HEADER, replicaOf, replicaPath } from '../http/replica-path.ts';
import { containerPath, headerOf, hostOf, rangeIdOf as namedRangeOf } from '../http/request-headers.ts';
import { commonHeaders } from '../http/response.ts';
import { addressParameter } from '../http/route.ts';

const METADATA_RANGE = 'M';

/** Every range has one replica, at the host and port that the client used for this request. */
export function readAddresses(exchange: Exchange): HttpResponse {
  const { request, route, service } = exchange;
  if (request.method !== 'GET') throw methodNotAllowed(request);
  const host = hostOf(request);
  if (host === undefined) throw new DatabaseError('BadRequest', 'The address feed needs a Host header.');
  const filter = addressParameter(request.target, 'filter');
  if (filter !== undefined && !/^protocol[ +]eq[ +]rntbd$/i.test(filter))
    throw new DatabaseError('BadRequest', "The address feed supports only the filter 'protocol eq rntbd'.");
  const authority = /:\d+$/.test(host) ? host : `${host}:${request.secure ? 443 : 80}`;
  const { account, resources } = service.engine;
  // For a quorum read the Java client looks for a secondary, and without one reads this feed again each time.
  const readsQuorums = ['Strong', 'BoundedStaleness'].includes(account.consistency.level);
  const addressesOf = (rangeId: string, path: string) =>
    (readsQuorums ? [true, false] : [true]).map((isPrimary) => ({
      isPrimary,
      protocol: 'rntbd',
      // The protocol has this misspelling.
      physcialUri: `rntbd://${authority}${path}/replicas/1${isPrimary ? 'p' : 's'}/`,
      partitionKeyRangeId: rangeId,
      partitionIndex: '0@0',
      // Tells the .NET client that a quorum read may use the primary.
      partitionTargetReplicaSetSize: 1,
    }));
  const container = route.container === '' ? undefined : resources.containerOf(containerPath(route));
  const addresses =
    container === undefined
      ? addressesOf(METADATA_RANGE, METADATA_PATH)
      : askedRanges(container, request.target).flatMap((rangeId) =>
          addressesOf(rangeId, replicaPath({ containerRid: container.rid, rangeId })),
        );
  const body = { _rid: container?.rid ?? '', Addresss: addresses, _count: addresses.length };
  return { status: 200, headers: commonHeaders(exchange, 0), body: JSON.stringify(body) };
}

/** A range that is gone is left out, which makes the client read the ranges again. */
function askedRanges(container: ContainerRecord, target: string): string[] {
  const asked = addressParameter(target, 'partitionKeyRangeIds')?.split(',');
  const present = new Set(container.partitions.map(rangeIdOf));
  return asked === undefined ? [...present] : [...new Set(asked)].filter((id) => present.has(id));
}

/** Caches the last replica path that passed `checkReplica`, with the container record that it matched. */
let current: { readonly path: string; readonly container: ContainerRecord } | undefined;

/**
 * Rejects a request to an outdated replica address. A client in direct mode picks its session token by the
 * range that it believes it addresses, so it must learn of a split or a recreated container even if the
 * request could be served.
 * @throws DatabaseError `NameCacheStale`, `ReplicaOutdated`, `PartitionKeyRangeGone`
 */
export function checkReplica({ request, route, service }: Exchange): void {
  const path = headerOf(request, REPLICA_HEADER);
  if (path === undefined || route.container === '') return;
  const container = service.engine.resources.containerOf(containerPath(route));
  if (container === current?.container && path === current.path) return;
  const replica = replicaOf(path);
  if (replica === undefined) return;
  if (replica.containerRid !== container.rid) {
    // After 410/1000 such a client would ask for the same range id, which now covers other keys.
    const keepsRange = namedRangeOf(request) !== undefined && clientOf(request).keepsDeletedRanges;
    throw recreated(keepsRange ? 'PartitionKeyRangeGone' : 'NameCacheStale');
  }
  if (!container.partitions.some((partition) => rangeIdOf(partition) === replica.rangeId)) {
    // Clients handle 1002 only where they named the range. After 1007 they route by the key again.
    const code = namedRangeOf(request) === undefined ? 'ReplicaOutdated' : 'PartitionKeyRangeGone';
    throw new DatabaseError(code, `The partition key range '${replica.rangeId}' is gone.`);
  }
  current = { path, container };
}

/**
 * Rejects a request that names a range of an earlier container of this name, as its session token shows.
 * The new container's range of that id may hold only some of the keys that the client expects.
 * @throws DatabaseError `NameCacheStale` for a query. A bulk request or a feed would be repeated for ever
 * after that, and gets `ReadSessionNotAvailable`, which makes the client drop the token.
 */
export function checkRangeOwner({ request, route, service }: Exchange): void {
  if (route.kind !== 'items' || !clientOf(request).keepsDeletedRanges) return;
  const token = headerOf(request, 'x-ms-session-token');
  const rid = headerOf(request, 'x-ms-cosmos-intended-collection-rid') ?? headerOf(request, REPLICA_HEADER);
  if (token === undefined || rid !== undefined || namedRangeOf(request) === undefined) return;
  const generation = generationOf(service.engine.resources.containerOf(containerPath(route)));
  if (withoutEarlierGenerations(token, generation) !== '') return;
  throw recreated(isQuery(request) ? 'NameCacheStale' : 'ReadSessionNotAvailable');
}

function recreated(code: ErrorCode): DatabaseError {
  return new DatabaseError(code, 'The container was deleted and created again.');
}
