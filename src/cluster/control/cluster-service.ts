/**
 * The management API and resource provider of a cluster, which the coordinator runs during its term. A
 * request comes either from a node's management listener, and is authenticated as usual, or from the command
 * line with the certificate in admin.json, which gives it an owner's rights.
 */
import { dateOfBackupSignature, signBackupRequest } from '../../api/management/index.ts';
import type { Caller } from '../../api/protocol/index.ts';
import { Provider, type TenantHost } from '../../api/provider/index.ts';
import { sameSecret } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';
import { OWNER, type Service, type ServiceStore } from '../../server/index.ts';
import type { AccountSeat, AccountTerm } from './account-term.ts';

const ADMIN: Caller = { name: 'admin.json', rights: OWNER };

/** A listener names the client of every request. One without a client came over mutual TLS. */
export function isFromAdmin({ peer }: HttpRequest): boolean {
  return peer === undefined;
}

export async function openClusterService(
  seat: AccountSeat,
  account: AccountTerm,
  store: ServiceStore,
  tenants: TenantHost,
): Promise<Service> {
  const plane = await account.openControlPlane(store.monitor);
  const opening = plane.openService({
    store,
    tenants,
    publicUrl: seat.management.publicUrl,
    allowPublicKey: seat.management.allowPublicKey,
    openProvider: Provider.open,
    demandRoom(region) {
      if (!seat.members.all().some((node) => node.region === region))
        throw new DatabaseError(
          'BadRequest',
          `The cluster has no node in '${region}'; start its nodes first.`,
        );
    },
  });
  const service = await opening.catch(async (error: unknown) => {
    await plane.close();
    throw error;
  });
  return {
    handle: (request) =>
      isFromAdmin(request)
        ? service.handle(withCurrentKey(request, seat, account), ADMIN)
        : service.handle(request),
    accountIds: service.accountIds,
    close: () => service.close().finally(() => plane.close()),
  };
}

/** admin.json signs a backup with the root key, which regenerating the primary key has replaced. */
function withCurrentKey(
  request: HttpRequest,
  { runtime, keys }: AccountSeat,
  { access }: AccountTerm,
): HttpRequest {
  const given = String(request.headers.authorization);
  const dateMs = dateOfBackupSignature(given);
  if (dateMs === undefined || !sameSecret(given, signBackupRequest(keys.primary, request.body, dateMs)))
    return request;
  const authorization = signBackupRequest(access.keys().primary, request.body, runtime.nowMs());
  return { ...request, headers: { ...request.headers, authorization } };
}
