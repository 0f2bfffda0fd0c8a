import { connect, createServer, type TLSSocket } from 'node:tls';
import type { Network } from './network.ts';
import { parseAddress, TcpChannel, TcpNetworkError } from './node-network.ts';
import { listenTcp } from './tcp-listener.ts';

/** PEM texts: the cluster's authority, and this member's certificate and key. */
export interface MutualTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The name in every node's certificate. Membership is proved by the authority, not by a host name. */
export const NODE_TLS_NAME = 'node.orrery.internal';
const HANDSHAKE_TIMEOUT_MS = 5_000;
const KEEP_ALIVE_DELAY_MS = 10_000;

/** Frames over TLS 1.3. Both sides must show a certificate signed by `credentials.ca`. */
export function createTlsNetwork({ ca, cert, key }: MutualTls): Network {
  const options = { ca, cert, key, minVersion: 'TLSv1.3', rejectUnauthorized: true } as const;
  const channelOf = (socket: TLSSocket) =>
    new TlsChannel(socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS));
  return {
    connect: (address) =>
      new Promise((resolve, reject) => {
        const socket = connect({ ...options, ...parseAddress(address), servername: NODE_TLS_NAME });
        const giveUp = () => socket.destroy(new TcpNetworkError(`no answer from ${address}`));
        const timer = setTimeout(giveUp, HANDSHAKE_TIMEOUT_MS).unref();
        socket.on('error', reject).once('secureConnect', () => {
          clearTimeout(timer);
          resolve(channelOf(socket));
        });
      }),
    async listen(address, accept) {
      const server = createServer({ ...options, requestCert: true, handshakeTimeout: HANDSHAKE_TIMEOUT_MS });
      server.on('secureConnection', (socket) => accept(channelOf(socket)));
      server.on('tlsClientError', (_error, socket) => socket.destroy());
      const { port, close } = await listenTcp(parseAddress(address), (socket) =>
        server.emit('connection', socket),
      );
      return { address: address.replace(/\d+$/, String(port)), close };
    },
  };
}

/** Sends the frames of one event loop turn together: each write costs a TLS record and a system call. */
class TlsChannel extends TcpChannel {
  readonly #socket: TLSSocket;

  constructor(socket: TLSSocket) {
    super(socket);
    this.#socket = socket;
  }

  override send(frame: Uint8Array): void {
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    super.send(frame);
  }
}
