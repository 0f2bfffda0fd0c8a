import { assert, type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import { type HybridTime, unixMs } from '../../causality/index.ts';
import { type ItemVersion, idIn } from '../../partition/index.ts';
import { valueAt } from '../../resource/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';

const END = '}'.charCodeAt(0);

/** A row of mode `latest`: the item with `_lsn` appended. For `isWrapped`, see `ChangeRequest.isWrapped`. */
export function latestRow(
  { body, time }: { readonly body: Uint8Array; readonly time: HybridTime },
  lsn: number,
  isWrapped = false,
): Buffer {
  assert(body.at(-1) === END, 'the text of an item ends with its closing brace');
  const item = [body.subarray(0, -1), Buffer.from(`,"_lsn":${lsn}}`)];
  if (!isWrapped) return Buffer.concat(item);
  const metadata = `,"metadata":{"lsn":${lsn},"crts":${Math.floor(unixMs(time) / 1000)}}}`;
  return Buffer.concat([Buffer.from('{"current":'), ...item, Buffer.from(metadata)]);
}

/** A row of mode `all` (all versions and deletes): `{"current":…,"metadata":…}`. */
export function versionRow(
  handle: ContainerHandle,
  rangeId: string,
  version: ItemVersion,
  withDetails = false,
): Buffer {
  const { kind, lsn, time, tick, body, previous, isExpired, key } = version;
  const metadata: JsonObject = { lsn, crts: Math.floor(unixMs(time) / 1000), operationType: kind };
  if (previous?.lsn !== undefined) metadata.previousImageLSN = previous.lsn;
  if (kind === 'delete') {
    metadata.timeToLiveExpired = isExpired;
    metadata.id = idIn(key);
    if (previous?.body !== undefined) metadata.partitionKey = keyOf(handle, previous.body);
  }
  if (withDetails)
    Object.assign(metadata, { isPatch: version.isPatch === true, timeMs: unixMs(time), time, tick });
  if (withDetails) metadata.entry = { rangeId, origin: version.dot.origin, n: version.dot.n };
  if (withDetails && version.sharing !== undefined) metadata.sharing = version.sharing;
  if (withDetails && version.assigned !== undefined)
    metadata.assigned = version.assigned.map((path) => [...path]);
  if (withDetails && version.commit !== undefined) {
    const { sequence, result } = version.commit;
    metadata.commit = { sequence, result: Buffer.from(result).toString('base64') };
  }
  const current = body ?? Buffer.from('{}');
  return Buffer.concat([
    Buffer.from('{"current":'),
    current,
    ...(withDetails && previous?.body ? [Buffer.from(',"previous":'), previous.body] : []),
    Buffer.from(`,"metadata":${stringifyJson(metadata)}}`),
  ]);
}

/** The item's partition key, as an object whose names are the key's paths without their leading slash. */
function keyOf({ keyPaths }: ContainerHandle, body: Uint8Array): JsonObject {
  const item = parseExact(Buffer.from(body).toString());
  const key: JsonObject = {};
  for (const path of keyPaths) {
    const value = valueAt(item, path);
    if (value !== undefined) key[path.join('/')] = value;
  }
  return key;
}
