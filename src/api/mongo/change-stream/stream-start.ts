import type { PurgedName } from '../../../account/index.ts';
import { NARROW_RANGES_MAX } from '../../../engine/index.ts';
import { type Doc, MongoError, Timestamp } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { historyOf } from '../catalog/definition-history.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import type { Fields } from '../fields.ts';
import type { Operation, Services } from '../operation.ts';
import { catalogTimestamp } from '../session/cluster-time.ts';
import { settleAll } from '../write/batch.ts';
import { type EventKey, eventKey, firstKeyAt, unixMsOfKey } from './event-key.ts';
import { type DecodedToken, decodeToken, seenText, TokenPacker, type Watched } from './resume-token.ts';
import { type StreamPosition, updatePosition } from './stream-position.ts';

const READS_AT_ONCE = 16;

export interface StreamStart {
  readonly position: StreamPosition;
  /** The key of the stream's tokens until its first event. */
  readonly key: EventKey;
  /** The stream resumes after its last event but `invalidate`. */
  readonly isEnding?: boolean;
}

export async function inGroups<T>(all: readonly T[], read: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += READS_AT_ONCE)
    await settleAll(all.slice(at, at + READS_AT_ONCE).map(read));
}

/** Whether a stream reports on things of this kind. */
export const isReported = ({ hasViews }: Watched, { view }: Collection): boolean =>
  !view || hasViews === true;

export function collectionsOf({ catalog }: Services, watched: Watched): Collection[] {
  const { database, name } = watched;
  return catalog
    .listAll(database)
    .filter((one) => (name ?? one.name) === one.name && isReported(watched, one));
}

/** The collections of the watched database, whatever their names, and all dropped ones. */
export function presentAndDropped({ catalog }: Services, watched: Watched): Collection[] {
  return [...catalog.listAll(watched.database), ...catalog.dropped.values()].filter((one) =>
    isReported(watched, one),
  );
}

export function purgedNamesOf({ engine }: Services, { hasViews }: Watched): PurgedName[] {
  return (engine.account.purged?.names ?? []).filter(({ isView }) => !isView || hasViews);
}

export async function startOf(operation: Operation, watched: Watched, options: Fields): Promise<StreamStart> {
  const token = options.nested('resumeAfter') ?? options.nested('startAfter');
  if (token !== undefined) return resumed(operation.services, watched, decodeToken(token));
  return freshStart(operation, watched, options);
}

/** One resume token for each physical partition, for parallel readers. */
export async function rangeTokens(operation: Operation, namespace: Namespace): Promise<Doc[]> {
  const collection = operation.services.catalog.require(namespace);
  const watched = { database: namespace.database, name: collection.name };
  const tokens: Doc[] = [];
  // With many ranges, a shared position that covers them all would make every token long.
  const isWide = collection.record.partitions.length > NARROW_RANGES_MAX;
  const shared = isWide ? undefined : await freshStart(operation, watched, operation);
  for (const { range } of collection.record.partitions) {
    const { position, key } = shared ?? (await freshStart(operation, watched, operation, range));
    tokens.push(new TokenPacker().encode({ ...position, range }, { key, mark: 'batch', watched }));
  }
  return tokens;
}

async function freshStart(
  operation: Operation,
  watched: Watched,
  options: Fields,
  epkRange?: StreamPosition['range'],
): Promise<StreamStart> {
  const { services } = operation;
  const time = options.value('startAtOperationTime');
  if (time instanceof Timestamp) {
    const key = eventKey(time);
    const position: StreamPosition = { collections: new Map(), sinceMs: unixMsOfKey(key) };
    for (const { record } of followed(services, watched, position))
      updatePosition(position, record.rid, { startKey: key });
    return { position, key };
  }
  if (time !== undefined) options.wrongType('startAtOperationTime', 'timestamp');
  const key = firstKeyAt(operation.timeAfter(undefined) + 1);
  const position: StreamPosition = {
    collections: new Map(),
    droppedMs: services.engine.account.lastNameEndMs ?? 0,
  };
  await inGroups(collectionsOf(services, watched), async (collection) => {
    const { path, record } = collection;
    // A write that lands during this read is concurrent with opening the stream.
    const { etag, seen } = await services.engine.items.changes({
      path,
      mode: 'all',
      start: { kind: 'now' },
      withDetails: true,
      isWide: true,
      ...(epkRange && { epkRange }),
    });
    const definedMs = historyOf(collection).at(-1)?.timeMs;
    updatePosition(position, record.rid, { etag, seen: seen && seenText(seen), definedMs });
  });
  return { position, key };
}

/** The time up to which a stream has accounted for all drops and renames. */
export function knownMsOf({ droppedMs = 0, sinceMs = 0 }: StreamPosition): number {
  return Math.max(droppedMs, sinceMs - 1);
}

/** Whether a stream on `outer` reports all that one on `inner` does. */
function contains(outer: Watched, inner: Watched): boolean {
  return (outer.database ?? inner.database) === inner.database && (outer.name ?? inner.name) === inner.name;
}

/** The name that a collection had at a position, and when it lost that name; Infinity if it still has it. */
function nameAt({ path, record, name }: Collection, position: StreamPosition): Watched & { untilMs: number } {
  const former = record.formerNames?.find(({ untilMs }) => untilMs > knownMsOf(position));
  const { database } = path;
  return {
    database,
    name: former ? collectionNameOf(former.id) : name,
    untilMs: former?.untilMs ?? Infinity,
  };
}

/** The collections that a stream follows from a position, with those that were dropped later. */
function followed(services: Services, watched: Watched, position: StreamPosition): Collection[] {
  const isOver = ({ record }: Collection) =>
    record.dropped !== undefined && (record.formerNames?.at(-1)?.untilMs ?? 0) <= knownMsOf(position);
  const found = presentAndDropped(services, watched).filter(
    (one) => !isOver(one) && contains(watched, nameAt(one, position)),
  );
  if (watched.name === undefined) return found;
  // Of several collections that have had the name in turn, the stream begins with the first.
  return found.sort((a, b) => nameAt(a, position).untilMs - nameAt(b, position).untilMs).slice(0, 1);
}

function resumed(services: Services, watched: Watched, token: DecodedToken): StreamStart {
  const { position, head } = token;
  const { lastNameEndMs = 0 } = services.engine.account;
  if (position.sinceMs === undefined) position.droppedMs ??= lastNameEndMs;
  const [isWithin, isAround] = [contains(head.watched, watched), contains(watched, head.watched)];
  if (!isWithin && !isAround && head.mark !== 'batch') throw foreignToken();
  if (!isWithin && position.range !== undefined) throw foreignToken();
  if (!isWithin) {
    // The token's stream did not report the drops and renames of the other collections.
    const isAfter = head.mark !== 'batch' && head.key >= eventKey(catalogTimestamp(unixMsOfKey(head.key)));
    position.droppedMs = Math.min(knownMsOf(position), unixMsOfKey(head.key) - (isAfter ? 0 : 1));
  }
  if (!isAround) narrow(services, watched, position);
  if (!watched.hasViews) forgetViews(services, position);
  placeUnlisted(services, watched, token);
  return { position, key: head.key, isEnding: head.mark === 'ending' && isWithin && isAround };
}

/** For a stream without expanded events, whose token may come from one with them. */
function forgetViews({ catalog, engine }: Services, { collections }: StreamPosition): void {
  for (const { rid, isView } of engine.account.purged?.names ?? []) if (isView) collections.delete(rid);
  for (const rid of collections.keys())
    if ((catalog.byRid(rid) ?? catalog.dropped.get(rid))?.view !== undefined) collections.delete(rid);
}

/** Removes the collections that the stream does not watch from a position. */
function narrow(services: Services, watched: Watched, position: StreamPosition): void {
  const { catalog, engine } = services;
  const { purged } = engine.account;
  for (const rid of position.collections.keys()) {
    const collection = catalog.byRid(rid) ?? catalog.dropped.get(rid);
    const gone = purged?.names.find((one) => one.rid === rid && one.untilMs > knownMsOf(position));
    const name = collection
      ? nameAt(collection, position)
      : gone && { ...gone, name: collectionNameOf(gone.id) };
    if (!name || !contains(watched, name)) position.collections.delete(rid);
  }
}

/**
 * Gives a start to the collections that a token does not list: its floor if its stream watched them, and
 * otherwise its own key.
 */
function placeUnlisted(services: Services, watched: Watched, token: DecodedToken): void {
  const { position, head, floorTime } = token;
  const listed = new Set(position.collections.keys());
  if (watched.name !== undefined && listed.size > 0) return;
  const floorKey = floorTime === undefined ? undefined : firstKeyAt(floorTime);
  const startOf = (name: Watched) => (contains(head.watched, name) ? floorKey : head.key);
  for (const name of purgedNamesOf(services, watched)) {
    const { rid, database, id, untilMs, writes, lastTime } = name;
    const own = { database, name: collectionNameOf(id) };
    if (untilMs <= knownMsOf(position) || listed.has(rid) || !contains(watched, own)) continue;
    // The data is deleted, but if the stream needs none of it, the drop can still be reported.
    if (writes && lastTime !== undefined && firstKeyAt(lastTime) < (startOf(own) ?? ''))
      updatePosition(position, rid, { seen: seenText(writes) });
    if (watched.name !== undefined) return;
  }
  for (const collection of followed(services, watched, position)) {
    const { rid } = collection.record;
    // The token's stream may have reported no views.
    const start = collection.view ? head.key : startOf(nameAt(collection, position));
    if (start === undefined || listed.has(rid)) continue;
    updatePosition(position, rid, { startKey: start });
    const reportedMs = unixMsOfKey(head.key) - 1;
    if (collection.createdMs <= reportedMs)
      updatePosition(position, rid, { definedMs: definedMsOf(collection, position, reportedMs) });
  }
}

/**
 * The time up to which changes of the definition count as delivered. `droppedMs` decides that for renames.
 */
function definedMsOf(collection: Collection, position: StreamPosition, reportedMs: number): number {
  const { formerNames = [], dropped } = collection.record;
  const names = dropped ? formerNames.slice(0, -1) : formerNames;
  const renames = historyOf(collection).filter(({ type }) => type === 'rename');
  const done = renames.length - names.filter(({ untilMs }) => untilMs > knownMsOf(position)).length;
  const nextMs = renames[Math.max(0, done)]?.timeMs ?? Infinity;
  return Math.max(renames[done - 1]?.timeMs ?? 0, Math.min(reportedMs, nextMs - 1));
}

export function foreignToken(): MongoError {
  return new MongoError('InvalidResumeToken', 'The resume token belongs to another namespace');
}
