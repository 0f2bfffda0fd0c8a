/**
 * Time to live as a rule: an item is gone for readers from its deadline on, in every region by the earliest
 * of their clocks (see PeerClocks), without anything being written. Taking it away for good is another
 * matter: see `PartitionHost.collect`. No two regions read that clock alike, so at Strong the rule hides
 * nothing: it tells the write region when to take an item away (`PartitionHost.endDue`).
 *
 * The store keeps, of partitions whose container has a time to live, where each item stands in time. Items
 * with a time to live of their own stand at their deadline, the others at the time from which it counts, so
 * that a change of the container's default moves no entry.
 */

import { asBuffer } from '../../base/index.ts';
import { unixMs } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { splitPath, valueAt } from '../../resource/index.ts';
import type { StoreBatch, StoreSnapshot } from '../../store/index.ts';
import { expiryBound, expiryKey, trailingNumber } from '../codec/store-key.ts';

/** Never: the container has the rule, and this item is exempt. */
const NEVER = -1;
/** The start of the year 10000, which keeps every deadline a safe integer. */
const START_MS_MAX = 253_402_300_800_000;

/** What the store's order of deadlines was built for. Each build makes a new object. */
export interface ExpiryBasis {
  /** The container's `ttlPropertyPath`. */
  readonly ttlPath: string | undefined;
}

/** When an item's time to live starts: at the Unix seconds at `ttlPath`, or else at its last write. */
function startMs(put: StoredPut, ttlPath: string | undefined): number {
  const seconds = ttlPath && valueAt(JSON.parse(asBuffer(put.body).toString()), splitPath(ttlPath));
  if (typeof seconds !== 'number') return unixMs(put.time);
  return Math.min(START_MS_MAX, Math.max(0, Math.floor(seconds * 1000)));
}

/**
 * Whether the item's time is up. `defaultTtl`: the container's, in seconds; -1 for a rule that holds
 * only for items with a time to live of their own.
 */
function isExpired(put: StoredPut, defaultTtl: number, nowMs: number, ttlPath: string | undefined): boolean {
  const seconds = put.ttl ?? defaultTtl;
  return seconds !== NEVER && nowMs >= startMs(put, ttlPath) + seconds * 1000;
}

/** What the rule goes by. */
export interface ExpiryOptions {
  /** By which items expire, in Unix milliseconds. */
  readonly expiryMs: () => number;
  /** Whether items are shown until an entry takes them away, whatever the time. Default: they are not. */
  readonly endsByEntry?: (() => boolean) | undefined;
}

/** A partition's rule, and how far the store is ordered by it. */
export class ExpiryRule {
  /** By which items expire, in Unix milliseconds; may go back by what clocks are read wrong. */
  readonly nowMs: () => number;
  readonly #endsByEntry: (() => boolean) | undefined;
  /** The container's, in seconds; -1 for items with one of their own only, undefined for no such rule. */
  defaultTtl: number | undefined;
  ttlPath: string | undefined;
  basis: ExpiryBasis = { ttlPath: undefined };
  /** Whether what is fed to the store is put in the order of deadlines too. */
  isIndexed = false;
  /** Undefined once all items in the store are in that order. */
  building: Promise<void> | undefined;

  constructor({ expiryMs, endsByEntry }: ExpiryOptions) {
    this.nowMs = expiryMs;
    this.#endsByEntry = endsByEntry;
  }

  /** Whether items are gone for readers from their deadlines on. */
  get hides(): boolean {
    return this.defaultTtl !== undefined && this.#endsByEntry?.() !== true;
  }

  /** Whether there is an item and its time is up, shown or not. */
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

  /** What `shown` says now, for whoever asks it about many items while time goes on. */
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
  return { isOwn: ttl !== undefined, ms: startMs(put, basis?.ttlPath) + (ttl ?? 0) * 1000 };
}

/** Moves an item from where it stood in time to where it stands now. */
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

/** Which deadlines are meant: those of a container's rule that passed after one moment and by another. */
export interface DueRequest {
  readonly defaultTtl: number;
  readonly basis?: ExpiryBasis;
  /** Unix milliseconds, without fractions; all that passed by `nowMs` unless given. */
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

/** Numbers of the stored items with such a deadline, some at a time. */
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
      for (let isOver = false; !isOver; ) {
        const pairs = await cursor.next(CHUNK);
        yield pairs.map(([key]) => trailingNumber(key));
        isOver = pairs.length < CHUNK;
      }
    } finally {
      await cursor.close();
    }
  }
}
