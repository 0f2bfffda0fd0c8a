/**
 * The budget of the connections that have not signed in. All listeners of a process share one pool, so a
 * client without a key can hold only a bounded amount of memory, sockets and time (decision 186).
 */

import type { Socket } from 'node:net';
import { hasDescriptorForClient, openFilesMax } from '../process/open-files.ts';
import { clientAddress } from './proxy-protocol.ts';

export interface AnonymousLimits {
  readonly connections: number;
  /** The bytes that all connections may hold without a reservation: unanswered input and unread output. */
  readonly bytes: number;
  /** The unanswered input that one connection may hold without a reservation. */
  readonly connectionBytes: number;
  /** The bytes that all connections may reserve for large requests. One client address may take half. */
  readonly reservedBytes: number;
  /** The time allowed to sign in, and the longest time to hold a reservation while others wait for one. */
  readonly signInMs: number;
  /** While others wait, a reservation ends when less than `LARGE_REQUEST_BYTES` arrive in this time. */
  readonly stallMs: number;
  readonly sweepMs: number;
}

export const ANONYMOUS_LIMITS: AnonymousLimits = {
  connections: 10_000,
  bytes: 64 << 20,
  connectionBytes: 512 << 10,
  reservedBytes: 64 << 20,
  signInMs: 60_000,
  stallMs: 5_000,
  sweepMs: 1_000,
};

/** A transport reads more than this of an anonymous request only with a reservation. */
export const LARGE_REQUEST_BYTES = 64 << 10;
/** A full pool frees this share at once, so that a flood does not cost a search for each connection. */
const SHED_SHARE = 0.01;

const bySocket = new WeakMap<Socket, AnonymousConnection>();
let processPool: AnonymousConnections | undefined;

/** Undefined once the connection has signed in or closed. */
export function anonymousOf(socket: Socket | undefined): AnonymousConnection | undefined {
  return socket && bySocket.get(socket);
}

/** The pool of this process. It leaves half of the file descriptors to the stores and to other clients. */
export function processAnonymousConnections(): AnonymousConnections {
  processPool ??= new AnonymousConnections({
    ...ANONYMOUS_LIMITS,
    connections: Math.min(ANONYMOUS_LIMITS.connections, Math.floor(openFilesMax() / 2)),
  });
  return processPool;
}

export class AnonymousConnections {
  readonly limits: AnonymousLimits;
  /** Ordered by the time of the last response, oldest first. */
  readonly #open = new Set<AnonymousConnection>();
  readonly #reserving = new Set<AnonymousConnection>();
  readonly #waiting = new Map<AnonymousConnection, { readonly bytes: number; readonly resume: () => void }>();
  #bytes = 0;
  #sweeps: NodeJS.Timeout | undefined;

  constructor(limits: AnonymousLimits) {
    this.limits = limits;
  }

  /** Admits and watches a socket that was just accepted, or closes it for lack of file descriptors. */
  accept(socket: Socket): boolean {
    if (!hasDescriptorForClient()) {
      // A flood without a key must not keep other clients out.
      if (this.#open.size <= this.limits.connections / 2) {
        socket.destroy();
        return false;
      }
      this.#shed(() => 1, 1);
    }
    this.admit(socket).watch(socket);
    return true;
  }

  /** Counts a socket that was just accepted. */
  admit(socket: Socket): AnonymousConnection {
    if (this.#open.size >= this.limits.connections) this.#shed(() => 1, this.limits.connections * SHED_SHARE);
    const connection = new AnonymousConnection(this, socket);
    this.#open.add(connection);
    this.#sweeps ??= setInterval(() => this.#sweep(), this.limits.sweepMs).unref();
    return connection;
  }

  /** Adds to the bytes that the connections hold; a negative number frees them. */
  charge(bytes: number): void {
    this.#bytes += bytes;
    if (bytes <= 0 || this.#bytes <= this.limits.bytes) return;
    this.#shed((one) => one.chargedBytes, this.#bytes - this.limits.bytes * (1 - SHED_SHARE));
  }

  noteAnswer(connection: AnonymousConnection): void {
    if (this.#open.delete(connection)) this.#open.add(connection);
  }

  /** See `AnonymousConnection.reserve`. */
  reserve(connection: AnonymousConnection, bytes: number, resume: () => void): boolean {
    this.#waiting.delete(connection);
    if (this.#grant(connection, bytes)) return true;
    this.#waiting.set(connection, { bytes, resume });
    return false;
  }

  /** Ends a reservation. A connection that waits for one may read again. */
  release(connection: AnonymousConnection): void {
    const own = this.#waiting.get(connection);
    this.#waiting.delete(connection);
    if (own !== undefined) queueMicrotask(own.resume);
    if (!this.#reserving.delete(connection)) return;
    for (const [waiter, { bytes, resume }] of this.#waiting) {
      if (!this.#grant(waiter, bytes)) continue;
      this.#waiting.delete(waiter);
      queueMicrotask(resume);
    }
  }

  remove(connection: AnonymousConnection): void {
    this.#open.delete(connection);
    this.release(connection);
    if (this.#open.size > 0) return;
    clearInterval(this.#sweeps);
    this.#sweeps = undefined;
  }

  #grant(connection: AnonymousConnection, bytes: number): boolean {
    const { address } = connection;
    let all = bytes;
    let ofAddress = bytes;
    for (const other of this.#reserving) {
      if (other === connection) continue;
      all += other.reservedBytes;
      if (other.address === address) ofAddress += other.reservedBytes;
    }
    if (all > this.limits.reservedBytes || ofAddress > this.limits.reservedBytes / 2) return false;
    this.#reserving.add(connection);
    connection.onGranted(bytes);
    return true;
  }

  /** Drops connections with a total weight of `excess`, starting with those of the heaviest address. */
  #shed(weightOf: (connection: AnonymousConnection) => number, excess: number): void {
    const weights = new Map<string, number>();
    for (const one of this.#open) weights.set(one.address, (weights.get(one.address) ?? 0) + weightOf(one));
    const ranked = [...this.#open]
      .map((one) => ({ one, own: weightOf(one), ofAddress: weights.get(one.address) ?? 0 }))
      .filter(({ own }) => own > 0)
      .sort((a, b) => b.ofAddress - a.ofAddress || b.own - a.own);
    let left = excess;
    for (const { one, own } of ranked) {
      if (left <= 0) return;
      left -= own;
      one.drop();
    }
  }

  #sweep(): void {
    const nowMs = performance.now();
    for (const connection of this.#open) connection.sweep(nowMs, this.#waiting.size > 0);
  }
}

/** One connection's share of the pool. Its methods do nothing once it has signed in or closed. */
export class AnonymousConnection {
  chargedBytes = 0;
  reservedBytes = 0;
  readonly #pool: AnonymousConnections;
  readonly #carrier: Socket;
  readonly #remoteAddress: string;
  /** The TLS socket, or else the same as the carrier. */
  #socket: Socket;
  #deadlineMs: number;
  /** The carrier's `bytesRead` when the server last held none of its input. */
  #settledBytes = 0;
  #inFlight = 0;
  #bytesAtRequest = 0;
  #grantedMs = 0;
  #progress = { atMs: 0, bytes: 0 };
  #hasLeft = false;

  constructor(pool: AnonymousConnections, carrier: Socket) {
    this.#pool = pool;
    this.#carrier = carrier;
    this.#socket = carrier;
    this.#remoteAddress = carrier.remoteAddress ?? '';
    this.#deadlineMs = performance.now() + pool.limits.signInMs;
    bySocket.set(carrier, this);
    carrier.once('close', this.leave);
  }

  get address(): string {
    return clientAddress(this.#carrier) ?? this.#remoteAddress;
  }

  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  get isBusy(): boolean {
    return this.#inFlight > 0;
  }

  /** The bytes that have arrived since the server last held none of this connection's input. */
  get heldBytes(): number {
    return this.#carrier.bytesRead - this.#settledBytes;
  }

  /**
   * Measures usage after each chunk from `socket`, which is the TCP socket (the carrier) or its TLS socket.
   */
  watch(socket: Socket): void {
    this.#socket.off('data', this.#measure);
    this.#socket = socket;
    bySocket.set(socket, this);
    socket.on('data', this.#measure);
  }

  /**
   * Asks for room for a large request. If the result is false, the caller stops reading until `resume`.
   * A second call replaces the first.
   */
  reserve(bytes: number, resume: () => void): boolean {
    return this.#hasLeft || bytes <= this.reservedBytes || this.#pool.reserve(this, bytes, resume);
  }

  onGranted(bytes: number): void {
    this.reservedBytes = bytes;
    this.#grantedMs = performance.now();
    this.#progress = { atMs: this.#grantedMs, bytes: this.#carrier.bytesRead };
    this.#setCharge(0);
  }

  /**
   * Records that a whole request has arrived. The connection is not timed out while the server handles it.
   */
  beginRequest(): void {
    if (this.#inFlight++ === 0) this.#bytesAtRequest = this.#carrier.bytesRead;
  }

  endRequest(): void {
    this.#inFlight--;
  }

  /** Records that the server no longer holds any of the connection's input. */
  settle(): void {
    if (this.#hasLeft) return;
    this.#settledBytes = this.#carrier.bytesRead;
    this.reservedBytes = 0;
    this.#setCharge(0);
    this.#pool.release(this);
  }

  /** Lets a connection that needs no sign-in for its purpose stay for `ms` more. */
  extend(ms = this.#pool.limits.signInMs): void {
    this.#deadlineMs = performance.now() + ms;
    this.#pool.noteAnswer(this);
  }

  /** Removes the connection from the pool, when it has signed in or closed. */
  readonly leave = (): void => {
    if (this.#hasLeft) return;
    this.#setCharge(0);
    this.#hasLeft = true;
    this.#socket.off('data', this.#measure);
    this.#carrier.off('close', this.leave);
    bySocket.delete(this.#socket);
    bySocket.delete(this.#carrier);
    this.#pool.remove(this);
  };

  drop(): void {
    this.leave();
    this.#socket.destroy();
    this.#carrier.destroy();
  }

  sweep(nowMs: number, isContended: boolean): void {
    this.#measure();
    if (this.isBusy) return;
    if (nowMs >= this.#deadlineMs || (this.#wastesReservation(nowMs) && isContended)) this.drop();
  }

  #wastesReservation(nowMs: number): boolean {
    if (this.reservedBytes === 0) return false;
    const { stallMs, signInMs } = this.#pool.limits;
    const bytes = this.#carrier.bytesRead;
    if (bytes - this.#progress.bytes >= LARGE_REQUEST_BYTES) this.#progress = { atMs: nowMs, bytes };
    return nowMs - this.#progress.atMs >= stallMs || nowMs - this.#grantedMs >= signInMs;
  }

  /** With a reservation, only the protocol's own limit bounds a request until it is complete. */
  readonly #measure = (): void => {
    if (this.#hasLeft) return;
    const behindRequest = this.isBusy ? this.#carrier.bytesRead - this.#bytesAtRequest : 0;
    const input = this.reservedBytes > 0 ? behindRequest : this.heldBytes;
    if (input > this.#pool.limits.connectionBytes) this.drop();
    else this.#setCharge(input + this.#socket.writableLength);
  };

  #setCharge(bytes: number): void {
    const more = bytes - this.chargedBytes;
    this.chargedBytes = bytes;
    this.#pool.charge(more);
  }
}
