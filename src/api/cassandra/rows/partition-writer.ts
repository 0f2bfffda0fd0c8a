import { LARGE_TEXT_BYTES, parseSteps, StepCounter, type Steps, WORK_PER_TURN } from '../../../base/index.ts';
import type { ItemTransaction } from '../../../engine/index.ts';
import {
  type CellRow,
  type CellTime,
  cellTimeOf,
  copyOfRow,
  decodeRow,
  decodeRowSteps,
  deleteCells,
  deleteRanges,
  emptyRow,
  encodeRowSteps,
  jsonInteger,
  purgeCells,
  type RangeTombstone,
  rangeDeletionOf,
  removeDroppedColumns,
  retentionOf,
  setsOf,
  tombstoneSecondsOf,
} from '../../../resource/index.ts';
import { nowMsOf, type Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import type { CqlType } from '../types/cql-type.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import { keepRow, type RecentRow, recentRowOf } from './recent-rows.ts';
import { liveItem, parsedRow, parseItem, parseStaticItem, type Row } from './row.ts';
import { checkRowSize } from './row-size.ts';
import { type Blocks, hasLongCollection, rowTextSteps, textSteps } from './row-text.ts';

/** The work of editing or encoding a typical row. */
const ROW_WORK = 4_096;
/** No value of a type with at most this many levels is nested too deeply for an item. */
const SHALLOW_LEVELS = 16;

const hasLevels = ({ parts }: CqlType, most: number): boolean =>
  most > 0 && parts.every((part) => hasLevels(part, most - 1));

/** Reads and edits the rows of one partition inside an engine transaction. Reads do not see the edits. */
export class PartitionWriter {
  readonly #table: Table;
  readonly #transaction: ItemTransaction;
  readonly #request: Request;
  /** The new range tombstones. Adding them together takes one pass over the old ones. */
  readonly #ranges: RangeTombstone[] = [];
  readonly #nowSeconds: number;
  /**
   * The time used to purge cells. It is never ahead of the clock, so that a client's `now_in_seconds` cannot
   * remove a cell that other clients still see.
   */
  readonly #retentionSeconds: number;
  readonly #stored = new Map<string, ItemKey | undefined>();
  /** The large row that `load` has last decoded, for `edit`. */
  #decoded: { readonly item: ItemKey; readonly row: CellRow } | undefined;
  /** The stored rows that this node still has in decoded form. */
  readonly #recent = new Map<string, RecentRow>();
  readonly #edited = new Map<string, CellRow>();
  /** The keys of list elements that the edits have chosen, in order. */
  readonly listKeys: string[] = [];
  readonly #earlierListKeys: readonly string[];
  /** The size of the row that was last encoded. */
  #encodedBytes = 0;
  readonly #counter = new StepCounter(WORK_PER_TURN);

  /** `earlierListKeys`: the `listKeys` of an attempt at the same edits that may have been committed. */
  constructor(
    table: Table,
    transaction: ItemTransaction,
    request: Request,
    earlierListKeys: readonly string[] = [],
  ) {
    this.#earlierListKeys = earlierListKeys;
    this.#request = request;
    this.#table = table;
    this.#transaction = transaction;
    const { nowSeconds } = request;
    this.#nowSeconds = table.expiryTime(nowSeconds);
    this.#retentionSeconds = table.expiryTime(Math.min(nowSeconds, Math.floor(nowMsOf(request) / 1000)));
  }

  #load(id: string): ItemKey | undefined {
    if (id === STATIC_ID && this.#table.clustering.length === 0) return undefined;
    if (!this.#stored.has(id)) {
      const body = this.#transaction.get(id)?.body;
      const parse = id === STATIC_ID ? parseStaticItem : parseItem;
      this.#stored.set(id, body && (this.#recall(id, body) ?? parse(body)));
    }
    return this.#stored.get(id);
  }

  #recall(id: string, body: Buffer): ItemKey | undefined {
    const recent = recentRowOf(this.#request.node, body);
    if (recent !== undefined) this.#recent.set(id, recent);
    return recent?.item;
  }

  /** The cells of an item that `live` has given. The caller must not change them. */
  cellsOf(item: ItemKey): CellRow {
    const recent = this.#recent.get(item.id);
    return recent?.item === item ? recent.row : decodeRow(item);
  }

  /** Reads a row ahead of its use, in steps if it is large. */
  *load({ id }: ItemKey): Steps<void> {
    if (id === STATIC_ID || this.#stored.has(id)) return;
    const body = this.#transaction.get(id)?.body;
    const recalled = body && this.#recall(id, body);
    if (body === undefined || recalled !== undefined) this.#stored.set(id, recalled);
    else if (body.length < LARGE_TEXT_BYTES) this.#stored.set(id, parseItem(body));
    else {
      const item = (yield* parseSteps(body)) as ItemKey;
      this.#stored.set(id, item);
      this.#decoded = { item, row: yield* decodeRowSteps(item) };
    }
  }

  /** Counts the work on one row, and returns whether the caller should yield before it. */
  isDue(bytes = 0): boolean {
    this.#counter.add(ROW_WORK + bytes);
    return this.#counter.isDue();
  }

  #rangeDeletion(id: string): CellTime {
    return rangeDeletionOf(this.#load(STATIC_ID), id);
  }

  live(id: string): ItemKey | undefined {
    return liveItem(this.#table, this.#load(id), this.#nowSeconds, this.#rangeDeletion(id));
  }

  /** The live row. If there is none, a row with only the partition's static values, if it has any. */
  row(id: string): Row | undefined {
    const statics = this.live(STATIC_ID);
    const item = this.live(id) ?? statics;
    return item && parsedRow(item, statics);
  }

  /**
   * A timestamp later than `floor` and than every timestamp in these items, ignoring those above `ceiling`.
   */
  timeAfter(ids: readonly string[], floor: CellTime, ceiling: CellTime): CellTime {
    let latest = floor;
    const note = (time: CellTime): void => {
      if (time > latest && time <= ceiling) latest = time;
    };
    for (const id of new Set([STATIC_ID, ...ids])) {
      const item = this.#load(id);
      const row = item && (item === this.#decoded?.item ? this.#decoded.row : this.cellsOf(item));
      note(this.#rangeDeletion(id));
      for (const { deletedAt, cells } of row ? setsOf(row) : []) {
        note(deletedAt);
        for (const { time } of cells.values()) note(time);
      }
    }
    return cellTimeOf(jsonInteger(BigInt(latest) + 1n));
  }

  /**
   * Chooses the key of a list element, or takes the choice of the earlier attempt. All other edits are
   * idempotent at one timestamp.
   */
  chooseListKey(choose: () => string): string {
    const key = this.#earlierListKeys[this.listKeys.length] ?? choose();
    this.listKeys.push(key);
    return key;
  }

  /** The row to change, with the partition's range tombstones applied. */
  edit(key: ItemKey): CellRow {
    const edited = this.#edited.get(key.id);
    if (edited !== undefined) return edited;
    const item = this.#load(key.id);
    const row = item === undefined ? emptyRow(key) : this.#editable(item);
    deleteCells(row, this.#rangeDeletion(key.id));
    purgeCells(row, this.#retentionSeconds - this.#table.graceSeconds);
    removeDroppedColumns(this.#table.stored, row);
    this.#edited.set(key.id, row);
    return row;
  }

  #editable(item: ItemKey): CellRow {
    const recent = this.#recent.get(item.id);
    if (recent !== undefined) return copyOfRow(recent.row);
    return item === this.#decoded?.item ? this.#decoded.row : decodeRow(item);
  }

  /** `key` is that of the static item. */
  deleteRange(key: ItemKey, range: RangeTombstone): void {
    this.edit(key);
    this.#ranges.push(range);
  }

  /** Gives a stored row a tombstone of its own, which is how the change feed reports its deletion. */
  sweep(id: string): void {
    const item = this.#load(id);
    if (item !== undefined) this.edit(item);
  }

  #editedRows(): ReadonlyMap<string, CellRow> {
    const statics = this.#edited.get(STATIC_ID);
    if (statics !== undefined) deleteRanges(statics, this.#ranges.splice(0));
    return this.#edited;
  }

  /** Throws what `flush` would throw, but writes nothing. */
  *check(): Steps<void> {
    for (const row of this.#editedRows().values()) yield* this.#encode(row);
  }

  /** Writes the edited rows to the transaction. */
  *flush(guard?: 'condition'): Steps<void> {
    for (const [id, row] of this.#editedRows()) {
      const { graceSeconds } = this.#table;
      const { ttl: cellsTtl, isUnindexed } = retentionOf(row, this.#retentionSeconds, graceSeconds);
      const ttl =
        cellsTtl < 0
          ? cellsTtl
          : Math.max(cellsTtl, tombstoneSecondsOf(row, this.#retentionSeconds, graceSeconds));
      const { text, blocks, item } = yield* this.#encode(row);
      // The engine has checked a stored row's key, and need not read a long row only to measure its depth.
      const isWellFormed =
        blocks !== undefined &&
        this.#load(id) !== undefined &&
        this.#table.columns.every(({ type }) => hasLevels(type, SHALLOW_LEVELS));
      this.#transaction.write(id, { kind: 'put', body: text, ttl, isUnindexed, guard, isWellFormed });
      if (blocks) keepRow(this.#request.node, { text, blocks, item, row }, this.#recent.get(id));
    }
  }

  /** `blocks` is set for a row with a long collection. */
  *#encode(row: CellRow): Steps<Pick<RecentRow, 'text' | 'item'> & { readonly blocks: Blocks | undefined }> {
    if (this.isDue(this.#encodedBytes)) yield;
    const item = (yield* encodeRowSteps(row)) as ItemKey;
    const { text, blocks } = hasLongCollection(item)
      ? yield* rowTextSteps(item, this.#recent.get(item.id)?.blocks)
      : { text: yield* textSteps(item), blocks: undefined };
    this.#encodedBytes = text.length;
    yield* checkRowSize(this.#request, this.#table, {
      before: this.#load(item.id),
      after: item,
      storedBytes: text.length,
    });
    return { text, blocks, item };
  }
}
