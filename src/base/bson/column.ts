/**
 * Decodes a BSON column, the binary subtype 7 in which MongoDB compresses one field of a time series. It is a
 * sequence of *blocks* that ends with a zero. The first byte of a block tells its kind:
 *
 * - A BSON type: a literal value with an empty name.
 * - 0x80 to 0xdf: up to 16 words of deltas from the value before. The high half gives the scale of doubles.
 * - 0xf0 to 0xf2: a reference document. Each of its leaves then has blocks of its own, *interleaved* in the
 *   order in which a reader needs them, up to a zero.
 */
import {
  BsonCursor,
  BsonError,
  type BsonField,
  type BsonValue,
  documentOf,
  fieldsOf,
  TYPES,
  viewOf,
} from './elements.ts';
import { type Slot, slotsOf } from './simple8b.ts';

/** Maps a type's values to the integers whose deltas are stored. `decode` also gets the value before. */
interface Codec {
  encode(bytes: Uint8Array, scale: number): bigint;
  decode(integer: bigint, before: Uint8Array, scale: number): Uint8Array;
  /** A slot holds the change of the delta. */
  readonly isSecondOrder?: boolean;
}

const INTERLEAVED = { withArraysAsLeaves: 0xf0, objects: 0xf1, arrays: 0xf2 };
/** By the high half of a block's first byte. With 0, the integer of a double is its bits. */
const SCALES: Readonly<Record<number, number>> = { 8: 0, 9: 1, 10: 10, 11: 100, 12: 1e4, 13: 1e8 };
const INTEGER_BYTES_MAX = 16;
const DEPTH_MAX = 200;

/** For a value whose integer has the bytes at `placesOf` its length, the lowest first. */
function placed(placesOf: (length: number) => readonly number[]): Codec {
  return {
    encode: (bytes) =>
      placesOf(bytes.length).reduceRight((sum, at) => (sum << 8n) | BigInt(bytes[at] ?? 0), 0n),
    decode(integer, before) {
      const bytes = new Uint8Array(before);
      let rest = integer;
      for (const at of placesOf(bytes.length)) {
        bytes[at] = Number(rest & 255n);
        rest >>= 8n;
      }
      return bytes;
    },
  };
}

const PLACES = Array.from({ length: 5 + INTEGER_BYTES_MAX }, (_, at) => at);
const WHOLE = placed((length) => PLACES.slice(0, length));

const DOUBLE: Codec = {
  encode(bytes, scale) {
    if (scale === 0) return WHOLE.encode(bytes, scale);
    const scaled = viewOf(bytes).getFloat64(0, true) * scale;
    if (!Number.isFinite(scaled)) throw new BsonError('a column scales a double that is not finite');
    return BigInt(Math.sign(scaled) * Math.round(Math.abs(scaled)));
  },
  decode(integer, before, scale) {
    if (scale === 0) return WHOLE.decode(integer, before, scale);
    const bytes = new Uint8Array(8);
    viewOf(bytes).setFloat64(0, Number(BigInt.asIntN(64, integer)) / scale, true);
    return bytes;
  },
};

/** The last character is the lowest byte. A text that no integer can stand for counts as 0. */
const TEXT: Codec = {
  encode(bytes) {
    const text = bytes.subarray(4, -1);
    if (text.length > INTEGER_BYTES_MAX || text[0] === 0) return 0n;
    return text.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
  },
  decode(integer) {
    const text = [0];
    for (let rest = BigInt.asUintN(128, integer); rest > 0n; rest >>= 8n) text.unshift(Number(rest & 255n));
    return Uint8Array.of(text.length, 0, 0, 0, ...text);
  },
};

/** A value of another type can only be repeated. */
const CODECS: Readonly<Record<number, Codec>> = {
  [TYPES.double]: DOUBLE,
  [TYPES.string]: TEXT,
  [TYPES.code]: TEXT,
  [TYPES.binary]: placed((length) => PLACES.slice(5, length)),
  [TYPES.bool]: WHOLE,
  [TYPES.int]: WHOLE,
  [TYPES.long]: WHOLE,
  [TYPES.decimal]: WHOLE,
  [TYPES.date]: { ...WHOLE, isSecondOrder: true },
  [TYPES.timestamp]: { ...WHOLE, isSecondOrder: true },
  // The bytes of its counter alternate with those of its time.
  [TYPES.objectId]: { ...placed(() => [11, 3, 10, 2, 9, 1, 0]), isSecondOrder: true },
};

/** The values of a column, or of one leaf of its documents. */
class Sequence {
  readonly #cursor: BsonCursor;
  #value: BsonValue | undefined;
  #integer = 0n;
  #delta = 0n;
  #scale = 0;
  #words: Uint8Array = new Uint8Array();
  /** Those left of the current word, the next one last. */
  #slots: Slot[] = [];
  #lastSlot: Slot = 0n;

  constructor(cursor: BsonCursor, before?: BsonValue) {
    this.#cursor = cursor;
    this.#value = before;
  }

  get needsBlock(): boolean {
    return this.#slots.length === 0 && this.#words.length === 0;
  }

  /** Undefined for a missing value. */
  next(): BsonValue | undefined {
    if (this.needsBlock) {
      const first = this.#cursor.peek();
      const scale = SCALES[first >> 4];
      if (scale === undefined) return this.#literal();
      this.#words = this.#cursor.take(1 + 8 * ((first & 15) + 1)).subarray(1);
      this.#scale = scale;
      this.#integer = (this.#value && CODECS[this.#value.type]?.encode(this.#value.bytes, scale)) ?? 0n;
    }
    if (this.#slots.length === 0) {
      this.#slots = slotsOf(viewOf(this.#words).getBigUint64(0, true), this.#lastSlot).reverse();
      this.#words = this.#words.subarray(8);
    }
    this.#lastSlot = this.#slots.pop();
    return this.#lastSlot === undefined ? undefined : this.#changedBy(this.#lastSlot);
  }

  #literal(): BsonValue {
    [, this.#value] = this.#cursor.field();
    this.#delta = 0n;
    this.#lastSlot = 0n;
    return this.#value;
  }

  #changedBy(slot: bigint): BsonValue | undefined {
    const before = this.#value;
    const codec = before && CODECS[before.type];
    this.#delta = codec?.isSecondOrder ? this.#delta + slot : slot;
    if (this.#delta === 0n) return before;
    if (!before || !codec) throw new BsonError('a column has a delta without a number before it');
    this.#integer += this.#delta;
    this.#value = { type: before.type, bytes: codec.decode(this.#integer, before.bytes, this.#scale) };
    return this.#value;
  }
}

/** `bytes` follow the binary's subtype. Gives undefined for a missing value. @throws BsonError */
export function* columnValues(bytes: Uint8Array): Generator<BsonValue | undefined, undefined> {
  const cursor = new BsonCursor(bytes, 0);
  let sequence = new Sequence(cursor);
  while (!sequence.needsBlock || cursor.peek() !== 0) {
    if (sequence.needsBlock && Object.values(INTERLEAVED).includes(cursor.peek())) {
      yield* interleavedValues(cursor);
      sequence = new Sequence(cursor);
    } else yield sequence.next();
  }
}

function* interleavedValues(cursor: BsonCursor): Generator<BsonValue | undefined> {
  const [kind] = cursor.take(1);
  const leaves: Sequence[] = [];
  const readerOf = (reference: BsonValue, depth: number): (() => BsonValue | undefined) => {
    const { type, bytes } = reference;
    if (depth > DEPTH_MAX) throw new BsonError('a column is nested too deeply');
    if (type !== TYPES.object && (type !== TYPES.array || kind === INTERLEAVED.withArraysAsLeaves)) {
      const leaf = new Sequence(cursor, reference);
      leaves.push(leaf);
      return () => leaf.next();
    }
    const children = Array.from(fieldsOf(bytes), ([name, child]) => ({
      name,
      read: readerOf(child, depth + 1),
    }));
    return () => {
      const fields = children.flatMap(({ name, read }): BsonField[] => {
        const value = read();
        return value ? [[name, value]] : [];
      });
      // A document is empty only where the reference is. Elsewhere it is missing with all its leaves.
      return fields.length === 0 && children.length > 0 ? undefined : { type, bytes: documentOf(fields) };
    };
  };
  const read = readerOf(cursor.value(kind === INTERLEAVED.arrays ? TYPES.array : TYPES.object), 0);
  if (leaves.length === 0) throw new BsonError('the reference of a column has no value');
  while (leaves.some(({ needsBlock }) => !needsBlock) || cursor.peek() !== 0) yield read();
  cursor.take(1);
}
