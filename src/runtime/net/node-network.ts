import { createHmac } from 'node:crypto';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { assert, sameSecret } from '../../base/index.ts';
import { followsStall, unlessAbandoned } from './abandoned-input.ts';
import { processAnonymousConnections } from './anonymous-connections.ts';
import type { Side } from './certificate-proof.ts';
import type { Channel, Network } from './network.ts';

/** Longest frame that is sent or accepted, in bytes. */
const FRAME_BYTES_MAX = 1 << 30;
const HEADER_BYTES = 4;
const CONNECT_TIMEOUT_MS = 3_000;
/**
 * How long a caller may take to send its proof. Generous, because a region's start fails if it is refused.
 */
const PROOF_TIMEOUT_MS = 10_000;

/**
 * Frames over TCP: each is its length (4 bytes, big-endian) and its bytes. Nagle's algorithm is off, since
 * senders do their own batching. Addresses are `host:port`, with IPv6 hosts in brackets.
 *
 * Only networks with the same `secret` can communicate: both sides first send a proof of it, and send no
 * frame before they have the other's proof. Nothing is encrypted.
 */
export function createTcpNetwork(secret: string): Network {
  return {
    connect(address) {
      return new Promise((resolve, reject) => {
        const { host, port } = parseAddress(address);
        const socket = connect({ host, port, noDelay: true });
        const fail = (error: Error): void => {
          socket.destroy();
          reject(error);
        };
        socket.setTimeout(CONNECT_TIMEOUT_MS, () => fail(new TcpNetworkError(`no answer from ${address}`)));
        socket.once('error', fail);
        socket.once('connect', () => {
          socket.setTimeout(0);
          socket.removeAllListeners('timeout');
          socket.off('error', fail);
          socket.write(proofOf(secret, 'caller', port));
          resolve(new TcpChannel(socket, 'caller', proofOf(secret, 'listener', port)));
        });
      });
    },
    listen(address, accept) {
      return new Promise((resolve, reject) => {
        const { host, port } = parseAddress(address);
        const sockets = new Set<Socket>();
        const server = createServer({ noDelay: true }, (socket) => {
          sockets.add(socket);
          socket.once('close', () => sockets.delete(socket));
          admit(socket, secret, accept);
        });
        server.once('error', reject);
        server.listen({ host, port }, () => {
          server.off('error', reject);
          // A failed accept, for lack of file descriptors, costs only that connection; its caller retries.
          server.on('error', () => undefined);
          resolve({ address: formatAddress(server, host), close: () => closeServer(server, sockets) });
        });
      });
    },
  };
}

/**
 * Any process may take over the port of one that died, and then receives its peers' connections. So the
 * secret is never sent, and a caller's proof is valid neither as a listener's proof nor at another port.
 */
function proofOf(secret: string, side: 'caller' | 'listener', port: number): Buffer {
  return createHmac('sha256', secret).update(`${side} ${port}`).digest();
}

/** Until a caller's proof has arrived, nothing is sent to it and `accept` is not called. */
function admit(socket: Socket, secret: string, accept: (channel: Channel) => void): void {
  const port = socket.localPort ?? 0;
  const anonymous = processAnonymousConnections().admit(socket);
  const timer = setTimeout(() => socket.destroy(), PROOF_TIMEOUT_MS);
  socket.once('close', () => clearTimeout(timer));
  const channel = new TcpChannel(socket, 'listener', proofOf(secret, 'caller', port), () => {
    clearTimeout(timer);
    anonymous.leave();
    socket.write(proofOf(secret, 'listener', port));
    accept(channel);
  });
}

/**
 * Consumes `proof` from the start of the stream, and leaves the rest. Any other start destroys the socket.
 */
function awaitProof(socket: Socket, proof: Buffer, onProven: () => void): void {
  const check = (): void => {
    const shown: Buffer | null = socket.read(proof.length);
    if (shown === null) return;
    socket.off('readable', check);
    // `shown` is shorter than the proof if the stream has ended.
    if (sameSecret(shown, proof)) onProven();
    else socket.destroy();
  };
  socket.on('readable', check);
}

export class TcpNetworkError extends Error {
  override name = 'TcpNetworkError';
}

export function parseAddress(address: string): { host: string; port: number } {
  const [, host = '', digits = ''] = /^(.+):(\d{1,5})$/.exec(address) ?? [];
  const port = Number(digits);
  if (host === '' || port > 65_535) throw new TcpNetworkError(`'${address}' is not of the form host:port`);
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port };
}

function formatAddress(server: Server, host: string): string {
  const bound = server.address();
  assert(bound !== null && typeof bound === 'object', 'a TCP server is bound to an address');
  return host.includes(':') ? `[${host}]:${bound.port}` : `${host}:${bound.port}`;
}

function closeServer(server: Server, sockets: ReadonlySet<Socket>): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    for (const socket of sockets) socket.destroy();
  });
}

export class TcpChannel implements Channel {
  readonly #socket: Socket;
  readonly #frames = new FrameReader();
  /** A caller gets only replies, which count even if their sender has closed since. */
  readonly #getsRequests: boolean;
  #isProven = false;
  #isClosed = false;
  #onFrame: ((frame: Buffer) => void) | undefined;
  #onClose: (() => void) | undefined;

  /** No frame is delivered or sent before the peer's `proof` has arrived. Mutual TLS needs no proof. */
  constructor(socket: Socket, side: Side, proof?: Buffer, onProven?: () => void) {
    this.#socket = socket;
    this.#getsRequests = side === 'listener';
    // A 'close' event follows every error, and is handled below.
    socket.on('error', () => undefined);
    socket.on('end', () => socket.destroy());
    socket.on('close', () => this.#closed());
    if (proof === undefined) {
      this.#isProven = true;
      return;
    }
    // Hold back all output: a process that has taken over a dead peer's port must not read its requests.
    socket.cork();
    awaitProof(socket, proof, () => {
      this.#isProven = true;
      socket.uncork();
      if (this.#isClosed) this.#end();
      else this.#flow();
      onProven?.();
    });
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  get arrivingBytes(): number {
    return this.#frames.bytes;
  }

  send(frame: Uint8Array): void {
    assert(frame.length <= FRAME_BYTES_MAX, 'frames are at most 1 GiB');
    if (this.#isClosed || this.#socket.destroyed) return;
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32BE(frame.length);
    this.#socket.cork();
    this.#socket.write(header);
    this.#socket.write(frame);
    this.#socket.uncork();
  }

  onFrame(handler: (frame: Buffer) => void): void {
    assert(this.#onFrame === undefined, 'a channel has one owner');
    this.#onFrame = handler;
    this.#flow();
  }

  onClose(handler: () => void): void {
    assert(this.#onClose === undefined, 'a channel has one owner');
    this.#onClose = handler;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Sends the remaining output, then closes. The timeout frees the socket if the peer does not read.
    this.#socket.setTimeout(CONNECT_TIMEOUT_MS, () => this.#socket.destroy());
    if (this.#isProven) this.#end();
  }

  /** Call it only after the proof has arrived, because ending a socket uncorks it. */
  #end(): void {
    this.#socket.end();
    this.#socket.resume();
  }

  #flow(): void {
    const handler = this.#onFrame;
    if (handler === undefined || !this.#isProven) return;
    // A socket without a `data` listener does not flow, so earlier input is still buffered in it.
    this.#socket.on('data', (chunk: Buffer) => {
      if (!this.#getsRequests || !followsStall()) return this.#receive(chunk, handler);
      unlessAbandoned(
        this.#socket,
        () => this.#receive(chunk, handler),
        () => this.#socket.destroy(),
      );
    });
  }

  #receive(chunk: Buffer, handler: (frame: Buffer) => void): void {
    if (this.#isClosed) return;
    this.#frames.push(chunk);
    for (let frame = this.#frames.next(); frame !== undefined; frame = this.#frames.next()) {
      handler(frame);
      if (this.#isClosed) return;
    }
    if (this.#frames.isTooLong) this.#socket.destroy();
  }

  #closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClose?.();
  }
}

/**
 * Splits a byte stream into frames. It allocates only for bytes that have arrived, whatever a header claims.
 */
class FrameReader {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** The length of the current frame; undefined while its header is incomplete. */
  #length: number | undefined;

  /** The bytes that were received and not yet returned. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the current frame exceeds the limit. The stream cannot be read any further then. */
  get isTooLong(): boolean {
    return this.#length !== undefined && this.#length > FRAME_BYTES_MAX;
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /** The next whole frame: a view when it came in one chunk. */
  next(): Buffer | undefined {
    if (this.#length === undefined) {
      if (this.#bytes < HEADER_BYTES) return undefined;
      this.#length = this.#take(HEADER_BYTES).readUInt32BE();
    }
    if (this.isTooLong || this.#bytes < this.#length) return undefined;
    const frame = this.#take(this.#length);
    this.#length = undefined;
    return frame;
  }

  #take(length: number): Buffer {
    this.#bytes -= length;
    const first = this.#chunks[0];
    if (first !== undefined && first.length > length) {
      this.#chunks[0] = first.subarray(length);
      return first.subarray(0, length);
    }
    const parts: Buffer[] = [];
    let missing = length;
    let used = 0;
    while (missing > 0) {
      const chunk = this.#chunks[used];
      assert(chunk !== undefined, 'the chunks hold the counted bytes');
      if (chunk.length > missing) {
        parts.push(chunk.subarray(0, missing));
        this.#chunks[used] = chunk.subarray(missing);
        missing = 0;
      } else {
        parts.push(chunk);
        missing -= chunk.length;
        used++;
      }
    }
    this.#chunks.splice(0, used);
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts, length);
  }
}
