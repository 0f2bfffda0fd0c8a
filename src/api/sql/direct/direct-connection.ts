/**
 * One client connection in direct mode: many requests at a time, answered in any order.
 *
 * By default the .NET and Java clients ask an address feed for the replicas of a range, and send them binary
 * frames (RNTBD) over TLS. A NoSQL listener recognizes the protocol by the first eight bytes after the
 * handshake. Each frame becomes the request that a client in gateway mode would send, so access checks, rate
 * limits, metrics and the relay between nodes exist once. The price is that response headers are made as text
 * and parsed again.
 *
 * Every range has one replica, at the host and port by which the client asked for it, so moves and takeovers
 * change no address. The address's path names the container and the range. Clients pick their session token
 * by that range, so an outdated path gets 410, with the substatus:
 * - 1000 if the container was created again;
 * - 1002 if the request names a range that is gone, for .NET also with its container;
 * - 1007 if the range is gone and the request has only a key.
 *
 * Rejected: a port of its own would need a second mapping in every container and firewall. The address of
 * each shard's leader would save a hop, but clients would have to reach every node, and follow each move.
 */
import { memoryCap } from '../../../base/index.ts';
import { DatabaseError, type ErrorCode } from '../../../errors/index.ts';
import type {
  Cancel,
  Connection,
  ConnectionHandler,
  HttpResponse,
  RequestSink,
  Runtime,
  SecondProtocol,
} from '../../../runtime/index.ts';
import { clientNamed } from '../../protocol/index.ts';
import { ActivityIds } from '../http/activity-ids.ts';
import { failureResponse } from '../http/failure.ts';
import {
  ByteQueue,
  beginsDirectMode,
  FrameError,
  HEAD_BYTES_MAX,
  LENGTH_BYTES,
  PREFIX_BYTES,
} from './frames.ts';
import { GatheredOutput } from './gathered-output.ts';
import { type ClientFacts, type DirectRequest, readGreeting, readRequest } from './requests.ts';
import type { Asked } from './responses.ts';

/** What the connections of a listener share. */
interface Shared {
  readonly clock: Pick<Runtime, 'after'>;
  readonly activityIds: ActivityIds;
  /**
   * Schedules the connection for the next *batch turn*: one batch in which all connections read and then
   * write.
   */
  plan(connection: DirectConnection): void;
}

/** Clients have at most 30 requests in flight by default. At either limit, reading pauses until one ends. */
const IN_FLIGHT_MAX = 128;
const IN_FLIGHT_BYTES_MAX = 16 << 20;
/** A body up to this multiple of the limit is skipped and gets 413; a larger one is a bad frame. */
const SKIP_FACTOR = 8;
/** The period of the check for a stalled frame, which times out after one to two periods. */
const FRAME_TIMEOUT_MS = 60_000;
/** A client that refuses the certificate tries again at once; a single abandoned connection says little. */
const ABANDONED_BEFORE_WARNING = 3;
const NO_BODY = Buffer.alloc(0);

/** Direct mode for a listener of the NoSQL API: each frame becomes a request to the listener's handler. */
export function directMode(
  runtime: Pick<Runtime, 'after' | 'soon' | 'uuid'>,
  logger?: { warn(line: string): void },
): SecondProtocol {
  let abandoned = 0;
  let planned: DirectConnection[] = [];
  // Runs once all sockets have been read. With no system calls between the requests, their code stays in the
  // CPU's caches.
  const turn = () => {
    const connections = planned;
    planned = [];
    for (const connection of connections) connection.serveInput();
    for (const connection of connections) connection.sendOutput();
  };
  const shared: Shared = {
    clock: runtime,
    activityIds: new ActivityIds(runtime),
    plan(connection) {
      if (planned.push(connection) === 1) runtime.soon(turn);
    },
  };
  return {
    recognize: beginsDirectMode,
    accept(connection, sink) {
      // A client that refuses the certificate never gets this far.
      if (abandoned < ABANDONED_BEFORE_WARNING) abandoned = 0;
      return new DirectConnection(shared, connection, sink);
    },
    // The client itself reports only 503, after a minute, and blames the network.
    onAbandoned(peer) {
      if (++abandoned !== ABANDONED_BEFORE_WARNING) return;
      logger?.warn(
        `a client at ${peer} keeps leaving right after the TLS handshake, as .NET does in direct mode ` +
          'when it refuses the certificate; it must trust the certificate, which must name the host that ' +
          'it dials (see "HTTPS" in docs/start/clients.md)',
      );
    },
  };
}

class DirectConnection implements ConnectionHandler {
  readonly #shared: Shared;
  readonly #connection: Connection;
  readonly #sink: RequestSink;
  readonly #input = new ByteQueue();
  readonly #output: GatheredOutput;
  #client: ClientFacts | undefined;
  /** A request whose body has not arrived yet. */
  #pending: { readonly head: Buffer; readonly request: DirectRequest } | undefined;
  /** What is left of a body that is too large. */
  #skipBytes = 0;
  #inFlight = 0;
  #inFlightBytes = 0;
  #frames = 0;
  #cancelTimeout: Cancel | undefined;
  #isTurnPlanned = false;
  #isPaused = false;
  #isClosed = false;
  /** Set during a shutdown. */
  #onIdle: (() => void) | undefined;

  constructor(shared: Shared, connection: Connection, sink: RequestSink) {
    this.#shared = shared;
    this.#connection = connection;
    this.#output = new GatheredOutput(connection, () => this.#planTurn());
    this.#sink = sink;
  }

  onData(data: Buffer): void {
    if (this.#isClosed) return;
    this.#input.push(data);
    this.#planTurn();
  }

  /** For a shutdown: answers the requests in flight, rejects later ones with 410, and then closes. */
  linger(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve;
      if (this.#isClosed) resolve();
      else this.#planTurn();
    });
  }

  onClose(): void {
    this.#isClosed = true;
    this.#cancelTimeout?.();
    this.#onIdle?.();
  }

  #close(): void {
    this.#output.close();
    this.onClose();
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#shared.plan(this);
  }

  /** The first half of a turn: reads the buffered frames and starts their requests. */
  serveInput(): void {
    if (this.#isClosed) return;
    try {
      while (this.#hasRoom && this.#readFrame()) this.#output.flushIfLarge();
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.#output.flush();
      this.#close();
    }
  }

  /** The second half of a turn: sends all responses that are ready. */
  sendOutput(): void {
    this.#isTurnPlanned = false;
    if (this.#isClosed) return;
    this.#output.flush();
    if (this.#onIdle !== undefined && this.#inFlight === 0) this.#close();
    else this.#regulate();
  }

  get #hasRoom(): boolean {
    return (
      !this.#isClosed &&
      !this.#output.isFull &&
      this.#inFlight < IN_FLIGHT_MAX &&
      this.#inFlightBytes < Math.min(IN_FLIGHT_BYTES_MAX, memoryCap('largeRequests'))
    );
  }

  get #isWithinFrame(): boolean {
    return this.#input.length > 0 || this.#pending !== undefined || this.#skipBytes > 0;
  }

  /** Applies backpressure, and gives up on a client that stops within a frame. */
  #regulate(): void {
    if (this.#isPaused === this.#hasRoom) {
      this.#isPaused = !this.#isPaused;
      if (this.#isPaused) this.#connection.pause();
      else this.#connection.resume();
    }
    if (this.#cancelTimeout !== undefined || !this.#isWithinFrame) return;
    const frames = this.#frames;
    this.#cancelTimeout = this.#shared.clock.after(FRAME_TIMEOUT_MS, () => {
      this.#cancelTimeout = undefined;
      if (this.#frames === frames && this.#inFlight === 0 && this.#isWithinFrame) this.#close();
      else this.#regulate();
    });
  }

  /** Consumes a head or a body; false if more input is needed. @throws FrameError */
  #readFrame(): boolean {
    const input = this.#input;
    if (this.#skipBytes > 0) {
      const count = Math.min(this.#skipBytes, input.length);
      input.skip(count);
      this.#skipBytes -= count;
    }
    if (input.length < LENGTH_BYTES) return false;
    const length = input.peekLength();
    if (this.#pending !== undefined) return this.#readBody(this.#pending.head, this.#pending.request, length);
    if (length < PREFIX_BYTES || length > HEAD_BYTES_MAX) throw new FrameError('The head has a bad length.');
    if (input.length < length) return false;
    const head = input.take(length);
    this.#frames++;
    if (this.#client === undefined) {
      this.#greet(head);
      return true;
    }
    const request = readRequest(head, this.#client);
    if (request.hasBody) this.#pending = { head, request };
    else this.#serve(head, request, NO_BODY);
    return true;
  }

  #greet(head: Buffer): void {
    const { host, port } = this.#connection;
    const userAgent = readGreeting(head);
    this.#client = { host: `${host}:${port}`, userAgent };
    this.#output.greet(head, clientNamed(userAgent).needsSeparateFrames);
  }

  #readBody(head: Buffer, request: DirectRequest, length: number): boolean {
    const input = this.#input;
    const { bodyBytesMax } = this.#sink;
    if (length > bodyBytesMax * SKIP_FACTOR) throw new FrameError('The body is far too long.');
    if (length <= bodyBytesMax && input.length < LENGTH_BYTES + length) return false;
    this.#pending = undefined;
    input.skip(LENGTH_BYTES);
    if (length <= bodyBytesMax) this.#serve(head, request, input.take(length));
    else {
      this.#skipBytes = length;
      this.#fail(askedBy(head, request), 'RequestEntityTooLarge', 'Request size is too large');
    }
    return true;
  }

  #serve(head: Buffer, request: DirectRequest, body: Buffer): void {
    const { method, target, headers, refusal } = request;
    const asked = askedBy(head, request);
    if (refusal !== undefined) {
      this.#fail(asked, 'BadRequest', refusal);
      return;
    }
    if (this.#onIdle !== undefined) {
      // After 410 a client finds the address again and repeats the request, even a write.
      this.#answer(asked, { status: 410, headers: [], body: undefined });
      return;
    }
    const { handler, peer } = this.#sink;
    const answer = handler({ method, target, headers, body, secure: true, peer });
    if (!(answer instanceof Promise)) {
      this.#answer(asked, answer);
      return;
    }
    this.#inFlight++;
    this.#inFlightBytes += body.length;
    // A rejection breaks the handler's contract, so it is left to end the process.
    void answer.then((response) => {
      this.#inFlight--;
      this.#inFlightBytes -= body.length;
      if (this.#isClosed) return;
      this.#answer(asked, response);
      this.#planTurn();
    });
  }

  #answer(asked: Asked, response: HttpResponse): void {
    if (response.isDropped === true) {
      this.#output.flush();
      this.#close();
      return;
    }
    if (!this.#output.respond(asked, response))
      this.#fail(asked, 'RequestEntityTooLarge', 'A response header is too long for direct mode.');
  }

  #fail(asked: Asked, code: ErrorCode, message: string): void {
    const request = { activityId: this.#shared.activityIds.next(), target: '' };
    this.#answer(asked, failureResponse(request, new DatabaseError(code, message)));
  }
}

function askedBy(head: Buffer, { requestId, method, headers }: DirectRequest): Asked {
  const token = headers['x-ms-session-token'];
  // A session token that is too long for a response is not echoed.
  const sessionToken = token !== undefined && token.length < 16_384 ? token : undefined;
  const isRead = method === 'GET' || method === 'HEAD' || 'x-ms-documentdb-isquery' in headers;
  return { head, requestId, sessionToken, isRead, wantsBody: method !== 'HEAD' };
}
