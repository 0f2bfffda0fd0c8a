/**
 * Lets a listener on 127.0.0.1 also accept on ::1. Clients of `localhost` try ::1 first, and Windows takes
 * two seconds to refuse a connection.
 *
 * Both ends of such a connection count as 127.0.0.1. So IP rules, and the addresses that MongoDB and
 * Cassandra announce, do not depend on how a client resolves `localhost`.
 */
import { type AddressInfo, createServer, type Server, type ServerOpts, type Socket } from 'node:net';

const IPV4_LOOPBACK = '127.0.0.1';

const aliased = new WeakSet<Socket>();

/**
 * Passes the connections of ::1 to `server`, which is listening. Does nothing if the machine has no IPv6, or
 * the port is taken there. The returned function stops accepting, and waits for those connections to end.
 */
export async function alsoOnIpv6Loopback(server: Server, options: ServerOpts): Promise<() => Promise<void>> {
  const { address, port } = server.address() as AddressInfo;
  if (address !== IPV4_LOOPBACK && address !== '0.0.0.0') return async () => undefined;
  const second = createServer(options, (socket) => {
    aliased.add(socket);
    server.emit('connection', socket);
  });
  await new Promise<void>((done) => second.on('error', () => done()).listen(port, '::1', done));
  return () => new Promise((done) => second.close(() => done()));
}

export function addressOfEnd(socket: Socket, end: 'localAddress' | 'remoteAddress'): string | undefined {
  return aliased.has(socket) ? IPV4_LOOPBACK : socket[end];
}

/** Gives a TLS socket the addresses of the TCP socket that carries it. */
export function inheritAddresses(secured: Socket, carrier: Socket): void {
  if (aliased.has(carrier)) aliased.add(secured);
}
