import { servingRegions, shardNumbers } from '../account/index.ts';
import { type HttpHandler, type HttpResponse, NoResponseError } from '../runtime/index.ts';
import { RELAY_TIMEOUT_MS } from './client-router.ts';
import { ClusterError, reasonOf } from './cluster-error.ts';
import type { ClusterNode } from './cluster-node.ts';

/** A node's management listener. `/healthz` and `/cluster` are answered here, the rest by the coordinator. */
export function createNodeManagement(node: ClusterNode): HttpHandler {
  return async (request) => {
    const { coordinator = null, peers } = node;
    const path = request.method === 'GET' ? request.target.split('?')[0] : undefined;
    if (path === '/healthz') return jsonResponse(200, { status: 'ok' });
    if (path === '/cluster') return describeCluster(node);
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

/** `GET /cluster`: the nodes as this one knows them, and the serving regions by priority. */
export function describeCluster({ coordinator, account, members }: ClusterNode): HttpResponse {
  const regions = account === undefined ? [] : servingRegions(account).map(({ name }) => name);
  return jsonResponse(200, {
    coordinator: coordinator ?? null,
    revision: account?.revision ?? null,
    regions,
    shards: account === undefined ? null : shardNumbers(account).length,
    nodes: members.all(),
  });
}

/** A response with a JSON body. */
export function jsonResponse(status: number, body: unknown): HttpResponse {
  return { status, headers: ['content-type', 'application/json'], body: JSON.stringify(body) };
}
