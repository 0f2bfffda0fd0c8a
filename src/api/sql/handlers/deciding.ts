/** Which NoSQL writes one region decides, and why. All others are local. */
import type { ContainerRecord } from '../../../account/index.ts';
import { isJsonObject } from '../../../base/index.ts';
import type { BatchOperation, ContainerPath, TriggerNames } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { isAtOrAbove, parsePatch, type UniqueKeys, uniqueKeysOf } from '../../../resource/index.ts';
import type { Exchange, Service } from '../http/exchange.ts';

export interface Write {
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
  readonly triggers?: TriggerNames | undefined;
  readonly kind: BatchOperation['kind'] | 'execute';
  readonly body?: Buffer | undefined;
}

const ETAG = 'a write with If-Match';
const NO_ETAG = 'a write with If-None-Match';
const TRIGGER = 'a write with a trigger';
const CONDITION = 'a patch with a condition';
const UNIQUE = 'a write of a unique key';
const PROCEDURE = 'a stored procedure';

const keysByRecord = new WeakMap<ContainerRecord, UniqueKeys>();

export function writeOf(
  kind: Write['kind'],
  { ifMatch, ifNoneMatch, triggers }: Omit<Write, 'kind'>,
  body?: Buffer,
): Write {
  return { kind, ifMatch, ifNoneMatch, triggers, body };
}

/** Undefined for a local write. `keys` are the container's unique keys. */
export function reasonToDecide(write: Write, keys: UniqueKeys): string | undefined {
  const { kind, ifMatch, ifNoneMatch, triggers, body } = write;
  if (kind === 'execute') return PROCEDURE;
  // Like a procedure, a trigger can read other items and then write.
  if (triggers !== undefined) return TRIGGER;
  if (kind !== 'create' && ifMatch !== undefined && ifMatch !== '*') return ETAG;
  if (kind !== 'create' && kind !== 'read' && ifNoneMatch !== undefined) return NO_ETAG;
  if (kind === 'patch') return body && reasonOfPatch(body, keys);
  return keys.length > 0 && kind !== 'read' && kind !== 'delete' ? UNIQUE : undefined;
}

function reasonOfPatch(body: Buffer, keys: UniqueKeys): string | undefined {
  // A member's name may be spelled with escapes.
  if (keys.length === 0 && !body.includes('"condition"') && !body.includes('\\u')) return undefined;
  try {
    const json = JSON.parse(body.toString());
    if (isJsonObject(json) && typeof json.condition === 'string') return CONDITION;
    const changed = parsePatch(json, []).operations.flatMap(({ path, from }) =>
      from ? [path, from] : [path],
    );
    const isChanged = (path: readonly string[]) =>
      changed.some((one) => isAtOrAbove(one, path) || isAtOrAbove(path, one));
    return keys.flat().some(isChanged) ? UNIQUE : undefined;
  } catch (error) {
    // The client's own region refuses a malformed patch.
    if (error instanceof SyntaxError || error instanceof DatabaseError) return undefined;
    throw error;
  }
}

/** The container's unique keys; undefined if all its writes are local, or if it does not exist. */
export function decidedKeysOf({ forwarder }: Service, path: ContainerPath): UniqueKeys | undefined {
  const record = forwarder?.decidingContainer(path);
  if (record === undefined) return undefined;
  let keys = keysByRecord.get(record);
  if (keys === undefined) {
    keys = uniqueKeysOf(record.definition) ?? [];
    keysByRecord.set(record, keys);
  }
  return keys;
}

/** Marks the request as serial if any of its writes must be decided. They commit together. */
export function markIfDecided(
  exchange: Exchange,
  request: { readonly path: ContainerPath; isSerial?: boolean },
  writes: readonly Write[],
): void {
  const keys = decidedKeysOf(exchange.service, request.path);
  if (keys === undefined || writes.every(({ kind }) => kind === 'read')) return;
  for (const write of writes) exchange.reasonToDecide ??= reasonToDecide(write, keys);
  if (exchange.reasonToDecide !== undefined) request.isSerial = true;
}
