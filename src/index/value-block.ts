/** Many values of one path with their postings, in a few flat arrays. */
import { PATH_ID_BYTES } from './path-id.ts';
import type { TermBytes } from './postings/posting-block.ts';
import { reserve, type ScratchBuffer } from './postings/signed-numbers.ts';
import {
  decodeIndexValue,
  decodeNumber,
  isExact,
  isPlainAscii,
  isSharedNumberAt,
  TAG_NUMBER,
} from './value-encoding.ts';

/** Plain data. Both lists of offsets have one element more than the block has values. */
export interface ValueBlock {
  /** The encoded values, back to back. */
  readonly bytes: Buffer;
  readonly valueOffsets: readonly number[];
  /** The item numbers of each value, ascending, back to back. */
  readonly numbers: Float64Array;
  readonly numberOffsets: readonly number[];
}

/** A value that an index holds completely; undefined for a missing property. */
export type IndexedValue = string | number | bigint | boolean | null | undefined;

/** Stands for a value that an index does not hold completely: an array, object, long or truncated string. */
export const OPAQUE = Symbol('opaque');

/** The values of a block, in order. Its strings may share one allocation of the size of `bytes`. */
export function decodeValues({ bytes, valueOffsets }: ValueBlock): (IndexedValue | typeof OPAQUE)[] {
  const values: (IndexedValue | typeof OPAQUE)[] = new Array(valueOffsets.length - 1).fill(null);
  let text: string | undefined;
  for (let at = 1; at < valueOffsets.length; at++) {
    const from = valueOffsets[at - 1] as number;
    const to = valueOffsets[at] as number;
    if (bytes[from] === TAG_NUMBER)
      values[at - 1] = isSharedNumberAt(bytes, from) ? OPAQUE : decodeNumber(bytes, from);
    else if (isPlainAscii(bytes, from, to)) {
      text ??= bytes.toString('latin1');
      values[at - 1] = text.slice(from + 1, to - 1);
    } else {
      const encoded = bytes.subarray(from, to);
      values[at - 1] = isExact(encoded) ? decodeIndexValue(encoded) : OPAQUE;
    }
  }
  return values;
}

/** The encoded values of a block with their item numbers. It allocates for each, so it suits few values. */
export function* entriesOfBlock(block: ValueBlock): Generator<{ value: Buffer; numbers: Float64Array }> {
  const { bytes, valueOffsets, numbers, numberOffsets } = block;
  for (let at = 1; at < valueOffsets.length; at++) {
    yield {
      value: bytes.subarray(valueOffsets[at - 1], valueOffsets[at]),
      numbers: numbers.subarray(numberOffsets[at - 1], numberOffsets[at]),
    };
  }
}

/** Collects postings into blocks. It is reusable after `finish`. */
export class ValueBlockBuilder {
  readonly #hidden: Pick<ReadonlySet<number>, 'has'> | undefined;
  readonly #room: ScratchBuffer = { bytes: Buffer.allocUnsafe(256), length: 0 };
  #valueOffsets = [0];
  #numbers = new Float64Array(0);
  #count = 0;
  #view = viewOf(this.#room.bytes);
  #numberOffsets = [0];

  /** Postings of `hidden` items are dropped. */
  constructor(hidden?: Pick<ReadonlySet<number>, 'has'>) {
    this.#hidden = hidden;
  }

  get postingCount(): number {
    return this.#count;
  }

  /** Adds the value of `term` with the first `count` numbers of `list`. */
  add(term: TermBytes, list: readonly number[], count = list.length): void {
    const before = this.#count;
    if (before + count > this.#numbers.length) this.#growNumbers(before + count);
    const numbers = this.#numbers;
    const hidden = this.#hidden;
    let end = before;
    for (let i = 0; i < count; i++) {
      const number = list[i] as number;
      if (hidden === undefined || !hidden.has(number)) numbers[end++] = number;
    }
    if (end === before) return;
    this.#count = end;
    this.#numberOffsets.push(end);
    this.#addValue(term);
  }

  #growNumbers(least: number): void {
    const grown = new Float64Array(Math.max(2 * least, 128));
    grown.set(this.#numbers);
    this.#numbers = grown;
  }

  #addValue({ view, from, length }: TermBytes): void {
    const room = this.#room;
    if (room.length + length > room.bytes.length) {
      reserve(room, length);
      this.#view = viewOf(room.bytes);
    }
    const target = this.#view;
    const shift = room.length - PATH_ID_BYTES;
    let at = PATH_ID_BYTES;
    for (; at + 4 <= length; at += 4) target.setInt32(shift + at, view.getInt32(from + at, true), true);
    for (; at < length; at++) target.setUint8(shift + at, view.getUint8(from + at));
    room.length = shift + length;
    this.#valueOffsets.push(room.length);
  }

  /** Empties the builder. Undefined if it has no postings. */
  finish(): ValueBlock | undefined {
    if (this.#count === 0) return undefined;
    const block = {
      bytes: Buffer.from(this.#room.bytes.subarray(0, this.#room.length)),
      valueOffsets: this.#valueOffsets,
      numbers: this.#numbers.slice(0, this.#count),
      numberOffsets: this.#numberOffsets,
    };
    this.#room.length = 0;
    this.#valueOffsets = [0];
    this.#count = 0;
    this.#numberOffsets = [0];
    return block;
  }
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}
