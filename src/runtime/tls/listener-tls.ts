import { Socket } from 'node:net';
import {
  createSecureContext,
  createServer,
  DEFAULT_MIN_VERSION,
  type SecureContextOptions,
  type Server,
  TLSSocket,
  type TlsOptions,
} from 'node:tls';
import { assert, type ClientRules } from '../../base/index.ts';
import type { CertificateWithKey } from './certificates.ts';

/** A PKCS #12 archive in base64, which holds the key, and the PEM text of its certificate. */
interface ArchivedCertificate {
  readonly cert: string;
  readonly archive: string;
  readonly passphrase: string;
}

/** Its owner may replace the fields: a listener reads them for each new connection. */
export type ServedCertificate = CertificateWithKey | ArchivedCertificate;

/** What all listeners of a server or node share: the certificate, and which clients they serve. */
export type ListenerTls = ServedCertificate & ClientRules;

function identityOf(served: ServedCertificate): SecureContextOptions {
  // Accounts promise `minimalTlsVersion: Tls12`, so a flag of Node.js may raise the minimum but not lower it.
  const minVersion = DEFAULT_MIN_VERSION === 'TLSv1.3' ? 'TLSv1.3' : 'TLSv1.2';
  if (!('archive' in served)) return { key: served.key, cert: served.cert, minVersion };
  return { pfx: Buffer.from(served.archive, 'base64'), passphrase: served.passphrase, minVersion };
}

/** @throws the platform's error for a wrong passphrase, or bytes that are no PKCS #12 archive with a key. */
export function openCertificateArchive(pfx: Buffer, passphrase: string): ServedCertificate {
  const secureContext = createSecureContext({ pfx, passphrase });
  const socket = new TLSSocket(new Socket(), { isServer: true, secureContext });
  const cert = socket.getX509Certificate()?.toString();
  socket.destroy();
  assert(cert !== undefined, 'OpenSSL takes an archive only if it has a certificate');
  return { cert, archive: pfx.toString('base64'), passphrase };
}

/** @throws the platform's error if OpenSSL refuses the pair, for example for a short key. */
export function checkCertificate(certificate: ServedCertificate): void {
  createSecureContext(identityOf(certificate));
}

/** Returns a function that gives a TLS server with the current `certificate`. The first call creates it. */
export function renewingTlsServer(
  certificate: ServedCertificate,
  options: TlsOptions,
  onSecure: (socket: TLSSocket) => void,
): () => Server {
  let server: Server | undefined;
  let loaded: string | undefined;
  return () => {
    const { cert } = certificate;
    if (server === undefined)
      server = createServer({ ...options, ...identityOf(certificate) }, onSecure).on(
        'tlsClientError',
        (_error, failed) => failed.destroy(),
      );
    else if (cert !== loaded) server.setSecureContext({ ...options, ...identityOf(certificate) });
    loaded = cert;
    return server;
  };
}

/**
 * Returns a function that runs the TLS handshake on a TCP socket (the carrier), and passes both sockets on.
 */
export function terminateTls(
  certificate: ServedCertificate,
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
