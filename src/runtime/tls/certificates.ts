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
