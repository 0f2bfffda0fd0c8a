/**
 * The rules of create, upsert, replace, patch and delete, shared by single requests, batches and scripts.
 *
 * Each `decide…` function returns an *item decision*: a pure function from the item's visible version to a
 * write. The partition runs it atomically against its newest state. A decision refuses a write by throwing a
 * DatabaseError.
 */
import { isUtf8 } from 'node:buffer';
import type { PartitionRecord } from '../../account/index.ts';
import { asBuffer, assert, type Json, type JsonObject, parseExact } from '../../base/index.ts';
import { unixMs } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  etagOf,
  type Guard,
  type Intent,
  type PartitionWriter,
  type PutIntent,
  type Stamp,
  type StoredPut,
} from '../../partition/index.ts';
import {
  childSelfLink,
  demandEncrypted,
  documentRid,
  etagWithin,
  formatEtag,
  type ItemLimits,
  inheritedRid,
  itemTtl,
  matchPartitionKey,
  overwriteVersion,
  ownTtl,
  type PartitionKey,
  type ReadItem,
  readItem,
  traitsOf,
  withSystemProperties,
  withTimestampOf,
  withVersionOf,
} from '../../resource/index.ts';
import { type ContainerHandle, priorityOf } from '../catalog/container-handle.ts';
import type { IndexingChoice, Preconditions, RequestContext } from '../messages.ts';
import type { PutChange } from '../model-operations.ts';
import type { WriteFacts } from './write-charge.ts';

export interface ItemDecision extends WriteFacts {
  readonly status: 200 | 201 | 204;
  readonly intent: Intent;
}

/** Decides the write, given the item's visible version; undefined if the item does not exist. */
export type Decide = (visible: StoredPut | undefined) => ItemDecision;

export function decideCreate(handle: ContainerHandle, item: ReadItem, choice: IndexingChoice): Decide {
  return (visible) => {
    requireAbsent(visible);
    // Its client learns that it was the first, so another create of the item is a race.
    const intent = Object.assign(putIntent(handle, item, choice), { guard: 'condition' as const });
    return { status: 201, terms: item.terms, intent };
  };
}

/** The second half of a replace that changes the id: the new item takes over the `_self` of `old`. */
export function decideRenamed(
  handle: ContainerHandle,
  item: ReadItem,
  choice: IndexingChoice,
  old: StoredPut,
): Decide {
  const linkedRid = inheritedRid(old.body) ?? String(JSON.parse(asBuffer(old.body).toString())._rid);
  return (visible) => {
    requireAbsent(visible);
    return { status: 201, terms: item.terms, intent: putIntent(handle, item, choice, linkedRid) };
  };
}

function requireAbsent(visible: StoredPut | undefined): void {
  if (visible === undefined) return;
  throw new DatabaseError('Conflict', 'Entity with the specified id already exists in the system.');
}

export function decideUpsert(
  handle: ContainerHandle,
  item: ReadItem,
  conditions: Preconditions & IndexingChoice,
): Decide {
  return (visible) => {
    if (visible !== undefined) checkMatch(visible, conditions);
    const intent = putIntent(handle, item, conditions, visible && inheritedRid(visible.body));
    if (visible !== undefined) return { status: 200, terms: item.terms, intent };
    return { status: 201, terms: item.terms, intent: Object.assign(intent, { replacesHidden: true }) };
  };
}

export function decideReplace(
  handle: ContainerHandle,
  item: ReadItem,
  conditions: Preconditions & IndexingChoice,
): Decide {
  return (visible) => {
    const current = requireVisible(visible);
    checkMatch(current, conditions);
    return {
      status: 200,
      terms: item.terms,
      intent: putIntent(handle, item, conditions, inheritedRid(current.body)),
    };
  };
}

export function decideDelete(conditions: Preconditions): Decide {
  return (visible) => {
    checkMatch(requireVisible(visible), conditions);
    return { status: 204, intent: { kind: 'delete', guard: guardOf(conditions) } };
  };
}

/** Validates an item of the container. */
export function readFor(handle: ContainerHandle, body: Buffer, limits?: ItemLimits): ReadItem {
  return readItem(body, handle.wanted, handle.idBytesMax, limits, handle.termCounter);
}

/** Reads an item that has to belong to `partitionKey`. @throws DatabaseError `PartitionKeyMismatch` */
export function readOwn(
  handle: ContainerHandle,
  partitionKey: PartitionKey | undefined,
  body: Buffer,
  limits?: ItemLimits,
): ReadItem {
  const item = readFor(handle, body, limits);
  matchPartitionKey(handle.record.definition.partitionKey, { named: partitionKey, item: item.members });
  return item;
}

/** As `readOwn`, for a write that must keep the id. @throws DatabaseError `BadRequest` for another id. */
export function readReplacement(
  handle: ContainerHandle,
  body: Buffer,
  target: { readonly id: string; readonly partitionKey: PartitionKey | undefined },
  limits?: ItemLimits,
): ReadItem {
  const item = readOwn(handle, target.partitionKey, body, limits);
  if (item.members.id === target.id) return item;
  throw new DatabaseError('BadRequest', 'The id in the body of the item does not match the id in the path.');
}

/** @throws DatabaseError `NotFound` */
export function requireVisible(visible: StoredPut | undefined): StoredPut {
  if (visible === undefined) {
    throw new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
  }
  return visible;
}

/** The write of a whole item, under the container's policies. `linkedRid`: see `inheritedRid`. */
export function putIntent(
  handle: ContainerHandle,
  item: ReadItem,
  choice: IndexingChoice & Preconditions & Pick<PutChange, 'isRestored'>,
  linkedRid?: string,
  ttlCheck: 'checked' | 'unchecked' = 'checked',
): PutIntent {
  const { members, text } = item;
  const { rid } = handle.record;
  if (handle.encryptedNames !== undefined && !choice.isRestored)
    demandEncrypted(members, handle.encryptedNames);
  // Without a `defaultTtl`, any `ttl` is accepted. Record a valid one: the container may get a default later.
  const ttl = ownTtl(members);
  const isInvalid = ttl === undefined && Object.hasOwn(members, 'ttl');
  return {
    kind: 'put',
    priority: priorityOf(handle, item),
    keeps: handle.keepsConflicts,
    contestsDeletes: handle.contestsDeletes,
    ttl: isInvalid && ttlCheck === 'checked' && handle.refusesInvalidTtl() ? itemTtl(members) : ttl,
    isUnindexed: isLeftOut(handle, choice) ? true : undefined,
    guard: guardOf(choice),
    render: (stamp: Stamp, earlier?: Uint8Array) => {
      const ts = Math.floor(unixMs(stamp.time) / 1000);
      if (earlier !== undefined) return overwriteVersion(asBuffer(earlier), stamp, ts);
      const itemRid = documentRid(rid, stamp.incarnation, stamp.partition);
      const self = childSelfLink('document', handle.selfLink, linkedRid ?? itemRid);
      return withSystemProperties(text, { rid: itemRid, self, etag: formatEtag(stamp), ts });
    },
  };
}

function guardOf({ ifMatch, ifNoneMatch }: Preconditions): Guard | undefined {
  return (ifMatch === undefined || ifMatch === '*') && ifNoneMatch === undefined ? undefined : 'condition';
}

const ENDS_WITH_TIMESTAMP = /,"_ts":\d{1,10}\}$/;

/** The write of an item from a backup or another account: it keeps its time, and is indexed if it was. */
export function restoredIntent(
  { record }: ContainerHandle,
  intent: PutIntent,
  { body, isUnindexed, previousValues }: PutChange,
): PutIntent {
  const { showsEtagTime } = traitsOf(record.definition.model);
  const tail = body.subarray(-32).toString('latin1');
  if (showsEtagTime ? etagWithin(body) === undefined : !ENDS_WITH_TIMESTAMP.test(tail))
    throw new DatabaseError('BadRequest', 'A restored or copied item must end with the time of its write.');
  const keepTime = showsEtagTime ? withVersionOf : withTimestampOf;
  const render: PutIntent['render'] = (stamp) => keepTime(intent.render(stamp), body);
  return { ...intent, render, isUnindexed: isUnindexed || undefined, replacesHidden: true, previousValues };
}

/** Only a policy without automatic indexing leaves a choice: in Azure, `Exclude` hides nothing otherwise. */
function isLeftOut({ indexing: mode }: ContainerHandle, { indexing }: IndexingChoice): boolean {
  return mode === 'chosen' && indexing !== 'Include';
}

/**
 * @throws DatabaseError `PreconditionFailed` if `ifMatch` names another version, or `ifNoneMatch` this one.
 */
export function checkMatch(visible: StoredPut, { ifMatch, ifNoneMatch }: Preconditions): void {
  const isExcluded = ifNoneMatch !== undefined && names(ifNoneMatch, visible);
  if (!isExcluded && (ifMatch === undefined || names(ifMatch, visible))) return;
  throw new DatabaseError('PreconditionFailed', 'One of the specified pre-condition is not met.');
}

function names(etag: string, visible: StoredPut): boolean {
  // A restored Table entity shows the etag that it had.
  return etag === '*' || etag === etagOf(visible) || etag === etagWithin(visible.body);
}

/** The id of an item that `readItem` has validated. */
export function idOf(item: JsonObject): string {
  assert(typeof item.id === 'string', 'an item that was read has an id');
  return item.id;
}

/** As `parseExact`. @throws DatabaseError `BadRequest` */
export function parseJson(body: Buffer): Json {
  if (!isUtf8(body)) throw new DatabaseError('BadRequest', 'The body of the request is not UTF-8.');
  try {
    return parseExact(body.toString('utf8'));
  } catch (cause) {
    const message =
      'Invalid patch request: check syntax of patch spec. The body of the request is not valid JSON.';
    throw new DatabaseError('BadRequest', `${message} ${String(cause)}`, {
      cause,
    });
  }
}

/** An item's place: its container and the partition that owns it. */
export interface ItemLocation {
  readonly handle: ContainerHandle;
  readonly record: PartitionRecord;
  readonly partition: PartitionWriter;
  readonly key: string;
  /** That of the request which writes there. */
  readonly decision?: RequestContext['decision'];
}
