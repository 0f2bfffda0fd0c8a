// @peculiar/x509 needs this polyfill before it loads.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { alternativeNames, nameConstraints, permits } from './certificate-names.ts';
import type {
  CertificateWithKey,
  DevelopmentCertificateOptions,
  DevelopmentCertificates,
} from './certificates.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
const AUTHORITY_DAYS = 3650;
/** Several platforms refuse server certificates that live longer than this. */
const SERVER_DAYS = 397;

/** See `createDevelopmentCertificates`. */
export async function issueCertificates(
  options: DevelopmentCertificateOptions,
): Promise<DevelopmentCertificates> {
  const { nowMs, authority: kept } = options;
  const hosts = [...new Set(['localhost', '127.0.0.1', '::1', ...(options.hosts ?? [])])];
  const canSign =
    kept !== undefined && hosts.every((host) => permits(new x509.X509Certificate(kept.cert), host));
  const authority = canSign ? kept : await createAuthority(hosts, nowMs);
  return { authority, ...(await signCertificate(authority, { hosts, nowMs, isMutual: false })) };
}

/** A server certificate with a new key; with `isMutual` it also authenticates a client. */
export async function signCertificate(
  authority: CertificateWithKey,
  { hosts, nowMs, isMutual }: { hosts: readonly string[]; nowMs: number; isMutual: boolean },
): Promise<CertificateWithKey> {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const issuer = new x509.X509Certificate(authority.cert);
  const pkcs8 = createPrivateKey(authority.key).export({ type: 'pkcs8', format: 'der' });
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.create({
    ...commonFields(nowMs, SERVER_DAYS),
    subject: `CN=${hosts[0]}`,
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, ALGORITHM, false, ['sign']),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(isMutual ? [serverAuth, clientAuth] : [serverAuth]),
      alternativeNames(hosts),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return pemOf(certificate, keys);
}

/** A development CA limited to `hosts` and private names; without `hosts`, a cluster's CA. */
export async function createAuthority(
  hosts: readonly string[] | undefined,
  nowMs: number,
): Promise<CertificateWithKey> {
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...commonFields(nowMs, AUTHORITY_DAYS),
    // Two CAs of one name on a machine confuse clients that look issuers up by name.
    name: `CN=Orrery ${hosts === undefined ? 'cluster' : 'development'} CA ${randomBytes(4).toString('hex')}`,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      ...(hosts === undefined ? [] : [nameConstraints(hosts)]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pemOf(certificate, keys);
}

function commonFields(nowMs: number, days: number): x509.X509CertificateCreateParamsBase {
  // Backdated, because a client's clock may be behind.
  const startMs = nowMs - DAY_MS;
  return {
    // The first byte keeps the number positive and its encoding minimal.
    serialNumber: `40${randomBytes(15).toString('hex')}`,
    notBefore: new Date(startMs),
    notAfter: new Date(startMs + days * DAY_MS),
    signingAlgorithm: ALGORITHM,
  };
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function pemOf(certificate: x509.X509Certificate, keys: webcrypto.CryptoKeyPair): CertificateWithKey {
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }).toString();
  return { key, cert: `${certificate.toString('pem')}\n` };
}
