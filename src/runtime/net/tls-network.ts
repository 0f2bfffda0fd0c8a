import { connect, type TLSSocket } from 'node:tls';
import { terminateTls } from '../tls/listener-tls.ts';
import { anonymousOf, processAnonymousConnections } from './anonymous-connections.ts';
import type { Network } from './network.ts';
import { parseAddress, TcpChannel, TcpNetworkError } from './node-network.ts';
import { listenTcp } from './tcp-listener.ts';

/** PEM texts: the cluster's authority, and this member's certificate and key. */
export interface MutualTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Certificates whose validity began before this time, in Unix milliseconds, are revoked. */
  readonly revokedBeforeMs?: number | undefined;
}

/** The name in every node's certificate. Membership is proved by the authority, not by a host name. */
export const NODE_TLS_NAME = 'node.orrery.internal';
const HANDSHAKE_TIMEOUT_MS = 5_000;
const KEEP_ALIVE_DELAY_MS = 10_000;

/**
 * Frames over TLS 1.3. Both sides must show a certificate signed by `credentials.ca`. Each new connection
 * reads `cert` and `key` again, so the caller may renew them.
 */
export function createTlsNetwork(credentials: MutualTls): Network {
  const options = { ca: credentials.ca, minVersion: 'TLSv1.3', rejectUnauthorized: true } as const;
  const channelOf = (socket: TLSSocket) =>
    new TlsChannel(socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS), credentials);
  return {
    connect: (address) =>
      new Promise((resolve, reject) => {
        const { cert, key } = credentials;
        const socket = connect({
          ...options,
          cert,
          key,
          ...parseAddress(address),
          servername: NODE_TLS_NAME,
        });
        const giveUp = () => socket.destroy(new TcpNetworkError(`no answer from ${address}`));
        const timer = setTimeout(giveUp, HANDSHAKE_TIMEOUT_MS).unref();
        socket.on('error', reject).once('secureConnect', () => {
          clearTimeout(timer);
          resolve(channelOf(socket));
        });
      }),
    async listen(address, accept) {
      const serverOptions = { ...options, requestCert: true, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
      const serveTls = terminateTls(credentials, serverOptions, (socket, carrier) => {
        anonymousOf(carrier)?.leave();
        accept(channelOf(socket));
      });
      const { port, close } = await listenTcp(parseAddress(address), (socket) => {
        processAnonymousConnections().admit(socket);
        serveTls(socket);
      });
      return { address: address.replace(/\d+$/, String(port)), close };
    },
  };
}

/**
 * Sends the frames of one event loop turn together: each write costs a TLS record and a system call. It
 * checks for revocation at each frame, so that it also ends if it was open before.
 */
class TlsChannel extends TcpChannel {
  readonly #socket: TLSSocket;
  readonly #credentials: MutualTls;
  readonly #peerSinceMs: number;

  constructor(socket: TLSSocket, credentials: MutualTls) {
    super(socket);
    this.#socket = socket;
    this.#credentials = credentials;
    this.#peerSinceMs = Date.parse(socket.getPeerCertificate().valid_from);
  }

  #endIfRevoked(): boolean {
    if (this.#peerSinceMs >= (this.#credentials.revokedBeforeMs ?? 0)) return false;
    this.#socket.destroy();
    return true;
  }

  override onFrame(handler: (frame: Buffer) => void): void {
    super.onFrame((frame) => {
      if (!this.#endIfRevoked()) handler(frame);
    });
  }

  override send(frame: Uint8Array): void {
    if (this.#endIfRevoked()) return;
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    super.send(frame);
  }
}
