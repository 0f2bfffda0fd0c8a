/** Users, permissions and client encryption keys: the resources of a database that control access to data. */
import type { JsonObject } from '../base/index.ts';
import { listAt, objectAt, refuse, stringAt, wordAt } from './body-shape.ts';
import { parsePartitionKeyHeader } from './partition-key.ts';
import { checkResourceId } from './resource-id.ts';
import type { PartitionKey } from './types.ts';

/** Named as in resource paths. */
export type AccessKind = 'users' | 'permissions' | 'clientencryptionkeys';

export interface AccessDefinition {
  readonly kind: AccessKind;
  readonly id: string;
  /** Validated, and shown as the client spelled them. */
  readonly properties: JsonObject;
}

/** What a permission grants. Each reference is an id or a rid. */
export interface PermissionScope {
  readonly isReadOnly: boolean;
  readonly database: string;
  /** Undefined for a client encryption key. */
  readonly container: string | undefined;
  /** One item, script or key; undefined for a whole container. */
  readonly member: { readonly type: string; readonly id: string } | undefined;
  /** A partition key, or a prefix of a hierarchical one. */
  readonly partitionKey: PartitionKey | undefined;
}

/** Every region holds these resources in memory. */
const PROPERTIES_LENGTH_MAX = 16_384;
const CONTAINER_LINK = /^\/?dbs\/(?<database>[^/]+)\/colls\/(?<container>[^/]+)(?<rest>.*)$/s;
const MEMBER_LINK = /^(?:\/(?<type>docs|sprocs|triggers|udfs)\/(?<id>[^/]+))?\/?$/;
const KEY_LINK = /^\/?dbs\/(?<database>[^/]+)\/(?<type>clientencryptionkeys)\/(?<id>[^/]+)\/?$/;

/** @throws DatabaseError `BadRequest` for an invalid body. */
export function normalizeAccess(kind: AccessKind, body: JsonObject): AccessDefinition {
  const id = checkResourceId(body.id);
  if (kind === 'users') return { kind, id, properties: {} };
  const properties = kind === 'permissions' ? permissionProperties(body) : keyProperties(body);
  if (JSON.stringify(properties).length > PROPERTIES_LENGTH_MAX) {
    throw refuse(`The resource is longer than ${PROPERTIES_LENGTH_MAX} characters.`);
  }
  return { kind, id, properties };
}

function permissionProperties(body: JsonObject): JsonObject {
  permissionScope(body);
  const resourcePartitionKey = listAt(body, 'resourcePartitionKey');
  return {
    permissionMode: stringAt(body, 'permissionMode'),
    resource: stringAt(body, 'resource'),
    ...(resourcePartitionKey && { resourcePartitionKey }),
  };
}

function keyProperties(body: JsonObject): JsonObject {
  const keyWrapMetadata = objectAt(body, 'keyWrapMetadata') ?? {};
  for (const name of ['type', 'name', 'value']) stringAt(keyWrapMetadata, name);
  return {
    encryptionAlgorithm: wordAt(body, 'encryptionAlgorithm', ['AEAD_AES_256_CBC_HMAC_SHA256']),
    wrappedDataEncryptionKey: stringAt(body, 'wrappedDataEncryptionKey'),
    keyWrapMetadata,
  };
}

/** Parses a permission. Its resource need not exist. @throws DatabaseError `BadRequest` */
export function permissionScope(permission: JsonObject): PermissionScope {
  const link = stringAt(permission, 'resource');
  const owner = (CONTAINER_LINK.exec(link) ?? KEY_LINK.exec(link))?.groups;
  const member = owner?.rest === undefined ? owner : MEMBER_LINK.exec(owner.rest)?.groups;
  if (owner?.database === undefined || member === undefined) {
    throw refuse("'resource' must link to a container, an item, a script or a client encryption key.");
  }
  const { type, id } = member;
  const key = listAt(permission, 'resourcePartitionKey');
  return {
    isReadOnly: wordAt(permission, 'permissionMode', ['Read', 'All']) === 'Read',
    database: owner.database,
    container: owner.container,
    member: type === undefined || id === undefined ? undefined : { type, id },
    // `[]` is the key of items that have none. As a prefix it would grant every key.
    partitionKey: key && parsePartitionKeyHeader(JSON.stringify(key.length === 0 ? [{}] : key)),
  };
}
