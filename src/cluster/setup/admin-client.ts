import { dateOfBackupSignature, signBackupRequest } from '../../api/management/index.ts';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import {
  createNodeDisk,
  createNodeRuntime,
  createTlsNetwork,
  type HttpRequest,
} from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { Peers } from '../peers.ts';
import { RELAY_TIMEOUT_MS } from '../routing/pending-calls.ts';
import { ServiceNetwork } from '../routing/service-network.ts';
import { type Credentials, readCredentials } from './credentials.ts';
import { directoryHome } from './homes.ts';

/** Finds the coordinator in the directory, and sends it a management request over mutual TLS. */
export async function askCoordinator(
  credentialsFile: string,
  target: string,
  { method, body = '', headers = {} }: { method: string; body?: string; headers?: Record<string, string> },
): Promise<Response> {
  const cluster = await readCredentials(credentialsFile);
  const runtime = createNodeRuntime();
  const home = await directoryHome({ runtime, disk: createNodeDisk(), cluster, owner: '', data: '' });
  await home.poll(() => false).finally(() => home.close?.());
  const coordinator = home.leader();
  if (coordinator === undefined) throw new ClusterError('no node is the coordinator');
  // The credentials have the account key, so a backup needs no --key.
  const dateMs = dateOfBackupSignature(headers.authorization ?? '');
  const hasDefaultKey =
    dateMs !== undefined && headers.authorization === signBackupRequest(WELL_KNOWN_KEY, body, dateMs);
  const signed = hasDefaultKey ? { authorization: signBackupRequest(cluster.key, body, dateMs) } : headers;
  const request = { method, target, headers: signed, body: Buffer.from(body), secure: true };
  return send(cluster, coordinator, request, RELAY_TIMEOUT_MS);
}

/** A GET at the node with this peer address, over mutual TLS. */
export async function askNode(
  credentialsFile: string,
  address: string,
  target = '/cluster',
): Promise<Response> {
  const request = { method: 'GET', target, headers: {}, body: Buffer.alloc(0), secure: true };
  return send(await readCredentials(credentialsFile), address, request);
}

async function send(
  cluster: Credentials,
  address: string,
  request: HttpRequest,
  timeoutMs?: number,
): Promise<Response> {
  const runtime = createNodeRuntime();
  const network = new ServiceNetwork({ ...cluster, runtime, network: createTlsNetwork(cluster.tls) });
  const peers = new Peers(runtime, network);
  const response = await peers.call(address, 'manage', request, timeoutMs).finally(() => peers.close());
  return new Response(response.body, { status: response.status });
}
