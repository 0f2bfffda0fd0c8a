/** The big-endian notations of the native protocol. */
import type { ByteSlabs } from '../../../base/index.ts';
import { CqlError } from '../errors.ts';

/** Reads a frame body or a value. Truncated input is an error of the given kind. */
export class Reader {
  readonly #data: Buffer;
  readonly #errorKind: CqlError['kind'];
  #at = 0;

  constructor(data: Buffer, errorKind: CqlError['kind'] = 'protocol') {
    this.#data = data;
    this.#errorKind = errorKind;
  }

  get remaining(): number {
    return this.#data.length - this.#at;
  }

  /** The last bytes, whether or not they were read. */
  last(length: number): Buffer {
    return this.#data.subarray(this.#data.length - length);
  }

  #skip(length: number): number {
    if (length < 0 || length > this.remaining)
      throw new CqlError(this.#errorKind, `Not enough bytes to read a field of length ${length}`);
    this.#at += length;
    return this.#at - length;
  }

  byte(): number {
    return this.#data.readUInt8(this.#skip(1));
  }

  short(): number {
    return this.#data.readUInt16BE(this.#skip(2));
  }

  int(): number {
    return this.#data.readInt32BE(this.#skip(4));
  }

  raw(length: number): Buffer {
    return this.#data.subarray(this.#skip(length), this.#at);
  }

  /** An unsigned integer; the leading one bits of its first byte count the bytes that follow. */
  vint(): bigint {
    const first = this.byte();
    const extra = Math.clz32(~(first << 24));
    let value = BigInt(first & (0xff >> extra));
    for (const byte of this.raw(extra)) value = (value << 8n) | BigInt(byte);
    return value;
  }

  string(length = this.short()): string {
    return this.#data.toString('utf8', this.#skip(length), this.#at);
  }

  /** Undefined for an unset value. */
  value(): Buffer | null | undefined {
    const length = this.int();
    if (length === -2) return undefined;
    return length < 0 ? null : this.raw(length);
  }

  list<T>(read: () => T, count = this.short()): T[] {
    if (count < 0) throw new CqlError(this.#errorKind, `Invalid element count ${count}`);
    const items: T[] = [];
    while (items.length < count) items.push(read());
    return items;
  }
}

/** A writer that is reused keeps its buffer, unless the buffer has grown beyond this size. */
const KEPT_BYTES_MAX = 1 << 20;
/** For shorter text, the writer reserves three bytes a character instead of counting the bytes first. */
const MEASURED_LENGTH_MIN = 4096;

/** Up to this length, a loop copies faster than a native call. */
const COPIED_BY_HAND_MAX = 40;

/** A growing output buffer. */
export class Writer {
  #data = Buffer.allocUnsafe(256);
  #length = 0;

  /** Returns the offset of `length` new bytes. It may replace `#data`, so call it before reading `#data`. */
  #reserve(length: number): number {
    const at = this.#length;
    this.#length += length;
    if (this.#length > this.#data.length) {
      const larger = Buffer.allocUnsafe(this.#length * 2);
      this.#data.copy(larger, 0, 0, at);
      this.#data = larger;
    }
    return at;
  }

  /** The low `size` bytes of a 32-bit integer. */
  int(value: number, size = 4): this {
    let at = this.#reserve(size);
    for (let shift = 8 * size - 8; shift >= 0; shift -= 8) this.#data[at++] = value >> shift;
    return this;
  }

  byte(value: number): this {
    return this.int(value, 1);
  }

  short(value: number): this {
    return this.int(value, 2);
  }

  float(value: number, size: 4 | 8): this {
    const at = this.#reserve(size);
    if (size === 4) this.#data.writeFloatBE(value, at);
    else this.#data.writeDoubleBE(value, at);
    return this;
  }

  raw(bytes: Uint8Array): this {
    const at = this.#reserve(bytes.length);
    this.#data.set(bytes, at);
    return this;
  }

  /** Part of a buffer, without a length prefix. */
  copy(source: Buffer, from: number, to: number): this {
    let at = this.#reserve(to - from);
    const data = this.#data;
    if (to - from > COPIED_BY_HAND_MAX) source.copy(data, at, from, to);
    else for (let next = from; next < to; next++) data[at++] = source[next] as number;
    return this;
  }

  /** The bytes that the hexadecimal digits in part of a buffer spell, without a length prefix. */
  hex(source: Buffer, from: number, to: number): this {
    const count = (to - from) >> 1;
    const start = this.#reserve(count);
    const data = this.#data;
    for (let place = 0, at = from; place < count; place++, at += 2) {
      const digits = ((source[at] as number) << 8) | (source[at + 1] as number);
      // A digit's value is in its low four bits, plus 9 for a letter, which has bit 6 set.
      const values = (digits & 0x0f0f) + 9 * ((digits >> 6) & 0x0101);
      data[start + place] = (values >> 4) | values;
    }
    return this;
  }

  vint(value: bigint): this {
    const extra = Math.min(8, Math.ceil(value.toString(2).length / 7) - 1);
    const prefix = BigInt((0xff00 >> extra) & 0xff) << BigInt(8 * extra);
    return this.text((prefix | value).toString(16).padStart(2 * extra + 2, '0'), 'hex');
  }

  /** Without a length prefix. */
  text(text: string, encoding: 'utf8' | 'hex' = 'utf8'): this {
    const isShort = text.length < MEASURED_LENGTH_MIN;
    const at = this.#reserve(isShort ? 3 * text.length : Buffer.byteLength(text, encoding));
    this.#length = at + this.#data.write(text, at, encoding);
    return this;
  }

  /** Truncates text that might not fit the 16-bit length, such as an error that quotes a long literal. */
  string(text: string): this {
    const fitting = text.slice(0, 20_000);
    return this.short(Buffer.byteLength(fitting)).text(fitting);
  }

  /** Starts a section with a 32-bit length prefix. Pass the result to `end`. */
  begin(): number {
    return this.#reserve(4);
  }

  end(start: number): this {
    return this.setInt(start, this.#length - start - 4);
  }

  /** Fills in the four bytes that `begin` has reserved. */
  setInt(start: number, value: number): this {
    this.#data.writeInt32BE(value, start);
    return this;
  }

  finish(): Buffer {
    return this.#data.subarray(0, this.#length);
  }

  /** Like `finish`, but the result stays valid after `clear`. Many short results are cheaper from `slabs`. */
  take(slabs?: ByteSlabs): Buffer {
    if (this.#data.length > KEPT_BYTES_MAX) {
      const bytes = this.finish();
      this.clear();
      return bytes;
    }
    const copy = slabs?.take(this.#length) ?? Buffer.allocUnsafe(this.#length);
    this.#data.copy(copy, 0, 0, this.#length);
    return copy;
  }

  clear(): this {
    if (this.#data.length > KEPT_BYTES_MAX) this.#data = Buffer.allocUnsafe(256);
    this.#length = 0;
    return this;
  }
}
