/** Decodes the stored items of one read of a table, each only as far as the read needs. */

import type { FieldExtractor } from '../../../base/index.ts';
import { CANCELLED_MESSAGE } from '../../../monitor/index.ts';
import { type CellTime, hasDeadCells, metadataOf, NEVER_DELETED } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import type { ReadOptions } from './read-options.ts';
import type { Placed } from './ring.ts';
import { columnExtractor, type LoadedItem, liveItem, parseItem, parseStaticItem } from './row.ts';

const STATIC_START = Buffer.from(`{"id":"${STATIC_ID}"`);

type Load = (body: Buffer, sibling?: Placed) => LoadedItem;

export class RowDecoder {
  readonly #table: Table;
  readonly #request: Request;
  readonly #options: Pick<ReadOptions, 'screen' | 'transcoder'>;
  /** Set if the table's tokens are derived, and this read needs them. */
  readonly #addToken: Table['addToken'];
  /** Decodes the columns of the `Screen`. */
  #fields: FieldExtractor | undefined;

  /** `isPlaced`: the read needs the rows' tokens. */
  constructor(table: Table, request: Request, options: ReadOptions, isPlaced: boolean) {
    this.#table = table;
    this.#request = request;
    this.#options = options;
    this.#addToken = isPlaced ? table.addToken : undefined;
  }

  /** The item with only its live cells; undefined if it has none. */
  live(loaded: LoadedItem, deletedAt: CellTime): LoadedItem | undefined {
    const { nowSeconds } = this.#request;
    if (loaded.kind === 'skimmed' && deletedAt === NEVER_DELETED) return loaded;
    if (loaded.kind === 'partial' && !hasDeadCells(this.#table.stored, loaded.item, nowSeconds, deletedAt))
      return metadataOf(loaded.item).empty ? undefined : loaded;
    const whole = loaded.kind === 'parsed' ? loaded.item : parseItem(loaded.body);
    const item = liveItem(this.#table, whole, nowSeconds, deletedAt);
    return item && { kind: 'parsed', item };
  }

  /** The body with its `_token`, if the read needs that. */
  placed(body: Buffer): Buffer {
    return this.#addToken === undefined ? body : this.#addToken(body);
  }

  /** Decodes all that the visitor needs. `sibling` is an item of the same partition. */
  decode(stored: Buffer, sibling?: Placed): LoadedItem {
    const body = this.placed(stored);
    if (STATIC_START.every((byte, at) => body[at] === byte))
      return { kind: 'parsed', item: parseStaticItem(body) };
    const skimmed = this.#options.transcoder?.skim(body, this.#request.nowSeconds, sibling);
    return skimmed ?? { kind: 'parsed', item: parseItem(body) };
  }

  /** Returns a function that decodes these bodies, if possible only the columns of the `Screen`. */
  loaderOf(bodies: readonly Buffer[]): Load {
    if (this.#request.session.isClosed) refuse('The connection has closed');
    if (this.#request.isCancelled) refuse(CANCELLED_MESSAGE);
    const { screen } = this.#options;
    if (screen === undefined) return (body, sibling) => this.decode(body, sibling);
    this.#fields ??= columnExtractor(this.#table, screen.columns);
    const fields = this.#fields;
    if (this.#addToken === undefined) fields.expect(bodies);
    return (stored) => {
      const body = this.placed(stored);
      const item = fields.read(body) as ItemKey;
      return item.id === STATIC_ID ? this.decode(body) : { kind: 'partial', item, body };
    };
  }
}
