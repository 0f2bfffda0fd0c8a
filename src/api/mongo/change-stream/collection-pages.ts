/** Reads one collection's writes from the engine's change feed, from a change stream's position on. */
import { DROPPED_DATABASE } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { ChangeRequest, ChangeResult, ChangeStart } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { unixMsOfKey } from './event-key.ts';
import { type Batch, batchOf, orderedBatch, rangeCountOf } from './ordered-batch.ts';
import { positionIn, type StreamPosition } from './stream-position.ts';

/** Allowance for skew: a write's timestamp may be earlier than its collection's creation time. */
const CLOCK_SKEW_MS = 60_000;
const NEWS_POLL_MS = 20;

export type PageTimes = Pick<ChangeRequest, 'waitMs' | 'fenceTime' | 'untilTime'>;

/** The collection, as its feed knows it at the time of each read. */
interface PageSource {
  readonly rid: string;
  readonly collection: Collection | undefined;
  readonly position: StreamPosition;
}

/** Undefined if the collection was dropped, renamed or deleted meanwhile. */
export async function readPage(
  feed: PageSource,
  operation: Operation,
  etag: string | undefined,
  times: PageTimes,
): Promise<ChangeResult | undefined> {
  const { engine, catalog, runtime } = operation.services;
  const { createdMs } = feed.collection as Collection;
  const pathNow = () =>
    catalog.dropped.has(feed.rid)
      ? { database: DROPPED_DATABASE.id, container: feed.rid }
      : catalog.byRid(feed.rid)?.path;
  const path = pathNow();
  if (path === undefined) return undefined;
  const { range, sinceMs = 0 } = feed.position;
  const key = positionIn(feed.position, feed.rid).startKey;
  // An entry of the millisecond before can have changes whose ticks reach the key.
  const ms = Math.max(key === undefined ? sinceMs : unixMsOfKey(key) - 1, createdMs - CLOCK_SKEW_MS);
  const start: ChangeStart = etag === undefined ? { kind: 'time', ms } : { kind: 'etag', etag };
  const request = {
    path,
    intendedContainerRid: feed.rid,
    start,
    ...times,
    ...(range && { epkRange: range }),
  };
  try {
    const page = await engine.items.changes({ ...request, mode: 'all', withDetails: true, isWide: true });
    operation.charge += page.charge;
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
export async function batchFrom(
  feed: PageSource,
  operation: Operation,
  page: ChangeResult,
): Promise<Batch | undefined> {
  const { runtime } = operation.services;
  const first = batchOf(page);
  if (page.rows.length === 0 || rangeCountOf(page) <= 1) return first;
  const { etag: firstEtag, delivered } = positionIn(feed.position, feed.rid);
  // A resumed stream recognizes the events that it has delivered only if the batch has all of them.
  const untilMs = delivered === undefined ? 0 : runtime.nowMs();
  const read = (untilTime: HybridTime, etag = firstEtag) =>
    readPage(feed, operation, etag, { untilTime, fenceTime: untilTime });
  return orderedBatch(first, (feed.collection as Collection).record, read, untilMs);
}
