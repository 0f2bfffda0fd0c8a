/** Many values of one path with their postings, in a few flat arrays. */
import { PATH_ID_BYTES } from './path-id.ts';
import type { TermBytes } from './postings/posting-block.ts';
import { reserve, type ScratchBuffer } from './postings/signed-numbers.ts';
import { decodeIndexValue, decodeNumber, isExact, isPlainAscii, TAG_NUMBER } from './value-encoding.ts';

/** Plain data. Both lists of offsets have one element more than the block has values. */
export interface ValueBlock {
  /** The encoded values, back to back. */
  readonly bytes: Buffer;
  readonly valueOffsets: readonly number[];
  /** The item numbers of each value, ascending, back to back. */
  readonly numbers: readonly number[];
  readonly numberOffsets: readonly number[];
}

/** A value that an index holds completely; undefined for a missing property. */
export type IndexedValue = string | number | boolean | null | undefined;

/** Stands for a value that an index does not hold completely: an array, an object or a truncated string. */
export const OPAQUE = Symbol('opaque');

/** The values of a block, in order. Its strings may share one allocation of the size of `bytes`. */
export function decodeValues({ bytes, valueOffsets }: ValueBlock): (IndexedValue | typeof OPAQUE)[] {
  const values: (IndexedValue | typeof OPAQUE)[] = [];
  let text: string | undefined;
  for (let at = 1; at < valueOffsets.length; at++) {
    const from = valueOffsets[at - 1] as number;
    const to = valueOffsets[at] as number;
    if (bytes[from] === TAG_NUMBER) values.push(decodeNumber(bytes, from));
    else if (isPlainAscii(bytes, from, to)) {
      text ??= bytes.toString('latin1');
      values.push(text.slice(from + 1, to - 1));
    } else {
      const encoded = bytes.subarray(from, to);
      values.push(isExact(encoded) ? decodeIndexValue(encoded) : OPAQUE);
    }
  }
  return values;
}

/** The encoded values of a block with their item numbers. It allocates for each, so it suits few values. */
export function* entriesOfBlock(block: ValueBlock): Generator<{ value: Buffer; numbers: number[] }> {
  const { bytes, valueOffsets, numbers, numberOffsets } = block;
  for (let at = 1; at < valueOffsets.length; at++) {
    yield {
      value: bytes.subarray(valueOffsets[at - 1], valueOffsets[at]),
      numbers: numbers.slice(numberOffsets[at - 1], numberOffsets[at]),
    };
  }
}

/** Collects postings into one block after the other. */
export class ValueBlockBuilder {
  readonly #hidden: Pick<ReadonlySet<number>, 'has'> | undefined;
  readonly #room: ScratchBuffer = { bytes: Buffer.allocUnsafe(256), length: 0 };
  #valueOffsets = [0];
  #numbers: number[] = [];
  #numberOffsets = [0];

  /** Postings of `hidden` items are dropped. */
  constructor(hidden?: Pick<ReadonlySet<number>, 'has'>) {
    this.#hidden = hidden;
  }

  get postingCount(): number {
    return this.#numbers.length;
  }

  /** Adds the value of `term` with the first `count` numbers of `list`. */
  add({ view, from, length }: TermBytes, list: readonly number[], count = list.length): void {
    const numbers = this.#numbers;
    const before = numbers.length;
    for (let i = 0; i < count; i++) {
      const number = list[i] as number;
      if (this.#hidden?.has(number) !== true) numbers.push(number);
    }
    if (numbers.length === before) return;
    const room = this.#room;
    reserve(room, length);
    const { bytes } = room;
    let end = room.length;
    for (let i = PATH_ID_BYTES; i < length; i++) bytes[end++] = view.getUint8(from + i);
    room.length = end;
    this.#valueOffsets.push(end);
    this.#numberOffsets.push(numbers.length);
  }

  /** Empties the builder. Undefined if it has no postings. */
  finish(): ValueBlock | undefined {
    if (this.#numbers.length === 0) return undefined;
    const block = {
      bytes: Buffer.from(this.#room.bytes.subarray(0, this.#room.length)),
      valueOffsets: this.#valueOffsets,
      numbers: this.#numbers,
      numberOffsets: this.#numberOffsets,
    };
    this.#room.length = 0;
    this.#valueOffsets = [0];
    this.#numbers = [];
    this.#numberOffsets = [0];
    return block;
  }
}
