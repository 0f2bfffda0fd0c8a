import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { TLSSocket, Server as TlsServer } from 'node:tls';
import { followsStall, unlessAbandoned } from '../net/abandoned-input.ts';
import {
  anonymousOf,
  LARGE_REQUEST_BYTES,
  processAnonymousConnections,
} from '../net/anonymous-connections.ts';
import { alsoOnIpv6Loopback } from '../net/ipv6-loopback.ts';
import { openIntake } from '../net/large-requests.ts';
import { behindProxies, clientAddress, inheritClient } from '../net/proxy-protocol.ts';
import { checkCertificate, renewingTlsServer } from '../tls/listener-tls.ts';
import { handleAnonymous } from './anonymous-requests.ts';
import type { HttpListener, HttpListenOptions, HttpRefusal, HttpRequest, HttpResponse } from './http.ts';
import { isBodiless, KEEP_ALIVE_MS, ResponseWriter } from './http-response-writer.ts';
import { isHttp2Preface, refuseHttp2 } from './http2-refusal.ts';
import { Pipeline } from './pipeline.ts';
import { PlainConnections } from './plain-connections.ts';
import { SecondConnections } from './second-connections.ts';

/**
 * HTTP and HTTPS on one TCP port.
 *
 * A connection's first byte tells whether a TLS handshake follows. The fast path (plain-connections.ts) then
 * serves the connection until it sends a request that is not plain, and node:http serves it from there on.
 * For that, the http.Server's own connection listener is detached, and called at the handover.
 */

const TLS_HANDSHAKE = 0x16;
/** How a ClientHello lists HTTP/1.1 among its application protocols (ALPN). */
const ALPN_HTTP1 = Buffer.from('\x08http/1.1');
const HEADER_BYTES_MAX = 128 * 1024;
/** How long `close` waits for clients that do not read their responses. */
const GRACE_MS = 10_000;
/** A client that closes an unused connection later than this has accepted the certificate. */
const REFUSAL_MS_MAX = 500;
/** Bodies up to this many times the limit are read and dropped, so that the client can receive the 413. */
const DRAIN_FACTOR = 8;
/** A response above this size may still be unsent when `end` returns. */
const FLUSH_BYTES = 65_536;
const NO_BODY = Buffer.alloc(0);

/** Rejects with the platform's error when the address cannot be bound (`code` EADDRINUSE, EACCES …). */
export function listenHttp(options: HttpListenOptions): Promise<HttpListener> {
  return new NodeHttpListener(options).listen();
}

/** Certificates that OpenSSL has accepted. Listeners load them at their first TLS connection. */
const accepted = new WeakSet<object>();

class NodeHttpListener {
  readonly #options: HttpListenOptions;
  readonly #server: Server;
  /**
   * A server with ALPN aborts the handshake of a client that offers only `h2`. Without ALPN the handshake
   * succeeds, and that client falls back to HTTP/1.1.
   */
  readonly #tls: Readonly<Record<'withAlpn' | 'withoutAlpn', () => TlsServer>> | undefined;
  readonly #plain: PlainConnections;
  readonly #second: SecondConnections;
  readonly #accept: (socket: Socket) => void;
  /** Connections that are waiting for their first byte or their TLS handshake, by peer address. */
  readonly #greeting = new Map<string, Socket>();
  /**
   * Large responses that are still being sent, by connection: not all are notified when the connection
   * closes.
   */
  readonly #flushing = new Map<Socket, Set<ServerResponse>>();
  readonly #pipelines = new WeakMap<Socket, Pipeline>();
  #closing: Promise<void> | undefined;
  #closeIpv6: (() => Promise<void>) | undefined;

  constructor(options: HttpListenOptions) {
    this.#options = options;
    this.#server = createServer(
      {
        maxHeaderSize: HEADER_BYTES_MAX,
        keepAliveTimeout: KEEP_ALIVE_MS,
        // Otherwise Node itself would reject a request without Host, with no body.
        requireHostHeader: false,
        noDelay: true,
      },
      (request, response) => this.#enqueue(request, response),
    );
    // A client that has closed its sending side still wants its response. Without this option Node closes at
    // once, and a write that happened looks like one that did not. Node's types lack the option.
    Object.assign(this.#server, { httpAllowHalfOpen: true });
    // Otherwise Node silently drops headers beyond a thousand, and a page could hide its browser's `Origin`.
    this.#server.maxHeadersCount = 0;
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket) =>
      this.#refuseSocket(error, socket as Socket),
    );
    const [accept] = this.#server.listeners('connection');
    const handOver = (socket: Socket) => {
      this.#flushing.set(socket, new Set());
      socket.once('close', () => this.#flushing.delete(socket));
      accept?.call(this.#server, socket);
      // A `data` listener makes node:http read through the stream. Reading from the handle, it would lose TLS
      // records that are decrypted while it pauses a pipelining client, and hide its input from the anonymous
      // pool.
      if ('encrypted' in socket || anonymousOf(socket) !== undefined) socket.on('data', () => undefined);
      socket.resume();
    };
    this.#plain = new PlainConnections({ ...options, handOver });
    this.#second = new SecondConnections(options);
    this.#accept = options.fastPath === false ? handOver : (socket) => this.#plain.accept(socket);
    this.#server.removeAllListeners('connection');
    const { tls, proxies, anonymous = processAnonymousConnections() } = options;
    const greet = behindProxies(proxies, (socket) => this.#greet(socket));
    this.#server.on('connection', (socket) => {
      if (anonymous.accept(socket)) greet(socket);
    });
    const onSecure = (socket: TLSSocket) => this.#serveSecured(socket);
    this.#tls = tls && {
      withAlpn: renewingTlsServer(tls, { ALPNProtocols: ['http/1.1'] }, onSecure),
      withoutAlpn: renewingTlsServer(tls, {}, onSecure),
    };
    if (tls === undefined || accepted.has(tls)) return;
    checkCertificate(tls);
    accepted.add(tls);
  }

  #serveSecured(socket: TLSSocket): void {
    const { fastPath, secondProtocol } = this.#options;
    const carrier = this.#greeting.get(peerOf(socket));
    inheritClient(socket, carrier);
    anonymousOf(carrier)?.watch(socket);
    this.#greeting.delete(peerOf(socket));
    this.#watchForAbandonment(socket);
    // node:http would let a client that has sent nothing yet delay `close`.
    if (fastPath === false || secondProtocol !== undefined || !socket.alpnProtocol) this.#greet(socket);
    else this.#accept(socket);
  }

  async listen(): Promise<HttpListener> {
    await new Promise<void>((resolve, reject) => {
      // The handler stays: a failed accept, for lack of file descriptors, costs only that connection.
      this.#server.on('error', reject).listen(this.#options.port, this.#options.host, resolve);
    });
    this.#closeIpv6 = await alsoOnIpv6Loopback(this.#server, { allowHalfOpen: true, noDelay: true });
    const { port } = this.#server.address() as AddressInfo;
    return { port, close: () => this.close() };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await undefined; // Lets `#closing` be set first, so that every later response closes its connection.
    for (const socket of this.#greeting.values()) socket.destroy();
    this.#plain.close();
    this.#second.close();
    const cut = setTimeout(() => {
      this.#plain.cut();
      this.#second.cut();
      this.#server.closeAllConnections();
    }, GRACE_MS);
    await Promise.all(
      [...this.#flushing].map(([socket, responses]) =>
        Promise.race([closeOf(socket), Promise.all([...responses].map(closeOf))]),
      ),
    );
    await Promise.all([new Promise((done) => this.#server.close(done)), this.#closeIpv6?.()]);
    clearTimeout(cut);
  }

  /** .NET checks the certificate after the handshake, and sends no alert when it refuses it. */
  #watchForAbandonment(socket: TLSSocket): void {
    if (socket.alpnProtocol) return;
    const peer = clientAddress(socket) ?? '';
    const startMs = performance.now();
    socket.once('end', () => {
      if (socket.bytesRead === 0 && performance.now() - startMs < REFUSAL_MS_MAX)
        this.#options.secondProtocol?.onAbandoned?.(peer);
    });
  }

  /** Waits for a connection's first bytes, and passes it to TLS, the second protocol or HTTP. */
  #greet(socket: Socket): void {
    if (this.#closing !== undefined) {
      socket.destroy();
      return;
    }
    const peer = peerOf(socket);
    const give = () => socket.destroy();
    const forget = () => this.#greeting.delete(peer);
    this.#greeting.set(peer, socket);
    socket.on('error', give);
    // Server sockets stay half open after the peer's FIN, so one that never sent anything would linger.
    socket.once('end', give);
    socket.once('close', forget);
    let chunk: Buffer = NO_BODY;
    const onData = (more: Buffer) => {
      chunk = chunk.length === 0 ? more : Buffer.concat([chunk, more]);
      const isSecond = 'encrypted' in socket && this.#second.recognize(chunk);
      if (isSecond === undefined) return;
      socket.off('data', onData);
      socket.off('error', give);
      socket.off('end', give);
      socket.pause();
      socket.unshift(chunk);
      if (chunk[0] === TLS_HANDSHAKE && this.#tls !== undefined && !('encrypted' in socket)) {
        this.#tls[chunk.includes(ALPN_HTTP1) ? 'withAlpn' : 'withoutAlpn']().emit('connection', socket);
      } else if (isHttp2Preface(chunk)) {
        // The socket stays among the greeting ones, so that `close` ends it.
        refuseHttp2(socket);
      } else {
        forget();
        socket.off('close', forget);
        if (isSecond) this.#second.accept(socket);
        else this.#accept(socket);
      }
    };
    socket.on('data', onData);
  }

  #enqueue(message: IncomingMessage, response: ServerResponse): void {
    const pipeline = this.#pipelines.get(message.socket) ?? new Pipeline();
    this.#pipelines.set(message.socket, pipeline);
    pipeline.add(message.method, () => this.#receive(message, response));
  }

  #receive(message: IncomingMessage, response: ServerResponse): void {
    const length = message.headers['content-length'];
    if (length === undefined ? message.headers['transfer-encoding'] === undefined : length === '0') {
      void this.#handle(message, response, NO_BODY);
      return;
    }
    const expected = length === undefined ? undefined : Number(length);
    const { bodyBytesMax, largeBodyBytesMax } = this.#options;
    const max = largeBodyBytesMax?.({ target: message.url ?? '/', headers: message.headers }) ?? bodyBytesMax;
    if (expected !== undefined && expected > max * DRAIN_FACTOR) {
      this.#send(response, this.#refusal(413), true);
      return;
    }
    this.#collect(message, response, expected, max);
  }

  #collect(
    message: IncomingMessage,
    response: ServerResponse,
    expected: number | undefined,
    max: number,
  ): void {
    let chunks: Buffer[] = [];
    let bytes = 0;
    const anonymous = anonymousOf(message.socket);
    const mayBeLarge = anonymous === undefined && (expected ?? max) > LARGE_REQUEST_BYTES;
    const intake = mayBeLarge ? openIntake(() => message.resume()) : undefined;
    let answering: Promise<void> | undefined;
    if (intake !== undefined)
      response.once('close', () => void (answering?.then(intake.end) ?? intake.end()));
    message.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= max && (expected ?? 0) <= max) {
        chunks.push(chunk);
        if (intake?.add(chunk.length) === false) message.pause();
        if (bytes <= LARGE_REQUEST_BYTES) return;
        if (anonymous?.reserve(expected ?? max, () => message.resume()) === false) message.pause();
      } else {
        chunks = [];
        anonymous?.settle();
        if (bytes <= max * DRAIN_FACTOR || response.headersSent) return;
        this.#send(response, this.#refusal(413), true);
      }
    });
    message.on('end', () => {
      if (response.headersSent) return;
      if (bytes > max) this.#send(response, this.#refusal(413), false);
      else
        answering = this.#handle(
          message,
          response,
          chunks.length === 1 ? (chunks[0] ?? NO_BODY) : Buffer.concat(chunks, bytes),
        );
    });
  }

  #handle(message: IncomingMessage, response: ServerResponse, body: Buffer): Promise<void> | undefined {
    if (!followsStall()) return this.#run(message, response, body);
    return new Promise((resolve) => {
      const discard = () => resolve(void message.socket.destroy());
      unlessAbandoned(message.socket, () => resolve(this.#run(message, response, body)), discard);
    });
  }

  #run(message: IncomingMessage, response: ServerResponse, body: Buffer): Promise<void> | undefined {
    // After a refusal on this connection no response can be sent, so the request must not be executed.
    if (!message.socket.writable) return undefined;
    const request: HttpRequest = {
      method: message.method ?? 'GET',
      target: message.url ?? '/',
      headers: message.headers,
      ...(message.httpVersion === '1.0' && { isHttp10: true }),
      repeatsHost: (message.headersDistinct.host?.length ?? 0) > 1,
      body,
      peer: clientAddress(message.socket) ?? '',
      secure: (message.socket as { encrypted?: boolean }).encrypted === true,
    };
    const anonymous = anonymousOf(message.socket);
    const answer =
      anonymous === undefined
        ? this.#options.handler(request)
        : handleAnonymous(this.#options, anonymous, request);
    // A rejection breaks the handler's contract, so it is left to end the process.
    if (answer instanceof Promise) return answer.then((later) => this.#send(response, later, false));
    this.#send(response, answer, false);
    return undefined;
  }

  #send(response: ServerResponse, answer: HttpResponse, last: boolean): void {
    if (answer.isDropped === true) {
      response.req.socket.destroy();
      return;
    }
    const { status, body } = answer;
    const ends = last || answer.isLast === true || this.#closing !== undefined;
    if (!ends) this.#pipelines.get(response.req.socket)?.finish();
    if (isBodiless(status)) {
      response.writeHead(
        status,
        ends ? [...answer.headers, 'connection', 'close'] : (answer.headers as string[]),
      );
      response.end();
      return;
    }
    const length = body === undefined ? 0 : typeof body === 'string' ? Buffer.byteLength(body) : body.length;
    const headers = answer.headers.concat('content-length', String(length));
    if (ends) headers.push('connection', 'close');
    response.writeHead(status, headers);
    if (length > FLUSH_BYTES) {
      const flushing = this.#flushing.get(response.req.socket);
      flushing?.add(response);
      response.once('close', () => flushing?.delete(response));
    }
    response.end(body, answer.onSent);
  }

  #refusal(status: HttpRefusal): HttpResponse {
    return this.#options.refuse?.(status) ?? plainRefusal(status);
  }

  /** Sends an error response on a connection whose bytes node:http could not parse as a request. */
  #refuseSocket(error: NodeJS.ErrnoException, socket: Socket): void {
    if (!socket.writable || error.code === 'ECONNRESET') {
      socket.destroy();
      return;
    }
    const refusal = this.#refusal(REFUSALS[error.code ?? ''] ?? 400);
    const body = Buffer.from(refusal.body ?? '');
    socket.end(new ResponseWriter().write(refusal, body.length, true, body), 'latin1');
    // The request timeout eventually closes other refused connections, but it does not fire twice.
    if (refusal.status === 408) socket.destroySoon();
  }
}

const REFUSALS: Readonly<Record<string, HttpRefusal>> = {
  HPE_HEADER_OVERFLOW: 431,
  HPE_CHUNK_EXTENSIONS_OVERFLOW: 413,
  ERR_HTTP_REQUEST_TIMEOUT: 408,
};

function plainRefusal(status: HttpRefusal): HttpResponse {
  const phrase = STATUS_CODES[status] ?? 'Error';
  const body = JSON.stringify({ code: phrase.replaceAll(' ', ''), message: phrase });
  return { status, headers: ['content-type', 'application/json'], body };
}

function closeOf(stream: Socket | ServerResponse): Promise<unknown> {
  return new Promise((done) => stream.once('close', done));
}

function peerOf(socket: Socket): string {
  return `${socket.remoteAddress}|${socket.remotePort}`;
}
