/** Byte streams or WebSockets, plain and over TLS on one port. */
import type { Socket } from 'node:net';
import { type ServedCertificate, terminateTls } from '../tls/listener-tls.ts';
import {
  type AnonymousConnections,
  anonymousOf,
  processAnonymousConnections,
} from './anonymous-connections.ts';
import type { AcceptConnection, ScreenHandshake } from './connection.ts';
import { behindProxies, inheritClient } from './proxy-protocol.ts';
import { type Framing, SocketConnection } from './socket-connection.ts';
import { listenTcp, resetSoon, type TcpListener, type TcpListenOptions } from './tcp-listener.ts';

export interface ConnectionListenOptions extends TcpListenOptions {
  readonly transport: 'stream' | 'websocket';
  /** The web pages, besides those on loopback, that may open a WebSocket; `*` admits all. */
  readonly origins?: readonly string[] | undefined;
  /** IPv4 addresses or ranges of load balancers whose connections begin with a PROXY header. */
  readonly proxies?: readonly string[] | undefined;
  readonly tls: ServedCertificate;
  /** Why a WebSocket's handshake gets 403, if it does. */
  readonly screen?: ScreenHandshake | undefined;
  /** Default: the process's shared pool. */
  readonly anonymous?: AnonymousConnections | undefined;
  /** Called once the client has sent its first bytes. */
  readonly accept: AcceptConnection;
}

/** A TLS record header and the handshake type. */
const TLS_PREFIX_BYTES = 6;
const TLS_HANDSHAKE = 0x16;

/** Rejects with the platform's error when the address cannot be bound. */
export function listenConnections(options: ConnectionListenOptions): Promise<TcpListener> {
  const serve = options.transport === 'stream' ? streamServer(options) : webSocketServer(options);
  const { tls, proxies, anonymous = processAnonymousConnections() } = options;
  const serveTls = terminateTls(tls, {}, (secured, carrier) => {
    inheritClient(secured, carrier);
    anonymousOf(carrier)?.watch(secured);
    serve(secured, carrier);
  });
  const greet = behindProxies(proxies, (socket) =>
    peek(socket, (head) => {
      if (isClientHello(head)) serveTls(socket);
      else serve(socket, socket);
    }),
  );
  return listenTcp(options, (socket) => {
    if (anonymous.accept(socket)) greet(socket);
  });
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
      // A reset comes late, and the client would go on sending requests until then.
      end: (hasSignedIn) => (resets && !hasSignedIn ? resetSoon(carrier) : socket.end()),
    };
    const connection = new SocketConnection(socket, framing, accept);
    socket.on('data', (data: Buffer) => connection.deliver(data, false));
  };
}

function webSocketServer({
  accept,
  origins = [],
  screen,
}: ConnectionListenOptions): (socket: Socket) => void {
  let loading: Promise<(socket: Socket) => void> | undefined;
  return (socket) => {
    // Input that arrives while the module loads must wait in the socket.
    socket.pause();
    loading ??= import('./web-sockets.ts').then((module) => module.serveWebSockets(accept, origins, screen));
    void loading.then((serve) => {
      if (!socket.destroyed) serve(socket);
    });
  };
}

/** Reads enough to recognize TLS, puts it back and leaves the socket paused. */
function peek(socket: Socket, then: (head: Buffer) => void): void {
  let head = Buffer.alloc(0);
  const onData = (chunk: Buffer) => {
    head = Buffer.concat([head, chunk]);
    if (head[0] === TLS_HANDSHAKE && head.length < TLS_PREFIX_BYTES) return;
    socket.off('data', onData).pause().unshift(head);
    then(head);
  };
  socket.on('data', onData);
}

/** One byte is not enough: a MongoDB message starts with the low byte of its length, which can be 0x16. */
function isClientHello(head: Buffer): boolean {
  const [type, major, minor = 0, , , handshakeType] = head;
  return type === TLS_HANDSHAKE && major === 3 && minor >= 1 && minor <= 4 && handshakeType === 1;
}
