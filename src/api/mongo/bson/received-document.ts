import { assert } from '../../../base/index.ts';
import { decodeDocument, decodeField } from './decode.ts';
import type { Doc, MaybeValue, Value } from './values.ts';

/**
 * A valid document of an `insert`, whose item is encoded already. It decodes a top-level field when that is
 * asked for by name, and all fields only for a caller that lists them. `_id` is listed first.
 */
export class ReceivedDocument extends Map<string, Value> {
  /** The same bytes as `toItemText` gives. */
  readonly item: Buffer;
  readonly #bytes: Buffer;
  readonly #offset: number;
  #isWhole = false;

  constructor(bytes: Buffer, offset: number, id: Value, item: Buffer) {
    super();
    super.set('_id', id);
    this.item = item;
    this.#bytes = bytes;
    this.#offset = offset;
  }

  /** The bytes of its BSON as the client sent it. */
  get sentBytes(): number {
    return this.#bytes.readInt32LE(this.#offset);
  }

  override get(name: string): MaybeValue {
    const known = super.get(name);
    if (known !== undefined || this.#isWhole) return known;
    const value = decodeField(this.#bytes, this.#offset, Buffer.from(name));
    if (value !== undefined) super.set(name, value);
    return value;
  }

  override has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  override get size(): number {
    this.#decodeAll();
    return super.size;
  }

  override keys(): ReturnType<Doc['keys']> {
    this.#decodeAll();
    return super.keys();
  }

  override values(): ReturnType<Doc['values']> {
    this.#decodeAll();
    return super.values();
  }

  override entries(): ReturnType<Doc['entries']> {
    this.#decodeAll();
    return super.entries();
  }

  override [Symbol.iterator](): ReturnType<Doc['entries']> {
    return this.entries();
  }

  override forEach(visit: (value: Value, name: string, document: Doc) => void): void {
    for (const [name, value] of this.entries()) visit(value, name, this);
  }

  override set(): never {
    return unchangeable();
  }

  override delete(): never {
    return unchangeable();
  }

  #decodeAll(): void {
    if (this.#isWhole) return;
    this.#isWhole = true;
    for (const name of super.keys()) if (name !== '_id') super.delete(name);
    for (const [name, value] of decodeDocument(this.#bytes, this.#offset)) super.set(name, value);
  }
}

function unchangeable(): never {
  assert(false, 'a received document does not change, since its item would not');
}
