/** The PROXY protocol, versions 1 and 2, by which a TCP load balancer names each connection's client. */

import { isIP, type Socket, SocketAddress } from 'node:net';
import { addressMatcher } from './addresses.ts';
import { addressOfEnd, inheritAddresses } from './ipv6-loopback.ts';

const TEXT_START = Buffer.from('PROXY ');
const TEXT_BYTES_MAX = 107;
const BINARY_START = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
const BINARY_FIXED_BYTES = 16;
const Command = { local: 0x20, proxy: 0x21 } as const;
const Family = { ipv4: 1, ipv6: 2 } as const;
const HEADER_TIMEOUT_MS = 5_000;
/** A kubelet shares its machine's address with the balancer, and sends no header. */
const PROBE_STARTS = ['alive', 'ready', 'warm'].map((name) => Buffer.from(`GET /${name} `));
/** The client of such a connection. No IP rule admits it. */
const NOBODY = '::';

/** `client` is absent on a connection of the balancer's own, such as a health check. */
type Header = { readonly bytes: number; readonly client?: string } | 'incomplete' | 'invalid';

const clients = new WeakMap<Socket, string>();

/** The address that a load balancer has named, or else that of the socket's other end. */
export function clientAddress(socket: Socket): string | undefined {
  return clients.get(socket) ?? addressOfEnd(socket, 'remoteAddress');
}

/** Gives a TLS socket the client of the TCP socket that carries it. */
export function inheritClient(secured: Socket, carrier: Socket | undefined): void {
  if (carrier === undefined) return;
  inheritAddresses(secured, carrier);
  const client = clients.get(carrier);
  if (client !== undefined) clients.set(secured, client);
}

/**
 * Takes the header off each connection from `proxies`, and drops one that has none and is no probe.
 * Connections from other addresses pass unchanged, so no client can name an address of its choice.
 */
export function behindProxies(
  proxies: readonly string[] | undefined,
  accept: (socket: Socket) => void,
): (socket: Socket) => void {
  if (!proxies?.length) return accept;
  const isProxy = addressMatcher(proxies);
  return (socket) => {
    if (!isProxy(addressOfEnd(socket, 'remoteAddress') ?? '')) return accept(socket);
    let head = Buffer.alloc(0);
    const drop = () => socket.destroy();
    const timer = setTimeout(drop, HEADER_TIMEOUT_MS).unref();
    const onData = (chunk: Buffer) => {
      head = Buffer.concat([head, chunk]);
      const header = parseHeader(head);
      if (header === 'invalid') drop();
      if (typeof header === 'string') return;
      clearTimeout(timer);
      socket.off('data', onData).off('end', drop).pause();
      if (header.client !== undefined) clients.set(socket, header.client);
      if (head.length > header.bytes) socket.unshift(head.subarray(header.bytes));
      accept(socket);
      socket.resume();
    };
    socket.on('error', drop).on('end', drop).on('data', onData);
  };
}

function parseHeader(head: Buffer): Header {
  const beginsAs = (start: Buffer) => head.subarray(0, start.length).equals(start.subarray(0, head.length));
  if (beginsAs(TEXT_START)) return parseText(head);
  const probe = PROBE_STARTS.find(beginsAs);
  if (probe !== undefined) return head.length < probe.length ? 'incomplete' : { bytes: 0, client: NOBODY };
  return beginsAs(BINARY_START) ? parseBinary(head) : 'invalid';
}

function parseText(head: Buffer): Header {
  const end = head.subarray(0, TEXT_BYTES_MAX).indexOf('\r\n');
  if (end < 0) return head.length < TEXT_BYTES_MAX ? 'incomplete' : 'invalid';
  const [, protocol, client = '', ...rest] = head.toString('latin1', 0, end).split(' ');
  if (protocol === 'UNKNOWN') return { bytes: end + 2 };
  const version = isIP(client);
  return version > 0 && protocol === `TCP${version}` && rest.length === 3
    ? { bytes: end + 2, client }
    : 'invalid';
}

function parseBinary(head: Buffer): Header {
  if (head.length < BINARY_FIXED_BYTES) return 'incomplete';
  const [command, family] = [head.readUInt8(12), head.readUInt8(13) >> 4];
  if (command !== Command.local && command !== Command.proxy) return 'invalid';
  const bytes = BINARY_FIXED_BYTES + head.readUInt16BE(14);
  if (head.length < bytes) return 'incomplete';
  if (command === Command.local || (family !== Family.ipv4 && family !== Family.ipv6)) return { bytes };
  const size = family === Family.ipv4 ? 4 : 16;
  // Two addresses and two ports.
  if (bytes < BINARY_FIXED_BYTES + 2 * size + 4) return 'invalid';
  const source = head.subarray(BINARY_FIXED_BYTES, BINARY_FIXED_BYTES + size);
  if (family === Family.ipv4) return { bytes, client: source.join('.') };
  const address = source.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return { bytes, client: new SocketAddress({ address, family: 'ipv6' }).address };
}
