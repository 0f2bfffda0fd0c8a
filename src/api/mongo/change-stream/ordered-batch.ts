/**
 * Puts the writes of a collection's ranges into the order of their cluster times.
 *
 * A page of the change feed lists its ranges one after the other, and may leave some out. So after one page,
 * a batch asks for all other writes up to that page's latest time. The shards then move their clocks past
 * that time, and no write of this region can follow the batch with an earlier one. If there are too many such
 * writes, the batch finds an earlier time that fits, and reads again up to it.
 */

import type { ContainerRecord, Positions } from '../../../account/index.ts';
import type { Steps, WorkBudget } from '../../../base/index.ts';
import { type HybridTime, hybridTime } from '../../../causality/index.ts';
import type { ChangeResult } from '../../../engine/index.ts';
import { clusterTimeOf } from './change-event.ts';
import { type EventKey, eventKey, unixMsOfKey } from './event-key.ts';
import { type FeedRow, parseRows } from './feed-rows.ts';

/** A batch ends with the millisecond in which it reaches one of these limits. */
const ROWS_MAX = 2_000;
const BYTES_MAX = 8 << 20;

/** Writes, and the position after them. */
export interface Batch {
  readonly rows: readonly FeedRow[];
  readonly etag: string;
  readonly seen?: Positions | undefined;
  readonly rewinds?: string | undefined;
}

/**
 * Reads a page of the writes up to a time: from `etag`, or else from where the first page began. Undefined if
 * the collection has been dropped or renamed.
 */
type ReadPage = (untilTime: HybridTime, etag?: string) => Promise<ChangeResult | undefined>;

interface Placed extends FeedRow {
  /** Its range's place among the ranges. It orders writes of one time alike before and after a split. */
  readonly rank: number;
  /** The highest key in its range so far. A late write of another region thus keeps its place in the log. */
  readonly order: EventKey;
}

export function* batchOf({ rows, etag, seen, rewinds }: ChangeResult): Steps<Batch> {
  return { rows: yield* parseRows(rows), etag, seen, rewinds };
}

export function rangeCountOf({ seen = {} }: Pick<Batch, 'seen'>): number {
  return Object.keys(seen).length;
}

/** Extends the first page to a batch that reaches at least `untilMs`, if the limits allow that. */
export async function orderedBatch(
  first: Batch,
  { partitions }: ContainerRecord,
  read: ReadPage,
  untilMs: number,
  budget: WorkBudget,
): Promise<Batch | undefined> {
  const ranks = new Map(partitions.map(({ id }, rank) => [id, rank]));
  let pass = new Pass(
    ranks,
    first.rows.reduce((ms, one) => Math.max(ms, unixMsOfKey(keyOf(one))), untilMs),
  );
  pass.add(first);
  for (;;) {
    for (let isOpen = true; isOpen && !pass.isSwamped;) {
      const page = await read(hybridTime(pass.untilMs + 1) - 1, pass.end?.etag);
      if (page === undefined) return undefined;
      pass.add(await budget.finish(batchOf(page)));
      isOpen = page.isModified;
    }
    // An entry without rows can hide late writes from a read up to a time. The first page is past that entry.
    if (pass.isValid) return pass.rows.length === 0 ? first : { ...first, ...pass.end, rows: pass.rows };
    pass = new Pass(ranks, pass.untilMs);
  }
}

/** The pages that were read up to one time. */
class Pass {
  untilMs: number;
  /** Sorted. */
  rows: Placed[] = [];
  end: Omit<Batch, 'rows'> | undefined;
  /** False once `end` is past rows that were left out, or a split has changed the ranges. */
  isValid = true;
  readonly #ranks: ReadonlyMap<string, number>;
  readonly #orders = new Map<string, EventKey>();
  #lateShare = 0;

  constructor(ranks: ReadonlyMap<string, number>, untilMs: number) {
    this.#ranks = ranks;
    this.untilMs = untilMs;
  }

  /** Whether late writes alone fill the batch. No time limits them, and they have no order to keep. */
  get isSwamped(): boolean {
    return this.#lateShare >= 1;
  }

  add({ rows, ...end }: Batch): void {
    if (this.end !== undefined && rangeCountOf(this.end) !== rangeCountOf(end)) this.isValid = false;
    this.end = end;
    for (const one of rows) {
      const [{ rangeId }, key] = [one.row.metadata.entry, keyOf(one)];
      const highest = this.#orders.get(rangeId) ?? key;
      if (key < highest) this.#lateShare += shareOf(one);
      const order = key < highest ? highest : key;
      this.#orders.set(rangeId, order);
      this.rows.push({ ...one, rank: this.#ranks.get(rangeId) ?? this.#ranks.size, order });
    }
    this.rows.sort((a, b) => (a.order === b.order ? a.rank - b.rank : a.order < b.order ? -1 : 1));
    this.#fit();
  }

  #fit(): void {
    let share = 0;
    const last = this.rows.find((one) => {
      share += shareOf(one);
      return share >= 1;
    });
    if (last === undefined || unixMsOfKey(last.order) >= this.untilMs) return;
    this.untilMs = unixMsOfKey(last.order);
    const count = this.rows.findLastIndex(({ order }) => unixMsOfKey(order) <= this.untilMs) + 1;
    if (this.rows.splice(count).length > 0) this.isValid = false;
  }
}

function keyOf({ row }: FeedRow): EventKey {
  return eventKey(clusterTimeOf(row));
}

/** The share of a batch that a row takes. */
function shareOf({ bytes }: FeedRow): number {
  return Math.max(1 / ROWS_MAX, bytes / BYTES_MAX);
}
