import { isUtf8 } from 'node:buffer';
import { DatabaseError } from '../../../errors/index.ts';

const VARINT_BYTES_MAX = 5;

/** A bounds-checked, little-endian cursor over untrusted bytes. Every failure is a `BadRequest`. */
export class BodyReader {
  position = 0;
  readonly #bytes: Buffer;
  readonly #encoding: string;

  /** `encoding` names the format in error messages. */
  constructor(bytes: Buffer, encoding: string) {
    this.#bytes = bytes;
    this.#encoding = encoding;
  }

  get isAtEnd(): boolean {
    return this.position >= this.#bytes.length;
  }

  bytes(length: number): Buffer {
    return this.#bytes.subarray(this.#advance(length), this.position);
  }

  /** An unsigned integer of `width` bytes. */
  uint(width: number): number {
    return this.#bytes.readUIntLE(this.#advance(width), width);
  }

  /** An unsigned LEB128 integer. */
  varint(): number {
    let value = 0;
    for (let place = 0; place < VARINT_BYTES_MAX; place++) {
      const byte = this.uint(1);
      value += (byte & 0x7f) * 128 ** place;
      if (byte < 0x80) return value;
    }
    throw this.malformed('a length is too large');
  }

  text(length: number): string {
    const bytes = this.bytes(length);
    if (!isUtf8(bytes)) throw this.malformed('a string is not UTF-8');
    return bytes.toString();
  }

  malformed(reason: string): DatabaseError {
    return new DatabaseError('BadRequest', `The request body is not valid ${this.#encoding}: ${reason}.`);
  }

  #advance(length: number): number {
    const start = this.position;
    if (length < 0 || start + length > this.#bytes.length) throw this.malformed('it is truncated');
    this.position += length;
    return start;
  }
}
