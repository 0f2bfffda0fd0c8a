/** Writes responses in GraphBinary 1.0. */
import { ByteWriter, integerOfNumber } from '../../../base/index.ts';
import type { Layout } from '../graph/layout.ts';
import {
  Edge,
  type Element,
  Path,
  Property,
  setOf,
  Token,
  type Value,
  ValueMap,
  ValueSet,
  VertexProperty,
} from '../language/values.ts';
import { TYPE, type TypeName, VERSION } from './binary-types.ts';
import { numberType, type Response } from './format.ts';

export function encodeBinary({ id, code, message, attributes, page }: Response): Buffer {
  const writer = new BinaryWriter(page?.layout);
  writer
    .u8(VERSION)
    .u8(id === null ? 1 : 0)
    .raw(Buffer.from(id?.replaceAll('-', '') ?? '', 'hex'));
  writer.u32be(code).u8(0).text(message).entries(Object.entries(attributes)).entries([]);
  if (page === undefined) return writer.value(null).finish();
  writer.type('List').u32be(page.rows.length);
  for (const { value, bulk } of page.rows) {
    if (page.asTraversers) writer.type('Traverser').long(Math.min(bulk, Number.MAX_SAFE_INTEGER));
    writer.value(value, page.isCount);
  }
  return writer.finish();
}

class BinaryWriter extends ByteWriter {
  readonly #layout: Layout | undefined;

  constructor(layout: Layout | undefined) {
    super(1_024);
    this.#layout = layout;
  }

  type(name: TypeName): this {
    return this.u8(TYPE[name]).u8(name === 'Null' ? 1 : 0);
  }

  text(text: string): this {
    const bytes = Buffer.from(text);
    return this.u32be(bytes.length).raw(bytes);
  }

  long(value: number): this {
    return this.u32be(Math.floor(value / 2 ** 32) >>> 0).u32be(value >>> 0);
  }

  entries(entries: readonly (readonly [Value, Value])[], isCount = false): this {
    this.u32be(entries.length);
    for (const [key, value] of entries) this.value(key).value(value, isCount);
    return this;
  }

  value(value: Value, isCount = false): this {
    if (value === null) return this.type('Null');
    if (typeof value === 'string') return this.type('String').text(value);
    if (typeof value === 'boolean') return this.type('Boolean').u8(Number(value));
    if (typeof value === 'number' || typeof value === 'bigint') return this.#number(value, isCount);
    if (value instanceof Date) return this.type('Date').long(value.getTime());
    if (value instanceof Token) return this.type(value.type as TypeName).value(value.name);
    if (value instanceof ValueMap) return this.type('Map').entries(value.entries(), isCount);
    if (value instanceof Path) return this.type('Path').value(value.labels.map(setOf)).value(value.objects);
    if (Array.isArray(value)) {
      this.type(value instanceof ValueSet ? 'Set' : 'List').u32be(value.length);
      for (const member of value) this.value(member);
      return this;
    }
    // Each null is the parent, which the format reserves and never sends.
    if (value instanceof VertexProperty)
      this.type('VertexProperty').#identity(value).value(value.value).value(null);
    else if (value instanceof Property)
      return this.type('Property').text(value.key).value(value.value).value(null);
    else if (value instanceof Edge)
      this.type('Edge').#identity(value).#identity(value.inV).#identity(value.outV).value(null);
    else this.type('Vertex').#identity(value);
    return this.value(this.#layout?.properties(value) ?? null);
  }

  #identity({ id, label }: Element | VertexProperty): this {
    return this.value(id).text(label);
  }

  #number(value: number | bigint, isCount: boolean): this {
    const type = numberType(value, isCount);
    this.type(type);
    const double = Number(value);
    if (type === 'Int32') return this.u32be(double >>> 0);
    if (Number.isSafeInteger(double)) return this.long(double);
    const bytes = Buffer.allocUnsafe(8);
    const integer = type === 'Double' ? undefined : integerOfNumber(value);
    if (integer === undefined) bytes.writeDoubleBE(double);
    else bytes.writeBigUInt64BE(BigInt.asUintN(64, integer));
    if (integer !== undefined && type === 'BigInteger')
      this.u32be(9).u8(Number(BigInt.asUintN(8, integer >> 64n)));
    return this.raw(bytes);
  }
}
