/** Writes responses in GraphBinary 1.0. */

import { ByteWriter, StepCounter, type Steps } from '../../../base/index.ts';
import {
  type AnyNumber,
  decimalOf,
  isTimeType,
  numberType,
  plainNumber,
  TypedNumber,
} from '../language/typed-number.ts';
import {
  Edge,
  type Element,
  Path,
  Property,
  setOf,
  Token,
  Tree,
  type Value,
  ValueMap,
  ValueSet,
  VertexProperty,
} from '../language/values.ts';
import { TYPE, type TypeName, VERSION } from './binary-types.ts';
import { MEMBERS_PER_STEP, type Page, type Response } from './format.ts';
import { dayOf, NANOS_PER_DAY, NANOS_PER_SECOND, splitNanos } from './iso-times.ts';

export function* encodeBinary({ id, code, message, attributes, page }: Response): Steps<Buffer> {
  const writer = new BinaryWriter(page);
  writer
    .u8(VERSION)
    .u8(id === null ? 1 : 0)
    .raw(Buffer.from(id?.replaceAll('-', '') ?? '', 'hex'));
  writer.u32be(code).u8(0).string32be(message).entries(Object.entries(attributes)).entries([]);
  if (page === undefined) return writer.value(null).finish();
  writer.type('List').u32be(page.rows.length);
  for (const { value, bulk } of page.rows) {
    if (page.asTraversers) writer.type('Traverser').long(Math.min(bulk, Number.MAX_SAFE_INTEGER));
    if (isCollection(value)) yield* writer.collection(value);
    else writer.value(value);
  }
  return writer.finish();
}

type Collection = Value[] | ValueMap | Path;

const isCollection = (value: Value): value is Collection =>
  Array.isArray(value) || value instanceof ValueMap || value instanceof Path;

class BinaryWriter extends ByteWriter {
  readonly #page: Page | undefined;
  readonly #counter = new StepCounter(MEMBERS_PER_STEP);

  constructor(page: Page | undefined) {
    super(1_024);
    this.#page = page;
  }

  type(name: TypeName): this {
    this.#counter.add();
    return this.u8(TYPE[name]).u8(name === 'Null' ? 1 : 0);
  }

  long(value: number): this {
    return this.u32be(Math.floor(value / 2 ** 32) >>> 0).u32be(value >>> 0);
  }

  entries(entries: readonly (readonly [Value, Value])[]): this {
    this.u32be(entries.length);
    for (const [key, value] of entries) this.value(key).value(value);
    return this;
  }

  value(value: Value): this {
    if (value === null) return this.type('Null');
    if (typeof value === 'string') return this.type('String').string32be(value);
    if (typeof value === 'boolean') return this.type('Boolean').u8(Number(value));
    if (typeof value === 'number' || typeof value === 'bigint') return this.#number(value);
    if (value instanceof TypedNumber)
      return this.#number(this.#page?.driver.reads(value.type) ? value : value.value);
    if (value instanceof Date) return this.type('Date').long(value.getTime());
    if (value instanceof Token) return this.type(value.type as TypeName).value(value.name);
    if (isCollection(value)) {
      // The collections within one item cannot yield, so the collection around the item does.
      for (const _ of this.collection(value)) this.#counter.add(MEMBERS_PER_STEP);
      return this;
    }
    // Each null is the parent, which the format reserves and never sends.
    if (value instanceof VertexProperty)
      this.type('VertexProperty').#identity(value).value(value.value).value(null);
    else if (value instanceof Property)
      return this.type('Property').string32be(value.key).value(value.value).value(null);
    else if (value instanceof Edge)
      this.type('Edge').#identity(value).#identity(value.inV).#identity(value.outV).value(null);
    else this.type('Vertex').#identity(value);
    return this.value(this.#page?.layout?.properties(value) ?? null);
  }

  #identity({ id, label }: Element | VertexProperty): this {
    return this.value(id).string32be(label);
  }

  *collection(value: Collection): Steps<void> {
    if (value instanceof Path)
      return yield* this.type('Path').#each([value.labels.map(setOf), value.objects]);
    if (Array.isArray(value))
      return yield* this.type(value instanceof ValueSet ? 'Set' : 'List')
        .u32be(value.length)
        .#each(value);
    if (value instanceof Tree && this.#page?.driver.readsTrees) return yield* this.type('Tree').#tree(value);
    const entries = value.entries();
    this.type('Map').u32be(entries.length);
    for (const entry of entries) yield* this.#each(entry);
  }

  *#each(members: readonly Value[]): Steps<void> {
    for (const member of members) {
      if (isCollection(member)) yield* this.collection(member);
      else this.value(member);
      if (this.#counter.isDue()) yield;
    }
  }

  *#tree(tree: Tree): Steps<void> {
    const entries = tree.entries();
    this.u32be(entries.length);
    for (const [key, child] of entries) {
      yield* this.#each([key]);
      yield* this.#tree(child as Tree);
    }
  }

  #number(number: AnyNumber): this {
    const type = numberType(number);
    const double = Number(plainNumber(number));
    this.type(type);
    if (type === 'Int32') return this.u32be(double >>> 0);
    if (type === 'Int64')
      return Number.isSafeInteger(double) ? this.long(double) : this.#integer(decimalOf(number).unscaled, 8);
    if (type === 'Byte' || type === 'Short') return this.#integer(BigInt(double), type === 'Byte' ? 1 : 2);
    if (isTimeType(type)) return this.#time(number as TypedNumber);
    if (type === 'BigInteger' || type === 'BigDecimal') {
      const { unscaled, scale } = decimalOf(number);
      if (type === 'BigDecimal') this.u32be(scale >>> 0);
      const length = 1 + ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3);
      return this.u32be(length).#integer(unscaled, length);
    }
    const bytes = Buffer.allocUnsafe(type === 'Float' ? 4 : 8);
    if (type === 'Float') bytes.writeFloatBE(double);
    else bytes.writeDoubleBE(double);
    return this.raw(bytes);
  }

  /** In two's complement. */
  #integer(integer: bigint, length: number): this {
    const digits = BigInt.asUintN(8 * length, integer).toString(16);
    return this.raw(Buffer.from(digits.padStart(2 * length, '0'), 'hex'));
  }

  #time(time: TypedNumber): this {
    if (time.type === 'Instant' || time.type === 'Duration') {
      const [seconds, nanos] = splitNanos(time, NANOS_PER_SECOND);
      return this.#integer(seconds, 8).#integer(nanos, 4);
    }
    if (time.type !== 'LocalTime') {
      const day = dayOf(time);
      this.u32be(day.getUTCFullYear() >>> 0)
        .u8(day.getUTCMonth() + 1)
        .u8(day.getUTCDate());
    }
    return time.type === 'LocalDate' ? this : this.#integer(splitNanos(time, NANOS_PER_DAY)[1], 8);
  }
}
