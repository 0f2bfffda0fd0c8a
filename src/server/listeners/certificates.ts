import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { ClientRules, Logger } from '../../base/index.ts';
import type { CertificateFiles, StartOptions } from '../../config/index.ts';
import type { ApiListenOptions } from '../../deployment/index.ts';
import {
  type Cancel,
  type CertificateWithKey,
  createDevelopmentCertificates,
  type Disk,
  openCertificateArchive,
  readWholeFile,
  replaceFile,
  type ServedCertificate,
} from '../../runtime/index.ts';
import { type CertificateWatchOptions, watchCertificate } from './certificate-watch.ts';

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** PEM texts for a listener. */
export type ServerCertificate = ApiListenOptions['tls'];

/** The listeners' certificate, and what clients have to trust. */
export interface ServerTls {
  readonly certificate: ServerCertificate;
  /** PEM certificates, never a key. */
  readonly trusted: () => string;
  readonly trustedPath: string;
}

class CertificateError extends Error {
  override name = 'CertificateError';
}

/** The certificate of --tls-cert, or else the development certificate in `directory`. */
export async function loadTls(
  { host, tls: { names, files }, settings }: Pick<StartOptions, 'host' | 'tls' | 'settings'>,
  { disk, directory, nowMs, logger }: { disk: Disk; directory: string; nowMs: number; logger: Logger },
): Promise<ServerTls> {
  if (files !== undefined) return loadOwnCertificate(disk, files, settings);
  const trustedPath = `${directory}/ca.pem`;
  const before = await readText(disk, trustedPath).catch(() => undefined);
  const hosts = host === '0.0.0.0' || host === '::' ? names : [host.replace(/%.*$/, ''), ...names];
  const certificate = await loadCertificate(disk, directory, { hosts, nowMs });
  const trusted = await readText(disk, trustedPath);
  if (before !== undefined && before !== trusted) {
    logger.warn(`the certificate authority was replaced; HTTPS clients must trust ${trustedPath} again`);
  }
  return { certificate: { ...certificate, ...clientRulesOf(settings) }, trusted: () => trusted, trustedPath };
}

/** The certificate of --tls-cert and --tls-key. */
export async function loadOwnCertificate(
  disk: Disk,
  files: CertificateFiles,
  rules: ClientRules = {},
): Promise<ServerTls> {
  const certificate = { ...(await readPair(disk, files)), files, ...clientRulesOf(rules) };
  // One file may hold both the certificates and the key.
  const trusted = () => `${(certificate.cert.match(PEM_CERTIFICATE) ?? []).join('\n')}\n`;
  return { certificate, trusted, trustedPath: 'archive' in files ? files.archive : files.cert };
}

export function clientRulesOf({ requireTls, remoteClients }: ClientRules): ClientRules {
  return { requireTls, remoteClients };
}

async function readArchive(disk: Disk, path: string, passphrase: string): Promise<ServedCertificate> {
  const bytes = await readWholeFile(disk, path);
  try {
    return openCertificateArchive(bytes, passphrase);
  } catch (cause) {
    const reason = Object(cause).message;
    throw new CertificateError(`${path} must be a PKCS #12 file whose password is CERT_SECRET (${reason})`);
  }
}

async function readPair(disk: Disk, files: CertificateFiles): Promise<ServedCertificate> {
  if ('archive' in files) return readArchive(disk, files.archive, files.passphrase);
  const pair = { cert: await readText(disk, files.cert), key: await readText(disk, files.key) };
  if (isPair(pair)) return pair;
  throw new CertificateError('--tls-cert and --tls-key must be a PEM certificate and its unencrypted key');
}

/** Keeps the certificate of --tls-cert current, and warns before any certificate expires. */
export function watchServerCertificate(
  certificate: ServerCertificate,
  { disk, ...context }: { readonly disk: Disk } & Pick<CertificateWatchOptions, 'runtime' | 'logger'>,
): Cancel {
  const { files } = certificate;
  const source =
    files === undefined
      ? { name: 'the development certificate', remedy: 'a restart in its last week renews it' }
      : {
          name: `the certificate of ${'archive' in files ? '--cert-path' : '--tls-cert'}`,
          remedy: 'replace its files',
          load: () => readPair(disk, files),
        };
  return watchCertificate(certificate, { ...context, ...source });
}

/**
 * The development certificate for `hosts`. It is kept in `directory`, so that a client has to trust `ca.pem`
 * only once. The server's certificate is renewed when it is about to expire or lacks one of the hosts. The
 * authority is replaced only during such a renewal, if it is missing, damaged or about to expire.
 */
export async function loadCertificate(
  disk: Disk,
  directory: string,
  { hosts, nowMs }: { readonly hosts: readonly string[]; readonly nowMs: number },
): Promise<CertificateWithKey> {
  await disk.makeDirectory(directory);
  const names = await disk.list(directory);
  const hasAuthority = names.includes('ca.pem') && names.includes('ca-key.pem');
  const authority = hasAuthority
    ? {
        key: await readText(disk, `${directory}/ca-key.pem`),
        cert: await readText(disk, `${directory}/ca.pem`),
      }
    : undefined;
  if (authority !== undefined && names.includes('server.pem') && names.includes('server-key.pem')) {
    const kept = {
      key: await readText(disk, `${directory}/server-key.pem`),
      cert: await readText(disk, `${directory}/server.pem`),
    };
    if (isUsable(kept, { authority: authority.cert, hosts, nowMs })) return kept;
  }
  const canSign = authority !== undefined && isInForce(authority, nowMs);
  const made = await createDevelopmentCertificates({ hosts, nowMs, ...(canSign ? { authority } : {}) });
  await replaceFile(disk, `${directory}/ca.pem`, made.authority.cert, 'all');
  // This key can sign for every name that the authority's constraints permit.
  await replaceFile(disk, `${directory}/ca-key.pem`, made.authority.key, 'owner');
  await replaceFile(disk, `${directory}/server.pem`, made.cert, 'all');
  await replaceFile(disk, `${directory}/server-key.pem`, made.key, 'owner');
  await disk.syncDirectory(directory);
  return { key: made.key, cert: made.cert };
}

/** A certificate is renewed at startup if it expires within a week, since a server runs for days. */
const RENEW_BEFORE_MS = 7 * 86_400_000;

function isUsable(
  kept: CertificateWithKey,
  wanted: { readonly authority: string; readonly hosts: readonly string[]; readonly nowMs: number },
): boolean {
  const { authority, hosts, nowMs } = wanted;
  const issuer = unexpired(authority, nowMs);
  if (issuer === undefined || !isInForce(kept, nowMs)) return false;
  const certificate = new X509Certificate(kept.cert);
  return certificate.verify(issuer.publicKey) && hosts.every((host) => names(certificate, host));
}

function isInForce(pair: CertificateWithKey, nowMs: number): boolean {
  // A renewal that was cut short leaves a new certificate with the old key.
  return unexpired(pair.cert, nowMs) !== undefined && isPair(pair);
}

function isPair({ cert, key }: CertificateWithKey): boolean {
  try {
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}

/** Undefined when the PEM text is damaged or the certificate is about to expire. */
function unexpired(cert: string, nowMs: number): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(cert);
    return Date.parse(certificate.validTo) - RENEW_BEFORE_MS < nowMs ? undefined : certificate;
  } catch {
    return undefined;
  }
}

function names(certificate: X509Certificate, host: string): boolean {
  // `checkIP` throws for a host name, so addresses are told from names first.
  const isAddress = /^[\d.]+$/.test(host) || host.includes(':');
  return (isAddress ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
}

/** A small file as UTF-8. */
export async function readText(disk: Disk, path: string): Promise<string> {
  return (await readWholeFile(disk, path)).toString('utf8');
}
