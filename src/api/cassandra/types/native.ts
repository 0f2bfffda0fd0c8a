/** The table of native types. */
import { isAscii, isUtf8 } from 'node:buffer';
import { isWellFormed } from '../../../resource/index.ts';
import { decimal, fixedInteger, floatingPoint, varint } from './numbers.ts';
import { hexOf, type Scalar } from './scalar.ts';
import { date, duration, time, timestamp } from './temporal.ts';

/**
 * A sort key for bytes of any length. It escapes zero bytes, so that the terminator sorts before all else.
 */
function bytesKey(hex: string): string {
  return `${hex.includes('00') ? hex.replace(/../g, (byte) => (byte === '00' ? '001' : byte)) : hex}000`;
}

function characters(id: number, isValid: (bytes: Buffer) => boolean): Scalar<string> {
  return {
    id,
    forms: ['string'],
    parse: (text) => (isWellFormed(text) && isValid(Buffer.from(text)) ? text : undefined),
    read: (bytes) => (isValid(bytes) ? bytes.toString() : undefined),
    write: (out, value) => out.text(value),
    sortKey: (value) => bytesKey(Buffer.from(value).toString('hex')),
  };
}

const blob: Scalar<string> = {
  id: 0x03,
  forms: ['hex'],
  parse: (text) => (text.length % 2 === 0 && /^0x[\da-f]*$/i.test(text) ? text.toLowerCase() : undefined),
  read: (bytes) => `0x${bytes.toString('hex')}`,
  write: (out, value) => out.text(value.slice(2), 'hex'),
  sortKey: (value) => bytesKey(value.slice(2)),
};

const boolean: Scalar<boolean> = {
  id: 0x04,
  size: 1,
  forms: ['boolean'],
  parse: (text) => (/^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : undefined),
  read: (bytes) => bytes[0] !== 0,
  write: (out, value) => out.byte(Number(value)),
  sortKey: (value) => (value ? '1' : '0'),
};

/** Formats the first 32 hex digits as a UUID. */
export function uuidOf(hex: string): string {
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20, 32)].join(
    '-',
  );
}

/** The timestamp of a version 1 UUID, in hex. */
export function ticksOf(uuid: string): string {
  return uuid.slice(15, 18) + uuid.slice(9, 13) + uuid.slice(0, 8);
}

const uuid: Scalar<string> = {
  id: 0x0c,
  size: 16,
  forms: ['uuid'],
  parse: (text) => (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text) ? text.toLowerCase() : undefined),
  read: (bytes) => uuidOf(bytes.toString('hex')),
  write: (out, value) => out.text(value.replaceAll('-', ''), 'hex'),
  sortKey: (value) =>
    value[14] + (value[14] === '1' ? ticksOf(value) + value.slice(19) : value).replaceAll('-', ''),
};

const ifTimeBased = (value: string | undefined) => (value?.[14] === '1' ? value : undefined);

const timeuuid: Scalar<string> = {
  ...uuid,
  id: 0x0f,
  parse: (text) => ifTimeBased(uuid.parse(text)),
  read: (bytes) => ifTimeBased(uuid.read(bytes)),
  // Cassandra compares the last eight bytes as signed.
  sortKey: (value) =>
    ticksOf(value) + hexOf(BigInt(`0x${value.slice(19).replace('-', '')}`) ^ 0x8080_8080_8080_8080n, 16),
};

function parseAddress(text: string): string | undefined {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) {
    const bytes = text.split('.').map(Number);
    return bytes.every((byte) => byte < 256) ? bytes.join('.') : undefined;
  }
  const url = `cql://[${text}]`;
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : undefined;
}

function addressHex(address: string): string {
  if (!address.includes(':')) return Buffer.from(address.split('.').map(Number)).toString('hex');
  const expand = (groups: string) => groups.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, '0'));
  const [head = '', tail = ''] = address.split('::').map(expand);
  return head.padEnd(32 - tail.length, '0') + tail;
}

/** An IPv6 address of the form `::ffff:a.b.c.d` stands for the IPv4 address that it ends in. */
function unmapped(address: string): string {
  const [, ipv4] = /^0{20}f{4}(.{8})$/.exec(addressHex(address)) ?? [];
  return ipv4 === undefined ? address : Buffer.from(ipv4, 'hex').join('.');
}

/** An IPv6 address with all eight groups. */
function uncompressed(address: string): string {
  const groups = addressHex(address).match(/.{4}/g) ?? [];
  return groups.map((group) => group.replace(/^0{1,3}/, '')).join(':');
}

const inet: Scalar<string> = {
  id: 0x10,
  forms: ['string'],
  parse(text) {
    const address = parseAddress(text);
    return address && unmapped(address);
  },
  read(bytes) {
    if (bytes.length === 16) return parseAddress(bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:'));
    return bytes.length === 4 ? bytes.join('.') : undefined;
  },
  write: (out, value) => out.text(addressHex(value), 'hex'),
  sortKey: (value) => bytesKey(addressHex(value)),
  format(value) {
    const address = unmapped(value);
    return address.includes(':') ? uncompressed(address) : address;
  },
};

export const SCALARS = {
  ascii: { ...characters(0x01, isAscii), advice: 'Invalid ASCII character' },
  bigint: fixedInteger(0x02, 8),
  blob,
  boolean,
  counter: fixedInteger(0x05, 8),
  date,
  decimal,
  double: floatingPoint(0x07, 8),
  duration,
  float: floatingPoint(0x08, 4),
  inet,
  int: fixedInteger(0x09, 4),
  smallint: fixedInteger(0x13, 2),
  text: characters(0x0d, isUtf8),
  time,
  timestamp,
  timeuuid,
  tinyint: fixedInteger(0x14, 1),
  uuid,
  varint,
};
