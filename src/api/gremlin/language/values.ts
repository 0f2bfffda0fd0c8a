/** The values that flow through a traversal. */

import { isNumeric, type JsonObject, type Steps } from '../../../base/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import { fail } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { decimalOf, decimalText, numberKey, TypedNumber } from './typed-number.ts';

/** A `bigint` is a 64-bit integer. `numberOfInteger` in `base` decides between `number` and `bigint`. */
export type Scalar = string | number | bigint | boolean;
export type Value =
  null | Scalar | TypedNumber | Date | Token | Element | Property | Path | Value[] | ValueMap;

/** An enum constant such as `T.id`. Tokens are interned, so `===` compares them. */
export class Token {
  readonly type: string;
  readonly name: string;

  constructor(type: string, name: string) {
    this.type = type;
    this.name = name;
  }
}

/** A stored vertex or edge. A write replaces `item`, so every holder of the element sees the change. */
export abstract class Element {
  item: JsonObject;
  readonly id: string;
  readonly partitionKey: PartitionKey;
  /** Unique in the graph; an id is unique only in its partition. */
  readonly key: string;
  bytes = 0;
  /** False for a dropped element, and for a client's reference that matches no item. */
  exists = true;
  /** `isCreated`: this request created the element. `isWritten`: it created or changed the element. */
  isCreated = false;
  isWritten = false;

  constructor(item: JsonObject, partitionKey: PartitionKey) {
    this.item = item;
    this.id = item.id as string;
    this.partitionKey = partitionKey;
    this.key = elementKey(partitionKey, this.id);
  }

  get label(): string {
    return typeof this.item.label === 'string' ? this.item.label : 'vertex';
  }
}

export function elementKey(partitionKey: PartitionKey, id: string): string {
  let key = `${id.length}:${id}`;
  for (const part of partitionKey) key += typeof part === 'string' ? `/${part.length}:${part}` : `/${part}`;
  return key;
}

export class Vertex extends Element {
  readonly type = 'vertex';
}

export class Edge extends Element {
  readonly outV: Vertex;
  readonly inV: Vertex;

  constructor(item: JsonObject, partitionKey: PartitionKey, outV: Vertex, inV: Vertex) {
    super(item, partitionKey);
    this.outV = outV;
    this.inV = inV;
  }
}

/** An edge property or a meta-property. */
export class Property {
  readonly owner: Element | VertexProperty;
  readonly key: string;
  readonly value: Value;

  constructor(owner: Element | VertexProperty, key: string, value: Value) {
    this.owner = owner;
    this.key = key;
    this.value = value;
  }
}

export class VertexProperty extends Property {
  declare readonly owner: Vertex;
  readonly id: string;
  meta: JsonObject | undefined;

  constructor(owner: Vertex, key: string, value: Value, id: string, meta?: JsonObject) {
    super(owner, key, value);
    this.id = id;
    this.meta = meta;
  }

  get label(): string {
    return this.key;
  }
}

export class Path {
  readonly objects: Value[];
  readonly labels: (readonly string[])[];

  constructor(objects: Value[], labels: (readonly string[])[]) {
    this.objects = objects;
    this.labels = labels;
  }
}

/** An insertion-ordered map whose keys compare by value. */
export class ValueMap<V = Value> {
  readonly #entries = new Map<string, readonly [Value, V]>();

  constructor(entries: Iterable<readonly [Value, V]> = []) {
    for (const [key, value] of entries) this.set(key, value);
  }

  get(key: Value): V | undefined {
    return this.#entries.get(keyOf(key))?.[1];
  }

  set(key: Value, value: V): void {
    this.#entries.set(keyOf(key), [key, value]);
  }

  entries(): (readonly [Value, V])[] {
    return [...this.#entries.values()];
  }
}

/** One entry of an unfolded map. */
export class MapEntry extends ValueMap {}

/** `single(5)` and the like in the maps of `mergeV()`. Its one entry maps the cardinality to the value. */
export class CardinalityValue extends ValueMap {}

/** Maps each node to its subtree. */
export class Tree extends ValueMap {}

/** A list without duplicates, which typed formats send as a set. */
export class ValueSet extends Array<Value> {
  static override get [Symbol.species](): ArrayConstructor {
    return Array;
  }
}

export function setOf(values: readonly Value[]): Value[] {
  return ValueSet.from(new Map(values.map((value) => [keyOf(value), value])).values());
}

export function isScalar(value: unknown): value is Scalar {
  return typeof value === 'string' || isNumeric(value) || typeof value === 'boolean';
}

/** A key that is the same for two values if and only if they are equal. */
export function keyOf(value: Value): string {
  if (typeof value === 'string') return `s${value.length}:${value}`;
  if (value === null || typeof value !== 'object') return String(value);
  if (value instanceof Element) return value.key;
  if (value instanceof TypedNumber) return numberKey(value);
  if (value instanceof Date) return String(value.getTime());
  if (value instanceof Token) return `${value.type}.${value.name}`;
  if (value instanceof VertexProperty) return `v(${value.owner.key},${keyOf(value.id)})`;
  if (value instanceof Property) return `p${keyOf([value.key, value.value])}`;
  if (value instanceof Path) return `path${keyOf(value.objects)}`;
  if (value instanceof ValueMap)
    return `{${value
      .entries()
      .map((entry) => keyOf([...entry]))
      .sort()}}`;
  const list = value as Value[];
  return (list.length > MEMBERS_PER_STEP && longKeys.get(list)) || listKey(list, list.map(keyOf));
}

const listKey = (list: Value[], keys: string[]): string =>
  list instanceof ValueSet ? `<${keys.sort()}>` : `[${keys}]`;

const MEMBERS_PER_STEP = 1_024;
const longKeys = new WeakMap<Value[], string>();

export const isLongList = (value: Value | undefined): value is Value[] =>
  Array.isArray(value) && value.length > MEMBERS_PER_STEP;

/** Does the work of `keyOf` for a long list in steps, and keeps the result. */
export function* keySteps(list: Value[]): Steps<void> {
  if (longKeys.has(list)) return;
  const keys: string[] = [];
  for (const member of list) if (keys.push(keyOf(member)) % MEMBERS_PER_STEP === 0) yield;
  longKeys.set(list, listKey(list, keys));
}

export function isEqual(a: Value, b: Value): boolean {
  if (isRounded(a) || isRounded(b)) return keyOf(a) === keyOf(b);
  if (isWrapped(a) || isWrapped(b)) return plainValue(a) === plainValue(b);
  return a === b || (typeof a === 'object' && typeof b === 'object' && keyOf(a) === keyOf(b));
}

/** Whether the value is a date or a typed number, which `plainValue` unwraps to a plain number. */
export function isWrapped(value: unknown): value is Date | TypedNumber {
  return value instanceof TypedNumber || value instanceof Date;
}

/** Whether the value has more digits than its plain number. */
export function isRounded(value: Value): value is TypedNumber & { isRounded: true } {
  return value instanceof TypedNumber && value.isRounded;
}

/** A date or a typed number as the number that an item stores; any other value as it is. */
export function plainValue<T>(value: T): Exclude<T, Date | TypedNumber> | number | bigint {
  if (value instanceof TypedNumber) return value.value;
  return value instanceof Date ? value.getTime() : (value as Exclude<T, Date | TypedNumber>);
}

/** The members of a collection, or else the value alone. */
export function unfold(value: Value): Value[] {
  if (Array.isArray(value)) return value;
  if (value instanceof Path) return value.objects;
  return value instanceof ValueMap ? value.entries().map((entry) => new MapEntry([entry])) : [value];
}

const measured = new WeakMap<object, { readonly bytes: number; readonly depth: number }>();

/** The estimated bytes of a value once serialized. Refuses a value that is too large or too deep. */
export function weigh(value: Value): number {
  if (typeof value === 'string') return 16 + value.length;
  if (value instanceof Element) return 100 + value.bytes;
  if (value === null || typeof value !== 'object' || value instanceof Token || value instanceof Date)
    return 16;
  if (value instanceof TypedNumber) return value.isRounded ? 500 : 16;
  if (value instanceof Property) return 100 + weigh(value.value);
  const known = measured.get(value);
  if (known !== undefined) return known.bytes;
  let bytes = value instanceof ValueMap ? 200 : 50;
  let depth = 1;
  for (const member of value instanceof ValueMap ? value.entries().flat() : unfold(value)) {
    bytes += weigh(member);
    if (typeof member === 'object' && member)
      depth = Math.max(depth, 1 + (measured.get(member)?.depth ?? Number(Array.isArray(member))));
  }
  checkValueSize(bytes, depth);
  // A short, flat list costs less to weigh again than to remember.
  if (depth > 1 || !Array.isArray(value) || value.length > 4) measured.set(value, { bytes, depth });
  return bytes;
}

/** Does the work of `weigh` for a long list in steps, and keeps the result. */
export function* weighSteps(list: Value[]): Steps<void> {
  if (measured.has(list)) return;
  const total = { bytes: weigh([]), depth: 1 };
  for (let start = 0; start < list.length; start += MEMBERS_PER_STEP) {
    const part = list.slice(start, start + MEMBERS_PER_STEP);
    total.bytes += weigh(part) - weigh([]);
    total.depth = Math.max(total.depth, measured.get(part)?.depth ?? 1);
    checkValueSize(total.bytes);
    yield;
  }
  measured.set(list, total);
}

export function checkValueSize(bytes: number, depth = 0): void {
  if (bytes > LIMITS.valueBytes) fail('memory', `One value may take ${LIMITS.valueBytes} bytes.`);
  if (depth > LIMITS.nesting) fail('memory', `One value may nest ${LIMITS.nesting} levels deep.`);
}

/** The text of a value as a JSON key or in a message. */
export function textOf(value: Value): string {
  if (value instanceof Element || value instanceof VertexProperty) return value.id;
  if (value instanceof Token) return value.name;
  if (value instanceof TypedNumber)
    return value.isRounded ? decimalText(decimalOf(value)) : String(value.value);
  if (value instanceof Date) return value.toISOString().replace('.000Z', 'Z');
  if (value instanceof Property) return `p[${value.key}->${textOf(value.value)}]`;
  if (value instanceof ValueMap)
    return `{${value
      .entries()
      .map((entry) => entry.map(textOf).join('='))
      .join(', ')}}`;
  return value === null || isScalar(value) ? String(value) : `[${unfold(value).map(textOf).join(', ')}]`;
}

/** The text that TinkerPop gives for a value, as in `asString()`. */
export function displayOf(value: Value): string {
  if (value instanceof TypedNumber && value.type === 'BigDecimal') return decimalText(decimalOf(value));
  if (value instanceof TypedNumber && (value.type === 'Double' || value.type === 'Float'))
    return textOf(value).replace(/^-?\d+$/, '$&.0');
  if (value instanceof Vertex) return `v[${value.id}]`;
  if (value instanceof Edge) return `e[${value.id}][${value.outV.id}-${value.label}->${value.inV.id}]`;
  if (value instanceof VertexProperty) return `vp[${value.key}->${displayOf(value.value)}]`;
  if (value instanceof Path) return `path${displayOf(value.objects)}`;
  if (Array.isArray(value)) return `[${value.map(displayOf).join(', ')}]`;
  if (!(value instanceof ValueMap)) return textOf(value);
  const entries = value.entries().map((entry) => entry.map(displayOf).join('='));
  return `{${entries.join(', ')}}`;
}

/** The value as a double, rounded if need be. Refuses a value that is not a number. */
export function numberOf(value: Value | undefined): number {
  return isNumeric(value) || isWrapped(value)
    ? Number(plainValue(value))
    : fail('runtime', `'${textOf(value ?? null)}' is not a number.`);
}

export function stringOf(value: Value | undefined): string {
  return typeof value === 'string' ? value : fail('runtime', `'${textOf(value ?? null)}' is not a string.`);
}
