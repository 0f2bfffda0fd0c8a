/** The WebSocket handshake and framing. This file is loaded at the first WebSocket connection. */
import { createServer, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { WebSocketServer } from 'ws';
import type { AcceptConnection, ScreenHandshake } from './connection.ts';
import { clientAddress } from './proxy-protocol.ts';
import { type Framing, SocketConnection } from './socket-connection.ts';

/** A larger message closes the connection with code 1009. */
const MESSAGE_BYTES_MAX = 4 << 20;
/** A protocol keeps up to two whole messages until its client has signed in, and a third may be arriving. */
const ANONYMOUS_BYTES_MAX = 3 * MESSAGE_BYTES_MAX;
const LOOPBACK_ORIGIN = /^https?:\/\/(localhost|127\.0\.0\.1|\[::1\])(:\d+)?$/;

/** Returns a function that serves a socket as a WebSocket, at any path. */
export function serveWebSockets(
  accept: AcceptConnection,
  origins: readonly string[],
  screen: ScreenHandshake | undefined,
): (socket: Socket) => void {
  const refusalOf = ({ socket, headers }: IncomingMessage): string | undefined =>
    screen?.({ peer: clientAddress(socket) ?? '', secure: 'encrypted' in socket, headers });
  const upgrader = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: MESSAGE_BYTES_MAX,
    verifyClient({ req }, done) {
      const refusal = refusalOf(req);
      done(refusal === undefined && !isForeignPage(req, origins), 403, refusal, {
        'Content-Type': 'text/plain',
      });
    },
  });
  const http = createServer((request, response) => {
    const refusal = refusalOf(request);
    const headers = { upgrade: 'websocket', connection: 'close', 'content-type': 'text/plain' };
    response.writeHead(refusal === undefined ? 426 : 403, headers);
    response.end(`${refusal ?? 'This port accepts WebSocket connections only.'}\n`);
  });
  http.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    upgrader.handleUpgrade(request, socket, head, (webSocket) => {
      const framing: Framing = {
        write(data) {
          // The responses that one group commit releases leave in one system call.
          if (socket.writableCorked === 0) {
            socket.cork();
            process.nextTick(() => socket.uncork());
          }
          webSocket.send(data);
        },
        pause: () => webSocket.pause(),
        resume: () => webSocket.resume(),
        end: () => webSocket.close(1000),
        anonymousBytesMax: ANONYMOUS_BYTES_MAX,
        userAgent: request.headers['user-agent'],
      };
      const connection = new SocketConnection(socket, framing, accept);
      webSocket.on('message', (data: Buffer, isBinary) => connection.deliver(data, !isBinary));
      webSocket.on('error', () => connection.close());
    });
  });
  return (socket) => {
    http.emit('connection', socket);
    socket.resume();
  };
}

/**
 * The same-origin policy does not cover WebSockets, so any web page could sign in with the well-known key.
 * Some drivers send an `Origin` too; a page cannot change its browser's `User-Agent`.
 */
function isForeignPage({ headers }: IncomingMessage, origins: readonly string[]): boolean {
  const isBrowser = headers['user-agent']?.startsWith('Mozilla/') === true;
  const { origin } = headers;
  if (!isBrowser || origin === undefined || LOOPBACK_ORIGIN.test(origin)) return false;
  return !origins.includes(origin) && !origins.includes('*');
}
