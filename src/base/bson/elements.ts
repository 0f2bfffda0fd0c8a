/** BSON fields as undecoded bytes. It needs no Node.js, so the server, import and the console all run it. */

export class BsonError extends Error {
  override name = 'BsonError';
}

export interface BsonValue {
  readonly type: number;
  readonly bytes: Uint8Array;
}

export type BsonField = readonly [name: string, value: BsonValue];

export const TYPES = {
  ...{ double: 1, string: 2, object: 3, array: 4, binary: 5, undefined: 6, objectId: 7, bool: 8, date: 9 },
  ...{ null: 10, regex: 11, dbPointer: 12, code: 13, symbol: 14, scopedCode: 15, int: 16, timestamp: 17 },
  ...{ long: 18, decimal: 19, maxKey: 0x7f, minKey: 0xff },
} as const;

const byType = (sizes: Partial<Record<keyof typeof TYPES, number>>): ReadonlyMap<number, number> =>
  new Map(Object.entries(sizes).map(([name, size]) => [TYPES[name as keyof typeof TYPES], size]));

const FIXED_BYTES = byType({
  ...{ undefined: 0, null: 0, maxKey: 0, minKey: 0, bool: 1, int: 4 },
  ...{ double: 8, date: 8, timestamp: 8, long: 8, objectId: 12, decimal: 16 },
});
/** Of a value that begins with a length: the bytes which that length leaves out. */
const UNCOUNTED_BYTES = byType({
  ...{ object: 0, array: 0, scopedCode: 0 },
  ...{ string: 4, code: 4, symbol: 4, binary: 5, dbPointer: 16 },
});
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true });
const ENCODER = new TextEncoder();

export const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Each method throws `BsonError` for bytes that are malformed or end too soon. */
export class BsonCursor {
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.#at = at;
  }

  peek(): number {
    const byte = this.#bytes[this.#at];
    if (byte === undefined) throw new BsonError('a value is cut off');
    return byte;
  }

  take(count: number): Uint8Array {
    if (count < 0 || this.#at + count > this.#bytes.length) throw new BsonError('a value is cut off');
    this.#at += count;
    return this.#bytes.subarray(this.#at - count, this.#at);
  }

  field(): BsonField {
    const type = this.peek();
    this.#at++;
    return [DECODER.decode(this.#terminated()), this.value(type)];
  }

  value(type: number): BsonValue {
    const start = this.#at;
    const [fixed, uncounted] = [FIXED_BYTES.get(type), UNCOUNTED_BYTES.get(type)];
    if (fixed !== undefined) return { type, bytes: this.take(fixed) };
    if (uncounted !== undefined) this.take(viewOf(this.take(4)).getUint32(0, true) + uncounted - 4);
    else if (type === TYPES.regex) for (let part = 0; part < 2; part++) this.#terminated();
    else throw new BsonError(`the type ${type} is unknown`);
    return { type, bytes: this.#bytes.subarray(start, this.#at) };
  }

  #terminated(): Uint8Array {
    const text = this.take(this.#bytes.indexOf(0, this.#at) - this.#at);
    this.#at++;
    return text;
  }
}

/** Of a document or an array. @throws BsonError */
export function* fieldsOf(document: Uint8Array): Generator<BsonField> {
  for (const cursor = new BsonCursor(document, 4); cursor.peek() !== 0;) yield cursor.field();
}

/** The inverse of `fieldsOf`. */
export function documentOf(fields: readonly BsonField[]): Uint8Array {
  const room = fields.reduce((sum, [name, { bytes }]) => sum + 3 * name.length + 2 + bytes.length, 5);
  const document = new Uint8Array(room);
  let at = 4;
  for (const [name, { type, bytes }] of fields) {
    document[at++] = type;
    at += ENCODER.encodeInto(name, document.subarray(at)).written + 1;
    document.set(bytes, at);
    at += bytes.length;
  }
  viewOf(document).setInt32(0, at + 1, true);
  return document.subarray(0, at + 1);
}
