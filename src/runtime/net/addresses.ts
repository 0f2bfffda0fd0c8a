/** Classification of client addresses. */
import { BlockList, isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';

/** Drops URL brackets, and the prefix with which an IPv6 socket reports an IPv4 client. */
function bare(address: string): string {
  return address.replace(/^\[(.*)\]$/, '$1').replace(/^::ffff:(?=\d+\.)/, '');
}

export function isLoopback(address: string): boolean {
  return /^(127\.[\d.]+|::1)$/.test(bare(address));
}

/** Returns a test for the addresses that this machine has now. */
export function ownAddresses(): (address: string) => boolean {
  const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return (address) => own.some((entry) => entry.address === bare(address));
}

/** Whether the text is an IPv4 address or CIDR range. */
export function isAddressRange(text: string): boolean {
  return isIPv4(text.replace(/\/([12]?\d|3[0-2])$/, ''));
}

/** Returns a test for membership in any of the ranges, each of which passes `isAddressRange`. */
export function addressMatcher(ranges: readonly string[]): (address: string) => boolean {
  const list = new BlockList();
  for (const range of ranges) {
    const [network = '', prefix = '32'] = range.split('/');
    list.addSubnet(network, Number(prefix));
  }
  return (address) => isIPv4(bare(address)) && list.check(bare(address));
}
