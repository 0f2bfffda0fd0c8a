/**
 * The HTTP fast path. It serves a connection for as long as it is *plain*: one request at a time, each with a
 * plain head (see http-head-reader.ts), as the connection pools of SDKs send them. It works directly on the
 * socket, without the two streams and dozen events that node:http creates for a request (decision 121).
 *
 * At the first sign of anything else, the connection is handed over to node:http between two requests, with
 * all unanswered bytes. So the fast path rejects nothing, and implements none of HTTP's difficult parts.
 */

import type { Socket } from 'node:net';
import { soon } from '../clock/immediates.ts';
import { followsStall, unlessAbandoned } from '../net/abandoned-input.ts';
import { type AnonymousConnection, anonymousOf, LARGE_REQUEST_BYTES } from '../net/anonymous-connections.ts';
import { openIntake } from '../net/large-requests.ts';
import { clientAddress } from '../net/proxy-protocol.ts';
import { handleAnonymous } from './anonymous-requests.ts';
import type { HttpListenOptions, HttpRequest, HttpResponse } from './http.ts';
import { HeadReader, type RequestHead } from './http-head-reader.ts';
import { isBodiless, KEEP_ALIVE_MS, ResponseWriter } from './http-response-writer.ts';

/** One timer sweeps all connections, because a socket's own timeout is reset at each read and write. */
const SWEEP_MS = 5_000;
/** Up to this body size, copying the body after the head is cheaper than two writes. */
const ATTACHED_BYTES_MAX = 8_192;
const NO_BODY = Buffer.alloc(0);
const DROPPED: HttpResponse = { status: 503, headers: [], body: undefined, isDropped: true };

export interface PlainConnectionsOptions
  extends Pick<HttpListenOptions, 'handler' | 'screen' | 'provesSignIn'> {
  /** A request with a larger body is not plain. */
  readonly bodyBytesMax: number;
  /** Receives a paused socket whose next unread byte begins a request. */
  readonly handOver: (socket: Socket) => void;
}

/** What the connections of a listener share. */
interface ListenerState extends PlainConnectionsOptions {
  readonly writer: ResponseWriter;
  readonly open: Set<PlainConnection>;
  /** Runs a task after all readable sockets have been read. */
  readonly afterReads: (task: () => void) => void;
}

export class PlainConnections {
  readonly #commons: ListenerState;
  readonly #sweeps: NodeJS.Timeout;
  #tasks: (() => void)[] = [];

  constructor(options: PlainConnectionsOptions) {
    const open = new Set<PlainConnection>();
    this.#commons = { ...options, writer: new ResponseWriter(), open, afterReads: this.#afterReads };
    this.#sweeps = setInterval(() => {
      for (const connection of open) connection.sweep();
    }, SWEEP_MS).unref();
  }

  /**
   * Requests that are handled back to back, with no system call between them, find the handler's code in the
   * CPU caches. That saves a tenth of the cost of a write.
   */
  readonly #afterReads = (task: () => void): void => {
    if (this.#tasks.push(task) > 1) return;
    soon(() => {
      const tasks = this.#tasks;
      this.#tasks = [];
      for (const each of tasks) each();
    });
  };

  /** Serves a socket from which nothing has been read yet. */
  accept(socket: Socket): void {
    this.#commons.open.add(new PlainConnection(socket, this.#commons));
  }

  /** Closes each connection once it has answered the request that it has begun to read. */
  close(): void {
    clearInterval(this.#sweeps);
    for (const connection of this.#commons.open) connection.close();
  }

  /** Destroys all connections at once. */
  cut(): void {
    for (const connection of this.#commons.open) connection.cut();
  }
}

class PlainConnection {
  readonly #socket: Socket;
  readonly #commons: ListenerState;
  readonly #isSecure: boolean;
  readonly #peer: string;
  readonly #anonymous: AnonymousConnection | undefined;
  readonly #reader = new HeadReader();
  /** A request whose body is still arriving, with all its bytes so far. */
  #partial: { readonly head: RequestHead; readonly chunks: Buffer[]; lackingBytes: number } | undefined;
  #isAnswering = false;
  #isClosing = false;
  /** The number of sweeps since the last request began or was answered. */
  #sweeps = 0;
  readonly #intake = openIntake(() => {
    if (this.#partial !== undefined) this.#socket.resume();
  });

  constructor(socket: Socket, commons: ListenerState) {
    this.#socket = socket;
    this.#commons = commons;
    this.#peer = clientAddress(socket) ?? '';
    this.#anonymous = anonymousOf(socket);
    this.#isSecure = 'encrypted' in socket;
    socket.on('data', this.#read).on('end', this.#ended).on('error', this.cut).on('close', this.#leave);
    socket.resume();
  }

  readonly cut = (): void => {
    this.#socket.destroy();
  };

  close(): void {
    this.#isClosing = true;
    if (!this.#isAnswering && this.#partial === undefined) this.#end();
  }

  #end(): void {
    // Closing with unread input resets the connection, which discards the rest of the last response.
    if (this.#socket.isPaused()) this.#socket.end().resume();
    else this.#socket.destroySoon();
  }

  sweep(): void {
    if (this.#isAnswering) return;
    const quietMs = SWEEP_MS * this.#sweeps++;
    // Leave a slow client to node:http, which has the timeouts.
    if (this.#partial !== undefined && quietMs > 0) this.#handOver(Buffer.concat(this.#partial.chunks));
    else if (quietMs > KEEP_ALIVE_MS) this.cut();
  }

  readonly #leave = (): void => {
    this.#commons.open.delete(this);
    if (!this.#isAnswering) this.#intake?.end();
  };

  /** A client that has closed its sending side still gets its response. An incomplete request gets none. */
  readonly #ended = (): void => {
    this.#partial = undefined;
    this.close();
  };

  readonly #read = (chunk: Buffer): void => {
    const socket = this.#socket;
    // A request that can no longer be answered must not be executed.
    if (!socket.writable) return;
    if (this.#isAnswering) {
      socket.pause().unshift(chunk);
      return;
    }
    const partial = this.#partial;
    if (partial === undefined) {
      this.#begin(chunk);
      return;
    }
    partial.chunks.push(chunk);
    partial.lackingBytes -= chunk.length;
    const mustWait = this.#anonymous?.hasLeft !== false && this.#intake?.add(chunk.length) === false;
    if (partial.lackingBytes > 0) {
      if (mustWait) socket.pause();
      return;
    }
    this.#partial = undefined;
    this.#handle(partial.head, Buffer.concat(partial.chunks));
  };

  #begin(chunk: Buffer): void {
    this.#sweeps = 0;
    // A client that sends requests without reading the responses is left to node:http, to be slowed down.
    const head = this.#socket.writableNeedDrain ? undefined : this.#reader.read(chunk);
    if (head === undefined || head.bodyBytes > this.#commons.bodyBytesMax) {
      this.#handOver(chunk);
      return;
    }
    const lackingBytes = head.headBytes + head.bodyBytes - chunk.length;
    if (lackingBytes > 0) this.#awaitBody(head, chunk, lackingBytes);
    else this.#handle(head, chunk);
  }

  #awaitBody(head: RequestHead, chunk: Buffer, lackingBytes: number): void {
    const partial = { head, chunks: [chunk], lackingBytes };
    this.#partial = partial;
    if (head.bodyBytes <= LARGE_REQUEST_BYTES) return;
    const resume = (): void => {
      if (this.#partial === partial) this.#socket.resume();
    };
    if (this.#anonymous?.reserve(head.bodyBytes, resume) === false) this.#socket.pause();
  }

  #handle({ method, target, headers, headBytes, bodyBytes }: RequestHead, bytes: Buffer): void {
    if (bytes.length > headBytes + bodyBytes) {
      this.#handOver(bytes);
      return;
    }
    const body = bodyBytes === 0 ? NO_BODY : bytes.subarray(headBytes);
    const request: HttpRequest = { method, target, headers, body, secure: this.#isSecure, peer: this.#peer };
    this.#isAnswering = true;
    const run = (): void => {
      const answer =
        this.#anonymous?.hasLeft === false
          ? handleAnonymous(this.#commons, this.#anonymous, request)
          : this.#commons.handler(request);
      // A rejection breaks the handler's contract, so it is left to end the process.
      if (answer instanceof Promise) void answer.then(this.#answer);
      else this.#answer(answer);
    };
    if (followsStall()) unlessAbandoned(this.#socket, run, () => this.#answer(DROPPED));
    else this.#commons.afterReads(run);
  }

  readonly #answer = (answer: HttpResponse): void => {
    const socket = this.#socket;
    this.#isAnswering = false;
    this.#intake?.end();
    this.#sweeps = 0;
    if (answer.isDropped === true) this.cut();
    if (!socket.writable) return;
    if (answer.isLast === true) this.#isClosing = true;
    const { writer } = this.#commons;
    const given = isBodiless(answer.status) ? NO_BODY : (answer.body ?? NO_BODY);
    const body = typeof given === 'string' ? Buffer.from(given) : given;
    if (body.length <= ATTACHED_BYTES_MAX) {
      this.#send(writer.write(answer, body.length, this.#isClosing, body));
      answer.onSent?.();
    } else {
      socket.cork();
      socket.write(writer.write(answer, body.length, this.#isClosing).toString('latin1'), 'latin1');
      socket.write(body, (error) => error ?? answer.onSent?.());
      socket.uncork();
    }
    if (this.#isClosing) this.#end();
    else if (socket.isPaused()) this.#handOver(NO_BODY);
  };

  /**
   * Sends bytes from the writer's reusable buffer. A TCP socket nearly always takes them at once; TLS never
   * does.
   */
  #send(bytes: Buffer): void {
    const socket = this.#socket;
    if (this.#isSecure) {
      socket.write(bytes.toString('latin1'), 'latin1');
      return;
    }
    socket.write(bytes);
    if (socket.writableLength > 0) this.#commons.writer.leave();
  }

  #handOver(unanswered: Buffer): void {
    const socket = this.#socket.pause();
    socket.unshift(unanswered);
    this.#partial = undefined;
    // node:http would take a connection with an unsent fast-path response for idle, and might close it.
    if (socket.writableNeedDrain) {
      socket.once('drain', () => this.#handOver(NO_BODY));
      return;
    }
    socket.off('data', this.#read).off('end', this.#ended).off('error', this.cut).off('close', this.#leave);
    this.#leave();
    this.#commons.handOver(socket);
  }
}
