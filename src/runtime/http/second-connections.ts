/** The connections of an HTTP listener that speak its second protocol. */
import type { Socket } from 'node:net';
import { assert } from '../../base/index.ts';
import { anonymousOf } from '../net/anonymous-connections.ts';
import type { ConnectionHandler } from '../net/connection.ts';
import { clientAddress } from '../net/proxy-protocol.ts';
import { type Framing, SocketConnection } from '../net/socket-connection.ts';
import { handleAnonymous } from './anonymous-requests.ts';
import type { HttpHandler, HttpListenOptions } from './http.ts';
import { KEEP_ALIVE_MS } from './http-response-writer.ts';

/** Such clients keep idle connections forever, so only TCP keep-alive notices one whose machine is gone. */
const KEEP_ALIVE_DELAY_MS = 60_000;

export class SecondConnections {
  readonly #options: HttpListenOptions;
  readonly #open = new Map<Socket, ConnectionHandler>();

  constructor(options: HttpListenOptions) {
    this.#options = options;
  }

  recognize(first: Buffer): boolean | undefined {
    const { secondProtocol } = this.#options;
    return secondProtocol === undefined ? false : secondProtocol.recognize(first);
  }

  /** Serves a paused socket whose first bytes were recognized and put back. */
  accept(socket: Socket): void {
    const { secondProtocol, bodyBytesMax } = this.#options;
    assert(secondProtocol !== undefined, 'only a protocol recognizes a connection');
    const anonymous = anonymousOf(socket);
    // Clients open such connections ahead of their first request.
    anonymous?.extend(KEEP_ALIVE_MS);
    const handler: HttpHandler = (request) =>
      anonymous?.hasLeft === false
        ? handleAnonymous(this.#options, anonymous, request, connection.regulate)
        : this.#options.handler(request);
    const framing: Framing = {
      write: (data, onSent) => socket.write(data, onSent),
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => socket.destroySoon(),
      anonymousBytesMax: bodyBytesMax,
    };
    const connection: SocketConnection = new SocketConnection(socket, framing, (accepted) => {
      const served = secondProtocol.accept(accepted, {
        handler,
        bodyBytesMax,
        peer: clientAddress(socket) ?? '',
      });
      this.#open.set(socket, served);
      return served;
    });
    socket.on('data', (data: Buffer) => connection.deliver(data, false));
    socket.on('end', () => connection.close()).on('error', () => socket.destroy());
    socket.once('close', () => this.#open.delete(socket));
    socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS).resume();
  }

  /** Each connection ends once it has answered its requests. */
  close(): void {
    for (const [socket, handler] of this.#open) if (handler.linger?.() === undefined) socket.destroySoon();
  }

  cut(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }
}
