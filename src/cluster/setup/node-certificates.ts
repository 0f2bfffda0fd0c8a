/** The certificates that a node shows to its peers and to its clients. Both follow their files. */
import type { Logger } from '../../base/index.ts';
import type { StartOptions } from '../../config/index.ts';
import type { Cancel, Disk, MutualTls, Runtime } from '../../runtime/index.ts';
import {
  clientRulesOf,
  loadOwnCertificate,
  watchCertificate,
  watchServerCertificate,
} from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { ClientListenOptions } from './client-listeners.ts';
import { readCredentials } from './credentials.ts';

export interface NodeCertificates extends Pick<ClientListenOptions, 'tls' | 'trusted'> {
  readonly peers: MutualTls;
  readonly stopWatching: Cancel;
}

/** `credentials` are what the file at `path` held at the start. */
export async function openNodeCertificates(
  context: { readonly runtime: Runtime; readonly disk: Disk; readonly logger: Logger },
  { path, credentials }: { readonly path: string; readonly credentials: MutualTls },
  { tls: { files }, settings }: StartOptions,
): Promise<NodeCertificates> {
  const { runtime, disk, logger } = context;
  const peers = { ...credentials, ...clientRulesOf(settings) };
  const own = files && (await loadOwnCertificate(disk, files, settings));
  const load = async (): Promise<MutualTls> => {
    const { tls } = await readCredentials(path);
    if (tls.ca !== credentials.ca) throw new ClusterError(`${path} now names another certificate authority`);
    return tls;
  };
  const remedy = 'renew it with orrery cluster credentials';
  const stopPeers = watchCertificate(peers, {
    runtime,
    logger,
    name: "the node's certificate",
    remedy,
    load,
  });
  const stopOwn = own && watchServerCertificate(own.certificate, { runtime, disk, logger });
  return {
    peers,
    tls: own?.certificate ?? peers,
    trusted: own?.trusted ?? (() => credentials.ca),
    stopWatching() {
      stopPeers();
      stopOwn?.();
    },
  };
}
