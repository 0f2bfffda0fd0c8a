import { behindSpace, endOfValue, valueIn } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';

/**
 * Finds where the members of JSON text begin and end without building values, so that the items in a batch
 * keep the bytes that the client sent. It checks only the structure that it needs; errors inside an item are
 * found when that item is parsed.
 */
export class JsonScanner {
  readonly #text: Buffer;
  #position: number;

  constructor(text: Buffer) {
    this.#text = text;
    this.#position = 0;
  }

  /** Calls `visit` with each element's text. @throws DatabaseError `BadRequest` when this is no array. */
  elements(visit: (element: Buffer) => void): void {
    this.#expect(OPEN_ARRAY);
    if (this.#accept(CLOSE_ARRAY)) return;
    do visit(this.#value());
    while (this.#accept(COMMA));
    this.#expect(CLOSE_ARRAY);
  }

  /** Calls `visit` with each member's name and text. @throws DatabaseError `BadRequest` as `elements`. */
  members(visit: (name: string, value: Buffer) => void): void {
    this.#expect(OPEN_OBJECT);
    if (this.#accept(CLOSE_OBJECT)) return;
    do {
      this.#position = behindSpace(this.#text, this.#position);
      if (this.#text[this.#position] !== QUOTE) throw malformed();
      const name = parseText(this.#value());
      this.#expect(COLON);
      visit(String(name), this.#value());
    } while (this.#accept(COMMA));
    this.#expect(CLOSE_OBJECT);
  }

  /** @throws DatabaseError `BadRequest` when anything but space is left. */
  end(): void {
    this.#position = behindSpace(this.#text, this.#position);
    if (this.#position < this.#text.length) throw malformed();
  }

  #value(): Buffer {
    this.#position = behindSpace(this.#text, this.#position);
    const start = this.#position;
    try {
      this.#position = endOfValue(this.#text, start);
    } catch (cause) {
      throw malformed(cause);
    }
    if (this.#position === start) throw malformed();
    return this.#text.subarray(start, this.#position);
  }

  #accept(byte: number): boolean {
    this.#position = behindSpace(this.#text, this.#position);
    if (this.#text[this.#position] !== byte) return false;
    this.#position++;
    return true;
  }

  #expect(byte: number): void {
    if (!this.#accept(byte)) throw malformed();
  }
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** The value of a piece of JSON text. @throws DatabaseError `BadRequest` when it is none. */
export function parseText(text: Buffer): unknown {
  try {
    return text[0] === QUOTE ? valueIn(text, 0, text.length) : JSON.parse(text.toString());
  } catch (cause) {
    throw malformed(cause);
  }
}

function malformed(cause?: unknown): DatabaseError {
  return new DatabaseError('BadRequest', 'The input content is invalid: it is not well-formed JSON.', {
    cause,
  });
}
