/** The two extensions that hold host names. @peculiar/x509 has no class for name constraints. */
import { isIP, isIPv4 } from 'node:net';
import { Extension, type X509Certificate } from '@peculiar/x509';
import { Constructed, Primitive, Sequence } from 'asn1js';

const SUBJECT_ALT_NAME = '2.5.29.17';
const NAME_CONSTRAINTS = '2.5.29.30';
const TAG = { permittedSubtrees: 0, dnsName: 2, ipAddress: 7 };

/** No public site is in these domains and networks, so every development CA may sign for them. */
const PRIVATE_DOMAINS = ['localhost', 'local', 'internal', 'test', 'example'];
const PRIVATE_NETWORKS = [
  { address: [127, 0, 0, 0], mask: [255, 0, 0, 0] },
  { address: [10, 0, 0, 0], mask: [255, 0, 0, 0] },
  { address: [172, 16, 0, 0], mask: [255, 240, 0, 0] },
  { address: [192, 168, 0, 0], mask: [255, 255, 0, 0] },
];

/** The names and addresses for which a server certificate is valid. */
export function alternativeNames(hosts: readonly string[]): Extension {
  const value = hosts.map((host) => (isIP(host) === 0 ? dnsName(host) : ipAddress(addressBytes(host))));
  return new Extension(SUBJECT_ALT_NAME, false, new Sequence({ value }).toBER());
}

/** Limits a CA to private names and addresses, and `hosts` (RFC 5280 §4.2.1.10). */
export function nameConstraints(hosts: readonly string[]): Extension {
  const bases = [
    ...PRIVATE_DOMAINS.map(dnsName),
    ...PRIVATE_NETWORKS.map(({ address, mask }) => ipAddress([...address, ...mask])),
    ...hosts.filter((host) => !isPrivate(host)).map(constraintOf),
  ];
  const value = bases.map((base) => new Sequence({ value: [base] }));
  const permitted = new Constructed({ idBlock: contextTag(TAG.permittedSubtrees), value });
  return new Extension(NAME_CONSTRAINTS, true, new Sequence({ value: [permitted] }).toBER());
}

/** Whether a development CA may sign for `host`. A CA of an earlier version has no constraints. */
export function permits(authority: X509Certificate, host: string): boolean {
  const constraints = authority.getExtension(NAME_CONSTRAINTS);
  if (constraints === null || isPrivate(host)) return true;
  return Buffer.from(constraints.value).includes(Buffer.from(constraintOf(host).toBER()));
}

function isPrivate(host: string): boolean {
  if (!isIPv4(host)) return PRIVATE_DOMAINS.some((domain) => `.${host}`.endsWith(`.${domain}`));
  return PRIVATE_NETWORKS.some(({ address, mask }) =>
    addressBytes(host).every((byte, at) => (byte & (mask[at] ?? 0)) === address[at]),
  );
}

function constraintOf(host: string): Primitive {
  if (isIP(host) === 0) return dnsName(host.replace(/^\*\./, ''));
  const address = addressBytes(host);
  return ipAddress([...address, ...address.map(() => 0xff)]);
}

function contextTag(tagNumber: number): { tagClass: number; tagNumber: number } {
  return { tagClass: 3, tagNumber };
}

function dnsName(name: string): Primitive {
  return new Primitive({ idBlock: contextTag(TAG.dnsName), valueHex: new TextEncoder().encode(name) });
}

function ipAddress(bytes: readonly number[]): Primitive {
  return new Primitive({ idBlock: contextTag(TAG.ipAddress), valueHex: Uint8Array.from(bytes) });
}

function addressBytes(address: string): number[] {
  const [head = '', tail = ''] = address.replace(/%.*$/, '').split('::');
  const left = head.split(':').flatMap(groupBytes);
  if (isIPv4(address)) return left;
  const right = tail.split(':').flatMap(groupBytes);
  return [...left, ...new Array<number>(16 - left.length - right.length).fill(0), ...right];
}

function groupBytes(group: string): number[] {
  if (group === '') return [];
  if (group.includes('.')) return group.split('.').map(Number);
  const value = Number.parseInt(group, 16);
  return [value >> 8, value & 0xff];
}
