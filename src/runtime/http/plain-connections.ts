/**
 * Connections for as long as they are *plain*: one request at a time, each with a plain head (see
 * http-head-reader.ts), as the pools of SDKs send them. They are served straight from the socket, without the
 * two streams and dozen events that node:http makes of a request (decision 121).
 *
 * At the first sign of anything else a connection is handed over, between two requests and with every byte
 * that is not answered yet. So nothing is refused here, and nothing that is difficult about HTTP is known.
 */
import type { Socket } from 'node:net';
import { type AnonymousConnection, anonymousOf, LARGE_REQUEST_BYTES } from '../net/anonymous-connections.ts';
import { clientAddress } from '../net/proxy-protocol.ts';
import { handleAnonymous } from './anonymous-requests.ts';
import type { HttpListenOptions, HttpRequest, HttpResponse } from './http.ts';
import { HeadReader, type RequestHead } from './http-head-reader.ts';
import { isBodiless, KEEP_ALIVE_MS, ResponseWriter } from './http-response-writer.ts';

/** One timer for all: a socket's own is set anew at each read and write. */
const SWEEP_MS = 5_000;
/** Up to here, one piece of head and body is cheaper to write than two pieces. */
const ATTACHED_BYTES_MAX = 8_192;
const NO_BODY = Buffer.alloc(0);

export interface PlainConnectionsOptions extends Pick<HttpListenOptions, 'handler' | 'provesSignIn'> {
  /** Requests with more are not plain. */
  readonly bodyBytesMax: number;
  /** Gets a paused socket, from which the next thing to be read is the beginning of a request. */
  readonly handOver: (socket: Socket) => void;
}

/** What the connections of a listener share. */
interface ListenerState extends PlainConnectionsOptions {
  readonly writer: ResponseWriter;
  readonly open: Set<PlainConnection>;
  /** Runs a task when all sockets that have something were read. */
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
   * Requests that are handled in a row, with no system call between them, find the handler's code in the
   * processor's caches: that saves a tenth of a write.
   */
  readonly #afterReads = (task: () => void): void => {
    if (this.#tasks.push(task) > 1) return;
    setImmediate(() => {
      const tasks = this.#tasks;
      this.#tasks = [];
      for (const each of tasks) each();
    });
  };

  /** Serves a socket of which nothing was read yet. */
  accept(socket: Socket): void {
    this.#commons.open.add(new PlainConnection(socket, this.#commons));
  }

  /** Each connection ends once it has answered what it has begun to read. */
  close(): void {
    clearInterval(this.#sweeps);
    for (const connection of this.#commons.open) connection.close();
  }

  /** Each ends now. */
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
  /** A request whose body is still on its way, with all its bytes so far. */
  #partial: { readonly head: RequestHead; readonly chunks: Buffer[]; lackingBytes: number } | undefined;
  #isAnswering = false;
  #isClosing = false;
  /** Since the last request began, or was answered. */
  #sweeps = 0;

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
    // Closing over unread bytes resets the connection, and takes the rest of the last answer with it.
    if (this.#socket.isPaused()) this.#socket.end().resume();
    else this.#socket.destroySoon();
  }

  sweep(): void {
    if (this.#isAnswering) return;
    const quietMs = SWEEP_MS * this.#sweeps++;
    // How long a slow client may take is not decided here.
    if (this.#partial !== undefined && quietMs > 0) this.#handOver(Buffer.concat(this.#partial.chunks));
    else if (quietMs > KEEP_ALIVE_MS) this.cut();
  }

  readonly #leave = (): void => {
    this.#commons.open.delete(this);
  };

  /** A client that has said all it has to say still wants its answer. Half a request has none. */
  readonly #ended = (): void => {
    this.#partial = undefined;
    this.close();
  };

  readonly #read = (chunk: Buffer): void => {
    const socket = this.#socket;
    // What cannot be answered any more must not be done.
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
    if (partial.lackingBytes > 0) return;
    this.#partial = undefined;
    this.#handle(partial.head, Buffer.concat(partial.chunks));
  };

  #begin(chunk: Buffer): void {
    this.#sweeps = 0;
    // Who asks on without reading answers has to be slowed down.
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
    this.#commons.afterReads(() => {
      const answer =
        this.#anonymous?.hasLeft === false
          ? handleAnonymous(this.#commons, this.#anonymous, request)
          : this.#commons.handler(request);
      // A rejection breaks the handler's contract, so it is left to end the process.
      if (answer instanceof Promise) void answer.then(this.#answer);
      else this.#answer(answer);
    });
  }

  readonly #answer = (answer: HttpResponse): void => {
    const socket = this.#socket;
    this.#isAnswering = false;
    this.#sweeps = 0;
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

  /** Of the writer's own memory. The system nearly always takes all of it at once; TLS never does. */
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
    // To node:http, a connection with an answer of ours on its way is idle, and may be cut.
    if (socket.writableNeedDrain) {
      socket.once('drain', () => this.#handOver(NO_BODY));
      return;
    }
    socket.off('data', this.#read).off('end', this.#ended).off('error', this.cut).off('close', this.#leave);
    this.#leave();
    this.#commons.handOver(socket);
  }
}
