import type { Socket } from 'node:net';
import { followsStall, unlessAbandoned } from './abandoned-input.ts';
import { type AnonymousConnection, anonymousOf, LARGE_REQUEST_BYTES } from './anonymous-connections.ts';
import type { AcceptConnection, Connection, ConnectionHandler } from './connection.ts';
import { addressOfEnd } from './ipv6-loopback.ts';
import { openIntake } from './large-requests.ts';
import { clientAddress } from './proxy-protocol.ts';

/** How data crosses the socket: as bytes, or as WebSocket messages. */
export interface Framing {
  write(data: Uint8Array | string, onSent?: () => void): void;
  pause(): void;
  resume(): void;
  end(hasSignedIn: boolean): void;
  /** The most input that the protocol holds before sign-in, if that is more than a small request. */
  readonly anonymousBytesMax?: number;
  readonly userAgent?: string | undefined;
}

/** How long a closing connection waits for a client that does not read its output. */
const LINGER_MS = 10_000;

/** A Connection over a socket. It stops reading while its output buffer is full. */
export class SocketConnection implements Connection {
  readonly secure: boolean;
  readonly host: string;
  readonly port: number;
  readonly peer: string;
  readonly userAgent: string | undefined;
  readonly #socket: Socket;
  readonly #framing: Framing;
  readonly #handler: ConnectionHandler;
  readonly #drainWaiters: (() => void)[] = [];
  readonly #anonymous: AnonymousConnection | undefined;
  #isPaused = false;
  /** Whether reading is paused because of the anonymous pool's limits. */
  #isHeld = false;
  #isClosed = false;
  #hasSignedIn = false;
  /** Whether reading is paused because other large requests fill the memory budget. */
  #awaitsMemory = false;
  readonly #intake = openIntake(() => {
    this.#awaitsMemory = false;
    if (!this.#isPaused) this.resume();
  });

  constructor(socket: Socket, framing: Framing, accept: AcceptConnection) {
    const { encrypted, servername } = socket as { encrypted?: boolean; servername?: string | false };
    this.secure = encrypted === true;
    this.host = servername || hostOf(addressOfEnd(socket, 'localAddress'));
    this.port = socket.localPort ?? 0;
    this.peer = `${hostOf(clientAddress(socket))}:${socket.remotePort}`;
    this.userAgent = framing.userAgent;
    this.#socket = socket;
    this.#framing = framing;
    this.#anonymous = anonymousOf(socket);
    if (this.#anonymous !== undefined && framing.anonymousBytesMax !== undefined)
      socket.on('data', this.regulate);
    if (this.#intake !== undefined) socket.prependListener('data', (data: Buffer) => this.#count(data));
    socket.on('drain', () => this.#onDrain());
    socket.once('close', () => {
      this.#isClosed = true;
      this.#intake?.lose();
      this.#onDrain();
      this.#handler.onClose();
    });
    this.#handler = accept(this);
  }

  deliver(data: Buffer, isText: boolean): void {
    if (followsStall())
      unlessAbandoned(
        this.#socket,
        () => this.#pass(data, isText),
        () => this.close(),
      );
    else this.#pass(data, isText);
  }

  #pass(data: Buffer, isText: boolean): void {
    if (!this.#isClosed) this.#handler.onData(data, isText);
  }

  write(data: Uint8Array | string, onSent?: () => void): boolean {
    this.#intake?.end();
    if (this.#isClosed || !this.#socket.writable) return true;
    this.#framing.write(data, onSent);
    if (!this.#socket.writableNeedDrain) return true;
    this.#framing.pause();
    return false;
  }

  drained(): Promise<void> {
    if (!this.#socket.writableNeedDrain) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  pause(): void {
    this.#isPaused = true;
    this.#framing.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#socket.writableNeedDrain && !this.#isHeld && !this.#awaitsMemory) this.#framing.resume();
  }

  signIn(): void {
    this.#hasSignedIn = true;
    this.#anonymous?.leave();
    this.regulate();
  }

  keepAlive(): void {
    this.#anonymous?.settle();
    this.#anonymous?.extend();
  }

  /** An anonymous client may send large input only with a reservation, and one large request at a time. */
  readonly regulate = (): void => {
    const anonymous = this.#anonymous;
    const { anonymousBytesMax } = this.#framing;
    if (anonymous === undefined || anonymousBytesMax === undefined || this.#isClosed) return;
    if (anonymous.hasLeft) this.#socket.off('data', this.regulate);
    const isLarge = !anonymous.hasLeft && anonymous.heldBytes > LARGE_REQUEST_BYTES;
    const wasHeld = this.#isHeld;
    this.#isHeld = isLarge && (!anonymous.reserve(anonymousBytesMax, this.regulate) || anonymous.isBusy);
    if (this.#isHeld) this.#framing.pause();
    else if (wasHeld && !this.#isPaused) this.resume();
  };

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#framing.end(this.#hasSignedIn);
    // Unread input would turn the close into a reset, which can discard the last response.
    this.#framing.resume();
    const timer = setTimeout(() => this.#socket.destroy(), LINGER_MS).unref();
    this.#socket.once('close', () => clearTimeout(timer));
  }

  #count({ length }: Buffer): void {
    if (this.#isClosed || this.#anonymous?.hasLeft === false || this.#intake?.add(length) !== false) return;
    this.#awaitsMemory = true;
    this.#framing.pause();
  }

  #onDrain(): void {
    if (!this.#isPaused && !this.#isHeld && !this.#awaitsMemory) this.#framing.resume();
    for (const resolve of this.#drainWaiters.splice(0)) resolve();
  }
}

function hostOf(address = ''): string {
  const unmapped = address.replace(/^::ffff:(?=\d+\.)/, '');
  return unmapped.includes(':') ? `[${unmapped}]` : unmapped;
}
