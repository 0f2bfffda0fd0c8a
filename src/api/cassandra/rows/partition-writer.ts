import {
  isHeavy,
  LARGE_TEXT_BYTES,
  parseSteps,
  StepCounter,
  type Steps,
  stringifySteps,
  WORK_PER_TURN,
} from '../../../base/index.ts';
import type { ItemTransaction } from '../../../engine/index.ts';
import {
  type CellRow,
  type CellTime,
  cellTimeOf,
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
import { type ItemKey, STATIC_ID } from './keys.ts';
import { liveItem, parsedRow, parseItem, parseStaticItem, type Row } from './row.ts';
import { checkRowSize } from './row-size.ts';

/** The work of editing or encoding a typical row. */
const ROW_WORK = 4_096;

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
      this.#stored.set(id, body && (id === STATIC_ID ? parseStaticItem : parseItem)(body));
    }
    return this.#stored.get(id);
  }

  /** Reads a row ahead of its use, in steps if it is large. */
  *load({ id }: ItemKey): Steps<void> {
    if (id === STATIC_ID || this.#stored.has(id)) return;
    const body = this.#transaction.get(id)?.body;
    if (body === undefined || body.length < LARGE_TEXT_BYTES) this.#stored.set(id, body && parseItem(body));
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
    for (const id of new Set([STATIC_ID, ...ids])) {
      const item = this.#load(id);
      const row = item && (item === this.#decoded?.item ? this.#decoded.row : decodeRow(item));
      const times = new Set([this.#rangeDeletion(id)]);
      for (const { deletedAt, cells } of row ? setsOf(row) : []) {
        times.add(deletedAt);
        for (const { time } of cells.values()) times.add(time);
      }
      for (const time of times) if (time > latest && time <= ceiling) latest = time;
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
    const row =
      item === undefined ? emptyRow(key) : item === this.#decoded?.item ? this.#decoded.row : decodeRow(item);
    deleteCells(row, this.#rangeDeletion(key.id));
    purgeCells(row, this.#retentionSeconds - this.#table.graceSeconds);
    removeDroppedColumns(this.#table.stored, row);
    this.#edited.set(key.id, row);
    return row;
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
      this.#transaction.write(id, { kind: 'put', body: yield* this.#encode(row), ttl, isUnindexed, guard });
    }
  }

  *#encode(row: CellRow): Steps<Buffer> {
    if (this.isDue(this.#encodedBytes)) yield;
    const after = (yield* encodeRowSteps(row)) as ItemKey;
    const body = isHeavy(after) ? yield* stringifySteps(after) : Buffer.from(JSON.stringify(after));
    this.#encodedBytes = body.length;
    yield* checkRowSize(this.#request, this.#table, {
      before: this.#load(after.id),
      after,
      storedBytes: body.length,
    });
    return body;
  }
}
