/** TCP listeners that track their sockets. */

import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { hasDescriptorForClient } from '../process/open-files.ts';
import { isLoopback } from './addresses.ts';
import { addressOfEnd, alsoOnIpv6Loopback } from './ipv6-loopback.ts';

export interface ListenAddress {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
}

export interface TcpListenOptions extends ListenAddress {
  /**
   * The server ends its connections with a TCP reset, which clients see as an error, and not with a FIN.
   * A protocol's own close of a connection that has signed in is a FIN.
   */
  readonly resets?: boolean;
}

export interface TcpListener {
  readonly port: number;
  /** Stops accepting and drops the open connections. */
  close(): Promise<void>;
}

const KEEP_ALIVE_DELAY_MS = 60_000;
/** A reset can discard output that the client has not read yet. */
const RESET_DELAY_MS = 250;
/** How long a proxy's client may take to read the rest, after the target has closed. */
const LINGER_MS = 10_000;

function dropSocket(socket: Socket, resets = false): void {
  // The platform cannot reset a socket that has begun an orderly close.
  if (resets && socket.writable) socket.resetAndDestroy();
  else socket.destroy();
}

/** Gives the client time to read the last response. */
export function resetSoon(socket: Socket): void {
  setTimeout(dropSocket, socket.bytesWritten > 0 ? RESET_DELAY_MS : 0, socket, true).unref();
}

/** Rejects with the platform's error when the address cannot be bound. */
export async function listenTcp(
  address: TcpListenOptions,
  accept: (socket: Socket) => void,
): Promise<TcpListener> {
  const sockets = new Set<Socket>();
  const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS };
  const server = createServer(options, (socket) => {
    sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.once('close', () => sockets.delete(socket));
    accept(socket);
  });
  await new Promise<void>((resolve, reject) => {
    // The handler stays: a failed accept later costs only that connection.
    server.on('error', reject).listen(address.port, address.host, resolve);
  });
  const closeIpv6 = await alsoOnIpv6Loopback(server, options);
  const close = async (): Promise<void> => {
    const closed = Promise.all([new Promise((resolve) => server.close(resolve)), closeIpv6()]);
    for (const socket of sockets) dropSocket(socket, address.resets);
    await closed;
  };
  return { port: (server.address() as AddressInfo).port, close };
}

export interface TcpProxy extends TcpListener {
  /** Drops the connections that lead to a former target. A connection also checks when it sends data. */
  dropStale(delayMs?: number): void;
  /** Drops the connections to a target that has stopped answering. */
  dropTo(port: number): void;
  hasClients(): boolean;
}

/** Returns a promise while clients must wait, because their target may be about to change. */
export type Hold = () => Promise<void> | undefined;

export interface TcpProxyOptions extends TcpListenOptions {
  readonly hold?: Hold | undefined;
  /** A connection to a former target stays until it has this age. */
  readonly ageMsMin?: number;
  /**
   * Asks a former target to end its connections itself. Returns whether it will; the proxy then keeps them.
   */
  readonly handBack?: ((port: number) => boolean) | undefined;
}

/** Forwards connections unchanged, TLS included, to another port of the address that the client dialled. */
export async function listenTcpProxy(
  address: TcpProxyOptions,
  targetPort: (clientAddress: string) => number | undefined,
  onRefused?: (clientAddress: string) => void,
): Promise<TcpProxy> {
  const open = new Set<{ port: number; check(delayMs: number): void; drop(): void }>();
  const accept = (client: Socket): void => {
    const hold = address.hold?.();
    if (hold !== undefined) return void hold.then(() => client.destroyed || accept(client));
    const peer = addressOfEnd(client, 'remoteAddress') ?? '';
    const port = targetPort(peer);
    const host = addressOfEnd(client, 'localAddress');
    if (port === undefined || host === undefined || !hasDescriptorForClient()) {
      onRefused?.(peer);
      dropSocket(client, address.resets);
      return;
    }
    // The target must not take a client for a loopback one because it dialled a loopback address.
    const source = isLoopback(host) && !isLoopback(peer) ? { localAddress: peer } : {};
    const upstream = connect({ host, port, noDelay: true, ...source });
    const drop = () => {
      dropSocket(client, address.resets);
      // A FIN would wait behind the input that a frozen target has no room for.
      dropSocket(upstream, !upstream.connecting);
    };
    const keptUntilMs = performance.now() + (address.ageMsMin ?? 0);
    const check = (delayMs: number): void => {
      if (targetPort(peer) === port || address.handBack?.(port) === true) return;
      const waitMs = Math.max(delayMs, keptUntilMs - performance.now());
      if (waitMs > 0) setTimeout(check, waitMs, 0).unref();
      else drop();
    };
    const connection = { port, check, drop };
    open.add(connection);
    upstream.on('error', drop);
    client.on('data', () => {
      const hold = address.hold?.();
      if (hold === undefined) return check(0);
      upstream.cork();
      void hold.then(() => {
        check(0);
        upstream.uncork();
      });
    });
    client.once('close', () => {
      open.delete(connection);
      upstream.destroySoon();
    });
    if (address.resets) upstream.once('end', () => resetSoon(client));
    // The target enforces the deadlines, also for a client that ignores the end of the stream.
    upstream.once('close', () => setTimeout(drop, LINGER_MS).unref());
    client.pipe(upstream).pipe(client, { end: !address.resets });
  };
  const listener = await listenTcp(address, accept);
  const dropStale = (delayMs = 0): void => {
    for (const { check } of open) check(delayMs);
  };
  const dropTo = (silent: number): void => {
    for (const { port, drop } of open) if (port === silent) drop();
  };
  return { ...listener, dropStale, dropTo, hasClients: () => open.size > 0 };
}
