/** Reads the collections of a stored row by their bytes. It relies on the layout of `encodeRow`. */
import { endOfString, endOfValue, MemberCursor, valueIn } from '../../base/index.ts';
import type { RowMetadata } from './row-item.ts';

const COMMA = 0x2c;
const ZERO = 0x30;
const CLOSING_BRACKET = 0x5d;
/** The last letter of a tombstone's `null`. */
const LETTER_L = 0x6c;
/** Longer values are compared natively. */
const LOOPED_BYTES_MAX = 64;

/** Visits the cells of a group of elements, each with its value, in key order. Offsets are in `text`. */
export class ElementCursor {
  readonly text: Buffer;
  cellFrom = 0;
  cellTo: number;
  /** A tombstone has no value, and keeps these at the end of the last one. */
  valueFrom = 0;
  valueTo: number;
  #keyTo = 0;

  /** The offsets are those of the two lists. Call `next` for the first cell. */
  constructor(text: Buffer, cellsFrom: number, valuesFrom: number) {
    this.text = text;
    this.cellTo = cellsFrom;
    this.valueTo = valuesFrom;
  }

  /** Moves to the next cell; false if there is none. */
  next(): boolean {
    const { text } = this;
    if (text[this.cellTo] === CLOSING_BRACKET) return false;
    this.cellFrom = this.cellTo + 1;
    let at = endOfString(text, this.cellFrom + 1);
    this.#keyTo = at;
    while (at < text.length && text[at] !== CLOSING_BRACKET) at++;
    this.cellTo = at + 1;
    this.valueFrom = this.isLive ? this.valueTo + 1 : this.valueTo;
    if (this.isLive) this.valueTo = endOfValue(text, this.valueFrom);
    return true;
  }

  get isLive(): boolean {
    return this.text[this.cellTo - 2] !== LETTER_L;
  }

  /** Whether the cell states no timestamp and expiry, and so has those of its row. */
  get isBare(): boolean {
    return this.cellTo === this.#keyTo + 1;
  }

  key(): string {
    return valueIn(this.text, this.cellFrom + 1, this.#keyTo) as string;
  }

  /** Of a live cell that is not bare. */
  expiry(): number {
    const { text, cellTo } = this;
    let from = cellTo - 2;
    while (text[from - 1] !== COMMA) from--;
    return text[from] === ZERO ? 0 : (valueIn(text, from, cellTo - 1) as number);
  }

  /** Whether the two cells are spelled alike, and their values too. */
  isLike(other: ElementCursor): boolean {
    return (
      this.cellTo - this.cellFrom === other.cellTo - other.cellFrom &&
      this.valueTo - this.valueFrom === other.valueTo - other.valueFrom &&
      this.#hasBytes(this.cellFrom, this.cellTo, other.text, other.cellFrom) &&
      this.#hasBytes(this.valueFrom, this.valueTo, other.text, other.valueFrom)
    );
  }

  #hasBytes(from: number, to: number, other: Buffer, otherFrom: number): boolean {
    const { text } = this;
    if (to - from > LOOPED_BYTES_MAX)
      return text.compare(other, otherFrom, otherFrom + to - from, from, to) === 0;
    for (let at = from, there = otherFrom; at < to; at++, there++)
      if (text[at] !== other[there]) return false;
    return true;
  }
}

export interface RowLayout extends Pick<RowMetadata, 'time' | 'expiry'> {
  /** By column. Only groups of elements that have a live cell. */
  readonly collections: Map<string, ElementCursor>;
}

export function layoutOf(text: Buffer): RowLayout {
  const layout: RowLayout = { collections: new Map() };
  const valuesFrom = new Map<string, number>();
  const item = new MemberCursor(text);
  while (item.next() && item.name() !== '_cql') valuesFrom.set(item.name(), item.valueFrom);
  for (const metadata = new MemberCursor(text, item.valueFrom); metadata.next();) {
    const name = metadata.name();
    if (name === 'time' || name === 'expiry') layout[name] = metadata.value() as number;
    if (name !== 'groups') continue;
    let at = metadata.valueFrom;
    do {
      // A group is `[name, shape, deleted, cells]`.
      const nameTo = endOfString(text, at + 2);
      const shapeTo = endOfString(text, nameTo + 1);
      const cellsFrom = endOfValue(text, shapeTo + 1) + 1;
      const column = valueIn(text, at + 2, nameTo) as string;
      const values = valuesFrom.get(column);
      if (values !== undefined && valueIn(text, nameTo + 1, shapeTo) === 'elements')
        layout.collections.set(column, new ElementCursor(text, cellsFrom, values));
      at = endOfValue(text, cellsFrom) + 1;
    } while (text[at] === COMMA);
    metadata.skipTo(at + 1);
  }
  return layout;
}
