/**
 * Time to live. Readers stop seeing an item at its deadline, without any write. Every region judges by the
 * earliest of the regions' clocks (see PeerClocks). The item is removed later: see `PartitionHost.collect`.
 *
 * Regions never read that clock exactly alike, so at Strong the rule hides nothing. It only tells the write
 * region when to remove an item (`PartitionHost.endDue`).
 *
 * If the container has a time to live, the store keeps an expiry index. An item with its own time to live is
 * indexed by its deadline. Any other item is indexed by the time from which its time to live counts, so that
 * a change of the container's default moves no record.
 */

import { asBuffer } from '../../base/index.ts';
import { unixMs } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import {
  deadlineMsOf,
  RESTORED_TTL_PATH,
  splitPath,
  timestampWithin,
  valueAt,
} from '../../resource/index.ts';
import type { StoreBatch, StoreSnapshot } from '../../store/index.ts';
import { expiryBound, expiryKey, trailingNumber } from '../codec/store-key.ts';

/** The time to live of an item that never expires. */
const NEVER = -1;
/** The start of the year 10000, which keeps every deadline a safe integer. */
const START_MS_MAX = 253_402_300_800_000;

/** The settings for which the expiry index was built. Each build makes a new object. */
export interface ExpiryBasis {
  /** The container's `ttlPropertyPath`. */
  readonly ttlPath: string | undefined;
}

/** When an item's time to live starts: at the Unix seconds at `ttlPath`, or else at its last write. */
function startMs(put: StoredPut, ttlPath: string | undefined): number {
  if (ttlPath === RESTORED_TTL_PATH) return shownTimeMs(put);
  const seconds = ttlPath && valueAt(JSON.parse(asBuffer(put.body).toString()), splitPath(ttlPath));
  if (typeof seconds !== 'number') return put.isIdle ? shownTimeMs(put) : unixMs(put.time);
  return Math.min(START_MS_MAX, Math.max(0, Math.floor(seconds * 1000)));
}

/** For a write that may have kept an earlier `_ts`. */
function shownTimeMs({ time, body }: StoredPut): number {
  return Math.min(unixMs(time), timestampWithin(asBuffer(body)) * 1000 + 999 || START_MS_MAX);
}

function endMs(put: StoredPut, ttl: number, ttlPath: string | undefined): number {
  return deadlineMsOf(ttl) ?? startMs(put, ttlPath) + ttl * 1000;
}

/**
 * Whether the item has expired. `defaultTtl` is the container's, in seconds. With -1, only items that have
 * their own time to live expire.
 */
function isExpired(put: StoredPut, defaultTtl: number, nowMs: number, ttlPath: string | undefined): boolean {
  const seconds = put.ttl ?? defaultTtl;
  return seconds !== NEVER && nowMs >= endMs(put, seconds, ttlPath);
}

export interface ExpiryOptions {
  /** The clock by which items expire, in Unix milliseconds. */
  readonly expiryMs: () => number;
  /** Whether expired items stay visible until a log entry removes them. Default: they do not. */
  readonly endsByEntry?: (() => boolean) | undefined;
}

/** A partition's time to live, and the state of its expiry index. */
export class ExpiryRule {
  /**
   * The clock by which items expire, in Unix milliseconds. It can step back by the error of clock estimates.
   */
  readonly nowMs: () => number;
  readonly #endsByEntry: (() => boolean) | undefined;
  /** The container's default in seconds. -1: only items with their own expire. Undefined: no item expires. */
  defaultTtl: number | undefined;
  ttlPath: string | undefined;
  basis: ExpiryBasis = { ttlPath: undefined };
  /** Whether flushes maintain the expiry index. */
  isIndexed = false;
  /** Resolves when the running build of the expiry index ends; undefined if none is running. */
  building: Promise<void> | undefined;

  constructor({ expiryMs, endsByEntry }: ExpiryOptions) {
    this.nowMs = expiryMs;
    this.#endsByEntry = endsByEntry;
  }

  /** Whether items are hidden from readers as soon as they expire. */
  get hides(): boolean {
    return this.defaultTtl !== undefined && this.#endsByEntry?.() !== true;
  }

  /** Whether the item exists and has expired, whether or not it is hidden. */
  isOver(visible: StoredPut | undefined): boolean {
    const { defaultTtl, ttlPath } = this;
    return (
      visible !== undefined &&
      defaultTtl !== undefined &&
      isExpired(visible, defaultTtl, this.nowMs(), ttlPath)
    );
  }

  /** The item, unless the rule hides it. */
  shown(visible: StoredPut | undefined): StoredPut | undefined {
    return this.defaultTtl === undefined ? visible : this.asOfNow()(visible);
  }

  /** Like `shown` with the clock fixed at this moment, for callers that check many items. */
  asOfNow(): (visible: StoredPut | undefined) => StoredPut | undefined {
    const { defaultTtl, ttlPath } = this;
    if (defaultTtl === undefined || !this.hides) return (visible) => visible;
    const nowMs = this.nowMs();
    return (visible) =>
      visible !== undefined && isExpired(visible, defaultTtl, nowMs, ttlPath) ? undefined : visible;
  }
}

interface ExpiryPosition {
  readonly isOwn: boolean;
  readonly ms: number;
}

function placeOf(put: StoredPut, basis: ExpiryBasis | undefined): ExpiryPosition | undefined {
  const { ttl } = put;
  if (ttl === NEVER) return undefined;
  return { isOwn: ttl !== undefined, ms: endMs(put, ttl ?? 0, basis?.ttlPath) };
}

/** Updates an item's record in the expiry index. */
export function writeExpiry(
  partition: PartitionNumber,
  before: StoredPut | undefined,
  after: StoredPut | undefined,
  batch: Pick<StoreBatch, 'set'>,
  basis: ExpiryBasis,
): void {
  const from = before && placeOf(before, basis);
  const to = after && placeOf(after, basis);
  if (before !== undefined && from !== undefined) {
    batch.set(expiryKey(partition, from, before.incarnation), undefined);
  }
  if (after !== undefined && to !== undefined) {
    batch.set(expiryKey(partition, to, after.incarnation), Buffer.alloc(0));
  }
}

/** Selects the deadlines in (`afterMs`, `nowMs`] under a container's time to live. */
export interface DueRequest {
  readonly defaultTtl: number;
  readonly basis?: ExpiryBasis;
  /** In whole Unix milliseconds. Without it, all deadlines up to `nowMs` are selected. */
  readonly afterMs?: number | undefined;
  readonly nowMs: number;
}

/** Whether the deadline of an item has passed by `nowMs`. */
export function isDueBy(put: StoredPut, { defaultTtl, basis, nowMs }: Omit<DueRequest, 'afterMs'>): boolean {
  const place = placeOf(put, basis);
  if (place === undefined || (!place.isOwn && defaultTtl === NEVER)) return false;
  return place.ms + (place.isOwn ? 0 : defaultTtl * 1000) <= nowMs;
}

const CHUNK = 1000;

/** Yields the numbers of the stored items whose deadlines the request selects, in chunks. */
export async function* dueNumbers(
  snapshot: StoreSnapshot,
  partition: PartitionNumber,
  { defaultTtl, afterMs = -1, nowMs }: DueRequest,
): AsyncGenerator<readonly number[]> {
  for (const isOwn of defaultTtl === NEVER ? [true] : [true, false]) {
    const boundOf = (ms: number) =>
      expiryBound(partition, isOwn, Math.max(0, ms + 1 - (isOwn ? 0 : defaultTtl * 1000)));
    const cursor = snapshot.scan({ from: boundOf(afterMs), to: boundOf(nowMs) });
    try {
      for (let isOver = false; !isOver;) {
        const pairs = await cursor.next(CHUNK);
        yield pairs.map(([key]) => trailingNumber(key));
        isOver = pairs.length < CHUNK;
      }
    } finally {
      await cursor.close();
    }
  }
}
