/** A private key and its certificate, both PEM texts. */
export interface CertificateWithKey {
  readonly key: string;
  readonly cert: string;
}

export interface DevelopmentCertificates extends CertificateWithKey {
  /** The development CA, whose `cert` clients trust. */
  readonly authority: CertificateWithKey;
}

export interface DevelopmentCertificateOptions {
  /** Names or addresses besides localhost, 127.0.0.1 and ::1. */
  readonly hosts?: readonly string[];
  readonly nowMs: number;
  /** An existing CA. It is kept unless its name constraints exclude one of `hosts`. */
  readonly authority?: CertificateWithKey;
}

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
