/** Reads one collection's writes from the engine's change feed, from a change stream's position on. */

import { DROPPED_DATABASE } from '../../../account/index.ts';
import { WorkBudget } from '../../../base/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { ChangeRequest, ChangeResult, ChangeStart } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { payComputation } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation, Services } from '../operation.ts';
import { unixMsOfKey } from './event-key.ts';
import { type KeyedRow, keyedRows } from './feed-rows.ts';
import { type Batch, batchOf, orderedBatch, rangeCountOf } from './ordered-batch.ts';
import { seenText } from './resume-token.ts';
import { SharedReads } from './shared-reads.ts';
import { positionIn, type StreamPosition } from './stream-position.ts';

/** Allowance for skew: a write's timestamp may be earlier than its collection's creation time. */
const CLOCK_SKEW_MS = 60_000;
const NEWS_POLL_MS = 20;

export type PageTimes = Pick<ChangeRequest, 'waitMs' | 'fenceTime' | 'untilTime'>;

/** The next writes of a collection, and the position after them. Several streams may get one batch. */
export interface StreamBatch extends Pick<Batch, 'etag' | 'seen'> {
  readonly rows: readonly KeyedRow[];
  readonly seenText: string | undefined;
  /** Equal for the etags that give the same writes next, also after the loss of a region. */
  readonly place: string;
  readonly isModified: boolean;
  readonly bytes: number;
  readonly charge: number;
  /** When its read began, by the monotonic clock. */
  readonly readMs: number;
  /** Whether a stream has taken the batch. The engine has charged the container only for that one. */
  isTaken: boolean;
}

/** What one batch is read from. It is a copy, because a shared read may outlast its stream's position. */
interface BatchRead {
  readonly services: Services;
  readonly collection: Collection;
  readonly range: StreamPosition['range'];
  readonly start: ChangeStart;
  /** The stream has already delivered some events of the batch. */
  readonly isResumed: boolean;
  charge: number;
}

const SHARED_READS = new WeakMap<Services['catalog'], SharedReads<StreamBatch>>();

export function sharedReadsOf({ catalog, runtime }: Services): SharedReads<StreamBatch> {
  const reads = SHARED_READS.get(catalog) ?? new SharedReads(runtime);
  SHARED_READS.set(catalog, reads);
  return reads;
}

/**
 * The batch at the stream's position. `last` is the stream's previous batch of the collection. Undefined if
 * the collection was dropped, renamed or deleted meanwhile.
 */
export async function nextBatch(
  operation: Operation,
  { collection, position }: { readonly collection: Collection; readonly position: StreamPosition },
  last: Pick<StreamBatch, 'etag' | 'place'> | undefined,
  { waitMs = 0, fenceTime }: PageTimes,
): Promise<StreamBatch | undefined> {
  const { services } = operation;
  const { record, createdMs } = collection;
  const { range, sinceMs = 0 } = position;
  const { etag, startKey, delivered } = positionIn(position, record.rid);
  // An entry of the millisecond before can have changes whose ticks reach the key.
  const ms = Math.max(
    startKey === undefined ? sinceMs : unixMsOfKey(startKey) - 1,
    createdMs - CLOCK_SKEW_MS,
  );
  const start: ChangeStart = etag === undefined ? { kind: 'time', ms } : { kind: 'etag', etag };
  const isResumed = delivered !== undefined;
  const load = (waitMs: number) =>
    readBatch({ services, collection, range, start, isResumed, charge: 0 }, { waitMs, fenceTime });
  // The `seen` of a resume token is the client's word, so only the engine's names a place.
  const own = etag === undefined ? ms : etag === last?.etag ? [last.place] : etag;
  const place = JSON.stringify([record.rid, services.engine.account.revision, range, own]);
  const isAlone = isResumed || services.catalog.streams.size < 2;
  let batch = await (isAlone ? load(waitMs) : sharedReadsOf(services).read(place, waitMs, fenceTime, load));
  // A first batch from before the stream opened would make its client think that it has caught up.
  if (last === undefined && batch !== undefined && batch.readMs < operation.arrivedMs) batch = await load(0);
  if (batch === undefined) return undefined;
  operation.charge += batch.charge;
  operation.work.matchedBytes += batch.bytes;
  if (batch.isTaken) {
    payComputation(services, collection.path, batch.charge);
    // One batch may wake hundreds of streams in one turn of the event loop.
    await services.scheduler.begin(0)();
  }
  batch.isTaken = true;
  return batch;
}

async function readBatch(read: BatchRead, times: PageTimes): Promise<StreamBatch | undefined> {
  const readMs = read.services.runtime.monotonicMs();
  const page = await readPage(read, read.start, times);
  const batch = page && (await batchFrom(read, page));
  if (page === undefined || batch === undefined) return undefined;
  const { rows, etag, seen, rewinds } = batch;
  const text = seen && seenText(seen);
  return {
    rows: keyedRows(rows),
    etag,
    seen,
    seenText: text,
    place: rewinds !== undefined && text !== undefined ? `${text} ${rewinds}` : etag,
    isModified: page.isModified,
    bytes: rows.reduce((sum, { bytes }) => sum + bytes, 0),
    charge: read.charge,
    readMs,
    isTaken: false,
  };
}

async function readPage(
  read: BatchRead,
  start: ChangeStart,
  times: PageTimes,
): Promise<ChangeResult | undefined> {
  const { engine, catalog, runtime } = read.services;
  const [{ range }, { rid }] = [read, read.collection.record];
  const pathNow = () =>
    catalog.dropped.has(rid) ? { database: DROPPED_DATABASE.id, container: rid } : catalog.byRid(rid)?.path;
  const path = pathNow();
  if (path === undefined) return undefined;
  const request = { path, intendedContainerRid: rid, start, ...times, ...(range && { epkRange: range }) };
  try {
    const page = await engine.items.changes({ ...request, mode: 'all', withDetails: true, isWide: true });
    read.charge += page.charge;
    return page;
  } catch (error) {
    if (pathNow()?.container !== path.container) return undefined;
    // A shard and this node learn of a drop or rename at different times. Wait for them to agree.
    if (isEngineError(error, 'OwnerNotFound', 'IntendedContainerMismatch'))
      return void (await sleep(runtime, NEWS_POLL_MS));
    const isLost = error instanceof DatabaseError && error.code === 'BadRequest';
    throw isLost ? new MongoError('ChangeStreamHistoryLost', error.message) : error;
  }
}

/** The page as a batch. Only the writes of several ranges need further reads to find their order. */
async function batchFrom(read: BatchRead, page: ChangeResult): Promise<Batch | undefined> {
  // Streams share the batch, so it has no one request's deadline.
  const budget = new WorkBudget(read.services.scheduler);
  const first = await budget.finish(batchOf(page));
  if (page.rows.length === 0 || rangeCountOf(page) <= 1) return first;
  // A resumed stream recognizes the events that it has delivered only if the batch has all of them.
  const untilMs = read.isResumed ? read.services.runtime.nowMs() : 0;
  const readUntil = (untilTime: HybridTime, etag?: string) =>
    readPage(read, etag === undefined ? read.start : { kind: 'etag', etag }, {
      untilTime,
      fenceTime: untilTime,
    });
  return orderedBatch(first, read.collection.record, readUntil, untilMs, budget);
}
