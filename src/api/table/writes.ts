/** Insert, replace, merge and delete, alone or as operations of a transaction. */

import type { Change, Item, ModifyTarget } from '../../engine/index.ts';
import { etagWithin, ownTtl, programOfMerge } from '../../resource/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import { isEdmValue } from './edm.ts';
import { Entity, type EntityKey, entityEtag, idOf, itemBody, type Properties, storedName } from './entity.ts';
import { checkKey, checkStrictEntity, PROPERTIES_MAX, readProperties } from './entity-reader.ts';
import { TableError } from './errors.ts';
import type { Exchange } from './exchange.ts';
import { numberOf } from './filter.ts';
import { authorizeEntities } from './grant.ts';
import { entityLink } from './odata-writer.ts';
import { header, readJsonBody } from './request.ts';
import { writeScope } from './tables.ts';

export interface Write {
  readonly exchange: Exchange;
  readonly kind: 'insert' | 'replace' | 'merge' | 'delete';
  readonly key: EntityKey;
  readonly properties: Properties;
  /** Without it, a replace or merge inserts a missing entity. */
  readonly ifMatch: string | undefined;
}

const KINDS: Readonly<Record<string, Write['kind']>> = {
  'POST entities': 'insert',
  'PUT entity': 'replace',
  'MERGE entity': 'merge',
  'DELETE entity': 'delete',
};
const ACTIONS = { insert: 'create', replace: 'replace', merge: 'replace', delete: 'delete' } as const;

/** Validates and authorizes a write. */
export function readWrite(exchange: Exchange): Write {
  const { request, context, grant } = exchange;
  const { http } = request;
  const kind = KINDS[`${request.method} ${request.resource}`];
  if (kind === undefined) throw new TableError('UnsupportedHttpVerb');
  const ifMatch = kind === 'insert' ? undefined : header(http, 'if-match');
  if (kind === 'delete' && ifMatch === undefined) throw new TableError('MissingRequiredHeader');
  const json = kind === 'delete' ? {} : readJsonBody(http);
  const { partitionKey = json.PartitionKey, rowKey = json.RowKey } = request.key ?? {};
  const key = checkKey(partitionKey, rowKey);
  const isUpsert = kind !== 'insert' && ifMatch === undefined;
  authorizeEntities(grant, isUpsert ? 'upsert' : ACTIONS[kind], request.table, key);
  const properties = readProperties(json, http.body);
  checkStrictEntity(context, request.table, key, json);
  exchange.meter.partitionKey = key.partitionKey;
  return { exchange, kind, key, ifMatch, properties };
}

/** The item's own `ttl`, if the write sets the entity's. A value that is no time to live removes it. */
function ttlMember(properties: Properties): { ttl?: number | undefined } {
  const property = properties[storedName('ttl')];
  if (property === undefined) return {};
  return { ttl: ownTtl({ ttl: Number(numberOf(property)) }) };
}

/** One region decides a write that depends on an entity's version. */
export function namesVersion({ ifMatch }: Pick<Write, 'ifMatch'>): boolean {
  return ifMatch !== undefined && ifMatch !== '*';
}

export function decide(
  { kind, key, properties, ifMatch }: Omit<Write, 'exchange'>,
  current: Item | undefined,
  guard: Change['guard'] = kind === 'insert' || namesVersion({ ifMatch }) ? 'condition' : undefined,
): Change {
  if (kind === 'insert' && current !== undefined) throw new TableError('EntityAlreadyExists');
  if (ifMatch !== undefined) {
    if (current === undefined) throw new TableError('ResourceNotFound');
    if (ifMatch !== '*' && ifMatch !== entityEtag(etagWithin(current.body) ?? current.etag))
      throw new TableError('UpdateConditionNotSatisfied');
  }
  if (kind === 'delete') return { kind, guard };
  const written = { ...properties, ...ttlMember(properties) };
  if (kind !== 'merge') return { kind: 'put', body: itemBody(key, written), guard };
  const program = programOfMerge(Object.entries(written));
  if (current === undefined) return { kind: 'put', body: itemBody(key, written), program, guard };
  const { _rid, _self, _etag, _attachments, _ts, ...members } = new Entity(current.body).item;
  Object.assign(members, written);
  if (Object.values(members).filter(isEdmValue).length > PROPERTIES_MAX)
    throw new TableError('TooManyProperties');
  return { kind: 'put', body: itemBody(key, members), program, guard };
}

/** The item after a write. */
export type Stored = { readonly etag: string | undefined; readonly body: Buffer | undefined } | undefined;

export function writeResponse({ exchange, kind, key }: Write, stored: Stored): HttpResponse {
  const { etag, body } = stored ?? {};
  if (etag === undefined || body === undefined) return { status: 204, headers: [], body: undefined };
  const headers = ['ETag', entityEtag(etag)];
  if (kind !== 'insert') return { status: 204, headers, body: undefined };
  const { writer, request } = exchange;
  const members = () => writer.stored(body, key);
  return writer.created(request.table, entityLink(request.table, key), members, headers);
}

export function targetOf(table: string, { partitionKey, rowKey }: EntityKey, isSerial = false): ModifyTarget {
  return Object.assign(writeScope(table, partitionKey), { id: idOf(rowKey), isSerial });
}
