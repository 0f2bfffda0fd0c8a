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

  /** Calls `read` for each element, which it must consume. @throws DatabaseError `BadRequest` if no array. */
  elements(read: () => void): void {
    this.#expect(OPEN_ARRAY);
    if (this.#accept(CLOSE_ARRAY)) return;
    do read();
    while (this.#accept(COMMA));
    this.#expect(CLOSE_ARRAY);
  }

  /** Calls `read` for each member, whose value it must consume. @throws DatabaseError as `elements`. */
  members(read: (name: string) => void): void {
    this.#expect(OPEN_OBJECT);
    if (this.#accept(CLOSE_OBJECT)) return;
    do {
      const from = this.#skip();
      if (this.#text[from] !== QUOTE) throw malformed();
      const name = this.#parsed(from);
      this.#expect(COLON);
      read(String(name));
    } while (this.#accept(COMMA));
    this.#expect(CLOSE_OBJECT);
  }

  /** Consumes a value. @throws DatabaseError `BadRequest` when it is not JSON. */
  value(): unknown {
    return this.#parsed(this.#skip());
  }

  /** Consumes an item in one pass. A malformed item has no `id`, and fails only its own operation. */
  item(): { readonly text: Buffer; readonly id: string | undefined } {
    const from = behindSpace(this.#text, this.#position);
    let id: unknown;
    try {
      if (this.#text[from] !== OPEN_OBJECT) this.#skip();
      else
        this.members((name) => {
          if (name === 'id') id = this.value();
          else this.#skip();
        });
    } catch {
      id = undefined;
      this.#position = from;
      this.#skip();
    }
    return { text: this.#text.subarray(from, this.#position), id: typeof id === 'string' ? id : undefined };
  }

  /** @throws DatabaseError `BadRequest` when anything but space is left. */
  end(): void {
    this.#position = behindSpace(this.#text, this.#position);
    if (this.#position < this.#text.length) throw malformed();
  }

  /** Consumes a value, and returns where it starts. */
  #skip(): number {
    this.#position = behindSpace(this.#text, this.#position);
    const start = this.#position;
    try {
      this.#position = endOfValue(this.#text, start);
    } catch (cause) {
      throw malformed(cause);
    }
    if (this.#position === start) throw malformed();
    return start;
  }

  /** The value that starts at `from` and has just been consumed. */
  #parsed(from: number): unknown {
    const [text, to] = [this.#text, this.#position];
    try {
      return text[from] === QUOTE ? valueIn(text, from, to) : JSON.parse(text.toString('utf8', from, to));
    } catch (cause) {
      throw malformed(cause);
    }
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

function malformed(cause?: unknown): DatabaseError {
  return new DatabaseError('BadRequest', 'The input content is invalid: it is not well-formed JSON.', {
    cause,
  });
}
