import { clusterVersionOf, servingRegions, shardNumbers } from '../account/index.ts';
import { type HttpHandler, type HttpRequest, type HttpResponse, NoResponseError } from '../runtime/index.ts';
import { isLocalCaller, refusalOfCaller } from '../server/index.ts';
import type { AccountNode } from './account-node.ts';
import { ClusterError, reasonOf } from './cluster-error.ts';
import { isFromAdmin } from './control/cluster-service.ts';
import { RELAY_TIMEOUT_MS } from './routing/pending-calls.ts';

const NO_SIGN_IN = jsonResponse(503, {
  code: 'ServiceUnavailable',
  message: 'Sign-in starts when this node has reached the coordinator.',
});

/** A node's management listener. `/healthz` and `/cluster` are answered here, the rest by the coordinator. */
export function createNodeManagement(node: AccountNode): HttpHandler {
  return async (request) => {
    const { coordinator = null, peers } = node;
    const path = request.method === 'GET' ? request.target.split('?')[0] : undefined;
    if (path === '/healthz') return jsonResponse(200, { status: 'ok' });
    if (path === '/cluster') return (await refuseStranger(node, request)) ?? describeCluster(node);
    try {
      if (coordinator === null) throw new ClusterError('none is known');
      return await peers.call(coordinator, 'manage', request, RELAY_TIMEOUT_MS);
    } catch (error) {
      const message = `The coordinator does not answer: ${reasonOf(error)}.`;
      if (error instanceof NoResponseError && path === undefined)
        return jsonResponse(408, { code: 'RequestTimeout', message });
      return jsonResponse(503, { code: 'ServiceUnavailable', message });
    }
  };
}

/**
 * Refuses a caller that may not read the cluster's state. Uses the node's copy of the account, not the
 * coordinator.
 */
async function refuseStranger(
  { access, management }: AccountNode,
  request: HttpRequest,
): Promise<HttpResponse | undefined> {
  if (isFromAdmin(request) || (!management.requireSignIn && isLocalCaller(request))) return undefined;
  return access === undefined ? NO_SIGN_IN : refusalOfCaller({ ...management, access }, request);
}

/** `GET /cluster`: the nodes as this one knows them, and the serving regions by priority. */
export function describeCluster({ coordinator, account, members }: AccountNode): HttpResponse {
  const regions = account === undefined ? [] : servingRegions(account).map(({ name }) => name);
  return jsonResponse(200, {
    coordinator: coordinator ?? null,
    revision: account?.revision ?? null,
    clusterVersion: account === undefined ? null : clusterVersionOf(account),
    regions,
    shards: account === undefined ? null : shardNumbers(account).length,
    nodes: members.all(),
  });
}

/** A response with a JSON body. */
export function jsonResponse(status: number, body: unknown): HttpResponse {
  return { status, headers: ['content-type', 'application/json'], body: JSON.stringify(body) };
}
