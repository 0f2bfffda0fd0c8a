import type { Socket } from 'node:net';
import { createSecureContext, createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import type { CertificateWithKey } from './node-tls-certificates.ts';

/** The TLS of a client listener. Its owner may replace `key` and `cert`: each new connection reads them. */
export interface ListenerTls extends CertificateWithKey {
  /** `--require-tls`. */
  readonly isRequired?: boolean | undefined;
}

/** @throws the platform's error if OpenSSL refuses the pair, for example for a short key. */
export function checkCertificate({ key, cert }: CertificateWithKey): void {
  createSecureContext({ key, cert });
}

/** Returns a function that gives a TLS server with the current `certificate`. The first call creates it. */
export function renewingTlsServer(
  certificate: CertificateWithKey,
  options: TlsOptions,
  onSecure: (socket: TLSSocket) => void,
): () => Server {
  let server: Server | undefined;
  let loaded: string | undefined;
  return () => {
    const { key, cert } = certificate;
    if (server === undefined)
      server = createServer({ ...options, key, cert }, onSecure).on('tlsClientError', (_error, failed) =>
        failed.destroy(),
      );
    else if (cert !== loaded) server.setSecureContext({ ...options, key, cert });
    loaded = cert;
    return server;
  };
}

/** Returns a function that shakes hands on a TCP socket, and passes on the TLS socket with that carrier. */
export function terminateTls(
  certificate: CertificateWithKey,
  options: TlsOptions,
  onSecure: (socket: TLSSocket, carrier: Socket) => void,
): (carrier: Socket) => void {
  const carriers = new Map<string, Socket>();
  const server = renewingTlsServer(certificate, options, (secured) => {
    secured.on('error', () => secured.destroy());
    const carrier = carriers.get(addressesOf(secured));
    if (carrier === undefined) secured.destroy();
    else onSecure(secured, carrier);
  });
  return (carrier) => {
    const key = addressesOf(carrier);
    carriers.set(key, carrier);
    carrier.once('close', () => carriers.delete(key));
    server().emit('connection', carrier);
  };
}

function addressesOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
