import { ByteSlabs } from './byte-slabs.ts';
import { writeShortAscii } from './bytes.ts';

const FIRST_BYTES = 64 << 10;
/** A buffer that has grown beyond this is handed over with its result, and not reused. */
const KEPT_BYTES_MAX = 1 << 20;
/** Up to this length, a loop copies faster than a native call. */
const BY_HAND_MAX = 40;

/**
 * Scratch memory for a transcoder, which fills it in one synchronous step. A transcoder may write to `bytes`
 * itself after `reserve`. Every method may replace `bytes` and `view`.
 */
export class ScratchBuffer {
  bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
  view: DataView = new DataView(this.bytes.buffer);
  length = 0;
  readonly #results = new ByteSlabs();

  /** Makes room for `count` more bytes after `length`. */
  reserve(count: number): void {
    if (this.length + count > this.bytes.length) this.#grow(count);
  }

  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  copy(source: Buffer, from = 0, to = source.length): void {
    this.reserve(to - from);
    const { bytes, length } = this;
    if (to - from > BY_HAND_MAX) source.copy(bytes, length, from, to);
    else for (let at = from, next = length; at < to; at++) bytes[next++] = source[at] as number;
    this.length = length + to - from;
  }

  /** Appends a text in UTF-8. */
  text(text: string): void {
    this.reserve(text.length);
    if (writeShortAscii(this.bytes, this.length, text)) this.length += text.length;
    else {
      this.reserve(Buffer.byteLength(text));
      this.length += this.bytes.write(text, this.length);
    }
  }

  /** Returns what was written, in memory of its own, and starts again. */
  take(): Buffer {
    const { bytes, length } = this;
    this.clear();
    if (bytes !== this.bytes) return bytes.subarray(0, length);
    const result = this.#results.take(length);
    bytes.copy(result, 0, 0, length);
    return result;
  }

  clear(): void {
    this.length = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.#use(Buffer.allocUnsafeSlow(FIRST_BYTES));
  }

  /** Exchanges the contents of two buffers, so that a transcoder can pause. */
  swap(other: ScratchBuffer): void {
    [this.bytes, other.bytes] = [other.bytes, this.bytes];
    [this.view, other.view] = [other.view, this.view];
    [this.length, other.length] = [other.length, this.length];
  }

  #grow(count: number): void {
    const needed = this.length + count;
    const larger = Buffer.allocUnsafeSlow(needed + (needed >> 1));
    this.bytes.copy(larger, 0, 0, this.length);
    this.#use(larger);
  }

  #use(bytes: Buffer): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
