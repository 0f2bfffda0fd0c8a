import type { DevelopmentCertificateOptions, DevelopmentCertificates } from './certificates.ts';

/**
 * A certificate for this machine's server, signed by a development CA, with EC P-256 keys. The server
 * certificate lives 397 days, the CA ten years. The caller stores them.
 */
export async function createDevelopmentCertificates(
  options: DevelopmentCertificateOptions,
): Promise<DevelopmentCertificates> {
  // A start that finds its certificate does not load the library.
  const { issueCertificates } = await import('./certificate-issuer.ts');
  return issueCertificates(options);
}
