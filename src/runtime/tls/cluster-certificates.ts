import type { CertificateWithKey } from './certificates.ts';

/** A certificate for both ends of mutual TLS, signed by `authority`, or else by a new one. */
export async function createClusterCertificate(options: {
  readonly hosts: readonly string[];
  readonly nowMs: number;
  readonly authority?: CertificateWithKey | undefined;
}): Promise<CertificateWithKey & { readonly authority: CertificateWithKey }> {
  const { createAuthority, signCertificate } = await import('./certificate-issuer.ts');
  const { hosts, nowMs, authority = await createAuthority(undefined, nowMs) } = options;
  return { authority, ...(await signCertificate(authority, { hosts, nowMs, isMutual: true })) };
}
