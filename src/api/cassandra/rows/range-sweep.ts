/**
 * A range delete commits only a range tombstone, in the partition's static item; readers apply it to the
 * rows. A *sweep* then replaces each covered row by a tombstone, which frees its space. No query
 * depends on it (decision 215). It also *retires* the range tombstones that are older than
 * `gc_grace_seconds`.
 */
import { isWriteRegion } from '../../../account/index.ts';
import { finish } from '../../../base/index.ts';
import type { ScanRequest, ScanResult } from '../../../engine/index.ts';
import {
  cellTimeOf,
  decodeRow,
  metadataOf,
  NEVER_DELETED,
  type RangeTombstone,
  rangeDeletionOf,
} from '../../../resource/index.ts';
import { nowMsOf, type Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { type ItemKey, type Slice, STATIC_ID } from './keys.ts';
import { PartitionWriter } from './partition-writer.ts';
import { parseItem, parseStaticItem } from './row.ts';
import { scanPage } from './table-scan.ts';
import { transact } from './transactions.ts';

/** The rows that one step rewrites, in one transaction, and the slices of one scan. */
const STEP_SIZE = 128;
/** The rows of each scan but the first. A scan passes over all items that await a flush. */
const PAGE_SIZE = 4_096;
const OTHER_REGION_TIMEOUT_MS = 1_000;

/** The same ids as disjoint slices, in ascending order. */
function disjoint(slices: readonly Slice[]): Slice[] {
  const joined: { from: string; to: string }[] = [];
  for (const { from, to } of slices.toSorted((a, b) => compareText(a.from, b.from))) {
    const last = joined.at(-1);
    if (last === undefined || last.to < from) joined.push({ from, to });
    else if (last.to < to) last.to = to;
  }
  return joined;
}

const textOf = ({ from, to, time, writtenAt }: RangeTombstone): string =>
  `${from} ${to} ${time} ${writtenAt}`;
const rangesIn = (body: Buffer | undefined) => (body ? decodeRow(parseStaticItem(body)).ranges : []);

/** The ids of the page's rows that a sweep would change. */
function unsweptIn({ head, rows }: Pick<ScanResult, 'head' | 'rows'>): string[] {
  const staticItem = head && rows.length > 0 ? parseStaticItem(head) : undefined;
  const isUnswept = (item: ItemKey): boolean => {
    const deletedAt = rangeDeletionOf(staticItem, item.id);
    if (deletedAt === NEVER_DELETED || item.id === STATIC_ID) return false;
    const { empty, deleted = NEVER_DELETED } = metadataOf(item);
    return !empty && deletedAt > cellTimeOf(deleted);
  };
  return rows
    .map(parseItem)
    .filter(isUnswept)
    .map(({ id }) => id);
}

/** The sweep of one partition, in steps of a bounded size, from the last row to the first. */
export class RangeSweep {
  readonly key: string;
  /** The slices that it was given. */
  readonly slices: readonly Slice[];
  #unread: Slice[];
  /** The rows that were read and not yet swept. */
  #page: { readonly head?: Buffer | undefined; readonly rows: Buffer[] } = { rows: [] };
  /** The tombstones to retire once the slices are swept. Undefined until the first step has looked. */
  #expired: RangeTombstone[] | undefined;

  constructor(key: string, slices: readonly Slice[]) {
    this.key = key;
    this.slices = disjoint(slices);
    this.#unread = [...this.slices];
  }

  get isDone(): boolean {
    return this.isRetiring && !this.#expired?.length;
  }

  async #readPage(request: Request, table: Table): Promise<void> {
    const itemCountMax = this.#expired === undefined ? STEP_SIZE : PAGE_SIZE;
    const slices = this.#unread.splice(-STEP_SIZE);
    const { head, rows, continuation } = await this.#read(request, table, slices, { itemCountMax });
    this.#page = { head, rows: [...rows] };
    const last = rows.at(-1);
    // A page without rows has run out of time, and another would too.
    if (continuation !== undefined && last !== undefined) {
      const end = parseItem(last).id;
      for (const { from, to } of slices) if (from < end) this.#unread.push({ from, to: to < end ? to : end });
    }
    if (this.#expired !== undefined) return;
    const limit = table.expiryTime(Math.floor(nowMsOf(request) / 1000)) - table.graceSeconds;
    // One without `writtenAt` stays: its timestamp is the client's, and need not be a date.
    const expired = rangesIn(head).filter(({ writtenAt = Infinity }) => writtenAt <= limit);
    this.#expired = expired.slice(0, STEP_SIZE + 2 * this.slices.length);
    // Covered rows may have arrived from other regions since their first sweep.
    this.#unread = disjoint([...this.#unread, ...this.#expired]);
  }

  async step(request: Request, table: Table): Promise<void> {
    if (this.isDone) return;
    if (this.isRetiring) return this.#retire(request, table, this.#expired?.splice(0) ?? []);
    if (this.#page.rows.length === 0) await this.#readPage(request, table);
    const ids = unsweptIn({ head: this.#page.head, rows: this.#page.rows.splice(0, STEP_SIZE) });
    if (ids.length === 0) return;
    await transact(request, table, this.key, (transaction) => {
      const writer = new PartitionWriter(table, transaction, request);
      for (const id of ids) writer.sweep(id);
      finish(writer.flush());
    });
  }

  /** Whether only the retirement is left, which needs the other write regions. */
  get isRetiring(): boolean {
    return this.#unread.length === 0 && this.#page.rows.length === 0;
  }

  #read(
    request: Request,
    { path }: Table,
    slices: readonly Slice[],
    context: Partial<ScanRequest>,
  ): Promise<ScanResult> {
    const order = { slices, headId: STATIC_ID, isDescending: true };
    return scanPage(request, { path, partitionKey: [this.key], order, itemCountMax: STEP_SIZE, ...context });
  }

  /**
   * A region that lacks a tombstone, or still has a row under it, could write that row again with its deleted
   * cells. So a tombstone stays until every write region has been seen with it, and without such rows.
   */
  async #retire(request: Request, table: Table, expired: readonly RangeTombstone[]): Promise<void> {
    const { account, region } = request.node.context.engine;
    const others = account.regions
      .map(({ name }) => name)
      .filter((name) => name !== region && isWriteRegion(account, name));
    const slices = disjoint(expired);
    let retired = new Set(expired.map(textOf));
    for (const servedBy of [...others, region]) {
      const context = { servedBy, forwardTimeoutMs: OTHER_REGION_TIMEOUT_MS };
      let page = await this.#read(request, table, slices, context);
      retired = new Set(
        rangesIn(page.head)
          .map(textOf)
          .filter((text) => retired.has(text)),
      );
      while (unsweptIn(page).length === 0 && page.continuation !== undefined)
        page = await this.#read(request, table, slices, { ...context, continuation: page.continuation });
      if (retired.size === 0 || unsweptIn(page).length > 0) return;
    }
    await transact(request, table, this.key, (transaction) => {
      const body = transaction.get(STATIC_ID)?.body;
      if (body === undefined) return;
      const writer = new PartitionWriter(table, transaction, request);
      const row = writer.edit(parseStaticItem(body));
      row.ranges = row.ranges.filter((range) => !retired.has(textOf(range)));
      finish(writer.flush());
    });
  }
}
