/**
 * Converts between collection names and container ids. A container id cannot hold `/ \ ? #` or end in a
 * space, so those characters are escaped as `$2F` and so on.
 */
import type { ContainerPath } from '../../../engine/index.ts';
import { MongoError } from '../bson/index.ts';

/** The path of a collection's container. `collectionNameOf` gives the name that clients see. */
export type Namespace = ContainerPath;

const NAMESPACE_BYTES_MAX = 255;
const ILLEGAL_IN_IDS = /[/\\?#]| $/g;
/** No collection name has a `$`, so no name is mistaken for an escape. */
const ESCAPES = /\$(2F|5C|3F|23|20)/g;

/** The container id for a collection name. A name that is already a container id is returned unchanged. */
export function containerIdOf(name: string): string {
  if (name.search(ILLEGAL_IN_IDS) < 0) return name;
  return name.replace(ILLEGAL_IN_IDS, (char) => `$${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

export function collectionNameOf(id: string): string {
  if (!id.includes('$')) return id;
  return id.replace(ESCAPES, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}

/** The namespace of a collection that a client has named. */
export function namespaceOf(database: string, name: string): Namespace {
  if (collectionNameOf(name) !== name) throw invalidName(name);
  return { database, container: containerIdOf(name) };
}

/** Parses `database.collection`. */
export function parseNamespace(text: string): Namespace {
  const [, database, name] = /^([^.]+)\.(.+)$/s.exec(text) ?? [];
  if (database === undefined || name === undefined)
    throw new MongoError('InvalidNamespace', `Invalid namespace specified '${text}'`);
  return namespaceOf(database, name);
}

export function nameOf({ database, container }: Namespace): string {
  return `${database}.${collectionNameOf(container)}`;
}

/** Returns the id of the container for a new collection. */
export function checkNewName(namespace: Namespace): string {
  const name = collectionNameOf(namespace.container);
  if (/^$|^\.|^system\.|[$\0]/.test(name)) throw invalidName(name);
  const id = containerIdOf(name);
  if (id.length > NAMESPACE_BYTES_MAX)
    throw new MongoError(
      'InvalidNamespace',
      `Fully qualified namespace is too long. Namespace: ${nameOf(namespace)} Max: ${NAMESPACE_BYTES_MAX}`,
    );
  return id;
}

function invalidName(name: string): MongoError {
  return new MongoError('InvalidNamespace', `Invalid collection name: '${name}'`);
}
