/**
 * The files of `cluster init`:
 *
 *   ca.pem, ca.key    the cluster's certificate authority; no node needs the key
 *   admin.json        Credentials for the command line
 *   <region>.json     Credentials for the nodes of a region
 */

import { X509Certificate } from 'node:crypto';
import type { AccountState } from '../../account/index.ts';
import { spellingAmong } from '../../account/index.ts';
import type { Durability } from '../../log/index.ts';
import { slug } from '../../region/index.ts';
import {
  type CertificateWithKey,
  createClusterCertificate,
  createNodeDisk,
  createNodeRuntime,
  type MutualTls,
  NODE_TLS_NAME,
  replaceFile,
} from '../../runtime/index.ts';
import { readText } from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Bindings } from '../logs/log-bindings.ts';
import type { BalancedEndpoint } from '../membership/member.ts';

const FORMAT = 1;
export const ADMIN = 'admin';

/** What all nodes of a cluster share. */
export interface ClusterDescription {
  readonly clusterId: string;
  /** The directory's URL. */
  readonly directory: string;
  readonly directoryDurability: Durability;
  readonly leaseMs: number;
  /** The account key. */
  readonly key: string;
  /** Management asks loopback callers to sign in too. Absent, and so true, up to data format 3. */
  readonly requireSignIn?: boolean;
  readonly endpoints: readonly BalancedEndpoint[];
  /** After an import: the regions as `--region` spelled them. They name the files. */
  readonly regionSpellings?: readonly string[];
  /** Further host names that every region's certificate is valid for, besides the hosts of the endpoints. */
  readonly tlsNames?: readonly string[] | undefined;
  /** The first account state, where a node keeps the directory on its own disk. */
  readonly account?: AccountState;
  readonly bindings?: Bindings;
}

export interface Credentials extends ClusterDescription {
  readonly format: number;
  /** Absent in admin.json. */
  readonly region?: string | undefined;
  readonly tls: MutualTls;
}

/** The file of a region, or of `ADMIN`. */
export function credentialsPath(folder: string, name: string): string {
  return `${folder}/${slug(name)}.json`;
}

/** @throws ClusterError, which quotes nothing from the file. */
export async function readCredentials(path: string): Promise<Credentials> {
  const text = await readText(createNodeDisk(), path);
  let found: Partial<Credentials>;
  try {
    found = Object(JSON.parse(text));
  } catch {
    throw new ClusterError(`${path} is not valid JSON`);
  }
  const { format, clusterId, directory, key, tls, endpoints, leaseMs } = found;
  if (Number(format) > FORMAT) throw new ClusterError(`${path} was written by a newer version of Orrery`);
  const texts = [clusterId, directory, key, tls?.ca, tls?.cert, tls?.key];
  if (texts.some((one) => typeof one !== 'string' || one === '') || !Array.isArray(endpoints) || !leaseMs)
    throw new ClusterError(`${path} is not a credentials file of orrery cluster init`);
  return found as Credentials;
}

/** Writes every file with a new certificate, admin.json last. Returns the paths. */
export async function writeCredentials(
  folder: string,
  cluster: ClusterDescription,
  existing?: CertificateWithKey,
  revokedBeforeMs?: number,
): Promise<string[]> {
  if (cluster.endpoints.some(({ name }) => name.toLowerCase() === ADMIN))
    throw new ClusterError(`a region of a cluster cannot be named '${ADMIN}'`);
  const disk = createNodeDisk();
  const nowMs = createNodeRuntime().nowMs();
  const admin = await createClusterCertificate({
    hosts: ['admin.orrery.internal'],
    nowMs,
    authority: existing,
  });
  const { authority } = admin;
  const files = new Map([
    [`${folder}/ca.pem`, authority.cert],
    [`${folder}/ca.key`, authority.key],
  ]);
  const add = (region: string | undefined, { cert, key }: CertificateWithKey) => {
    const credentials: Credentials = {
      ...cluster,
      format: FORMAT,
      region,
      tls: { ca: authority.cert, cert, key, revokedBeforeMs },
    };
    const name = spellingAmong(cluster.regionSpellings ?? [], region ?? ADMIN);
    files.set(credentialsPath(folder, name), `${JSON.stringify(credentials, undefined, 2)}\n`);
  };
  // A region's nodes also answer at the names of the others, while those are down.
  const regional = cluster.endpoints.map(({ endpoint }) =>
    new URL(endpoint).hostname.replace(/^\[|\]$/g, ''),
  );
  const hosts = [...new Set([NODE_TLS_NAME, 'localhost', ...regional, ...(cluster.tlsNames ?? [])])];
  for (const { name } of cluster.endpoints)
    add(name, await createClusterCertificate({ hosts, nowMs, authority }));
  add(undefined, admin);
  await disk.makeDirectory(folder, 'owner');
  for (const [path, text] of files)
    await replaceFile(disk, path, text, path.endsWith('.pem') ? 'all' : 'owner');
  await disk.syncDirectory(folder);
  return [...files.keys()];
}

/**
 * Renews all certificates under the same authority, and adds or changes the given regions. `revokes` revokes
 * the certificates that are older than the folder's, so nodes that have the folder's stay connected.
 */
export async function renewCredentials(
  folder: string,
  changed: readonly BalancedEndpoint[],
  { revokes, ...changes }: Partial<ClusterDescription> & { readonly revokes?: boolean } = {},
): Promise<string[]> {
  const admin = await readCredentials(credentialsPath(folder, ADMIN));
  const authority = { cert: admin.tls.ca, key: await readText(createNodeDisk(), `${folder}/ca.key`) };
  const byName = new Map(
    [...admin.endpoints, ...respelled(changed, admin.endpoints)].map((region) => [region.name, region]),
  );
  const { cert, revokedBeforeMs } = admin.tls;
  const revoked = revokes ? Date.parse(new X509Certificate(cert).validFrom) : revokedBeforeMs;
  return writeCredentials(
    folder,
    { ...admin, ...changes, endpoints: [...byName.values()] },
    authority,
    revoked,
  );
}

/** The endpoints, with their regions named as in `regions`. */
export function respelled(
  endpoints: readonly BalancedEndpoint[],
  regions: readonly { readonly name: string }[],
): BalancedEndpoint[] {
  const names = regions.map(({ name }) => name);
  return endpoints.map((one) => ({ ...one, name: spellingAmong(names, one.name) }));
}
