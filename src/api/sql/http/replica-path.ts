/** The path in an address of the address feed. A client in direct mode sends it back with every request. */

/** Carries the path from the frame to the handlers, also through proxies and between nodes. */
export const REPLICA_HEADER = 'x-orrery-replica-path';

export interface Replica {
  readonly containerRid: string;
  readonly rangeId: string;
}

/** The address of databases, containers, users and permissions. */
export const METADATA_PATH = '/metadata';

/** The rid is in hexadecimal, because clients escape and unescape paths in different ways. */
export function replicaPath({ containerRid, rangeId }: Replica): string {
  return `/containers/${Buffer.from(containerRid).toString('hex')}/partitions/${rangeId}`;
}

/** Undefined for the metadata's path, and for any that Orrery did not issue. */
export function replicaOf(path: string): Replica | undefined {
  const match = /^\/containers\/([\da-f]+)\/partitions\/(\d+)\//.exec(path);
  if (match === null) return undefined;
  return { containerRid: Buffer.from(match[1] as string, 'hex').toString(), rangeId: match[2] as string };
}
