/**
 * The framing of RNTBD, the protocol of direct mode. All numbers are little-endian.
 *
 * A frame is a head and perhaps a body. The head has its own length, a resource type and an operation (in a
 * response: a status), an activity id and tokens. A token is an id, a type and a value. If the token
 * `PayloadPresent` is set, the length of the body and the body follow.
 */

/** The bytes of a head before its first token. */
export const PREFIX_BYTES = 24;
export const LENGTH_BYTES = 4;
export const ACTIVITY_ID_AT = 8;
/** The same limit as for HTTP headers. */
export const HEAD_BYTES_MAX = 128 << 10;

export const TYPE = {
  byte: 0,
  uint16: 1,
  uint32: 2,
  int32: 3,
  uint64: 4,
  int64: 5,
  guid: 6,
  smallString: 7,
  string: 8,
  longString: 9,
  smallBytes: 10,
  bytes: 11,
  longBytes: 12,
  float: 13,
  double: 14,
} as const;

/** By type: the size of the value, or the negated size of the length that precedes it. */
const SIZES = [1, 2, 4, 4, 8, 8, 16, -1, -2, -4, -1, -2, -4, 4, 8];

/** A malformed frame. It hides where the next frame begins, or which request to answer. */
export class FrameError extends Error {}

/** Whether a connection's first bytes are those of direct mode; undefined until there are enough to tell. */
export function beginsDirectMode(first: Buffer): boolean | undefined {
  // A length below 65,536, then zero as resource type and operation. HTTP has no zero bytes there.
  if (first.subarray(2, ACTIVITY_ID_AT).some((byte) => byte !== 0)) return false;
  return first.length < ACTIVITY_ID_AT ? undefined : true;
}

/** A cursor over the tokens of one head. */
export class TokenReader {
  id = 0;
  type = 0;
  /** The current value lies from `start` to `end` of the head. */
  start = 0;
  end = PREFIX_BYTES;
  readonly #head: Buffer;
  #latin1: string | undefined;

  constructor(head: Buffer) {
    this.#head = head;
  }

  /** Moves to the next token; false at the end. @throws FrameError */
  next(): boolean {
    const head = this.#head;
    const at = this.end;
    if (at === head.length) return false;
    let start = at + 3;
    let size = SIZES[head[at + 2] ?? -1];
    if (size === undefined) throw new FrameError('A token is cut short or has an unknown type.');
    if (size < 0) {
      if (start - size > head.length) throw new FrameError('The length of a token is cut short.');
      const lengthBytes = -size;
      size = head.readUIntLE(start, lengthBytes);
      start += lengthBytes;
    }
    if (start + size > head.length) throw new FrameError('A token is longer than its frame.');
    this.id = (head[at] as number) | ((head[at + 1] as number) << 8);
    this.type = head[at + 2] as number;
    this.start = start;
    this.end = start + size;
    return true;
  }

  /** The value of an integer token of at most 32 bits. @throws FrameError */
  number(): number {
    if (this.type > TYPE.int32) throw new FrameError(`The token ${this.id} must be a number.`);
    return this.#head.readUIntLE(this.start, this.end - this.start);
  }

  /** @throws FrameError */
  text(): string {
    this.#demandLength();
    const head = this.#head;
    const { start, end } = this;
    let bits = 0;
    for (let at = start; at < end; at++) bits |= head[at] as number;
    if (bits > 0x7f) return head.toString('utf8', start, end);
    // Slices of one string cost less than a string made for each token.
    this.#latin1 ??= head.toString('latin1');
    return this.#latin1.slice(start, end);
  }

  /** @throws FrameError */
  bytes(): Buffer {
    this.#demandLength();
    return this.#head.subarray(this.start, this.end);
  }

  #demandLength(): void {
    if (this.type < TYPE.smallString || this.type > TYPE.longBytes)
      throw new FrameError(`The token ${this.id} must be a string.`);
  }
}

/** The unread input of a connection. Chunks are joined only when a read spans them. */
export class ByteQueue {
  length = 0;
  #chunks: Buffer[] = [];
  /** The read offset in the first chunk. */
  #at = 0;

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.length += chunk.length;
  }

  /** Reads a 32-bit length without consuming it. */
  peekLength(): number {
    return this.#first(LENGTH_BYTES).readUInt32LE(this.#at);
  }

  take(count: number): Buffer {
    const bytes = this.#first(count).subarray(this.#at, this.#at + count);
    this.skip(count);
    return bytes;
  }

  skip(count: number): void {
    this.length -= count;
    this.#at += count;
    while (this.#chunks[0] !== undefined && this.#at >= this.#chunks[0].length)
      this.#at -= (this.#chunks.shift() as Buffer).length;
  }

  #first(count: number): Buffer {
    const first = this.#chunks[0] ?? Buffer.alloc(0);
    if (first.length - this.#at >= count) return first;
    const joined = Buffer.concat([first.subarray(this.#at), ...this.#chunks.slice(1)], this.length);
    this.#chunks = [joined];
    this.#at = 0;
    return joined;
  }
}
