/** Byte streams or WebSockets, plain and over TLS on one port. */
import type { Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import type { AcceptConnection } from './connection.ts';
import { behindProxies, inheritClient } from './proxy-protocol.ts';
import { type Framing, SocketConnection } from './socket-connection.ts';
import { listenTcp, resetSoon, type TcpListener, type TcpListenOptions } from './tcp-listener.ts';

export interface ConnectionListenOptions extends TcpListenOptions {
  readonly transport: 'stream' | 'websocket';
  /** The web pages, besides those on loopback, that may open a WebSocket; `*` admits all. */
  readonly origins?: readonly string[] | undefined;
  /** IPv4 addresses or ranges of load balancers whose connections begin with a PROXY header. */
  readonly proxies?: readonly string[] | undefined;
  /** PEM key and certificate. */
  readonly tls: { readonly key: string; readonly cert: string };
  /** Called once the client has sent its first bytes. */
  readonly accept: AcceptConnection;
}

const FIRST_BYTES_TIMEOUT_MS = 60_000;
/** A TLS record header and the handshake type. */
const TLS_PREFIX_BYTES = 6;
const TLS_HANDSHAKE = 0x16;

/** Rejects with the platform's error when the address cannot be bound. */
export function listenConnections(options: ConnectionListenOptions): Promise<TcpListener> {
  const serve = options.transport === 'stream' ? streamServer(options) : webSocketServer(options);
  /** The TCP sockets that carry TLS, by their addresses. */
  const carriers = new Map<string, Socket>();
  let tls: TlsServer | undefined;
  const serveTls = (socket: Socket) => {
    const key = addressesOf(socket);
    carriers.set(key, socket);
    socket.once('close', () => carriers.delete(key));
    tls ??= createTlsServer(options.tls, (secured) => {
      secured.on('error', () => secured.destroy());
      const carrier = carriers.get(addressesOf(secured));
      inheritClient(secured, carrier);
      if (carrier === undefined) secured.destroy();
      else serve(secured, carrier);
    }).on('tlsClientError', (_error, failed) => failed.destroy());
    tls.emit('connection', socket);
  };
  return listenTcp(
    options,
    behindProxies(options.proxies, (socket) =>
      peek(socket, (head) => (isClientHello(head) ? serveTls(socket) : serve(socket, socket))),
    ),
  );
}

function addressesOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/** `carrier` is the TCP socket: the same as `socket`, unless that is TLS. */
function streamServer({
  accept,
  resets,
}: ConnectionListenOptions): (socket: Socket, carrier: Socket) => void {
  return (socket, carrier) => {
    socket.resume();
    const framing: Framing = {
      write: (data) => socket.write(data),
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => (resets ? resetSoon(carrier) : socket.end()),
    };
    const connection = new SocketConnection(socket, framing, accept);
    socket.on('data', (data: Buffer) => connection.deliver(data, false));
  };
}

function webSocketServer({ accept, origins = [] }: ConnectionListenOptions): (socket: Socket) => void {
  let loading: Promise<(socket: Socket) => void> | undefined;
  return (socket) => {
    loading ??= import('./web-sockets.ts').then((module) => module.serveWebSockets(accept, origins));
    void loading.then((serve) => {
      if (!socket.destroyed) serve(socket);
    });
  };
}

/** Reads enough to recognize TLS, puts it back and leaves the socket paused. */
function peek(socket: Socket, then: (head: Buffer) => void): void {
  let head = Buffer.alloc(0);
  const drop = () => socket.destroy();
  const onData = (chunk: Buffer) => {
    head = Buffer.concat([head, chunk]);
    if (head[0] === TLS_HANDSHAKE && head.length < TLS_PREFIX_BYTES) return;
    socket.off('data', onData).setTimeout(0, drop).pause().unshift(head);
    then(head);
  };
  socket.setTimeout(FIRST_BYTES_TIMEOUT_MS, drop).on('data', onData);
}

/** One byte is not enough: a MongoDB message starts with the low byte of its length, which can be 0x16. */
function isClientHello(head: Buffer): boolean {
  const [type, major, minor = 0, , , handshakeType] = head;
  return type === TLS_HANDSHAKE && major === 3 && minor >= 1 && minor <= 4 && handshakeType === 1;
}
