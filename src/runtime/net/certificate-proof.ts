/**
 * Shows a renewed certificate on a TLS connection that is already open, in the manner of RFC 9261: the sender
 * signs a secret that is exported from this connection, so the proof is valid on no other.
 */
import { sign, verify, X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

export type Side = 'caller' | 'listener';

const LABEL = 'EXPORTER-orrery-renewal';
const SECRET_BYTES = 32;

function secretOf(socket: TLSSocket, sender: Side): Buffer {
  return socket.exportKeyingMaterial(SECRET_BYTES, LABEL, Buffer.from(sender));
}

export function proveCertificate(
  socket: TLSSocket,
  sender: Side,
  { cert, key }: { readonly cert: string; readonly key: string },
): Buffer {
  const signature = sign('sha256', secretOf(socket, sender), key).toString('base64');
  return Buffer.from(JSON.stringify({ cert, signature }));
}

/** When the validity of the proven certificate began. Undefined unless `ca` has issued it and it is valid. */
export function checkProof(socket: TLSSocket, sender: Side, ca: string, proof: Buffer): number | undefined {
  try {
    const { cert, signature } = JSON.parse(proof.toString());
    const shown = new X509Certificate(cert);
    const sinceMs = Date.parse(shown.validFrom);
    const isValid =
      shown.verify(new X509Certificate(ca).publicKey) &&
      sinceMs <= Date.now() &&
      Date.now() <= Date.parse(shown.validTo) &&
      verify('sha256', secretOf(socket, sender), shown.publicKey, Buffer.from(signature, 'base64'));
    return isValid ? sinceMs : undefined;
  } catch {
    return undefined;
  }
}
